#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/text.h"
#include "door/common/file_door.h"
#include "door/s3/chunked.h"
#include "door/s3/form.h"
#include "door/s3/xml.h"

namespace coterie::door::s3 {

struct Request {
  Service* service;
  net::HttpExchange& http;
  Caller caller;
  net::QueryParameters query;
  Path path{};  ///< guarded for the operation's action
  bool bucket_in_host = false;
  std::optional<SignatureChain> chain{};
  /// Of a POST form, which has them in place of headers.
  std::optional<Fields> form{};
  /// Of PutObjectTagging, which has them in its body.
  std::optional<Fields> body_tags{};
  /// For its document or its listing, until the response is sent.
  runtime::Reservation memory = net::ReserveIn(http.memory());

  /// Both give "" for what is missing.
  std::string Header(std::string_view name) const {
    return std::string(http.Header(name).value_or(""));
  }
  std::string Parameter(std::string_view name) const {
    const auto found = query.find(name);
    return found == query.end() ? "" : found->second;
  }
  /// Error InvalidArgument.
  FileResult<std::uint32_t> Number(std::string_view name, std::uint32_t fallback) const {
    if (Parameter(name).empty()) return fallback;
    const auto number = text::ParseUnsigned(Parameter(name));
    if (number && *number <= INT32_MAX) return static_cast<std::uint32_t>(*number);
    return Refuse(kInvalidArgument,
                  std::string(name) + " must be an integer between 0 and 2147483647.");
  }
};

/// Is ignored if the operation has responded by itself.
struct Reply {
  std::string body{};
  int status = 200;
};
inline Reply NoContent() { return {.status = 204}; }
using AsyncReply = Task<FileResult<Reply>>;

struct Operation {
  std::string_view name;
  std::string_view method;
  std::string_view subresource;
  AsyncReply (*run)(Request*);
  Action action;
};
/// Errors: NotImplemented, MethodNotAllowed.
FileResult<const Operation*> Route(const Request& request);

/// Checks the signature, and sets the caller's identity and the chain.
FileStatus Authenticate(Request& request);
/// Sets the caller's identity to the owner of an access key, if `is_signed` accepts its secret.
/// Errors: InvalidAccessKeyId, SignatureDoesNotMatch.
FileStatus LogIn(Request& request, const std::string& key_id,
                 const std::function<bool(const std::string& secret)>& is_signed);
/// Refuses a header or a form's field that asks for something unsupported. Error NotImplemented.
FileStatus CheckHeader(const Request& request, std::string_view name, std::string_view value);
/// Adds the headers for a request from a browser. Error AccessForbidden: no rule allows it.
Task<FileStatus> ApplyCors(Request* request);

}  // namespace coterie::door::s3

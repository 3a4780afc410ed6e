#pragma once

#include <span>
#include <string>

#include "door/common/file_door.h"
#include "json/writer.h"

namespace coterie::door::webhdfs {

using namespace files;

/// Jobs split their input by it.
inline constexpr std::uint64_t kBlockBytes = 128u << 20;

struct Request {
  Service* service;
  net::HttpExchange& http;
  Caller caller;
  net::QueryParameters query{};  ///< with names in lower case
  std::string bucket{};          ///< "": the root, which holds the tree buckets
  std::string key{};
};

/// Is ignored if the operation has responded by itself.
struct Reply {
  std::string json{};
  int status = 200;
};
using AsyncReply = Task<FileResult<Reply>>;

struct Operation {
  std::string_view name;
  std::string_view method;
  AsyncReply (*run)(Request*);
};
std::span<const Operation> Operations();

/// Whether a parameter is "true".
bool IsSet(Request& request, const char* name);
/// A JSON object with one member.
Reply Field(std::string_view name, const json::Value& value);
Path PathOf(const Request& request, Action action, const PathAccess& needs);
/// Clients send or expect data only after a redirect, which here leads to the same node.
Reply Redirect(Request& request);
/// The file that the request reads. Error NoSuchKey, also for a directory.
Task<FileResult<Entry>> FindFile(Request* request);

/// The bucket and the key of an absolute path.
std::pair<std::string, std::string> SplitPath(std::string_view path);

inline constexpr Code kEndOfFile{"EndOfFile"};

}  // namespace coterie::door::webhdfs

#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>
#include "net/http_call.h"
#include "verify/run/target.h"

namespace coterie::verify {

struct S3Request {
  std::string method{};
  std::string key{};  ///< empty: the request is for the bucket
  std::map<std::string, std::string> query{};
  net::Headers headers{};
  std::string body{};
  Duration timeout = kRequestTimeout;
};

/// Signed requests for one bucket at one endpoint. Unlike backup/s3_requests.h it never retries,
/// because a history must have every attempt.
class S3Client {
 public:
  /// `target` outlives the client.
  S3Client(const Target& target, std::size_t endpoint, std::string bucket);

  /// Returns the response, whatever its status.
  Task<Result<net::HttpAnswer>> Send(S3Request request) const;
  /// As Send, but any status other than 2xx is an error.
  Task<Result<net::HttpAnswer>> Require(S3Request request) const;
  /// The keys of all pages, without the prefix. `timeout` is for all pages together.
  Task<Result<std::vector<std::string>>> List(std::string prefix, std::size_t page_keys,
                                              Duration timeout) const;
  /// The error for a response that is no success.
  std::unexpected<Error> ErrorOf(const net::HttpAnswer& response) const;

 private:
  const Target& target_;
  const std::size_t endpoint_;
  const std::string bucket_;
};

/// "NoSuchKey". It is empty if the response is not an error document.
std::string S3ErrorCode(const net::HttpAnswer& response);

}  // namespace coterie::verify

#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "runtime/network.h"

namespace coterie::net {

/// Where a service is called: "http://127.0.0.1:8080/accounts".
struct HttpUrl {
  bool tls = false;
  runtime::Address address;  ///< its host may be a name
  std::string path;  ///< and query, as it is sent
  /// Set by a caller that has resolved `address` itself and brings its own CAs: the Host header,
  /// "store.example:9000", and the name that the certificate must have.
  std::string host{};
};
/// Error kInvalidArgument, also for a user, password or token in the URL: URLs are logged.
Result<HttpUrl> ParseHttpUrl(std::string_view url);

}  // namespace coterie::net

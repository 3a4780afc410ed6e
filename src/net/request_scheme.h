#pragma once

#include <algorithm>
#include <string_view>

#include "net/http.h"

namespace coterie::net {

/// The server adds this header to a request that arrived over TLS. A client cannot send it, since
/// a header's name has no colon.
inline constexpr char kTlsHeader[] = ":tls";

/// "https" or "http", for a URL that leads the client of a served request back to this listener.
inline std::string_view SchemeOf(const HttpRequest& request) {
  const auto found = std::ranges::find(request.headers, kTlsHeader, &Headers::value_type::first);
  return found == request.headers.end() ? "http" : "https";
}

}  // namespace coterie::net

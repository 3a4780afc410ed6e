#include "net/http_url.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

#include "net/resolver.h"

namespace coterie::net {
namespace {

/// Labels of letters, digits, '-' and '_'. The last may not be a number, because resolvers
/// read "127.1" and "0x7f000001" as addresses.
bool IsHostName(std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  const bool characters = std::ranges::all_of(host, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
  });
  const std::string_view last = host.substr(host.rfind('.') + 1);
  const bool number =
      last.starts_with("0x") || last.find_first_not_of("0123456789") == std::string_view::npos;
  return characters && !number && host.size() <= 253 && !host.starts_with('.') &&
         !host.contains("..");
}

/// The name of a parameter whose value nobody should see; "": there is none.
std::string_view SecretIn(std::string_view query) {
  constexpr std::array<std::string_view, 9> kSecrets = {"password", "passwd",       "secret",
                                                        "token",    "access_token", "api_key",
                                                        "apikey",   "auth",         "credentials"};
  while (!query.empty()) {
    const std::size_t end = std::min(query.find('&'), query.size());
    const std::string_view name = query.substr(0, std::min(query.find('='), end));
    const auto same = [name](std::string_view secret) {
      return std::ranges::equal(name, secret,
                                [](char a, char b) { return (a | 0x20) == (b | 0x20); });
    };
    if (std::ranges::any_of(kSecrets, same)) return name;
    query.remove_prefix(std::min(end + 1, query.size()));
  }
  return "";
}

}  // namespace

Result<HttpUrl> ParseHttpUrl(std::string_view url) {
  const auto bad = [url](std::string_view why) {
    return Fail(ErrorCode::kInvalidArgument, fmt::format("The URL '{:.200}' {}.", url, why));
  };
  const bool tls = url.starts_with("https://");
  if (!tls && !url.starts_with("http://")) return bad("does not begin with http:// or https://");
  const bool plain = std::ranges::all_of(url, [](char c) { return c > ' ' && c < '\x7f'; });
  if (!plain || url.find('#') != std::string_view::npos) return bad("is no URL");
  const std::string_view rest = url.substr(tls ? 8 : 7);
  const std::size_t slash = std::min(rest.find_first_of("/?"), rest.size());
  std::string authority(rest.substr(0, slash));
  // Neither is repeated in the message.
  constexpr std::string_view kElsewhere =
      "Whoever passes a URL on writes it down: send it in a header instead.";
  if (authority.find('@') != std::string::npos) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("A URL has a user or a password in it. {}", kElsewhere));
  }
  const std::size_t question = rest.find('?', slash);
  if (question != std::string_view::npos) {
    const std::string_view secret = SecretIn(rest.substr(question + 1));
    if (!secret.empty()) {
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("A URL has a secret in it, '{}'. {}", secret, kElsewhere));
    }
  }
  const std::size_t bracket = authority.find(']');
  const std::size_t after = bracket == std::string::npos ? 0 : bracket;
  if (authority.find(':', after) == std::string::npos) authority += tls ? ":443" : ":80";
  auto address = runtime::ParseAddress(authority);
  if (!address || address->port == 0) return bad("names no machine and port");
  if (!IsIpAddress(address->host) && (authority.starts_with('[') || !IsHostName(address->host))) {
    return bad("has an invalid host name");
  }
  std::string path(rest.substr(slash));
  if (!path.starts_with('/')) path.insert(0, "/");
  return HttpUrl{tls, std::move(*address), std::move(path)};
}

}  // namespace coterie::net

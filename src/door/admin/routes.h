#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "access/grant.h"
#include "door/admin/call.h"

namespace coterie::door::admin {

/// What a client needs once authentication is enabled. It has no default, so a route that states
/// none does not compile.
struct Permission {
  enum class Scope : std::uint8_t {
    kNone,
    kMonitoring,  ///< nothing, or any user after `auth enable --metrics users`
    kUser,
    kPerObject,  ///< any user; the handler checks each object that the body or query names
    kStream,     ///< `access` on the stream in the path
    kGroup,      ///< `access` on the consumer group in the path
    kKeyspace,   ///< `access` on the whole keyspace in the path
    kCluster,
  };
  constexpr Permission(Scope on, access::Access first, access::Access second)
      : scope(on), access(first), also(second) {}
  constexpr explicit Permission(Scope on, access::Access needed = access::kAdmin)
      : Permission(on, needed, needed) {}

  Scope scope;
  access::Access access;
  access::Access also;  ///< a second permission on the keyspace, or the same
};

struct Route {
  enum Flags : std::uint8_t {
    kReadOnly = 1,   ///< a POST that changes nothing, so a node without a majority serves it
    kForOwner = 2,   ///< the owner of the data directory may call it, as any GET for all users
    kAnyOrigin = 4,  ///< exempt from the checks of the Origin header and the listener's address
    kNoHead = 8,     ///< a GET that does not also serve HEAD
    kRoutine = 16,   ///< programs repeat it every few seconds, so only refusals are audited
  };
  std::string_view method;
  /// A segment in capitals is a placeholder. With "+" it takes the rest of the path, and with "*"
  /// also an empty rest. A final "[/]" is an optional slash.
  std::string_view path;
  Permission permission;
  Handler& handler;
  unsigned flags = 0;
  /// If set, the route applies only to requests for which this is true.
  bool (*condition)(const net::HttpRequest&) = nullptr;
};

/// GET or HEAD.
bool IsRead(const net::HttpRequest& request);

/// The first route that matches, with the values of its placeholders. If none does, a route
/// without a path, whose handler only responds with 404 or 405.
Route FindRoute(const net::HttpRequest& request, std::vector<std::string>& arguments);

}  // namespace coterie::door::admin

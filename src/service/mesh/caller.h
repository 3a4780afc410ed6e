#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include "mesh/registry.h"
#include "node/access/access_control.h"

namespace coterie::mesh {

/// What a permission is about. Each is a key of the mesh's keyspace in grants, such as
/// `service/web`; docs/use/service-mesh.md lists them.
enum class Object : std::uint8_t {
  kService,
  kNode,
  kKey,
  kSession,
  kCheck,
  kPolicy,
  kIdentity,
  kQuery,
  kEvent
};

std::string GrantKey(Object object, std::string_view name);

/// A client of the mesh. While authentication is disabled, it may do everything.
struct Caller {
  node::AccessControl& access;
  std::optional<node::Identity> identity{};

  std::string user() const { return identity ? identity->user : ""; }
  /// With `tree`, for every name that begins with `name`.
  bool May(access::Access wanted, Object object, std::string_view name, bool tree = false) const;
  /// Error kPermissionDenied, which names the missing grant.
  Status Require(access::Access wanted, Object object, std::string_view name,
                 bool tree = false) const;
  /// Of a host, an instance, a session, an entry, a query or an event.
  bool MayRead(const Record& record) const;
  /// Checks all that a command needs, and restricts it to the services that were checked.
  /// Errors: kPermissionDenied, kNoLeader.
  Status Authorize(const Registry& registry, Command& command) const;
};

}  // namespace coterie::mesh

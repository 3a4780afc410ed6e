#pragma once

#include <fmt/format.h>

#include <string>
#include <string_view>

#include "access/grant.h"

namespace coterie::access {

/// "User 'alice' lacks read permission on keyspace 'main'."; `type` is "keyspace", "stream" or the
/// like.
inline std::string LacksPermission(std::string_view user, Access access, std::string_view type,
                                   std::string_view name) {
  const std::string_view permission = access == kRead    ? "read"
                                      : access == kWrite ? "write"
                                                         : "admin";
  return fmt::format("User '{}' lacks {} permission on {} '{}'.", user, permission, type, name);
}

}  // namespace coterie::access

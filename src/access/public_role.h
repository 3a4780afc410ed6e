#pragma once

#include <string_view>

namespace coterie::access {

/// If a role of this name exists, every user has its grants. SQL calls it PUBLIC.
inline constexpr std::string_view kPublicRole = "pg_public";

}  // namespace coterie::access

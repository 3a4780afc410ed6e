#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "sql/types/error.h"
#include "sql/types/user_types.h"

namespace coterie::sql {

/// Turns the 42704 for a type that PostgreSQL has, and that is not implemented, into 0A000. It is
/// not for statements with IF EXISTS, which go on after 42704.
inline SqlResult<TypeRef> RefuseIfUnimplemented(SqlResult<TypeRef> found, std::string_view name) {
  constexpr std::string_view kNames[] = {"box",  "circle", "line",    "lseg",
                                         "path", "point",  "polygon", "xml"};
  if (found || !found.error().Is("42704") || std::ranges::count(kNames, name) == 0) return found;
  found.error().state = "0A000";
  found.error().message = fmt::format("type \"{}\" is not supported", name);
  return found;
}

}  // namespace coterie::sql

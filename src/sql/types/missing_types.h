#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "sql/types/error.h"
#include "sql/types/user_types.h"

namespace coterie::sql {

struct MissingType {
  Oid oid;
  std::string_view name;
};
/// The types that PostgreSQL has and that are not implemented. regtype knows them, because catalog
/// queries compare the types of columns with them.
inline constexpr MissingType kMissingTypes[] = {{142, "xml"},  {600, "point"}, {601, "lseg"},
                                                {602, "path"}, {603, "box"},   {604, "polygon"},
                                                {628, "line"}, {718, "circle"}};

/// Turns the 42704 for one of them into 0A000. It is not for statements with IF EXISTS, which go on
/// after 42704.
inline SqlResult<TypeRef> RefuseIfUnimplemented(SqlResult<TypeRef> found, std::string_view name) {
  if (found || !found.error().Is("42704") ||
      std::ranges::count(kMissingTypes, name, &MissingType::name) == 0) {
    return found;
  }
  found.error().state = "0A000";
  found.error().message = fmt::format("type \"{}\" is not supported", name);
  return found;
}

}  // namespace coterie::sql

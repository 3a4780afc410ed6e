#pragma once

#include <span>
#include <string_view>

#include "sql/plan/expression.h"

namespace coterie::sql {

/// An extension that is built in. CREATE EXTENSION enters its functions into the catalog.
struct BuiltInExtension {
  std::string_view name;
  std::string_view version;
  std::string_view comment;
  std::string_view random_uuid;                ///< its name for gen_random_uuid
  std::span<const SessionFunction> functions;  ///< the others
};
std::span<const BuiltInExtension> BuiltInExtensions();

/// Among the `functions` of all extensions; null: there is none of that name.
const SessionFunction* FindExtensionFunction(std::string_view name);

}  // namespace coterie::sql

#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "sql/catalog/objects.h"
#include "sql/error.h"
#include "sql/parse/tree.h"

namespace coterie::sql {

class Definer;

/// Nullopt: such things are not catalog Objects, or have statements of their own, as types do.
std::optional<ObjectKind> ObjectKindOf(PgQuery__ObjectType type);
/// The object that a statement is to change. `name`: a list of words. Errors: 42704, 3F000; 0A000,
/// it is built in.
SqlResult<ObjectPtr> FindObjectToChange(const Definer& definer, ObjectKind kind, const Node& name);
SqlResult<ObjectPtr> FindObjectToChange(const Definer& definer, ObjectKind kind, Nodes name);
/// "ALTER COLLATION".
std::string TagOfObjectCommand(std::string_view command, ObjectKind kind);

}  // namespace coterie::sql

#pragma once

#include <span>
#include <string_view>

#include "runtime/task.h"
#include "sql/error.h"
#include "sql/parse/tree.h"

namespace coterie::sql {

class Definer;

/// A kind of statement that changes the catalog, and the function that runs it.
struct DefinitionStatement {
  PgQuery__Node__NodeCase node;
  /// What DROP, RENAME, COMMENT, OWNER TO, SET SCHEMA, ALTER TABLE, GRANT or a DefineStmt is about.
  /// The default stands for any kind of object.
  PgQuery__ObjectType object = PG_QUERY__OBJECT_TYPE__OBJECT_TYPE_UNDEFINED;
  /// One of the two is set. It sets the statement's tag. After a DROP, Definer::Run drops the
  /// dependents of what it has dropped, or refuses.
  SqlStatus (*run)(Definer& definer, const Node& statement) = nullptr;
  runtime::Task<SqlStatus> (*start)(Definer* definer, const Node* statement) = nullptr;
};

// Definer::Run takes the first match in these lists, and otherwise its own statements.
std::span<const DefinitionStatement> CollationStatements();
std::span<const DefinitionStatement> IndexStatements();
std::span<const DefinitionStatement> PublicationStatements();
std::span<const DefinitionStatement> RangeStatements();
std::span<const DefinitionStatement> SearchStatements();
std::span<const DefinitionStatement> StatisticsStatements();
std::span<const DefinitionStatement> ExtensionStatements();
std::span<const DefinitionStatement> ObjectStatements();
std::span<const DefinitionStatement> PrivilegeStatements();
std::span<const DefinitionStatement> RoutineStatements();
std::span<const DefinitionStatement> TableStatements();
std::span<const DefinitionStatement> TriggerStatements();
std::span<const DefinitionStatement> TypeStatements();

/// 0A000 for a kind of object that a command does not support: "DROP RULE is not supported".
std::unexpected<SqlError> RefuseObjectType(std::string_view command, PgQuery__ObjectType type);

/// Null: none of the lists has the statement.
const DefinitionStatement* FindDefinitionStatement(const Node& statement);

}  // namespace coterie::sql

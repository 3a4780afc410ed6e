// ALTER, DROP and COMMENT of routines, operators and casts.
#include "sql/define/routines/routine_statements.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "sql/catalog/extension_members.h"
#include "sql/define/definer.h"
#include "sql/define/routines/routine_clauses.h"
#include "sql/define/routines/routine_lookup.h"

namespace coterie::sql {

namespace {

void SetAlterRoutineTag(Definer& definer, PgQuery__ObjectType type) {
  definer.SetTag(fmt::format("ALTER {}", KeywordOfRoutine(type)));
}

std::unexpected<SqlError> IsAggregateFunction(const catalog::Function& function, std::string hint) {
  return std::unexpected(
      SqlError{.state = "42809",
               .message = fmt::format("\"{}\" is an aggregate function", function.name()),
               .hint = std::move(hint)});
}

/// The code of such a function is found by its name, and has its own options.
SqlStatus RefuseExtensionMember(const catalog::Function& function) {
  if (IsConstructor(function))
    return Refuse("0A000", "altering the constructor of a range type is not supported");
  if (function.extension() == 0) return {};
  return Refuse("0A000", fmt::format("altering {}, a function of an extension, is not supported",
                                     function.name()));
}

SqlStatus AlterRoutine(Definer& definer, const Node& statement) {
  const PgQuery__AlterFunctionStmt& s = *statement.alter_function_stmt;
  SetAlterRoutineTag(definer, s.objtype);
  COT_ASSIGN(const FunctionPtr found, FindRoutine(definer, *s.func, s.objtype));
  if (KindOf(*found) == RoutineKind::kAggregate) return IsAggregateFunction(*found, "");
  COT_TRY(RefuseExtensionMember(*found));
  catalog::Function routine = *found;
  COT_TRY(ReadRoutineOptions(definer, COT_NODES(&s, actions), &routine));
  return definer.Store(std::move(routine));
}

/// Stores a routine that has a new name or schema.
SqlStatus StoreMovedRoutine(Definer& definer, catalog::Function routine) {
  COT_TRY(RefuseExtensionMember(routine));
  const FunctionPtr same = FindSameSignature(definer.current(), routine);
  if (same == nullptr) return definer.Store(std::move(routine));
  return Refuse("42723", fmt::format("{} already exists in schema \"{}\"",
                                     DescribeRoutine(*same, definer.names()),
                                     definer.current().SchemaName(routine.schema())));
}

SqlStatus RenameRoutine(Definer& definer, const Node& statement) {
  const PgQuery__RenameStmt& s = *statement.rename_stmt;
  SetAlterRoutineTag(definer, s.rename_type);
  COT_ASSIGN(const FunctionPtr found, FindRoutine(definer, *s.object, s.rename_type));
  catalog::Function routine = *found;
  routine.set_name(s.newname);
  return StoreMovedRoutine(definer, std::move(routine));
}

SqlStatus SetSchemaOfRoutine(Definer& definer, const Node& statement) {
  const PgQuery__AlterObjectSchemaStmt& s = *statement.alter_object_schema_stmt;
  SetAlterRoutineTag(definer, s.object_type);
  COT_ASSIGN(const FunctionPtr found, FindRoutine(definer, *s.object, s.object_type));
  if (found->schema() == kTemporary || std::string_view(s.newschema) == "pg_temp")
    return Refuse("0A000", "cannot move objects into or out of temporary schemas");
  COT_ASSIGN(const Oid schema, definer.session().CreationSchema(s.newschema));
  if (schema == found->schema()) return {};
  catalog::Function routine = *found;
  routine.set_schema(schema);
  return StoreMovedRoutine(definer, std::move(routine));
}

SqlStatus CommentOnRoutine(Definer& definer, const Node& statement) {
  const PgQuery__CommentStmt& s = *statement.comment_stmt;
  definer.SetTag("COMMENT");
  COT_ASSIGN(const FunctionPtr found, FindRoutine(definer, *s.object, s.objtype));
  catalog::Function routine = *found;
  routine.set_comment(s.comment);
  return definer.Store(std::move(routine));
}

SqlStatus DropRoutines(Definer& definer, const Node& statement) {
  const PgQuery__DropStmt& s = *statement.drop_stmt;
  definer.SetTag(fmt::format("DROP {}", KeywordOfRoutine(s.remove_type)));
  std::map<Oid, FunctionPtr> all;
  for (const Node* object : COT_NODES(&s, objects)) {
    const SqlResult<FunctionPtr> found = FindRoutine(definer, *object, s.remove_type);
    const std::string_view state = found ? "" : found.error().state;
    // A built-in function of that name (0A000) is none that could be dropped.
    if (s.missing_ok &&
        (state == "42883" || state == "42704" || state == "3F000" || state == "0A000")) {
      definer.session().Notice("NOTICE",
                               {.state = "00000", .message = found.error().message + ", skipping"});
      continue;
    }
    COT_ASSIGN(const FunctionPtr routine, found);
    if (s.remove_type == PG_QUERY__OBJECT_TYPE__OBJECT_FUNCTION &&
        KindOf(*routine) == RoutineKind::kAggregate) {
      return IsAggregateFunction(*routine, "Use DROP AGGREGATE to drop aggregate functions.");
    }
    all[routine->oid()] = routine;
  }
  for (const auto& [oid, routine] : all) {
    const auto& extensions = definer.current().extensions();
    if (const auto extension = extensions.find(routine->extension());
        extension != extensions.end()) {
      return Refuse("2BP01", fmt::format("cannot drop {} because extension {} requires it",
                                         DescribeRoutine(*routine, definer.names()),
                                         extension->second.name()));
    }
    if (IsConstructor(*routine)) {
      return Refuse("2BP01", fmt::format("cannot drop {} because type {} requires it",
                                         DescribeRoutine(*routine, definer.names()),
                                         definer.NameOf(routine->result())));
    }
    COT_TRY(definer.Forget(oid));
  }
  return {};
}

std::vector<DefinitionStatement> ListRoutineStatements() {
  constexpr PgQuery__ObjectType kAggregate = PG_QUERY__OBJECT_TYPE__OBJECT_AGGREGATE;
  constexpr PgQuery__ObjectType kOperator = PG_QUERY__OBJECT_TYPE__OBJECT_OPERATOR;
  constexpr PgQuery__ObjectType kCast = PG_QUERY__OBJECT_TYPE__OBJECT_CAST;
  std::vector<DefinitionStatement> out = {
      {.node = COT_NODE(CREATE_FUNCTION_STMT), .start = CreateRoutine},
      {.node = COT_NODE(ALTER_FUNCTION_STMT), .run = AlterRoutine},
      {.node = COT_NODE(DEFINE_STMT), .object = kAggregate, .run = CreateAggregate},
      {.node = COT_NODE(DEFINE_STMT), .object = kOperator, .run = CreateOperator},
      {.node = COT_NODE(CREATE_CAST_STMT), .run = CreateCast}};
  for (const PgQuery__ObjectType type :
       {PG_QUERY__OBJECT_TYPE__OBJECT_FUNCTION, PG_QUERY__OBJECT_TYPE__OBJECT_PROCEDURE,
        PG_QUERY__OBJECT_TYPE__OBJECT_ROUTINE, kAggregate, kOperator, kCast}) {
    out.push_back({.node = COT_NODE(DROP_STMT), .object = type, .run = DropRoutines});
    out.push_back({.node = COT_NODE(COMMENT_STMT), .object = type, .run = CommentOnRoutine});
    out.push_back({.node = COT_NODE(RENAME_STMT), .object = type, .run = RenameRoutine});
    out.push_back(
        {.node = COT_NODE(ALTER_OBJECT_SCHEMA_STMT), .object = type, .run = SetSchemaOfRoutine});
  }
  return out;
}

}  // namespace

std::span<const DefinitionStatement> RoutineStatements() {
  static const std::vector<DefinitionStatement> all = ListRoutineStatements();
  return all;
}

}  // namespace coterie::sql

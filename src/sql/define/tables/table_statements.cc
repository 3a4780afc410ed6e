// RENAME of what children inherit, and SET SCHEMA of relations.
#include "sql/define/tables/table_statements.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/define/indexes/reindex.h"
#include "sql/define/statements.h"
#include "sql/define/tables/table_commands.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

/// Error: 42P16, the descendants cannot all follow.
SqlStatus CheckRenamesWholeTree(const TableDrafts& drafts, const PgQuery__RenameStmt& s,
                                const std::vector<Oid>& tree) {
  const bool column = s.rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_COLUMN;
  const std::string what =
      fmt::format("inherited {} \"{}\"", column ? "column" : "constraint", s.subname);
  if (!s.relation->inh && tree.size() > 1)
    return Refuse("42P16", what + " must be renamed in child tables too");
  const std::set<Oid> inside(tree.begin(), tree.end());
  const auto has_check_from_outside = [&](Oid oid) {
    catalog::Relation outside;
    for (const Oid parent : drafts.Peek(oid).parents()) {
      if (!inside.contains(parent)) outside.add_parents(parent);
    }
    return ParentsWithCheck(drafts, outside, s.subname) > 0;
  };
  if (column ? InheritsFromOutside(drafts, tree, s.subname)
             : std::ranges::any_of(tree, has_check_from_outside)) {
    return Refuse("42P16", "cannot rename " + what);
  }
  return {};
}

SqlStatus RenameInTree(Definer& definer, const Node& statement) {
  const PgQuery__RenameStmt& s = *statement.rename_stmt;
  const TablePtr table = definer.session().FindTable(s.relation->schemaname, s.relation->relname);
  if (table == nullptr || table->kind() != 'r') return definer.Rename(s);
  if (s.rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_COLUMN) {
    if (table->stored.of_type() != 0) return Refuse("42809", "cannot rename column of typed table");
  } else {
    const auto& checks = table->stored.checks();
    const auto check =
        std::ranges::find(checks, std::string_view(s.subname), &catalog::Check::name);
    if (check == checks.end() || check->no_inherit()) return definer.Rename(s);
  }
  const TableDrafts drafts(definer);
  const std::vector<Oid> tree = drafts.TreeOf(table->oid());
  COT_TRY(CheckRenamesWholeTree(drafts, s, tree));
  COT_TRY(definer.Rename(s));
  for (const Oid oid : std::span(tree).subspan(1)) {
    std::string schema(definer.current().SchemaName(drafts.Peek(oid).schema()));
    std::string name = drafts.Peek(oid).name();
    PgQuery__RangeVar child = *s.relation;
    child.schemaname = schema.data();
    child.relname = name.data();
    PgQuery__RenameStmt same = s;
    same.relation = &child;
    COT_TRY(definer.Rename(same));
  }
  return {};
}

/// With its indexes, which are in the schema of their table.
SqlStatus MoveToSchema(Definer& definer, Oid schema, catalog::Relation* relation) {
  std::vector<std::string_view> names = {relation->name()};
  for (const catalog::Index& index : relation->indexes()) names.push_back(index.name());
  for (const std::string_view name : names) {
    if (!definer.current().IsTaken(schema, name)) continue;
    return Refuse("42P07", fmt::format("relation \"{}\" already exists in schema \"{}\"", name,
                                       definer.current().SchemaName(schema)));
  }
  relation->set_schema(schema);
  return definer.RefuseTakenType(schema, relation->name());
}

SqlStatus SetRelationSchema(Definer& definer, const Node& statement) {
  const PgQuery__AlterObjectSchemaStmt& s = *statement.alter_object_schema_stmt;
  const auto [tag, kinds] = [&]() -> std::pair<const char*, const char*> {
    if (s.object_type == PG_QUERY__OBJECT_TYPE__OBJECT_VIEW) return {"ALTER VIEW", "v"};
    if (s.object_type == PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE) return {"ALTER SEQUENCE", "S"};
    if (s.object_type == PG_QUERY__OBJECT_TYPE__OBJECT_TABLE) return {"ALTER TABLE", "rvSm"};
    return {"ALTER MATERIALIZED VIEW", "m"};
  }();
  definer.SetTag(tag);
  const SqlResult<TablePtr> found = definer.Find(*s.relation, kinds);
  if (s.missing_ok && definer.SkipsMissing(found)) return {};
  COT_ASSIGN(const TablePtr old, SqlResult<TablePtr>(found));
  COT_TRY(CheckOwner(definer.session(), *old));
  if (old->stored.sequence().owner_table() != 0)
    return Refuse("0A000", "cannot move an owned sequence into another schema");
  if (old->is_temporary() || std::string_view(s.newschema) == "pg_temp")
    return Refuse("0A000", "cannot move objects into or out of temporary schemas");
  COT_ASSIGN(const Oid schema, definer.session().CreationSchema(s.newschema));
  if (schema == old->stored.schema()) return {};
  catalog::Relation table = old->stored;
  COT_TRY(MoveToSchema(definer, schema, &table));
  for (const TablePtr& owned : SequencesOf(definer.current(), old->oid())) {
    catalog::Relation sequence = owned->stored;
    COT_TRY(MoveToSchema(definer, schema, &sequence));
    catalog::Column& column =
        *table.mutable_columns(static_cast<int>(sequence.sequence().owner_column()) - 1);
    if (column.sequence() == sequence.oid() && IsSerial(definer.current(), column))
      column.set_default_text(NextOf(definer.current(), sequence));
    COT_TRY(definer.Save(std::move(sequence)));
  }
  COT_TRY(definer.Save(std::move(table)));
  definer.Show();
  const std::optional<Definer::Dependent> broken = definer.FindUnboundDependent();
  if (!broken) return {};
  SqlError error{.state = "0A000",
                 .message = fmt::format("moving what {} names is not supported", broken->name)};
  error.hint = "It was defined before format version 10. Define it again first.";
  return std::unexpected(std::move(error));
}

}  // namespace

std::span<const DefinitionStatement> TableStatements() {
  constexpr auto kSetSchema = COT_NODE(ALTER_OBJECT_SCHEMA_STMT);
  static constexpr DefinitionStatement kStatements[] = {
      {COT_NODE(RENAME_STMT), PG_QUERY__OBJECT_TYPE__OBJECT_COLUMN, RenameInTree},
      {COT_NODE(RENAME_STMT), PG_QUERY__OBJECT_TYPE__OBJECT_TABCONSTRAINT, RenameInTree},
      {kSetSchema, PG_QUERY__OBJECT_TYPE__OBJECT_TABLE, SetRelationSchema},
      {kSetSchema, PG_QUERY__OBJECT_TYPE__OBJECT_VIEW, SetRelationSchema},
      {kSetSchema, PG_QUERY__OBJECT_TYPE__OBJECT_MATVIEW, SetRelationSchema},
      {kSetSchema, PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE, SetRelationSchema},
      {.node = COT_NODE(CLUSTER_STMT), .run = Cluster},
  };
  return kStatements;
}

std::string_view OutsideBlockOnly(const Node& statement) {
  if (statement.node_case == COT_NODE(REINDEX_STMT)) {
    if (IsConcurrentReindex(statement)) return "REINDEX CONCURRENTLY";
    if (statement.reindex_stmt->relation == nullptr) return "REINDEX of a schema or a database";
  }
  if (statement.node_case != COT_NODE(ALTER_TABLE_STMT)) return "";
  const PgQuery__AlterTableCmd& first = *statement.alter_table_stmt->cmds[0]->alter_table_cmd;
  const bool detaches = first.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_DetachPartition;
  return detaches && first.def->partition_cmd->concurrent ? "ALTER TABLE ... DETACH CONCURRENTLY"
                                                          : "";
}

}  // namespace coterie::sql

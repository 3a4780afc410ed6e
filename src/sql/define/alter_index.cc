// ALTER INDEX with a list of commands, REINDEX and CLUSTER.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/building.h"
#include "sql/define/clauses.h"
#include "sql/define/table_commands.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Errors: 42P01, 42809, 42501.
SqlResult<Catalog::Index> FindOwnIndex(Definer& definer, const PgQuery__RangeVar& name) {
  Catalog::Index found = definer.FindIndex(name);
  if (found.index == nullptr) {
    COT_TRY(definer.NewBinder().FindTable(name));
    return Refuse("42809", fmt::format("\"{}\" is not an index", name.relname));
  }
  COT_TRY(CheckOwner(definer.session(), *found.table));
  return found;
}

SqlStatus CheckIndexStatistics(const PgQuery__AlterTableCmd& c, const catalog::Index& index) {
  if (*c.name != '\0') return Refuse("0A000", "name the column of an index by its number");
  if (c.num > index.parts_size() + index.include_size()) {
    return Refuse("42703", fmt::format("column number {} of relation \"{}\" does not exist", c.num,
                                       index.name()));
  }
  if (c.num <= index.parts_size() && index.parts(c.num - 1).column() == 0) return {};
  return Refuse("0A000",
                fmt::format("cannot alter statistics on non-expression column of index \"{}\"",
                            index.name()));
}

SqlStatus AlterIndexBy(const PgQuery__AlterTableCmd& c, const Catalog::Index& found,
                       bool says_index, TableDrafts& drafts) {
  Definer& definer = drafts.definer();
  const auto options = [&] {
    auto& all = *drafts.Open(found.table->oid()).table.mutable_indexes();
    return std::ranges::find(all, found.index->oid(), &catalog::Index::oid)->mutable_options();
  };
  switch (c.subtype) {
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AttachPartition:
      if (!found.table->is_partitioned()) break;
      if (!says_index)
        return Refuse("42P17",
                      fmt::format("\"{}\" is not a partitioned table", found.index->name()));
      return AttachIndex(drafts, found, *c.def->partition_cmd->name);
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetRelOptions:
      COT_TRY(CheckStorageOptions(COT_NODES(c.def->list, items), 'i'));
      SetStoredOptions(definer, COT_NODES(c.def->list, items), options());
      return {};
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ResetRelOptions:
      ResetStoredOptions(COT_NODES(c.def->list, items), options());
      return {};
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetTableSpace:
      return CheckPlacement(c.name);
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetStatistics:
      return CheckIndexStatistics(c, *found.index);
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ChangeOwner:
      definer.session().Notice(
          "WARNING",
          {.state = "42809",
           .message = fmt::format("cannot change owner of index \"{}\"", found.index->name())});
      return {};
    default:
      break;
  }
  return Refuse("42809", fmt::format("this ALTER action cannot be performed on index \"{}\"",
                                     found.index->name()));
}

}  // namespace

Task<SqlStatus> AlterIndex(Definer* definer, const PgQuery__AlterTableStmt* s) {
  const SqlResult<Catalog::Index> found = FindOwnIndex(*definer, *s->relation);
  if (!found && s->missing_ok && definer->SkipsMissing(std::unexpected(found.error())))
    co_return SqlStatus();
  COT_CO_TRY(SqlResult<Catalog::Index>(found));
  TableDrafts drafts(*definer);
  const bool says_index = s->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_INDEX;
  for (const Node* node : COT_NODES(s, cmds))
    COT_CO_TRY(AlterIndexBy(*node->alter_table_cmd, *found, says_index, drafts));
  co_return co_await drafts.Finish();
}

// A primary key is the order of the rows themselves, so it has nothing to build again.
Task<SqlStatus> Reindex(Definer* definer, const Node* statement) {
  const PgQuery__ReindexStmt& s = *statement->reindex_stmt;
  definer->SetTag("REINDEX");
  if (s.relation == nullptr)
    co_return Refuse("0A000", "REINDEX is supported for a table or an index");
  for (const Node* node : COT_NODES(&s, params)) {
    const std::string_view name = node->def_elem->defname;
    if (name == "tablespace") COT_CO_TRY(CheckPlacement(WordOf(node->def_elem->arg)));
    if (name != "tablespace" && name != "verbose" && name != "concurrently")
      co_return Refuse("42601", fmt::format("unrecognized REINDEX option \"{}\"", name));
  }
  Catalog::Index named;
  if (s.kind == PG_QUERY__REINDEX_OBJECT_TYPE__REINDEX_OBJECT_INDEX) {
    COT_CO_ASSIGN(named, FindOwnIndex(*definer, *s.relation));
  } else {
    COT_CO_ASSIGN(named.table, definer->Find(*s.relation, "rm"));
    COT_CO_TRY(CheckOwner(definer->session(), *named.table));
  }
  definer->guard().AllowAll();
  TableDrafts drafts(*definer);
  std::set<Oid> wanted = {named.index != nullptr ? named.index->oid() : 0};
  for (const Oid oid : drafts.TreeOf(named.table->oid(), named.table->is_partitioned())) {
    TableDraft& draft = drafts.Open(oid);
    for (catalog::Index& index : *draft.table.mutable_indexes()) {
      if (named.index != nullptr && !wanted.contains(index.oid()) &&
          !wanted.contains(index.parent()))
        continue;
      wanted.insert(index.oid());
      if (index.primary() || IsBuilding(index)) continue;
      COT_CO_TRY(definer->work().EndStorage(index.storage()));
      index.clear_storage();
      draft.todo.indexes.insert(index.oid());
    }
  }
  co_return co_await drafts.Finish();
}

// Rows stay in the order of their primary key, so this only records the index.
SqlStatus Cluster(Definer& definer, const Node& statement) {
  const PgQuery__ClusterStmt& s = *statement.cluster_stmt;
  definer.SetTag("CLUSTER");
  COT_TRY(definer.CheckNewTableForms("CLUSTER"));
  if (s.relation == nullptr) return {};
  COT_ASSIGN(const TablePtr table, definer.Find(*s.relation, "rm"));
  COT_TRY(CheckOwner(definer.session(), *table));
  if (*s.indexname == '\0') {
    if (std::ranges::any_of(table->stored.indexes(), &catalog::Index::clustered)) return {};
    return Refuse("42704", fmt::format("there is no previously clustered index for table \"{}\"",
                                       table->name()));
  }
  catalog::Relation changed = table->stored;
  changed.clear_partition_key();
  COT_TRY(MarkClustered(definer.current(), s.indexname, &changed));
  return table->is_partitioned() ? SqlStatus() : definer.Save(std::move(changed));
}

}  // namespace coterie::sql

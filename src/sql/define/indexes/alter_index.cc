// ALTER INDEX with a list of commands, and CLUSTER.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/define/clauses.h"
#include "sql/define/indexes/index_parts.h"
#include "sql/define/tables/table_commands.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using runtime::Task;

namespace {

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
  const auto draft = [&] {
    auto& all = *drafts.Open(found.table->oid()).table.mutable_indexes();
    return &*std::ranges::find(all, found.index->oid(), &catalog::Index::oid);
  };
  switch (c.subtype) {
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AttachPartition:
      if (!found.table->is_partitioned()) break;
      if (!says_index)
        return Refuse("42P17",
                      fmt::format("\"{}\" is not a partitioned table", found.index->name()));
      return AttachIndex(drafts, found, *c.def->partition_cmd->name);
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetRelOptions:
      return SetIndexOptions(COT_NODES(c.def->list, items), draft());
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ResetRelOptions:
      ResetStoredOptions(COT_NODES(c.def->list, items), draft()->mutable_options());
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

// Rows stay in the order of their primary key, so this only records the index.
SqlStatus Cluster(Definer& definer, const Node& statement) {
  const PgQuery__ClusterStmt& s = *statement.cluster_stmt;
  definer.SetTag("CLUSTER");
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

#include "sql/define/indexes/reindex.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sql/catalog/building.h"
#include "sql/catalog/exclusion.h"
#include "sql/catalog/inheritance.h"
#include "sql/define/clauses.h"
#include "sql/define/indexes/index_parts.h"
#include "sql/define/statements.h"
#include "sql/define/tables/table_commands.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"
#include "sql/types/texts.h"

namespace coterie::sql {

using runtime::Task;

namespace {

SqlStatus CheckReindexOptions(const PgQuery__ReindexStmt& s) {
  for (const Node* node : COT_NODES(&s, params)) {
    const std::string_view name = node->def_elem->defname;
    if (name == "tablespace") COT_TRY(CheckPlacement(WordOf(node->def_elem->arg)));
    if (name != "tablespace" && name != "verbose" && name != "concurrently")
      return Refuse("42601", fmt::format("unrecognized REINDEX option \"{}\"", name));
  }
  return {};
}

std::unexpected<SqlError> RefuseSystemReindex() {
  return Refuse("0A000", "cannot reindex system catalogs concurrently");
}

std::vector<TablePtr> TableAndPartitions(const Catalog& catalog, const TablePtr& table) {
  if (!table->is_partitioned()) return {table};
  return TableAndDescendants(catalog, table);
}

SqlResult<std::vector<TablePtr>> ReindexedTablesOfSchema(Definer& definer, std::string_view name) {
  const Catalog& catalog = definer.current();
  const Oid schema = catalog.SchemaOf(name);
  if (schema == 0) return Refuse("3F000", fmt::format("schema \"{}\" does not exist", name));
  const auto entry = catalog.schemas().find(schema);
  if (schema != kTemporary && entry != catalog.schemas().end() &&
      !IsOwner(definer.session(), SecurityOf(entry->second))) {
    return Refuse("42501", fmt::format("must be owner of schema {}", name));
  }
  std::vector<TablePtr> out;
  for (const Oid member : catalog.MembersOf(schema)) {
    if (TablePtr table = catalog.Find(member)) out.push_back(std::move(table));
  }
  return out;
}

SqlResult<std::vector<TablePtr>> ReindexedTables(Definer& definer, const PgQuery__ReindexStmt& s,
                                                 bool concurrently) {
  std::vector<TablePtr> out;
  if (s.kind == PG_QUERY__REINDEX_OBJECT_TYPE__REINDEX_OBJECT_SCHEMA)
    return ReindexedTablesOfSchema(definer, s.name);
  if (s.kind == PG_QUERY__REINDEX_OBJECT_TYPE__REINDEX_OBJECT_TABLE) {
    const TablePtr named = definer.session().FindTable(s.relation->schemaname, s.relation->relname);
    if (named != nullptr && named->is_system()) {
      if (concurrently) return RefuseSystemReindex();
      return out;
    }
    if (named == nullptr && definer.FindIndex(*s.relation).index != nullptr) {
      return Refuse("42809",
                    fmt::format("\"{}\" is not a table or materialized view", s.relation->relname));
    }
    COT_ASSIGN(const TablePtr table, definer.Find(*s.relation, "rm"));
    COT_TRY(CheckOwner(definer.session(), *table));
    return TableAndPartitions(definer.current(), table);
  }
  const bool is_system = s.kind == PG_QUERY__REINDEX_OBJECT_TYPE__REINDEX_OBJECT_SYSTEM;
  if (is_system && concurrently) return RefuseSystemReindex();
  if (definer.session().database.keyspace() != s.name)
    return Refuse("0A000", "can only reindex the currently open database");
  if (!CurrentActor(definer.session())->Owns(kDatabaseOwnerRole))
    return DenyOwnership("database", s.name);
  if (is_system) return out;
  for (const auto& [oid, table] : definer.current().tables()) out.push_back(table);
  return out;
}

bool HasOwnEntries(const Table& table, const catalog::Index& index) {
  return !index.primary() && !table.is_partitioned();
}

catalog::Index& MutableIndexOf(catalog::Relation* table, Oid oid) {
  return *std::ranges::find(*table->mutable_indexes(), oid, &catalog::Index::oid);
}

// It also completes an index whose online build was interrupted.
Task<SqlStatus> RebuildIndexes(Definer* definer, std::vector<Oid> indexes) {
  definer->guard().AllowAll();
  TableDrafts drafts(*definer);
  for (const Oid oid : indexes) {
    TableDraft& draft = drafts.Open(definer->current().FindIndex(oid).table->oid());
    catalog::Index& index = MutableIndexOf(&draft.table, oid);
    COT_CO_TRY(definer->work().EndStorage(index.storage()));
    index.clear_storage();
    index.set_predicate(PredicateOf(index));
    draft.todo.indexes.insert(oid);
  }
  co_return co_await drafts.Finish();
}

Task<SqlStatus> Reindex(Definer* definer, const Node* statement) {
  definer->SetTag("REINDEX");
  COT_CO_ASSIGN(std::vector<Oid> indexes, IndexesToRebuild(*definer, *statement));
  co_return co_await RebuildIndexes(definer, std::move(indexes));
}

catalog::Index UnfilledCopyOf(const Definer& definer, const Catalog::Index& original) {
  catalog::Index copy = *original.index;
  copy.clear_storage();
  copy.clear_constraint();
  copy.clear_constraint_oid();
  copy.clear_parent();
  copy.clear_clustered();
  copy.clear_migration();
  copy.clear_replica_identity();
  copy.set_predicate(PredicateOf(copy));
  BeginBuilding(&copy);
  for (int n = 0; !definer.RefuseTakenName(original.table->stored, copy.name()); ++n) {
    copy.set_name(
        GeneratedName(original.index->name(), "", n == 0 ? "ccnew" : fmt::format("ccnew{}", n)));
  }
  return copy;
}

}  // namespace

bool IsConcurrentReindex(const Node& statement) {
  if (statement.node_case != COT_NODE(REINDEX_STMT)) return false;
  return std::ranges::any_of(COT_NODES(statement.reindex_stmt, params), [](const Node* node) {
    const Node* const value = node->def_elem->arg;
    if (std::string_view(node->def_elem->defname) != "concurrently") return false;
    if (value == nullptr) return true;
    if (value->node_case == COT_NODE(INTEGER)) return value->integer->ival != 0;
    const std::string word = ToLower(WordOf(value));
    return word != "false" && word != "off";
  });
}

SqlResult<std::vector<Oid>> IndexesToRebuild(Definer& definer, const Node& statement) {
  const PgQuery__ReindexStmt& s = *statement.reindex_stmt;
  const bool concurrently = IsConcurrentReindex(statement);
  COT_TRY(CheckReindexOptions(s));
  std::vector<Oid> out;
  if (s.kind != PG_QUERY__REINDEX_OBJECT_TYPE__REINDEX_OBJECT_INDEX) {
    COT_ASSIGN(const std::vector<TablePtr> tables, ReindexedTables(definer, s, concurrently));
    for (const TablePtr& table : tables) {
      for (const catalog::Index& index : table->stored.indexes()) {
        // Another session may be building it.
        if (!HasOwnEntries(*table, index) || IsBuilding(index)) continue;
        if (!concurrently || !IsExclusion(index) || table->is_temporary()) {
          out.push_back(index.oid());
          continue;
        }
        const std::string message =
            fmt::format("cannot reindex exclusion constraint index \"{}\" concurrently, skipping",
                        index.name());
        definer.session().Notice("WARNING", {.state = "0A000", .message = message});
      }
    }
    return out;
  }
  COT_ASSIGN(const Catalog::Index named, FindOwnIndex(definer, *s.relation));
  if (concurrently && IsExclusion(*named.index) && !named.table->is_temporary())
    return Refuse("0A000", "concurrent index creation for exclusion constraints is not supported");
  std::set<Oid> wanted = {named.index->oid()};
  for (const TablePtr& table : TableAndPartitions(definer.current(), named.table)) {
    for (const catalog::Index& index : table->stored.indexes()) {
      if (!wanted.contains(index.oid()) && !wanted.contains(index.parent())) continue;
      wanted.insert(index.oid());
      if (HasOwnEntries(*table, index)) out.push_back(index.oid());
    }
  }
  return out;
}

Task<SqlResult<Oid>> BeginIndexCopy(Definer* definer, Oid index) {
  const Catalog::Index found = definer->current().FindIndex(index);
  if (found.index == nullptr) co_return 0;
  Oid copy = 0;
  if (found.table->is_temporary() || found.index->deferrable() || IsExclusion(*found.index)) {
    std::vector<Oid> only = {index};
    COT_CO_TRY(co_await RebuildIndexes(definer, std::move(only)));
  } else {
    definer->guard().AllowAll();
    TableDrafts drafts(*definer);
    TableDraft& draft = drafts.Open(found.table->oid());
    COT_CO_ASSIGN(copy,
                  definer->AddIndex(UnfilledCopyOf(*definer, found), &draft.table, &draft.todo));
    draft.todo.indexes.clear();
    COT_CO_TRY(co_await drafts.Finish());
  }
  COT_CO_TRY(co_await definer->SparePrepared());
  COT_CO_TRY(definer->NoteVersion());
  co_return copy;
}

SqlStatus AdoptIndexCopy(Definer& definer, Oid index, Oid copy) {
  const Catalog::Index filled = definer.current().FindIndex(copy);
  if (filled.index == nullptr) return Refuse("42704", "the index was dropped meanwhile");
  definer.guard().AllowAll();
  const Catalog::Index original = definer.current().FindIndex(index);
  // ADD PRIMARY KEY USING INDEX and its like may have given it entries of another form.
  if (original.index != nullptr && !original.index->primary() && !original.index->deferrable()) {
    catalog::Relation table = filled.table->stored;
    MutableIndexOf(&table, index).set_storage(filled.index->storage());
    MutableIndexOf(&table, index).set_records_values(filled.index->records_values());
    MutableIndexOf(&table, index).set_predicate(PredicateOf(*original.index));
    *MutableIndexOf(&table, index).mutable_collators() = filled.index->collators();
    MutableIndexOf(&table, copy).set_storage(original.index->storage());
    COT_TRY(definer.Save(std::move(table)));
  }
  COT_TRY(definer.RemoveIndex(copy));
  return definer.NoteVersion();
}

std::span<const DefinitionStatement> IndexStatements() {
  static constexpr DefinitionStatement kStatements[] = {
      {.node = COT_NODE(REINDEX_STMT), .start = Reindex}};
  return kStatements;
}

}  // namespace coterie::sql

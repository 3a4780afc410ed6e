#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/building.h"
#include "sql/define/clauses.h"
#include "sql/define/indexes/index_parts.h"
#include "sql/define/tables/table_commands.h"
#include "sql/parse/columns.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

SqlResult<catalog::Index> ReadIndexStatement(Definer& definer, const PgQuery__IndexStmt& s,
                                             const Table& table) {
  std::vector<const PgQuery__IndexElem*> elements;
  for (const Node* node : COT_NODES(&s, index_params)) elements.push_back(node->index_elem);
  const AccessMethod* const method = FindAccessMethod(s.access_method);
  if (method != nullptr && method->oid != method_oid::kBtree) {
    if (s.unique) return RefuseForMethod(*method, "unique indexes");
    if (s.n_index_including_params > 0 && !method->can_include)
      return RefuseForMethod(*method, "included columns");
  }
  COT_ASSIGN(catalog::Index index, ReadIndexDefinition(definer, table.stored, s.access_method,
                                                       elements, COT_NODES(&s, options)));
  for (const Node* node : COT_NODES(&s, index_including_params)) {
    COT_TRY(CheckFields(node->index_elem->base, "name"));
    const int column = table.ColumnOf(node->index_elem->name);
    if (column < 0)
      return Refuse("42703", fmt::format("column \"{}\" does not exist", node->index_elem->name));
    index.add_include(static_cast<std::uint32_t>(column) + 1);
  }
  if (s.where_clause != nullptr) {
    COT_ASSIGN(*index.mutable_predicate(),
               StoredTextOf(s.where_clause, table.stored, definer.current()));
  }
  return index;
}

}  // namespace

runtime::Task<SqlStatus> Definer::CreateIndex(const PgQuery__IndexStmt* s) {
  tag_ = "CREATE INDEX";
  COT_CO_TRY(CheckFields(s->base,
                         "idxname relation access_method table_space index_params options "
                         "index_including_params where_clause unique concurrent if_not_exists "
                         "nulls_not_distinct"));
  COT_CO_TRY(CheckPlacement(s->table_space));
  COT_CO_ASSIGN(const TablePtr old, Find(*s->relation, "rm"));
  if (s->concurrent && old->is_partitioned() && !old->is_temporary()) {
    co_return Refuse(
        "0A000",
        fmt::format("cannot create index on partitioned table \"{}\" concurrently", old->name()));
  }
  COT_CO_ASSIGN(catalog::Index index, ReadIndexStatement(*this, *s, *old));
  const std::string name = s->idxname;
  if (!name.empty() && catalog_->IsTaken(old->stored.schema(), name)) {
    const std::string message = fmt::format("relation \"{}\" already exists", name);
    if (!s->if_not_exists) co_return Refuse("42P07", message);
    session_.Notice("NOTICE", {.state = "42P07", .message = message + ", skipping"});
    co_return SqlStatus();
  }
  index.set_name(name);
  index.set_nulls_not_distinct(s->nulls_not_distinct != 0);
  index.set_unique(s->unique);
  index.set_unicode_case(true);
  index.set_common_types(true);
  TableDrafts drafts(*this);
  TableDraft& draft = drafts.Open(old->oid());
  const bool is_online = online_ && !old->is_temporary() && !old->is_partitioned();
  if (is_online) BeginBuilding(&index);
  COT_CO_ASSIGN(const Oid oid, AddIndex(std::move(index), &draft.table, &draft.todo));
  if (is_online) {
    building_ = oid;
    draft.todo.indexes.clear();
  }
  COT_CO_TRY(
      PassOnConstraints(drafts, old->oid(), ConstraintOidsOf(old->stored), s->relation->inh != 0));
  co_return co_await drafts.Finish();
}

// Whoever has written to the table since the index was begun has written to that, prepared
// transactions, too.
runtime::Task<SqlStatus> Definer::EndBuilding(Oid oid, bool good) {
  const Catalog::Index found = catalog_->FindIndex(oid);
  if (found.index == nullptr) co_return SqlStatus();
  if (good) {
    Relation table = found.table->stored;
    auto& all = *table.mutable_indexes();
    const auto index = std::ranges::find(all, oid, &catalog::Index::oid);
    index->set_predicate(PredicateOf(*index));
    COT_CO_TRY(Save(std::move(table)));
  } else {
    COT_CO_TRY(DropIndex(oid));
  }
  co_return NoteVersion();
}

}  // namespace coterie::sql

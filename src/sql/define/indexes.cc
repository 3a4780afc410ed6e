#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/column_name.h"
#include "sql/catalog/building.h"
#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/parse/columns.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/types/type.h"

namespace coterie::sql {

SqlStatus Definer::AddPart(const PgQuery__IndexElem& element, const Table& table,
                           catalog::Index* index) {
  COT_TRY(CheckFields(element.base, "name expr collation opclass ordering nulls_ordering"));
  catalog::IndexPart& part = *index->add_parts();
  part.set_descending(element.ordering == PG_QUERY__SORT_BY_DIR__SORTBY_DESC);
  const bool nulls_first = element.nulls_ordering == PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_FIRST;
  if (element.nulls_ordering != PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_DEFAULT &&
      nulls_first != part.descending()) {
    return Refuse("0A000", "an index has NULLs last, or, if it is descending, first");
  }
  const bool plain = element.expr == nullptr || element.expr->node_case == COT_NODE(COLUMN_REF);
  if (!plain) {
    COT_TRY(CheckCollation(COT_NODES(&element, collation), 0));
    COT_TRY(CheckOperatorClass(COT_NODES(&element, opclass), 0));
    COT_ASSIGN(std::string text, StoredTextOf(element.expr));
    part.set_expression(std::move(text));
    return {};
  }
  const std::string name = element.expr == nullptr ? element.name : NameFor(element.expr);
  const int column = table.ColumnOf(name);
  if (column < 0) return Refuse("42703", fmt::format("column \"{}\" does not exist", name));
  const Oid type = table.types[static_cast<std::size_t>(column)];
  COT_TRY(CheckCollation(COT_NODES(&element, collation), type));
  COT_TRY(CheckOperatorClass(COT_NODES(&element, opclass), type));
  if (!IsOrdered(type)) {
    return Refuse(
        "42704",
        fmt::format("data type {} has no default operator class for access method \"btree\"",
                    NameOf(type)));
  }
  part.set_column(static_cast<std::uint32_t>(column) + 1);
  return {};
}

runtime::Task<SqlStatus> Definer::CreateIndex(const PgQuery__IndexStmt* s) {
  tag_ = "CREATE INDEX";
  const std::string_view method = s->access_method;
  if (!method.empty() && method != "btree") {
    co_return Refuse("0A000", fmt::format("access method \"{}\" is not supported", method));
  }
  if (s->nulls_not_distinct) co_return Refuse("0A000", "NULLS NOT DISTINCT is not supported");
  COT_CO_TRY(CheckFields(s->base,
                         "idxname relation access_method table_space index_params options "
                         "index_including_params where_clause unique concurrent if_not_exists"));
  COT_CO_TRY(CheckPlacement(s->table_space));
  COT_CO_TRY(CheckStorageOptions(COT_NODES(s, options), 'i'));
  COT_CO_ASSIGN(const TablePtr old, Find(*s->relation, "rm"));
  Relation table = old->stored;
  catalog::Index index;
  std::vector<std::string> columns;
  for (const Node* node : COT_NODES(s, index_params)) {
    COT_CO_TRY(AddPart(*node->index_elem, *old, &index));
    const Node* const expression = node->index_elem->expr;
    const std::string part = expression != nullptr ? NameFor(expression) : node->index_elem->name;
    columns.push_back(part == "?column?" ? "expr" : part);
  }
  for (const Node* node : COT_NODES(s, index_including_params)) {
    COT_CO_TRY(CheckFields(node->index_elem->base, "name"));
    columns.emplace_back(node->index_elem->name);
    const int column = old->ColumnOf(node->index_elem->name);
    if (column < 0)
      co_return Refuse("42703",
                       fmt::format("column \"{}\" does not exist", node->index_elem->name));
    index.add_include(static_cast<std::uint32_t>(column) + 1);
  }
  if (s->where_clause != nullptr) {
    COT_CO_ASSIGN(std::string text, StoredTextOf(s->where_clause));
    index.set_predicate(std::move(text));
  }
  const std::string name = s->idxname;
  if (!name.empty() && catalog_->IsTaken(table.schema(), name)) {
    const std::string message = fmt::format("relation \"{}\" already exists", name);
    if (!s->if_not_exists) co_return Refuse("42P07", message);
    session_.Notice("NOTICE", {.state = "42P07", .message = message + ", skipping"});
    co_return SqlStatus();
  }
  index.set_name(name.empty() ? FreeName(table, IndexColumnNames(columns), "idx") : name);
  index.set_oid(catalog_->NewOid());
  index.set_unique(s->unique);
  index.set_unicode_case(session_.database.host.knows_bindings());
  index.set_common_types(session_.database.host.knows_common_types());
  Todo todo;
  if (online_ && !old->is_temporary()) {
    building_ = index.oid();
    BeginBuilding(&index);
  } else {
    todo.indexes.insert(index.oid());
  }
  *table.add_indexes() = std::move(index);
  co_return co_await Finish(old, std::move(table), std::move(todo));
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

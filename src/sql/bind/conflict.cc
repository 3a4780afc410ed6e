// ON CONFLICT: by which index rows are in the way, and what becomes of them.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/logical/expressions.h"
#include "sql/plan/ascii_case.h"
#include "sql/plan/implication.h"

namespace coterie::sql {

SqlResult<const catalog::Index*> Binder::FindArbiter(const PgQuery__InferClause& infer,
                                                     const Table& table) {
  const std::string_view name = infer.conname;
  if (!name.empty()) {
    for (const catalog::Index& index : table.stored.indexes()) {
      if (index.name() == name && index.unique()) return &index;
    }
    return Refuse("42704", fmt::format("constraint \"{}\" for table \"{}\" does not exist", name,
                                       table.name()));
  }
  using Parts = std::set<std::pair<std::uint32_t, std::string>>;  // columns from 1; 0: expressions
  Parts wanted, wanted_in_ascii;  // the latter for indexes from before format version 10
  for (const Node* node : COT_NODES(&infer, index_elems)) {
    if (node->index_elem->expr != nullptr) {
      COT_ASSIGN(ExprPtr value, Bind(node->index_elem->expr));
      COT_ASSIGN(value, Settle(std::move(value)));
      wanted.emplace(0, TextOf(*value));
      wanted_in_ascii.emplace(0, TextOf(*WithAsciiCase(value)));
      continue;
    }
    const int column = table.ColumnOf(node->index_elem->name);
    if (column < 0)
      return Refuse("42703", fmt::format("column \"{}\" does not exist", node->index_elem->name));
    wanted.emplace(static_cast<std::uint32_t>(column) + 1, "");
    wanted_in_ascii.emplace(static_cast<std::uint32_t>(column) + 1, "");
  }
  Exprs rows;
  if (infer.where_clause != nullptr) {
    COT_ASSIGN(ExprPtr which, BindBool(infer.where_clause, "WHERE"));
    rows = Conjuncts({&which, 1});
  }
  Exprs rows_in_ascii = rows;
  UseAsciiCase(rows_in_ascii);
  const std::map<Oid, logical::IndexForm>& forms = level_->sources[0].forms;
  for (const catalog::Index& index : table.stored.indexes()) {
    const auto form = forms.find(index.oid());
    Parts has;
    for (int i = 0; i < index.parts_size(); ++i) {
      const std::uint32_t column = index.parts(i).column();
      if (column != 0) {
        has.emplace(column, "");
      } else if (form != forms.end()) {
        has.emplace(0, TextOf(*form->second.parts[static_cast<std::size_t>(i)]));
      }
    }
    const bool all = index.predicate().empty() ||
                     (form != forms.end() &&
                      std::ranges::all_of(form->second.predicate, [&](const ExprPtr& one) {
                        return IsImplied(*one, index.unicode_case() ? rows : rows_in_ascii);
                      }));
    if (index.unique() && has == (index.unicode_case() ? wanted : wanted_in_ascii) && all)
      return &index;
  }
  return Refuse(
      "42P10", "there is no unique or exclusion constraint matching the ON CONFLICT specification");
}

SqlStatus Binder::BindConflict(const PgQuery__OnConflictClause& clause, InsertTarget* plan,
                               logical::Node* node) {
  const TablePtr table = plan->rules->table;
  if (clause.infer != nullptr) {
    COT_ASSIGN(plan->arbiter, FindArbiter(*clause.infer, *table));
  }
  if (clause.action == PG_QUERY__ON_CONFLICT_ACTION__ONCONFLICT_NOTHING) {
    plan->conflict = Insert::Conflict::kNothing;
    return {};
  }
  plan->conflict = Insert::Conflict::kUpdate;
  if (plan->arbiter == nullptr) {
    return Refuse("42601",
                  "ON CONFLICT DO UPDATE requires inference specification or constraint name");
  }
  const std::vector<VisibleColumn> visible = level_->visible;
  AddTable(table, "excluded");
  Source excluded = std::move(level_->sources.back());
  level_->sources.pop_back();
  node->excluded = excluded.places.first;
  COT_TRY(Enter(std::move(excluded)));
  --reads_[table->oid()];
  COT_TRY(BindAssignments(COT_NODES(&clause, target_list), *table, node));
  if (clause.where_clause != nullptr) {
    COT_ASSIGN(ExprPtr condition, BindBool(clause.where_clause, "WHERE"));
    node->conditions = Conjuncts({&condition, 1});
  }
  level_->sources.back().hidden = true;
  level_->visible = visible;
  return {};
}

}  // namespace coterie::sql

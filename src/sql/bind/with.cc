#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/collation_binder.h"
#include "sql/bind/search_cycle.h"
#include "sql/guard.h"
#include "sql/parse/fields.h"
#include "sql/scoped_assign.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

SqlStatus NameColumns(const PgQuery__CommonTableExpr& query, std::vector<Column>* columns) {
  const Nodes names = COT_NODES(&query, aliascolnames);
  if (names.size() > columns->size()) {
    return Refuse("42P10",
                  fmt::format("WITH query \"{}\" has {} columns available but {} columns specified",
                              query.ctename, columns->size(), names.size()));
  }
  for (std::size_t i = 0; i < names.size(); ++i) (*columns)[i].name = WordOf(names[i]);
  return {};
}

std::shared_ptr<logical::Shared> SharedOf(const PgQuery__CommonTableExpr& query) {
  using enum logical::Shared::Materialized;
  auto out = std::make_shared<logical::Shared>(logical::Shared{.name = query.ctename});
  if (query.ctematerialized == PG_QUERY__CTEMATERIALIZE__CTEMaterializeAlways)
    out->materialized = kAlways;
  if (query.ctematerialized == PG_QUERY__CTEMATERIALIZE__CTEMaterializeNever)
    out->materialized = kNever;
  return out;
}

using QueriesByName = std::map<std::string_view, const PgQuery__CommonTableExpr*>;

/// Under RECURSIVE a query may read later ones. Moves it from `left` to `out`, after those.
SqlStatus AddAfterItsInputs(std::string_view name, QueriesByName* left,
                            std::vector<const PgQuery__CommonTableExpr*>* out) {
  const auto found = left->extract(name);
  if (found.empty()) return {};
  COT_TRY(CheckStack());
  if (!left->empty()) {
    for (const std::string_view input : NamesReadBy(*found.mapped()->ctequery))
      COT_TRY(AddAfterItsInputs(input, left, out));
  }
  out->push_back(found.mapped());
  return {};
}

/// The recursive term must fit the types that the first term has given the columns.
SqlStatus CheckRecursiveTypes(std::string_view name, const std::vector<Oid>& types,
                              const std::vector<Column>& step, const CatalogNames& names) {
  if (step.size() != types.size())
    return Refuse("42601", "each UNION query must have the same number of columns");
  for (std::size_t i = 0; i < types.size(); ++i) {
    const bool casts = CanCast(step[i].type, types[i], CastContext::kImplicit);
    if (casts && (IsComposite(types[i]) || types[i] == type_oid::kRecordArray)) continue;
    COT_ASSIGN(const Oid overall,
               CommonType(std::vector<Oid>{types[i], step[i].type}, "UNION", &names));
    if (overall == types[i]) continue;
    SqlError error{.state = "42804"};
    error.message = names.WithNames(fmt::format(
        "recursive query \"{}\" column {} has type {} in non-recursive term but type {} overall",
        name, i + 1, FormatType(types[i], -1), FormatType(overall, -1)));
    error.hint = "Cast the non-recursive term to that type.";
    return std::unexpected(std::move(error));
  }
  return {};
}

/// The same for their collations. `unique`: rows are compared.
SqlStatus CheckRecursiveCollations(const CollationBinder& collations, const SharedName& first,
                                   const Query& step, bool unique) {
  for (std::size_t i = 0; i < first.columns.size(); ++i) {
    const Column& column = first.columns[i];
    const Oid later = step.columns[i].collation;
    if (later != 0 && IsCollatable(column.type) && AreInConflict(column.collation, later)) {
      return std::unexpected(SqlError{
          .state = "42P21",
          .message = fmt::format("recursive query \"{}\" column {} has another collation in its "
                                 "non-recursive term than overall",
                                 first.name, i + 1),
          .hint = "Use the COLLATE clause to set the collation of the non-recursive term."});
    }
    if (!unique) continue;
    COT_ASSIGN(const Oid by,
               collations.KeyCollation(*ColumnSlot(0, column), CollationBinder::Use::kEquality));
    if (by != 0)
      return Refuse("0A000", "nondeterministic collations are not supported for a recursive UNION");
  }
  return {};
}

/// Drops the lengths and precisions that the recursive term does not keep. False: there are none.
bool DropLostModifiers(const std::vector<Column>& step, std::vector<Column>* columns) {
  bool dropped = false;
  for (std::size_t i = 0; i < std::min(step.size(), columns->size()); ++i) {
    Column& column = (*columns)[i];
    const bool is_kept = column.type == step[i].type && column.modifier == step[i].modifier;
    if (is_kept || column.modifier == -1 || CategoryOf(column.type) == 'P') continue;
    column.modifier = -1;
    dropped = true;
  }
  return dropped;
}

/// The WITH before the UNION of a query that refers to itself; null: there is none.
const PgQuery__WithClause* WithOfRecursion(const PgQuery__CommonTableExpr& query) {
  const Node* const body = query.ctequery;
  if (body->node_case != COT_NODE(SELECT_STMT)) return nullptr;
  const PgQuery__SelectStmt& select = *body->select_stmt;
  const bool has = select.op == PG_QUERY__SET_OPERATION__SETOP_UNION &&
                   select.with_clause != nullptr && NamesReadBy(*body).contains(query.ctename);
  return has ? select.with_clause : nullptr;
}

}  // namespace

SqlStatus Binder::BindWithQueries(const PgQuery__WithClause& with, QueryLevel* outer,
                                  SharedScope* scope, logical::Node* plan,
                                  std::set<Place>* captures) {
  COT_TRY(CheckStack());
  QueriesByName by_name;
  std::vector<const PgQuery__CommonTableExpr*> ordered;
  for (const Node* node : COT_NODES(&with, ctes)) {
    const PgQuery__CommonTableExpr& query = *node->common_table_expr;
    if (!by_name.emplace(query.ctename, &query).second) {
      return Refuse("42712",
                    fmt::format("WITH query name \"{}\" specified more than once", query.ctename),
                    query.location);
    }
    // Under RECURSIVE the name hides a table even before its query is bound.
    if (with.recursive) scope->names.push_back({.name = query.ctename, .query = nullptr});
    if (!with.recursive) ordered.push_back(&query);
  }
  for (const SharedName& unbound : scope->names)
    COT_TRY(AddAfterItsInputs(unbound.name, &by_name, &ordered));
  for (const PgQuery__CommonTableExpr* const query : ordered) {
    std::set<Place> own;
    const std::size_t height = std::exchange(height_, 0);
    const auto bind_recursive = [&]() -> SqlResult<SharedName> {
      std::ranges::find(scope->names, query->ctename, &SharedName::name)->in_step = true;
      const PgQuery__WithClause* const inner = WithOfRecursion(*query);
      if (inner == nullptr) return BindRecursive(*query, outer, &own);
      // Both terms read these queries, so they are run beside the recursive one.
      SharedScope inner_scope{.outer = shared_};
      const ScopedAssign current(shared_, &inner_scope);
      COT_TRY(BindWithQueries(*inner, outer, &inner_scope, plan, &own));
      return BindRecursive(*query, outer, &own);
    };
    COT_ASSIGN(SharedName shared,
               with.recursive ? bind_recursive() : BindShared(*query, outer, &own));
    shared.outer = outer;
    shared.height = height_;
    height_ = std::max(height_, height);
    captures->insert(own.begin(), own.end());
    shared.captures = std::move(own);
    plan->shared.push_back(shared.query);
    plan->inputs.push_back(shared.body.root);
    plan->rows.push_back(shared.body.outputs);
    scope->names.push_back(std::move(shared));
  }
  return {};
}

SqlResult<Query> Binder::BindWith(const PgQuery__WithClause* with, QueryLevel* outer,
                                  const std::function<SqlResult<Query>()>& inner) {
  if (with == nullptr) return inner();
  const bool keeps_unknown = std::exchange(keeps_unknown_, false);
  SharedScope scope{.outer = shared_};
  const ScopedAssign current(shared_, &scope);
  const auto plan = std::make_unique<logical::Node>(logical::Kind::kWith);
  plan->inputs.emplace_back();
  std::set<Place> captures;
  COT_TRY(BindWithQueries(*with, outer, &scope, plan.get(), &captures));
  keeps_unknown_ = keeps_unknown;
  COT_ASSIGN(Query out, inner());
  out.captures.merge(captures);
  plan->inputs[0] = std::move(out.root);
  out.root = Make(std::move(*plan));
  return out;
}

SqlResult<FromItemPtr> Binder::BindSharedScan(const SharedName& shared,
                                              const PgQuery__RangeVar& name) {
  // The query that is being bound is `in_step`. Any other would have been bound before it.
  if (shared.query == nullptr && !shared.in_step)
    return Refuse("0A000", "mutual recursion between WITH items is not implemented", name.location);
  if (shared.query == nullptr) {
    return Refuse("42P19",
                  fmt::format("recursive query \"{}\" does not have the form non-recursive-term "
                              "UNION [ALL] recursive-term",
                              shared.name),
                  name.location);
  }
  if (shared.changes != 0 && shared.columns.empty()) {
    return Refuse("0A000",
                  fmt::format("WITH query \"{}\" does not have a RETURNING clause", shared.name),
                  name.location);
  }
  if (shared.in_step && (++shared.references > 1 || sublinks_ > shared.sublinks)) {
    return Refuse("42P19",
                  fmt::format("recursive reference to query \"{}\" must not appear {}", shared.name,
                              shared.references > 1 ? "more than once" : "within a subquery"),
                  name.location);
  }
  // A query that reads a correlated one is correlated too, and so are those around it.
  std::vector<QueryLevel*> readers;
  for (QueryLevel* level = level_; level != nullptr && level != shared.outer; level = level->outer)
    readers.push_back(level);
  for (std::size_t i = 0; i < readers.size(); ++i) {
    const auto between = static_cast<int>(readers.size() - 1 - i);
    for (const Place place : shared.captures)
      readers[i]->captures.insert({.depth = place.depth + between, .slot = place.slot});
  }
  height_ = std::max(height_, shared.height);
  logical::Node scan{
      .kind = logical::Kind::kSharedScan, .shared = {shared.query}, .step = shared.in_step};
  Exprs outputs = AddColumns(shared.columns, &scan);
  Query query{{.root = Make(std::move(scan)), .outputs = std::move(outputs)}, shared.columns};
  COT_ASSIGN(FromItemPtr item, AddQuery(std::move(query), name.alias, name.relname));
  item->shared = true;
  Source& source = level_->sources.back();
  source.recursive = shared.in_step;
  // As in PostgreSQL, * has the columns of SEARCH and CYCLE only in the query that has the WITH.
  for (std::size_t i = 1; i <= shared.added_columns && (shared.in_step || readers.size() > 1);
       ++i) {
    source.columns[source.columns.size() - i].skipped_by_star = true;
    level_->visible[level_->visible.size() - i].skipped_by_star = true;
  }
  return item;
}

SqlStatus Binder::CheckRecursion() const {
  for (const Source& source : level_->sources) {
    if (!source.recursive) continue;
    if (source.nullable)
      return Refuse("42P19", "a recursive reference must not appear within an outer join");
    if (!level_->aggregates.empty()) {
      return Refuse("42P19",
                    "aggregate functions are not allowed in a recursive query's recursive term");
    }
  }
  return {};
}

SqlResult<SharedName> Binder::BindShared(const PgQuery__CommonTableExpr& query, QueryLevel* outer,
                                         std::set<Place>* captures) {
  SharedName out{.name = query.ctename, .query = SharedOf(query)};
  const Node* const body = query.ctequery;
  if (SearchCycleBinder::IsWanted(query))
    return Refuse("42601", "WITH query is not recursive", query.location);
  if (body->node_case == COT_NODE(MERGE_STMT))
    return Refuse("0A000", "MERGE not supported in WITH query", query.location);
  Query bound;
  if (body->node_case == COT_NODE(SELECT_STMT)) {
    COT_ASSIGN(bound, BindSelect(*body->select_stmt, outer));
  } else {
    if (outer != nullptr || shared_->outer != nullptr) {
      return Refuse("0A000",
                    "WITH clause containing a data-modifying statement must be at the top level",
                    query.location);
    }
    out.query->eager = true;
    const bool counts = std::exchange(counts_, false);
    COT_ASSIGN(bound, BindStatement(body));
    counts_ = counts;
    const PgQuery__RangeVar* const name =
        body->node_case == COT_NODE(INSERT_STMT)   ? body->insert_stmt->relation
        : body->node_case == COT_NODE(UPDATE_STMT) ? body->update_stmt->relation
                                                   : body->delete_stmt->relation;
    COT_ASSIGN(const TablePtr table, FindTable(*name, /*needed=*/0));
    out.changes = table->oid();
  }
  out.columns = std::move(bound.columns);
  COT_TRY(NameColumns(query, &out.columns));
  out.body = {.root = bound.root, .outputs = bound.outputs};
  captures->merge(bound.captures);
  return out;
}

/// [PG15 §7.8.2.1]: UNION of a part that does not refer to the name, and one that does.
SqlResult<SharedName> Binder::BindRecursive(const PgQuery__CommonTableExpr& query,
                                            QueryLevel* outer, std::set<Place>* captures) {
  const Node* const body = query.ctequery;
  const bool can = body->node_case == COT_NODE(SELECT_STMT) &&
                   body->select_stmt->op == PG_QUERY__SET_OPERATION__SETOP_UNION;
  if (!can) return BindShared(query, outer, captures);
  const PgQuery__SelectStmt& select = *body->select_stmt;
  const bool extends = SearchCycleBinder::IsWanted(query);
  if ((select.with_clause != nullptr || extends) && !NamesReadBy(*body).contains(query.ctename))
    return BindShared(query, outer, captures);
  if (extends && select.larg->op != PG_QUERY__SET_OPERATION__SETOP_NONE) {
    return Refuse("0A000",
                  "with a SEARCH or CYCLE clause, the left side of the UNION must be a SELECT");
  }
  SharedName out{.name = query.ctename, .query = SharedOf(query)};
  COT_ASSIGN(Query base, BindSelect(*select.larg, outer));
  out.columns = std::move(base.columns);
  COT_TRY(NameColumns(query, &out.columns));
  SearchCycleBinder clauses(*this, query);
  if (extends) COT_TRY(clauses.ExtendBase(&base, &out));
  std::vector<Oid> types;
  for (const Column& column : out.columns) types.push_back(column.type);

  // Seen from the second part, the name stands for what the step before gave.
  SharedScope step{.outer = shared_, .names = {out}};
  step.names[0].in_step = true;
  step.names[0].sublinks = sublinks_;
  const auto bind_step = [&] {
    const ScopedAssign current(shared_, &step);
    const ScopedAssign in_step(in_step_, true);
    return extends ? clauses.BindStep(*select.rarg, outer, types)
                   : BindSelect(*select.rarg, outer, types);
  };
  COT_ASSIGN(Query next, bind_step());
  // A cast to the length that a column seems to have does nothing, so the term is bound again.
  while (step.names[0].references > 0 && DropLostModifiers(next.columns, &step.names[0].columns)) {
    step.names[0].references = 0;
    COT_ASSIGN(next, bind_step());
  }
  const bool has_clauses = select.n_sort_clause > 0 || select.limit_count != nullptr ||
                           select.limit_offset != nullptr || select.n_locking_clause > 0;
  if (step.names[0].references == 0 && !(has_clauses && NamesReadBy(*body).contains(out.name)))
    return BindShared(query, outer, captures);  // a plain union
  if (has_clauses) {
    return Refuse("0A000",
                  "ORDER BY, LIMIT and FOR UPDATE in a recursive query are not implemented",
                  query.location);
  }
  COT_TRY(CheckRecursiveTypes(out.name, types, next.columns, *context_->names));
  for (const Oid type : types) {
    if (!select.all) COT_TRY(EqualityOf(0, type));
  }
  COT_TRY(CheckRecursiveCollations(CollationBinder(*this), out, next, select.all == 0));
  COT_ASSIGN(next, CoerceQuery(std::move(next), types, CastContext::kImplicit));
  if (extends) COT_TRY(clauses.ExtendStep(&next));
  for (std::size_t i = 0; i < out.columns.size(); ++i) {
    if (out.columns[i].modifier != next.columns[i].modifier) out.columns[i].modifier = -1;
  }
  const auto both = std::make_unique<logical::Node>(logical::Kind::kRecursion);
  both->inputs = {base.root, next.root};
  both->rows = {base.outputs, next.outputs};
  both->all = select.all != 0;
  both->types = std::move(types);
  out.body.outputs = AddColumns(out.columns, both.get());
  out.body.root = Make(std::move(*both));
  captures->merge(base.captures);
  captures->merge(next.captures);
  return out;
}

}  // namespace coterie::sql

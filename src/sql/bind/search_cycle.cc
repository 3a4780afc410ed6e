#include "sql/bind/search_cycle.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <utility>

#include "sql/scoped_assign.h"
#include "sql/types/arrays.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

ExprPtr RecordOfOutputs(const Query& query, const std::vector<std::size_t>& columns,
                        ExprPtr first = nullptr) {
  ExprPtr out = Expr::Make(Expr::Kind::kRecord, type_oid::kRecord);
  if (first != nullptr) out->arguments.push_back(std::move(first));
  for (const std::size_t column : columns)
    out->arguments.push_back(std::make_shared<Expr>(*query.outputs[column]));
  return out;
}

ExprPtr PathOfOneRow(ExprPtr row) {
  return Expr::Make(Expr::Kind::kArray, ArrayTypeOf(type_oid::kRecord), {std::move(row)});
}

/// The name under which the FROM of `select` itself has the query; null: it does not have it.
char* AliasOfRecursiveReference(const PgQuery__SelectStmt& select, std::string_view name) {
  const Nodes from = COT_NODES(&select, from_clause);
  for (std::vector<const Node*> items(from.begin(), from.end()); !items.empty();) {
    const Node* const item = items.back();
    items.pop_back();
    if (item->node_case == COT_NODE(JOIN_EXPR)) {
      items.push_back(item->join_expr->larg);
      items.push_back(item->join_expr->rarg);
    }
    if (item->node_case != COT_NODE(RANGE_VAR)) continue;
    const PgQuery__RangeVar& table = *item->range_var;
    if (*table.schemaname == '\0' && table.relname == name)
      return table.alias != nullptr ? table.alias->aliasname : table.relname;
  }
  return nullptr;
}

/// The parse tree of the select list's item `table.column`. It points into itself.
struct QualifiedTarget {
  QualifiedTarget(char* table, char* column) {
    const std::array<char*, 2> texts = {table, column};
    for (std::size_t i = 0; i < texts.size(); ++i) {
      words[i] = PG_QUERY__STRING__INIT;
      words[i].sval = texts[i];
      word_nodes[i] = PG_QUERY__NODE__INIT;
      word_nodes[i].node_case = COT_NODE(STRING);
      word_nodes[i].string = &words[i];
      fields[i] = &word_nodes[i];
    }
    reference.n_fields = fields.size();
    reference.fields = fields.data();
    reference.location = target.location = -1;
    value.node_case = COT_NODE(COLUMN_REF);
    value.column_ref = &reference;
    target.val = &value;
    node.node_case = COT_NODE(RES_TARGET);
    node.res_target = &target;
  }
  QualifiedTarget(const QualifiedTarget&) = delete;
  QualifiedTarget& operator=(const QualifiedTarget&) = delete;

  std::array<PgQuery__String, 2> words{};
  std::array<Node, 2> word_nodes{};
  std::array<Node*, 2> fields{};
  PgQuery__ColumnRef reference = PG_QUERY__COLUMN_REF__INIT;
  Node value = PG_QUERY__NODE__INIT;
  PgQuery__ResTarget target = PG_QUERY__RES_TARGET__INIT;
  Node node = PG_QUERY__NODE__INIT;
};

}  // namespace

SqlResult<std::vector<std::size_t>> SearchCycleBinder::FindColumns(
    Nodes names, std::string_view clause, const std::vector<Column>& columns) const {
  std::vector<std::size_t> out;
  for (const Node* node : names) {
    const std::string_view name = WordOf(node);
    const auto found = std::ranges::find(columns, name, &Column::name);
    if (found == columns.end()) {
      return Refuse("42601",
                    fmt::format("{} column \"{}\" not in WITH query column list", clause, name));
    }
    const auto at = static_cast<std::size_t>(found - columns.begin());
    if (std::ranges::count(out, at) > 0)
      return Refuse("42701",
                    fmt::format("{} column \"{}\" specified more than once", clause, name));
    out.push_back(at);
  }
  return out;
}

SqlStatus SearchCycleBinder::AddName(std::string_view what, const char* name,
                                     const std::vector<Column>& columns) {
  if (std::ranges::count(columns, name, &Column::name) > 0 ||
      std::ranges::count(names_, name) > 0) {
    return Refuse(
        "42601",
        fmt::format("{} column name \"{}\" already used in WITH query column list", what, name));
  }
  names_.emplace_back(name);
  return {};
}

SqlStatus SearchCycleBinder::BindMarks() {
  Exprs marks(2);
  COT_ASSIGN(marks[0], binder_.Bind(query_.cycle_clause->cycle_mark_value));
  COT_ASSIGN(marks[1], binder_.Bind(query_.cycle_clause->cycle_mark_default));
  COT_ASSIGN(const Oid type, binder_.Common(marks, "CYCLE"));
  COT_ASSIGN(cycle_mark_, binder_.Coerce(marks[0], type, -1, CastContext::kImplicit));
  COT_ASSIGN(default_mark_, binder_.Coerce(marks[1], type, -1, CastContext::kImplicit));
  COT_TRY(binder_.EqualityOf(0, type));
  return {};
}

void SearchCycleBinder::Replace(Query* query, Exprs added) {
  query->outputs.resize(own_columns_);
  query->columns.resize(own_columns_);
  for (std::size_t i = 0; i < added.size(); ++i) {
    query->columns.push_back({.name = names_[i], .type = added[i]->type});
    query->outputs.push_back(std::move(added[i]));
  }
  static_cast<logical::Query&>(*query) = binder_.WithValues(query->root, query->outputs);
}

SqlStatus SearchCycleBinder::ExtendBase(Query* base, SharedName* shared) {
  QueryLevel level{.clause = "CYCLE"};
  const ScopedAssign current(binder_.level_, &level);
  const std::vector<Column>& columns = shared->columns;
  own_columns_ = columns.size();
  Exprs added;
  if (const PgQuery__CTESearchClause* const search = query_.search_clause) {
    COT_ASSIGN(search_columns_, FindColumns(COT_NODES(search, search_col_list), "search", columns));
    COT_TRY(AddName("search sequence", search->search_seq_column, columns));
    added.push_back(search->search_breadth_first != 0
                        ? RecordOfOutputs(*base, search_columns_,
                                          Expr::Constant(type_oid::kInt8, Datum(std::int64_t{0})))
                        : PathOfOneRow(RecordOfOutputs(*base, search_columns_)));
  }
  if (const PgQuery__CTECycleClause* const cycle = query_.cycle_clause) {
    COT_TRY(BindMarks());
    COT_ASSIGN(cycle_columns_, FindColumns(COT_NODES(cycle, cycle_col_list), "cycle", columns));
    COT_TRY(AddName("cycle mark", cycle->cycle_mark_column, columns));
    COT_TRY(AddName("cycle path", cycle->cycle_path_column, columns));
    added.push_back(std::make_shared<Expr>(*default_mark_));
    added.push_back(PathOfOneRow(RecordOfOutputs(*base, cycle_columns_)));
  }
  base->columns = columns;
  Replace(base, std::move(added));
  shared->columns = base->columns;
  shared->added_columns = names_.size();
  return {};
}

SqlResult<Query> SearchCycleBinder::BindStep(const PgQuery__SelectStmt& step, QueryLevel* outer,
                                             std::span<const Oid> wanted) {
  if (step.op != PG_QUERY__SET_OPERATION__SETOP_NONE) {
    return Refuse("42601",
                  "with a SEARCH or CYCLE clause, the right side of the UNION must be a SELECT");
  }
  char* const alias = AliasOfRecursiveReference(step, query_.ctename);
  const auto hides_query = [this](const Node* node) {
    return std::string_view(node->common_table_expr->ctename) == query_.ctename;
  };
  if (alias == nullptr || (step.with_clause != nullptr &&
                           std::ranges::any_of(COT_NODES(step.with_clause, ctes), hides_query))) {
    return Refuse(
        "0A000", fmt::format("with a SEARCH or CYCLE clause, the recursive reference to WITH query "
                             "\"{}\" must be at the top level of its right-hand SELECT",
                             query_.ctename));
  }
  const Nodes own = COT_NODES(&step, target_list);
  std::vector<Node*> targets(own.begin(), own.end());
  std::deque<QualifiedTarget> added;
  for (std::string& name : names_) targets.push_back(&added.emplace_back(alias, name.data()).node);
  PgQuery__SelectStmt extended = step;
  extended.n_target_list = targets.size();
  extended.target_list = targets.data();
  return binder_.BindSelect(extended, outer, wanted);
}

SqlStatus SearchCycleBinder::ExtendStep(Query* step) {
  QueryLevel level{.clause = "CYCLE"};
  const ScopedAssign current(binder_.level_, &level);
  const auto copy = [](const ExprPtr& value) { return std::make_shared<Expr>(*value); };
  const auto append = [&](const ExprPtr& path, const std::vector<std::size_t>& columns) {
    return binder_.BindFunction("array_cat",
                                {copy(path), PathOfOneRow(RecordOfOutputs(*step, columns))}, -1);
  };
  auto before = step->outputs.begin() + static_cast<std::ptrdiff_t>(own_columns_);
  Exprs added;
  if (query_.search_clause != nullptr && query_.search_clause->search_breadth_first != 0) {
    ExprPtr depth = Expr::Make(Expr::Kind::kField, type_oid::kInt8, {copy(*before++)});
    COT_ASSIGN(depth, binder_.OperateByType(
                          "+", depth, Expr::Constant(type_oid::kInt8, Datum(std::int64_t{1})), -1));
    added.push_back(RecordOfOutputs(*step, search_columns_, std::move(depth)));
  } else if (query_.search_clause != nullptr) {
    COT_ASSIGN(added.emplace_back(), append(*before++, search_columns_));
  }
  if (query_.cycle_clause != nullptr) {
    const ExprPtr& path = before[1];
    COT_ASSIGN(ExprPtr seen, binder_.BindQuantified("=", RecordOfOutputs(*step, cycle_columns_),
                                                    copy(path), /*any=*/true, -1));
    added.push_back(Expr::Make(Expr::Kind::kCase, cycle_mark_->type,
                               {std::move(seen), copy(cycle_mark_), copy(default_mark_)}));
    COT_ASSIGN(added.emplace_back(), append(path, cycle_columns_));
    COT_ASSIGN(ExprPtr goes_on,
               binder_.OperateByType("<>", copy(before[0]), copy(cycle_mark_), -1));
    step->root = logical::MakeFilter(step->root, {std::move(goes_on)});
  }
  Replace(step, std::move(added));
  return binder_.Heighten(2);
}

}  // namespace coterie::sql

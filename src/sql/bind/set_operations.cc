#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/collation_binder.h"
#include "sql/bind/type_binders.h"
#include "sql/parse/fields.h"
#include "sql/scoped_assign.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// How often the recursive queries that are being bound have referred to themselves so far.
int CountRecursiveReferences(const SharedScope* scope) {
  int count = 0;
  for (; scope != nullptr; scope = scope->outer) {
    if (scope->names.size() == 1) count += scope->names[0].references;
  }
  return count;
}

/// A parameter without a type that is a column of `branch` gets the type of that column in the set
/// operation. The plan passes its value on unchanged, so only `query`'s description changes.
void SettleParameters(const PgQuery__SelectStmt& branch, const std::vector<Oid>& types,
                      Query* query, std::vector<Oid>* parameters) {
  const auto is_star = [](const Node* target) {
    return RowBinder::IsStar(*target->res_target->val);
  };
  const auto settle = [&](const Node* target, std::size_t column) {
    const Node* const value = target->res_target->val;
    Oid& type = query->columns[column].type;
    if (value->node_case != COT_NODE(PARAM_REF) || type != type_oid::kUnknown) return;
    Oid& settled = (*parameters)[static_cast<std::size_t>(value->param_ref->number) - 1];
    if (settled == 0 || settled == type_oid::kUnknown) settled = types[column];
    type = settled;
  };
  // A star stands for any number of columns, so they are counted from both ends.
  const Nodes targets = COT_NODES(&branch, target_list);
  for (std::size_t i = 0; i < targets.size() && !is_star(targets[i]); ++i) settle(targets[i], i);
  for (std::size_t i = 1; i <= targets.size() && !is_star(targets[targets.size() - i]); ++i)
    settle(targets[targets.size() - i], types.size() - i);
}

/// A branch keeps an explicit collation, unless it is a set operation itself.
Derivation CollationOfBranch(const Query& branch, std::size_t column, bool is_operation) {
  const Derivation own = branch.outputs[column]->collation;
  if (!is_operation && own.strength == Derivation::Strength::kExplicit) return own;
  return Derivation::Implicit(branch.columns[column].collation);
}

}  // namespace

SqlResult<Query> Binder::BindValues(const PgQuery__SelectStmt& select, QueryLevel* outer,
                                    std::span<const Oid> wanted) {
  keeps_unknown_ = false;
  QueryLevel level{.outer = outer, .clause = "VALUES", .shared = shared_};
  const ScopedAssign current(level_, &level);
  std::vector<Exprs> rows;
  for (const Node* node : COT_NODES(&select, values_lists)) {
    COT_ASSIGN(Exprs row, RowBinder(*this).BindList(COT_NODES(node->list, items)));
    for (const ExprPtr& value : row) RowBinder(*this).NoteFields(*value);
    if (!rows.empty() && row.size() != rows[0].size()) {
      return Refuse("42601", "VALUES lists must all be the same length");
    }
    rows.push_back(std::move(row));
  }
  Query out;
  for (std::size_t i = 0; i < rows[0].size(); ++i) {
    Exprs column;
    for (const std::vector<ExprPtr>& row : rows) column.push_back(row[i]);
    COT_ASSIGN(Oid type, Common(column, "VALUES"));
    const bool free = std::ranges::all_of(
        column, [&](const ExprPtr& e) { return TypeOf(*e) == type_oid::kUnknown; });
    if (free && i < wanted.size()) type = wanted[i];
    for (std::size_t n = 0; n < column.size(); ++n) {
      COT_ASSIGN(column[n], Coerce(std::move(column[n]), type, -1, CastContext::kImplicit));
      rows[n][i] = column[n];
    }
    out.columns.push_back({.name = fmt::format("column{}", i + 1),
                           .type = type,
                           .modifier = CommonModifier(column),
                           .collation = DerivationOf(column).stored()});
  }
  static_cast<logical::Query&>(out) = ValuesOf(std::move(rows));
  out.captures = std::move(level.captures);
  return OrderOutput(std::move(out), select, outer);
}

SqlResult<Query> Binder::BindSetOperation(const PgQuery__SelectStmt& select, QueryLevel* outer) {
  // A chain of operations nests to the left. It is bound in a loop, as it may have thousands.
  const auto is_bare = [](const PgQuery__SelectStmt& one) {
    return one.op != PG_QUERY__SET_OPERATION__SETOP_NONE &&
           CheckFields(one.base, "op all larg rarg");
  };
  std::vector<const PgQuery__SelectStmt*> chain = {&select};
  while (is_bare(*chain.back()->larg)) chain.push_back(chain.back()->larg);
  const int references = CountRecursiveReferences(shared_);
  keeps_unknown_ = true;
  COT_ASSIGN(Query out, BindSelect(*chain.back()->larg, outer));
  const auto node = std::make_unique<logical::Node>(logical::Kind::kSetOperation);
  for (; !chain.empty(); chain.pop_back()) {
    const PgQuery__SelectStmt& one = *chain.back();
    const int on_left = CountRecursiveReferences(shared_);
    keeps_unknown_ = true;
    COT_ASSIGN(Query right, BindSelect(*one.rarg, outer));
    keeps_unknown_ = false;
    // A step sees only the newest rows, so it can neither count rows nor tell that one is absent.
    const int on_both = CountRecursiveReferences(shared_);
    if ((one.op != PG_QUERY__SET_OPERATION__SETOP_UNION && one.all && on_both > references) ||
        (one.op == PG_QUERY__SET_OPERATION__SETOP_EXCEPT && on_both > on_left)) {
      return Refuse("42P19",
                    "a recursive reference must not appear within EXCEPT or INTERSECT ALL");
    }
    COT_TRY(Combine(one, std::move(right), &out, node.get()));
    COT_TRY(Heighten(1));
  }
  Close(node.get(), &out);
  return OrderOutput(std::move(out), select, outer);
}

void Binder::Close(logical::Node* node, Query* query) {
  if (node->inputs.empty()) return;
  query->outputs = AddColumns(query->columns, node);
  query->root = Make(std::exchange(*node, {.kind = logical::Kind::kSetOperation}));
}

SqlStatus Binder::Combine(const PgQuery__SelectStmt& select, Query right, Query* left,
                          logical::Node* node) {
  SetOperationKind operation = SetOperationKind::kUnion;
  std::string_view word = "UNION";
  if (select.op == PG_QUERY__SET_OPERATION__SETOP_INTERSECT) {
    operation = SetOperationKind::kIntersect;
    word = "INTERSECT";
  } else if (select.op == PG_QUERY__SET_OPERATION__SETOP_EXCEPT) {
    operation = SetOperationKind::kExcept;
    word = "EXCEPT";
  }
  if (left->columns.size() != right.columns.size()) {
    return Refuse("42601", fmt::format("each {} query must have the same number of columns", word));
  }
  const auto settle_parameters = [&](const std::vector<Oid>& types) {
    if (variables_ != nullptr) return;
    SettleParameters(*select.larg, types, left, &parameters_);
    SettleParameters(*select.rarg, types, &right, &parameters_);
  };
  // Some have got a type since their columns were described, as from GROUP BY.
  settle_parameters(std::vector<Oid>(left->columns.size(), type_oid::kUnknown));
  const bool adds = operation == SetOperationKind::kUnion;
  std::vector<Oid> types;
  for (std::size_t i = 0; i < left->columns.size(); ++i) {
    COT_ASSIGN(Oid type, CommonType(std::vector<Oid>{left->columns[i].type, right.columns[i].type},
                                    word, context_->names.get()));
    if (type == type_oid::kUnknown) type = type_oid::kText;
    if (!select.all || !adds) COT_TRY(EqualityOf(0, type));
    types.push_back(type);
    COT_ASSIGN(
        const Derivation collation,
        CollationBinder(*this).Merge(CollationOfBranch(*left, i, !node->inputs.empty()),
                                     CollationOfBranch(right, i, false), !select.all || !adds));
    left->columns[i].collation = IsCollatable(type) ? collation.stored() : 0;
  }
  settle_parameters(types);
  // Of a chain of UNIONs only the last needs to remember the rows that it has seen.
  const bool extends =
      adds && node->operation == operation && node->types == types && (node->all || !select.all);
  if (!extends || node->inputs.empty()) {
    Close(node, left);
    COT_ASSIGN(*left, CoerceQuery(std::move(*left), types, CastContext::kImplicit));
    node->inputs = {left->root};
    node->rows = {left->outputs};
  }
  COT_ASSIGN(right, CoerceQuery(std::move(right), types, CastContext::kImplicit));
  node->inputs.push_back(right.root);
  node->rows.push_back(right.outputs);
  node->operation = operation;
  node->all = select.all != 0;
  node->types = std::move(types);
  left->captures.merge(right.captures);
  for (std::size_t i = 0; i < left->columns.size(); ++i) {
    Column& column = left->columns[i];
    if (column.modifier != right.columns[i].modifier) column.modifier = -1;
    column.table = 0;
    column.attribute = 0;
  }
  return select.all && adds ? SqlStatus() : CloseCollated(node, left);
}

// A set operation compares as many columns as it has types. So each branch gives the keys first,
// and then the values.
SqlStatus Binder::CloseCollated(logical::Node* node, Query* query) {
  const CollationBinder collations(*this);
  const auto is_plain = [](const Column& one) {
    return one.collation == 0 && !IsComposite(one.type);
  };
  if (std::ranges::all_of(query->columns, is_plain)) return {};
  std::vector<Oid> by;
  for (const Column& column : query->columns) {
    COT_ASSIGN(by.emplace_back(),
               collations.KeyCollation(*ColumnSlot(0, column), CollationBinder::Use::kEquality));
  }
  if (std::ranges::all_of(by, [](Oid collation) { return collation == 0; })) return {};
  for (std::size_t n = 0; n < node->inputs.size(); ++n) {
    Exprs values;
    for (std::size_t i = 0; i < by.size(); ++i)
      values.push_back(collations.KeyBy(by[i], node->rows[n][i]));
    values.insert(values.end(), node->rows[n].begin(), node->rows[n].end());
    logical::Query branch = WithValues(std::move(node->inputs[n]), std::move(values));
    node->inputs[n] = std::move(branch.root);
    node->rows[n] = std::move(branch.outputs);
  }
  for (std::size_t i = 0; i < by.size(); ++i) {
    if (by[i] != 0) node->types[i] = node->rows[0][i]->type;
    node->columns.push_back(NewPlace());
  }
  Close(node, query);
  // A condition may tell equal values apart, so it must not be tested in the branches.
  query->root =
      logical::Make({.kind = logical::Kind::kBarrier, .inputs = {query->root}, .fixed = true});
  return {};
}

}  // namespace coterie::sql

#include "sql/rewrite/verify.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <unordered_map>

#include "sql/guard.h"
#include "sql/logical/expressions.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// The binder relabels values between types that are held alike, and has placeholders of unknown
/// type. So only types that are certainly held differently count as a mismatch.
bool AreHeldDifferently(Oid a, Oid b) {
  const auto family = [](Oid type) -> Oid {
    using namespace type_oid;
    if (type == kInt2 || type == kInt4 || type == kInt8) return kInt8;
    if (type == kFloat4 || type == kFloat8) return kFloat8;
    if (type == kText || type == kVarchar || type == kBpchar || type == kName) return kText;
    constexpr Oid kOthers[] = {kBool,        kNumeric,  kDate, kTimestamp,
                               kTimestamptz, kInterval, kUuid, kJsonb};
    return std::ranges::count(kOthers, type) > 0 ? type : 0;
  };
  return a != b && family(a) != 0 && family(b) != 0 && family(a) != family(b);
}

bool HasOperandsOfItsKind(const logical::Node& node) {
  using enum logical::Kind;
  const std::size_t inputs = node.inputs.size();
  const auto fills_columns = [&](const logical::Exprs& row) {
    return row.size() == node.columns.size();
  };
  switch (node.kind) {
    case kOneRow:
    case kFunction:
      return inputs == 0;
    case kScan:
      return inputs == 0 &&
             (node.scan->key < 0 ? !node.scan->has_version
                                 : node.scan->key == node.scan->first + node.scan->width());
    case kValues:
      return inputs == 0 && std::ranges::all_of(node.rows, fills_columns);
    case kSharedScan:
      return inputs == 0 && node.shared.size() == 1;
    case kCompute:
    case kGroup:
      return inputs == 1 && fills_columns(node.values);
    case kJoin:
      return inputs == 2 && node.join <= JoinKind::kAnti;
    case kSetOperation:
    case kRecursion:
      return inputs >= 2 && node.rows.size() == inputs &&
             std::ranges::all_of(node.rows, fills_columns);
    case kWith:
      return inputs == node.shared.size() + 1 && node.rows.size() == node.shared.size();
    case kInsert:
    case kModify:
      return inputs == 1 && node.assigned.size() == node.values.size() &&
             fills_columns(node.returning);
    default:
      return inputs == 1;
  }
}

class PlanVerifier {
 public:
  /// The first violation; "": there is none.
  std::string_view Run(const logical::Query& query) {
    VisitQuery(query);
    Require(query.root->outer.empty(), "a column is used but not produced");
    Require(is_partial_ || std::ranges::includes(defined_, scanned_),
            "a WITH query is read but not defined");
    return violation_;
  }

 private:
  /// It does not yield, so it stops after about a millisecond.
  static constexpr int kVisits = 10'000;

  void Require(bool holds, std::string_view violation) {
    if (!holds && violation_.empty()) violation_ = violation;
  }

  bool MayVisit() {
    is_partial_ = is_partial_ || ++visits_ > kVisits || !HasStack();
    return !is_partial_ && violation_.empty();
  }

  void VisitQuery(const logical::Query& query) {
    VisitNode(*query.root);
    for (const ExprPtr& output : query.outputs) VisitExpression(*output);
    CheckOutputs(query.outputs, *query.root);
  }

  void VisitNode(const logical::Node& node) {
    if (!MayVisit()) return;
    Require(HasOperandsOfItsKind(node), "an operator has the wrong inputs or operands");
    for (const logical::NodePtr& input : node.inputs) VisitNode(*input);
    if (!MayVisit()) return;
    CheckColumns(node);
    ForEachExpression(node, [this](const ExprPtr& e) {
      if (e != nullptr) VisitExpression(*e);
    });
    for (const ExprPtr& condition : node.conditions)
      Require(!AreHeldDifferently(condition->type, type_oid::kBool), "a condition is not boolean");
    for (const SortKey& key : node.partition) CheckType(key.column, key.type);
    for (const SortKey& key : node.keys) CheckType(key.column, key.type);
    NoteProducts(node);
  }

  void CheckOutputs(const logical::Exprs& outputs, const logical::Node& node) {
    Require(node.outputs.ContainsAll(ColumnsOf(outputs)), "a query does not produce its output");
  }

  /// Node::outer does not show an input that looks at another input of the same node.
  void CheckColumns(const logical::Node& node) {
    using enum logical::Kind;
    ColumnSet own;
    AddOwnColumns(node, &own);
    for (const logical::NodePtr& input : node.inputs)
      Require(!own.Intersects(input->outputs), "a column is produced twice");
    if (node.kind == kJoin) {
      const ColumnSet& right = node.inputs[1]->outputs;
      Require(!node.input()->outputs.Intersects(right), "a column is produced twice");
      Require(!node.input()->outer.Intersects(right),
              "the left side of a join uses the right side");
    }
    if (node.kind != kSetOperation && node.kind != kRecursion && node.kind != kWith) return;
    const std::size_t first = node.kind == kWith ? 1 : 0;
    for (std::size_t i = 0; i < node.rows.size(); ++i)
      CheckOutputs(node.rows[i], *node.inputs[first + i]);
  }

  void NoteProducts(const logical::Node& node) {
    using enum logical::Kind;
    for (const auto& shared : node.shared) {
      if (node.kind == kWith) defined_.insert(shared.get());
      if (node.kind == kSharedScan && !node.step) scanned_.insert(shared.get());
    }
    for (int i = 0; node.kind == kScan && i < node.scan->width() && MayVisit(); ++i)
      types_[node.scan->first + i] = node.scan->table->types[static_cast<std::size_t>(i)];
    for (std::size_t i = 0; i < node.columns.size(); ++i) {
      if (node.kind == kCompute || node.kind == kGroup)
        types_[node.columns[i]] = node.values[i]->type;
      if (node.kind != kValues && node.kind != kSetOperation && node.kind != kRecursion) continue;
      for (std::size_t row = 0; row < node.rows.size() && MayVisit(); ++row) {
        CheckType(node.columns[i], node.rows[row][i]->type);
        types_[node.columns[i]] = node.rows[row][i]->type;
      }
    }
  }

  void VisitExpression(const Expr& e) {
    if (!MayVisit()) return;
    if (e.kind == Expr::Kind::kSlot) CheckType(e.place.slot, e.type);
    if (e.query != nullptr) VisitQuery(*e.query);
    for (const ExprPtr& argument : e.arguments) VisitExpression(*argument);
  }

  void CheckType(ColumnId column, Oid type) {
    const auto known = types_.find(column);
    Require(known == types_.end() || !AreHeldDifferently(known->second, type),
            "a column is used with another type than it has");
  }

  std::unordered_map<ColumnId, Oid> types_;
  std::set<const logical::Shared*> defined_;
  std::set<const logical::Shared*> scanned_;
  std::string_view violation_;
  int visits_ = 0;
  bool is_partial_ = false;
};

std::unexpected<SqlError> InvalidPlan(std::string_view stage, std::string_view violation) {
  return std::unexpected(InternalError(fmt::format("invalid plan after {}: {}", stage, violation)));
}

}  // namespace

SqlStatus VerifyPlan(std::string_view stage, const logical::Query& query) {
  const std::string_view violation = PlanVerifier().Run(query);
  if (violation.empty()) return {};
  return InvalidPlan(stage, violation);
}

SqlStatus VerifyRewrite(std::string_view rule, const logical::Query& before,
                        const logical::Query& after) {
  if (!std::ranges::equal(before.outputs, after.outputs, {}, &Expr::type, &Expr::type))
    return InvalidPlan(rule, "the types of the outputs have changed");
  for (const logical::Kind kind : {logical::Kind::kInsert, logical::Kind::kModify}) {
    if (before.root->Has(kind) != after.root->Has(kind))
      return InvalidPlan(rule, "a write is lost");
  }
  return VerifyPlan(rule, after);
}

}  // namespace coterie::sql

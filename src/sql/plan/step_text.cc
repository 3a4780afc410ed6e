// The titles, details and inputs of the steps of nodes.h and write.h. A step without a title only
// arranges values, and is shown as a part of the one below it.
#include <fmt/format.h>

#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/names.h"
#include "sql/plan/expression_text.h"
#include "sql/plan/memoize.h"
#include "sql/plan/nodes.h"
#include "sql/plan/step_text.h"
#include "sql/plan/write.h"

namespace coterie::sql {
namespace {

using DetailLines = std::vector<std::string>;

DetailLines ConditionLine(const Condition& condition, std::string_view name = "Filter") {
  if (condition.empty()) return {};
  return {fmt::format("{}: {}", name, DisplayText(*condition[0]))};
}

std::string JoinTitle(std::string_view method, JoinKind kind) {
  if (kind == JoinKind::kInner) return method == "Hash" ? "Hash Join" : std::string(method);
  return fmt::format("{} {} Join", method, JoinTypeOf(kind));
}

std::string FunctionScanTitle(const FunctionScan& scan) {
  if (!scan.slots.empty()) return "ProjectSet";
  const std::string_view name = scan.calls.size() == 1 ? FunctionNameOf(*scan.calls[0]) : "";
  return name.empty() ? "Function Scan" : fmt::format("Function Scan on {}", name);
}

std::string GroupTitle(const Group& group) {
  if (group.keys.empty()) return "Aggregate";
  return group.sorted ? "GroupAggregate" : "HashAggregate";
}

std::string SetOperationTitle(const SetOperation& set) {
  if (set.kind == SetOperationKind::kUnion) return set.all ? "Append" : "HashSetOp Union";
  return fmt::format("HashSetOp {}{}",
                     set.kind == SetOperationKind::kIntersect ? "Intersect" : "Except",
                     set.all ? " All" : "");
}

DetailLines HashJoinDetails(const HashJoin& join) {
  DetailLines out = ConditionLine(join.condition, "Join Filter");
  std::string keys;
  for (std::size_t i = 0; i < join.left_keys.size(); ++i) {
    const std::string left = DisplayText(*join.left_keys[i]);
    keys +=
        fmt::format("{}({} = {})", i == 0 ? "" : " AND ", left, DisplayText(*join.right_keys[i]));
  }
  if (join.left_keys.size() > 1) keys = "(" + keys + ")";
  if (!keys.empty()) out.insert(out.begin(), "Hash Cond: " + keys);
  return out;
}

DetailLines MemoizeDetails(const Memoize& memoize) {
  std::string keys;
  for (const ExprPtr& key : memoize.key->arguments)
    keys += (keys.empty() ? "" : ", ") + DisplayText(*key);
  return keys.empty() ? DetailLines() : DetailLines{"Cache Key: " + keys};
}

DetailLines InsertDetails(const Insert& insert) {
  if (insert.conflict == InsertTarget::Conflict::kError) return {};
  const bool updates = insert.conflict == InsertTarget::Conflict::kUpdate;
  DetailLines out = ConditionLine(insert.condition, "Conflict Filter");
  out.insert(out.begin(), updates ? "Conflict Resolution: UPDATE" : "Conflict Resolution: NOTHING");
  return out;
}

std::vector<const Plan*> WithInputsOf(const With& with) {
  std::vector<const Plan*> out = {with.inner.get()};
  for (const auto& query : with.queries) {
    out.push_back(query->query.get());
    if (query->step != nullptr) out.push_back(query->step.get());
  }
  return out;
}

}  // namespace

std::string_view JoinTypeOf(JoinKind kind) {
  constexpr std::string_view kTypes[] = {"Inner", "Left",  "Full",       "Semi",
                                         "Anti",  "Right", "Right Semi", "Right Anti"};
  return kTypes[static_cast<std::size_t>(kind)];
}

std::string_view FunctionNameOf(const Expr& call) {
  if (call.kind == Expr::Kind::kCall) return call.call.function->name;
  return call.kind == Expr::Kind::kSession ? call.session->name : "";
}

#define COT_EXPLAIN_STEP(Step, title, details, ...)     \
  std::string Step::Title() const { return title; }     \
  DetailLines Step::Details() const { return details; } \
  std::vector<const Plan*> Step::Inner() const { return {__VA_ARGS__}; }

COT_EXPLAIN_STEP(OneRow, "Result", ConditionLine(condition, "One-Time Filter"))
COT_EXPLAIN_STEP(SystemScan, "Catalog Scan on " + Quoted(table->name()), ConditionLine(condition))
COT_EXPLAIN_STEP(QueryScan,
                 condition.empty() ? ""
                 : alias.empty()   ? "Subquery Scan"
                                   : "Subquery Scan on " + Quoted(alias),
                 ConditionLine(condition), query.get())
COT_EXPLAIN_STEP(FunctionScan, FunctionScanTitle(*this), ConditionLine(condition))
COT_EXPLAIN_STEP(LoopJoin, JoinTitle("Nested Loop", kind), ConditionLine(condition, "Join Filter"),
                 left.get(), right.get())
COT_EXPLAIN_STEP(HashJoin, JoinTitle(left_keys.empty() ? "Nested Loop" : "Hash", kind),
                 HashJoinDetails(*this), left.get(), right.get())
COT_EXPLAIN_STEP(Memoize, "Memoize", MemoizeDetails(*this), inner.get())
COT_EXPLAIN_STEP(Filter, "Result", ConditionLine(condition), inner.get())
COT_EXPLAIN_STEP(Group, GroupTitle(*this), DetailLines(), inner.get())
COT_EXPLAIN_STEP(Window, "WindowAgg", ConditionLine(run_condition, "Run Condition"), inner.get())
COT_EXPLAIN_STEP(Extend, "", DetailLines(), inner.get())
COT_EXPLAIN_STEP(Level, "", DetailLines(), inner.get())
COT_EXPLAIN_STEP(Project, "", DetailLines(), inner.get())
COT_EXPLAIN_STEP(Values, "Values Scan", DetailLines())
COT_EXPLAIN_STEP(Sort, presorted > 0 ? "Incremental Sort" : "Sort", DetailLines(), inner.get())
COT_EXPLAIN_STEP(Distinct, sorted ? "Unique" : "HashAggregate", DetailLines(), inner.get())
COT_EXPLAIN_STEP(Limit, "Limit", DetailLines(), inner.get())
COT_EXPLAIN_STEP(Trim, "", DetailLines(), inner.get())
COT_EXPLAIN_STEP(SetOperation, SetOperationTitle(*this), DetailLines(), left.get(), right.get())
COT_EXPLAIN_STEP(SharedScan, (step ? "WorkTable Scan on " : "CTE Scan on ") + Quoted(query->name),
                 DetailLines())
COT_EXPLAIN_STEP(Insert, "Insert on " + Quoted(rules->table->name()), InsertDetails(*this),
                 source.get())
COT_EXPLAIN_STEP(LockRows, words.empty() ? "" : "LockRows", DetailLines(), inner.get())
COT_EXPLAIN_STEP(Modify, std::string(ModifyVerb(*this)) + " on " + Quoted(rules->table->name()),
                 DetailLines(), inner.get())

std::string With::Title() const { return ""; }
DetailLines With::Details() const { return {}; }
std::vector<const Plan*> With::Inner() const { return WithInputsOf(*this); }

}  // namespace coterie::sql

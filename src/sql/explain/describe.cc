// Goes through a plan as its execution would, with names in place of values.
#include "sql/explain/describe.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <span>
#include <utility>

#include "sql/catalog/names.h"
#include "sql/explain/columns.h"
#include "sql/explain/identity.h"
#include "sql/guard.h"
#include "sql/plan/append.h"
#include "sql/plan/expression_text.h"
#include "sql/plan/startup_cost.h"
#include "sql/plan/write.h"

namespace coterie::sql {
namespace {

struct DescribedStep {
  ExplainedStep step{};
  ShownRow columns{};  ///< of its rows, without those of the row that it is opened with
};

void OverlayColumns(const ShownRow& from, ShownRow* to) {
  for (const auto& [place, column] : from) (*to)[place] = column;
}

/// The columns of a query's result, in the places that its scan gives them.
ShownRow ScannedColumns(const ShownRow& result, const QueryScan& scan) {
  const auto* const shared = dynamic_cast<const SharedScan*>(scan.query.get());
  ShownRow out;
  for (const auto& [at, column] : result) {
    if (at >= scan.places.count) break;
    ShownColumn& scanned = out[scan.places.first + at] = column;
    if (shared == nullptr) continue;
    scanned.table = Quoted(shared->query->name);
    scanned.renamed = true;
  }
  return out;
}

/// The planner gives no type to a target that only passes a column on.
void TypeTargets(const Project& project, const ShownRow& input, ShownRow* targets) {
  for (auto& [at, column] : *targets) {
    const Expr& target = *project.targets[static_cast<std::size_t>(at)];
    if (target.kind != Expr::Kind::kSlot || target.place.depth != 0) continue;
    if (const auto found = input.find(target.place.slot); column.type == 0 && found != input.end())
      column.type = found->second.type;
  }
}

/// A step that PostgreSQL's plans have above this one, and that is none here.
ExplainedStep WrappedStep(std::string_view title, ExplainedStep inner) {
  ExplainedStep out{
      .title = std::string(title),
      .identity = {{.name = "Node Type", .values = {std::string(title)}}},
      .startup_cost = inner.total_cost,
      .total_cost = inner.total_cost,
      .rows = inner.rows,
      .width = inner.width,
      .actual = {.loops = inner.actual.loops, .rows = inner.actual.rows, .time = inner.actual.time},
      .output = inner.output};
  inner.relationship = "Outer";
  out.children.push_back(std::move(inner));
  return out;
}

/// Whether the plan reads more than one source, so that columns need their tables' names.
bool HasSeveralSources(const Plan& plan) {
  std::vector<const Plan*> inputs = plan.Inner();
  while (inputs.size() == 1) inputs = inputs.front()->Inner();
  return !inputs.empty();
}

class PlanDescriber {
 public:
  PlanDescriber(const Profile* profile, bool verbose, bool qualifies, const Context& context)
      : profile_(profile), verbose_(verbose), qualifies_(verbose || qualifies), context_(context) {}

  [[nodiscard]] bool is_too_deep() const { return too_deep_; }

  DescribedStep Describe(const Plan& plan, const ShownFrame& frame) {
    too_deep_ = too_deep_ || !HasStack();
    if (too_deep_) return {};
    DescribedStep out;
    ExplainedStep& step = out.step;
    step.title = plan.Title();
    if (profile_ != nullptr) step.actual = profile_->CountsOf(plan);
    DescribeInputs(plan, frame, &out);
    if (too_deep_) return {};
    DescribeOwn(plan, frame, &out);
    if (step.title.empty() && !step.children.empty()) {
      step = MergedIntoInput(std::move(step));
      step.total_cost = std::max(step.total_cost, plan.estimated_cost);
    } else {
      step.identity = IdentityOf(plan, step.title);
      step.startup_cost = StartupCost(plan);
      step.total_cost = plan.estimated_cost;
      step.rows = plan.estimated_rows;
    }
    step.width = WidthOfColumns(out.columns);
    step.output.clear();
    for (const auto& [place, column] : out.columns) {
      if (verbose_) step.output.push_back(Named(DisplayText(column, true)));
    }
    return out;
  }

 private:
  /// Types that only the catalog knows are in `text` by their numbers.
  [[nodiscard]] std::string Named(std::string text) const {
    return context_.names->WithNames(std::move(text));
  }

  /// Adds the inputs to `out`, with the columns that the step sees of them.
  void DescribeInputs(const Plan& plan, const ShownFrame& frame, DescribedStep* out) {
    if (const auto* const with = dynamic_cast<const With*>(&plan)) {
      DescribeWith(*with, frame, out);
    } else if (const auto* const level = dynamic_cast<const Level*>(&plan)) {
      const ShownRow empty;
      out->columns = AddInput(*level->inner, {.row = &empty, .outer = &frame}, out);
    } else if (const auto* const insert = dynamic_cast<const Insert*>(&plan)) {
      AddInput(*insert->source, frame.outer != nullptr ? *frame.outer : frame, out);
    } else if (const auto* const scan = dynamic_cast<const QueryScan*>(&plan)) {
      out->columns = ScannedColumns(AddInput(*scan->query, frame, out), *scan);
    } else if (const auto* const shared = dynamic_cast<const SharedScan*>(&plan)) {
      out->columns = shared_columns_[shared->query];
    } else if (const auto* const set = dynamic_cast<const SetOperation*>(&plan)) {
      DescribeSetInputs(*set, frame, out);
    } else if (const auto* const append = dynamic_cast<const Append*>(&plan)) {
      DescribeMembers(*append, frame, out);
    } else {
      ShownRow seen = *frame.row;  // an input may look at those before it
      for (const Plan* const input : plan.Inner()) {
        const ShownRow columns = AddInput(*input, {.row = &seen, .outer = frame.outer}, out);
        OverlayColumns(columns, &seen);
        OverlayColumns(columns, &out->columns);
      }
    }
    if (const auto* const join = dynamic_cast<const HashJoin*>(&plan)) {
      ExplainedStep& right = out->step.children.back();
      right = WrappedStep(join->right_keys.empty() ? "Materialize" : "Hash", std::move(right));
      right.relationship = "Inner";
    }
  }

  /// Returns its columns.
  ShownRow AddInput(const Plan& input, const ShownFrame& frame, DescribedStep* out) {
    DescribedStep described = Describe(input, frame);
    described.step.relationship = out->step.children.empty() ? "Outer" : "Inner";
    out->step.children.push_back(std::move(described.step));
    return std::move(described.columns);
  }

  void DescribeSetInputs(const SetOperation& set, const ShownFrame& frame, DescribedStep* out) {
    out->columns = AddInput(*set.left, frame, out);
    AddInput(*set.right, frame, out);
    if (out->step.title != "Append") return;
    std::vector<ExplainedStep> members;
    for (ExplainedStep& child : out->step.children) {
      const bool nested = child.title == "Append" &&
                          std::ranges::all_of(child.children, [](const ExplainedStep& member) {
                            return member.subplan.empty();
                          });
      if (nested) {
        std::ranges::move(child.children, std::back_inserter(members));
      } else {
        members.push_back(std::move(child));
      }
    }
    for (ExplainedStep& member : members) member.relationship = "Member";
    out->step.children = std::move(members);
  }

  void DescribeMembers(const Append& append, const ShownFrame& frame, DescribedStep* out) {
    for (const Plan* const member : append.Inner()) {
      OverlayColumns(AddInput(*member, frame, out), &out->columns);
      out->step.children.back().relationship = "Member";
    }
    if (append.oid_place >= 0) {
      out->columns[append.oid_place] = {.text = "tableoid", .type = type_oid::kOid};
      out->columns[append.oid_place].table = Quoted(append.alias);
    }
  }

  void DescribeWith(const With& with, const ShownFrame& frame, DescribedStep* out) {
    std::vector<ExplainedStep> queries;
    for (const auto& query : with.queries) {
      DescribedStep first = Describe(*query->query, frame);
      shared_columns_[query.get()] = std::move(first.columns);
      ExplainedStep whole = std::move(first.step);
      if (query->step != nullptr) {
        ExplainedStep repeated = Describe(*query->step, frame).step;
        repeated.relationship = "Inner";
        whole = WrappedStep("Recursive Union", std::move(whole));
        whole.total_cost += repeated.total_cost;
        whole.rows += repeated.rows;
        whole.actual.rows += repeated.actual.rows;
        whole.actual.time += repeated.actual.time;
        whole.children.push_back(std::move(repeated));
      }
      whole.relationship = "InitPlan";
      whole.subplan = "CTE " + Quoted(query->name);
      queries.push_back(std::move(whole));
    }
    out->columns = AddInput(*with.inner, frame, out);
    std::ranges::move(queries, std::back_inserter(out->step.children));
  }

  /// Adds the step's details, its own columns and the subplans of its expressions.
  void DescribeOwn(const Plan& plan, const ShownFrame& frame, DescribedStep* out) {
    const ShownRow read = ColumnsReadBy(plan);
    OverlayColumns(read, &out->columns);
    // Above a Level, the places of a step's rows are not those of the row that it is opened with.
    const bool over_frame = dynamic_cast<const Limit*>(&plan) != nullptr;
    ShownRow seen = *frame.row;
    if (!over_frame) OverlayColumns(out->columns, &seen);
    if (!verbose_ && plan.Inner().empty()) {
      for (const auto& [place, column] : read) seen[place].table.clear();
    }
    const DisplayScope scope({.frame = {.row = &seen, .outer = frame.outer},
                              .qualifies = qualifies_,
                              .style = &context_.call.style,
                              .subplan = [&](const Expr& subquery, const ShownFrame& around) {
                                return AddSubplan(subquery, around, read, &out->step);
                              }});
    ShownRow computed = ColumnsComputedBy(plan);
    if (const auto* const project = dynamic_cast<const Project*>(&plan))
      TypeTargets(*project, seen, &computed);
    AddKeys(plan, out->columns, &out->step);
    for (const std::string& line : plan.Details()) {
      const std::size_t colon = std::min(line.find(": "), line.size());
      out->step.details.push_back(
          {.name = line.substr(0, colon),
           .values = {Named(line.substr(std::min(colon + 2, line.size())))}});
    }
    DropColumns(plan, &out->columns);
    OverlayColumns(computed, &out->columns);
  }

  static void DropColumns(const Plan& plan, ShownRow* columns) {
    if (ReplacesColumns(plan)) columns->clear();
    for (const int place : PlacesDroppedBy(plan)) columns->erase(place);
    if (const auto* const trim = dynamic_cast<const Trim*>(&plan)) {
      columns->erase(columns->lower_bound(static_cast<int>(trim->columns)), columns->end());
    } else if (const auto* const group = dynamic_cast<const Group*>(&plan)) {
      std::erase_if(*columns, [&](const auto& column) {
        return std::ranges::count(group->passed_places, column.first) == 0;
      });
    }
  }

  void AddKeys(const Plan& plan, const ShownRow& columns, ExplainedStep* step) const {
    const auto add = [step](std::string name, std::vector<std::string> keys) {
      if (keys.empty()) return;
      step->details.push_back({.name = std::move(name),
                               .values = std::move(keys),
                               .form = ExplainProperty::Form::kList});
    };
    if (const auto* const sort = dynamic_cast<const Sort*>(&plan)) {
      add("Sort Key", KeyTexts(sort->keys, columns, true));
      add("Presorted Key", KeyTexts(std::span(sort->keys).first(sort->presorted), columns, false));
    } else if (const auto* const append = dynamic_cast<const Append*>(&plan)) {
      add("Sort Key", KeyTexts(append->merge_keys, columns, true));
    } else if (const auto* const distinct = dynamic_cast<const Distinct*>(&plan)) {
      if (!distinct->sorted) add("Group Key", KeyTexts(distinct->keys, columns, false));
    } else if (const auto* const group = dynamic_cast<const Group*>(&plan)) {
      std::vector<std::string> keys;
      keys.reserve(group->keys.size());
      for (const ExprPtr& key : group->keys) keys.push_back(Named(DisplayText(*key)));
      add("Group Key", std::move(keys));
    }
  }

  [[nodiscard]] std::vector<std::string> KeyTexts(std::span<const SortKey> keys,
                                                  const ShownRow& columns, bool ordered) const {
    std::vector<std::string> out;
    for (const SortKey& key : keys) {
      const auto found = columns.find(key.column);
      std::string& text = out.emplace_back(
          found == columns.end() ? "?column?" : Named(DisplayText(found->second, qualifies_)));
      if (ordered && key.descending) text += " DESC";
      if (ordered && key.nulls_first != key.descending)
        text += key.nulls_first ? " NULLS FIRST" : " NULLS LAST";
    }
    return out;
  }

  /// Returns its name. `read`: columns of `around` that may have lost their table's name there.
  std::string AddSubplan(const Expr& subquery, const ShownFrame& around, const ShownRow& read,
                         ExplainedStep* parent) {
    const auto [known, is_new] = subplans_.try_emplace(subquery.plan.get());
    if (!is_new) return known->second;
    const std::string relationship = subquery.constant ? "InitPlan" : "SubPlan";
    known->second = fmt::format("{} {}", relationship, subplans_.size());
    ShownRow row = *around.row;
    if (subquery.place.depth == 0) OverlayColumns(read, &row);
    const bool qualified =
        std::exchange(qualifies_, qualifies_ || HasSeveralSources(*subquery.plan));
    ExplainedStep step = Describe(*subquery.plan, {.row = &row, .outer = around.outer}).step;
    qualifies_ = qualified;
    step.relationship = relationship;
    step.subplan = known->second;
    AddChild(std::move(step), parent);
    return known->second;
  }

  /// Those that run once come before the inputs, and other subplans after them.
  static void AddChild(ExplainedStep child, ExplainedStep* parent) {
    const auto runs_once = [](const ExplainedStep& step) {
      return step.relationship == "InitPlan";
    };
    const auto at = runs_once(child) ? std::ranges::find_if_not(parent->children, runs_once)
                                     : parent->children.end();
    parent->children.insert(at, std::move(child));
  }

  /// A step without a title has one input, which takes its subplans and what it has read.
  static ExplainedStep MergedIntoInput(ExplainedStep hidden) {
    const auto input = std::ranges::find_if(
        hidden.children, [](const ExplainedStep& child) { return child.subplan.empty(); });
    ExplainedStep out = std::move(*input);
    hidden.children.erase(input);
    for (ExplainedStep& child : hidden.children) AddChild(std::move(child), &out);
    out.relationship.clear();
    if (out.actual.loops == 0) {  // the hidden step has run it without opening it
      out.actual.loops = hidden.actual.loops;
      out.actual.rows = hidden.actual.rows;
    }
    out.actual.rows_read += hidden.actual.rows_read;
    out.actual.keys_skipped += hidden.actual.keys_skipped;
    out.actual.requests += hidden.actual.requests;
    out.actual.time = std::max(out.actual.time, hidden.actual.time);
    return out;
  }

  const Profile* const profile_;
  const bool verbose_;
  bool qualifies_;
  const Context& context_;
  std::map<const Plan*, std::string> subplans_;
  std::map<const SharedQuery*, ShownRow> shared_columns_;
  bool too_deep_ = false;
};

}  // namespace

SqlResult<ExplainedStep> DescribePlan(const Plan& plan, const Profile* profile, bool verbose,
                                      const Context& context) {
  PlanDescriber describer(profile, verbose, HasSeveralSources(plan), context);
  const ShownRow nothing;
  // Contain may leave the inner scopes without destroying them. This one then resets the thread's.
  const DisplayScope outermost({.frame = {.row = &nothing}});
  DescribedStep described;
  COT_TRY(Contain([&] { described = describer.Describe(plan, {.row = &nothing}); }));
  if (describer.is_too_deep()) return std::unexpected(TooDeep());
  return std::move(described.step);
}

}  // namespace coterie::sql

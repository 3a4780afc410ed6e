#include "sql/run/open_plan.h"
#include <utility>
#include "sql/run/execution.h"
#include "sql/run/hooks.h"
#include "sql/run/profile.h"
#include "sql/run/step_cursors.h"

namespace coterie::sql {

namespace {

std::unique_ptr<Cursor> OpenUnmetered(const Plan& plan, Execution& x, const Frame& frame) {
  switch (plan.step_kind) {
    case StepKind::kAppend:
      return OpenStep(static_cast<const Append&>(plan), x, frame);
    case StepKind::kDistinct:
      return OpenStep(static_cast<const Distinct&>(plan), x, frame);
    case StepKind::kExtend:
      return OpenStep(static_cast<const Extend&>(plan), x, frame);
    case StepKind::kFilter:
      return OpenStep(static_cast<const Filter&>(plan), x, frame);
    case StepKind::kFunctionScan:
      return OpenStep(static_cast<const FunctionScan&>(plan), x, frame);
    case StepKind::kGroup:
      return OpenStep(static_cast<const Group&>(plan), x, frame);
    case StepKind::kHashJoin:
      return OpenStep(static_cast<const HashJoin&>(plan), x, frame);
    case StepKind::kIndexUnion:
      return OpenStep(static_cast<const IndexUnion&>(plan), x, frame);
    case StepKind::kInsert:
      return OpenStep(static_cast<const Insert&>(plan), x, frame);
    case StepKind::kLevel:
      return OpenStep(static_cast<const Level&>(plan), x, frame);
    case StepKind::kLimit:
      return OpenStep(static_cast<const Limit&>(plan), x, frame);
    case StepKind::kLockRows:
      return OpenStep(static_cast<const LockRows&>(plan), x, frame);
    case StepKind::kLoopJoin:
      return OpenStep(static_cast<const LoopJoin&>(plan), x, frame);
    case StepKind::kMemoize:
      return OpenStep(static_cast<const Memoize&>(plan), x, frame);
    case StepKind::kModify:
      return OpenStep(static_cast<const Modify&>(plan), x, frame);
    case StepKind::kOneRow:
      return OpenStep(static_cast<const OneRow&>(plan), x, frame);
    case StepKind::kProject:
      return OpenStep(static_cast<const Project&>(plan), x, frame);
    case StepKind::kQueryScan:
      return OpenStep(static_cast<const QueryScan&>(plan), x, frame);
    case StepKind::kSetOperation:
      return OpenStep(static_cast<const SetOperation&>(plan), x, frame);
    case StepKind::kSharedScan:
      return OpenStep(static_cast<const SharedScan&>(plan), x, frame);
    case StepKind::kSort:
      return OpenStep(static_cast<const Sort&>(plan), x, frame);
    case StepKind::kTableScan:
      return OpenStep(static_cast<const TableScan&>(plan), x, frame);
    case StepKind::kTrim:
      return OpenStep(static_cast<const Trim&>(plan), x, frame);
    case StepKind::kValues:
      return OpenStep(static_cast<const Values&>(plan), x, frame);
    case StepKind::kWindow:
      return OpenStep(static_cast<const Window&>(plan), x, frame);
    case StepKind::kWith:
      return OpenStep(static_cast<const With&>(plan), x, frame);
    case StepKind::kSystemScan:
      return Hooks<RunHooks>().open_system_scan(static_cast<const SystemScan&>(plan), x, frame);
    case StepKind::kCustomScan:
      return static_cast<const CustomScan&>(plan).OpenCursor(x, frame);
  }
  std::unreachable();
}

class MeteredCursor final : public Cursor {
 public:
  MeteredCursor(const Plan& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), inner_(OpenUnmetered(plan, x, frame)) {}

  runtime::Task<SqlResult<Batch>> Next(std::size_t want) override {
    const StepMeter meter(x_, plan_);
    COT_CO_ASSIGN(Batch rows, co_await inner_->Next(want));
    meter.AddRows(rows.size());
    if (!std::exchange(begun_, true)) {
      meter.AddLoops(1);
      meter.NoteStartup();
    }
    co_return rows;
  }

 private:
  const Plan& plan_;
  Execution& x_;
  const std::unique_ptr<Cursor> inner_;
  bool begun_ = false;
};

}  // namespace

std::unique_ptr<Cursor> OpenPlan(const Plan& plan, Execution& x, const Frame& frame) {
  if (x.profile == nullptr) return OpenUnmetered(plan, x, frame);
  return std::make_unique<MeteredCursor>(plan, x, frame);
}

}  // namespace coterie::sql

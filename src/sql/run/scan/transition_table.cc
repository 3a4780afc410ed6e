#include "sql/run/scan/transition_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/run/spill/row_store.h"
#include "sql/state/session_state.h"
#include "sql/state/trigger_data.h"

namespace coterie::sql {

using runtime::Task;

namespace {

class TransitionCursor final : public Cursor {
 public:
  TransitionCursor(const SystemScan& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame) {
    const TriggerData* const trigger = x.session.trigger;
    if (trigger == nullptr || trigger->table->types != plan.table->types) return;
    rows_ = plan.table->oid() == kOldTransitionTable ? trigger->old_table : trigger->new_table;
  }

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    const std::shared_ptr<RowStore> rows = rows_.lock();
    if (rows == nullptr) {
      co_return Refuse("55000",
                       fmt::format("transition table \"{}\" is read outside of its trigger",
                                   plan_.table->name()));
    }
    Batch out;
    while (out.empty() && at_ < rows->size()) {
      const std::size_t end = std::min(rows->size(), at_ + std::min(want, kBatchRows.value()));
      for (std::size_t bytes = 0; at_ < end && !x_.EndsBatch(bytes); ++at_) {
        const Row* row = rows->Find(at_);
        if (row == nullptr) {
          COT_CO_ASSIGN(row, co_await rows->Load(at_));
        }
        for (const Datum& value : *row) bytes += BytesOf(value);
        std::ranges::copy(*row, out.emplace_back(*frame_.row).begin() + plan_.places.first);
      }
      COT_CO_TRY(co_await x_.Filter(&plan_.condition, frame_.outer, &out));
    }
    co_return out;
  }

 private:
  const SystemScan& plan_;
  Execution& x_;
  const Frame frame_;
  std::weak_ptr<RowStore> rows_;  // a cursor that the trigger opens may outlive them
  std::size_t at_ = 0;
};

}  // namespace

std::unique_ptr<Cursor> OpenTransitionTable(const SystemScan& plan, Execution& execution,
                                            const Frame& frame) {
  return std::make_unique<TransitionCursor>(plan, execution, frame);
}

}  // namespace coterie::sql

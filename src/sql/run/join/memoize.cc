#include "sql/plan/memoize.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "base/knob.h"
#include "sql/run/execution.h"
#include "sql/run/open_plan.h"
#include "sql/run/step_cursors.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// More rows for one key are not remembered.
constexpr Knob kMemoizedBytesMax("sql.memoized_bytes", 512U << 10, 128);

/// The rows of one key are kept in the statement's SubqueryCache, as one array. Each is a NULL, so
/// that a row without columns counts too, and then its values.
class MemoizeCursor final : public Cursor {
 public:
  MemoizeCursor(const Memoize& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame), epoch_(x.subqueries.epoch()) {
    const Datum* const known = MayCache() ? x.subqueries.Find(*plan.key, frame) : nullptr;
    if (known != nullptr) {
      known_ = *known;
    } else {
      inner_ = OpenPlan(*plan.inner, x, frame);
    }
  }

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!known_.is_null()) co_return Replay(want);
    if (inner_ == nullptr) co_return Batch();
    COT_CO_ASSIGN(Batch rows, co_await inner_->Next(want));
    if (plan_.first_only && rows.size() > 1) rows.resize(1);
    Record(rows);
    if (rows.empty() || plan_.first_only) {
      inner_.reset();
      if (MayCache())
        x_.Remember(*plan_.key, frame_, Datum(Array{.elements = std::move(recorded_)}));
    }
    co_return rows;
  }

 private:
  [[nodiscard]] bool MayCache() const {
    return recorded_bytes_ <= kMemoizedBytesMax.value() && x_.subqueries.epoch() == epoch_;
  }

  void Record(const Batch& rows) {
    for (const Row& row : rows) {
      if (!MayCache()) return;
      recorded_.emplace_back();
      recorded_bytes_ += sizeof(Datum);
      const auto first = row.begin() + plan_.places.first;
      for (auto value = first; value != first + plan_.places.count; ++value) {
        recorded_bytes_ += sizeof(Datum) + BytesOf(*value);
        recorded_.push_back(*value);
      }
    }
  }

  Batch Replay(std::size_t want) {
    const Row& values = known_.array().elements;
    Batch out;
    for (; std::cmp_less(replayed_, values.size()) && out.size() < want;
         replayed_ += 1 + plan_.places.count) {
      std::copy_n(values.begin() + replayed_ + 1, plan_.places.count,
                  out.emplace_back(*frame_.row).begin() + plan_.places.first);
    }
    return out;
  }

  const Memoize& plan_;
  Execution& x_;
  const Frame frame_;
  const std::uint64_t epoch_;
  Datum known_;  // NULL: the key was not found
  std::ptrdiff_t replayed_ = 0;
  std::unique_ptr<Cursor> inner_;  // null: the key was found, or it has ended
  Row recorded_;
  std::size_t recorded_bytes_ = 0;
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const Memoize& plan, Execution& execution, const Frame& frame) {
  return std::make_unique<MemoizeCursor>(plan, execution, frame);
}

}  // namespace coterie::sql

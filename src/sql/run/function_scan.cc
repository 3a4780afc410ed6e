#include <algorithm>
#include <utility>

#include "sql/catalog/set_functions.h"
#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// What one function gives, element by element. generate_series gives them as they are wanted.
class Elements {
 public:
  Elements(const ExprPtr& call, Execution& x) : whole_{call}, call_(*call), x_(x) {}

  Task<SqlStatus> Begin(Frame frame, Memory* memory) {
    const bool set = call_.kind == Expr::Kind::kCall && call_.call.function->set;
    series_ = set && call_.call.function->name == "generate_series";
    Row values;
    if (series_) {
      COT_CO_TRY(co_await x_.Compute(&call_.arguments, frame, &values));
      if (std::ranges::any_of(values, &Datum::is_null)) co_return SqlStatus();
      const Oid type = call_.arguments[0]->type;
      if (values.size() == 2) {
        COT_CO_ASSIGN(values.emplace_back(), FromText(type, -1, "1", {}));
      }
      stop_ = std::move(values[1]);
      step_ = std::move(values[2]);
      next_ = std::move(values[0]);
      COT_CO_TRY(NextInSeries(type, next_, stop_, step_, x_.call));  // refuses a step of 0
      const int order = Compare(type, next_, stop_);
      if (IsUp(type) ? order > 0 : order < 0) next_ = Datum();
      co_return SqlStatus();
    }
    COT_CO_TRY(co_await x_.Compute(&whole_, frame, &values));
    COT_CO_TRY(memory->Take(x_.computed_bytes()));
    if (!set) {
      all_.push_back(std::move(values[0]));
    } else if (!values[0].is_null()) {
      all_ = values[0].array().elements;
    }
    co_return SqlStatus();
  }

  /// False: there are no more.
  SqlResult<bool> Next(Datum* out) {
    *out = Datum();
    if (!series_) {
      if (at_ == all_.size()) return false;
      *out = std::move(all_[at_++]);
      return true;
    }
    if (next_.is_null()) return false;
    *out = next_;
    COT_ASSIGN(next_, NextInSeries(call_.arguments[0]->type, next_, stop_, step_, x_.call));
    return true;
  }

 private:
  bool IsUp(Oid type) const {
    if (type == type_oid::kInt4 || type == type_oid::kInt8) return step_.integer() > 0;
    if (type == type_oid::kNumeric) {
      return Compare(type, step_, FromText(type, -1, "0", {}).value_or(step_)) > 0;
    }
    return Compare(type_oid::kInterval, step_, Datum(Interval())) > 0;
  }

  const std::vector<ExprPtr> whole_;
  const Expr& call_;
  Execution& x_;
  bool series_ = false;
  Datum next_, stop_, step_;
  std::vector<Datum> all_;
  std::size_t at_ = 0;
};

class FunctionCursor final : public Cursor {
 public:
  FunctionCursor(const FunctionScan& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame), memory_(x) {
    for (const ExprPtr& call : plan.calls) calls_.emplace_back(call, x);
  }

  Task<SqlResult<Batch>> Next(std::size_t) override {
    if (!std::exchange(begun_, true)) {
      for (Elements& call : calls_) COT_CO_TRY(co_await call.Begin(frame_, &memory_));
    }
    for (bool more = true; more;) {
      Batch out;
      while (more && out.size() < kBatchRows.value()) {
        Row& row = out.emplace_back(*frame_.row);
        COT_CO_ASSIGN(more, Fill(&row));
        if (!more) out.pop_back();
      }
      COT_CO_TRY(co_await x_.Filter(&plan_.condition, frame_.outer, &out));
      if (!out.empty()) co_return out;
    }
    co_return Batch();
  }

 private:
  SqlResult<bool> Fill(Row* row) {
    bool any = false;
    auto place = static_cast<std::size_t>(plan_.places.first);
    for (std::size_t i = 0; i < calls_.size(); ++i) {
      Datum value;
      COT_ASSIGN(const bool more, calls_[i].Next(&value));
      any = any || more;
      if (!plan_.slots.empty()) {
        (*row)[static_cast<std::size_t>(plan_.slots[i])] = std::move(value);
      } else if (plan_.calls[i]->type != type_oid::kRecord) {
        (*row)[place++] = std::move(value);
      } else {
        const Expr& call = *plan_.calls[i];
        const std::size_t fields = value.is_null() ? RecordFieldsOf(call.type, call.modifier).size()
                                                   : value.array().elements.size();
        for (std::size_t field = 0; field < fields; ++field)
          (*row)[place++] = value.is_null() ? Datum() : value.array().elements[field];
      }
    }
    if (plan_.ordinality) (*row)[place] = Datum(++ordinal_);
    return any;
  }

  const FunctionScan& plan_;
  Execution& x_;
  const Frame frame_;
  Memory memory_;
  std::vector<Elements> calls_;
  std::int64_t ordinal_ = 0;
  bool begun_ = false;
};

}  // namespace

std::unique_ptr<Cursor> FunctionScan::OpenCursor(Execution& x, const Frame& frame) const {
  return std::make_unique<FunctionCursor>(*this, x, frame);
}

}  // namespace coterie::sql

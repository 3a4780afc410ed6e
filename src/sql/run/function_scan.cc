#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/routines.h"
#include "sql/catalog/set_functions.h"
#include "sql/expr/result_fields.h"
#include "sql/plan/nodes.h"
#include "sql/run/routine.h"
#include "sql/run/sql_function.h"
#include "sql/run/step_cursors.h"
#include "sql/run/streamed_call.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// What one function gives, element by element. generate_series gives them as they are wanted.
class Elements {
 public:
  Elements(const ExprPtr& call, std::size_t spread, Execution& x)
      : whole_{call}, call_(*call), spread_(spread), x_(x) {}

  /// See SpreadFieldsOf.
  std::size_t spread() const { return spread_; }

  /// `in_from` false: it is in a select list. `is_correlated`: see HasCorrelatedCondition.
  Task<SqlStatus> Begin(Frame frame, bool in_from, bool is_correlated, Memory* memory) {
    if (call_.routine != nullptr && ReturnsSet(call_)) co_return co_await Invoke(frame, in_from);
    if (call_.session != nullptr && call_.session->open != nullptr)
      co_return co_await Open(frame, is_correlated);
    const bool set = ReturnsSet(call_);
    // What consumes must not do so again when its scan starts over.
    const bool once =
        set && in_from && call_.session != nullptr && call_.session->writes && !IsLateral();
    if (const auto known = x_.consumed_rows.find(&call_); known != x_.consumed_rows.end()) {
      all_ = known->second;
      co_return SqlStatus();
    }
    series_ =
        set && call_.kind == Expr::Kind::kCall && call_.call.function->name == "generate_series";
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
    if (once) co_return x_.Keep(x_.consumed_rows[&call_] = all_);
    co_return SqlStatus();
  }

  /// Whether its rows are those of a user's function, which are taken by NextRow.
  bool has_rows() const { return rows_ != nullptr; }
  /// Whether its next row has to be computed by Resume.
  bool is_suspended() const {
    if (stream_ != nullptr) return at_ == all_.size();
    return rest_ != nullptr && rest_->has_more() && at_ == rows_->size();
  }
  Task<SqlStatus> Resume(std::size_t count) {
    if (stream_ != nullptr) co_return co_await ReadStream(count);
    x_.subqueries.Invalidate();
    COT_CO_TRY(
        co_await RunAsRoutine(&x_.session, call_.routine->function.get(), rest_->Resume(count)));
    x_.FollowSettings();
    co_return SqlStatus();
  }
  /// False: await Load before NextRow.
  bool IsLoaded() {
    return rows_ == nullptr || at_ == rows_->size() || rows_->Find(at_) != nullptr;
  }
  Task<SqlResult<const Row*>> Load() { return rows_->Load(at_); }
  /// Null: there are no more.
  const Row* NextRow() { return at_ == rows_->size() ? nullptr : rows_->Find(at_++); }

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
  bool IsLateral() const {
    bool found = false;
    ForEachPlace(call_, [&found](Place) { found = true; });
    return found;
  }
  bool HasFixedArguments() const {
    const auto is_fixed = [](const ExprPtr& e) {
      return IsFixed(*e) && !IsVolatile(*e) && !HasSubquery(*e);
    };
    return std::ranges::all_of(call_.arguments, is_fixed);
  }

  Task<SqlStatus> Open(Frame frame, bool is_correlated) {
    Row arguments;
    COT_CO_TRY(co_await x_.Compute(&call_.arguments, frame, &arguments));
    COT_CO_ASSIGN(stream_,
                  OpenStreamedCall(call_, std::move(arguments), is_correlated && !IsLateral(), x_));
    co_return SqlStatus();
  }
  Task<SqlStatus> ReadStream(std::size_t count) {
    all_.clear();
    at_ = 0;
    COT_CO_ASSIGN(Batch rows, co_await stream_->Next(std::min(count, kBatchRows.value())));
    if (rows.empty()) stream_.reset();
    for (Row& row : rows) all_.push_back(std::move(row[0]));
    co_return SqlStatus();
  }

  /// As in PostgreSQL, a function in FROM is not called again for the same arguments when its scan
  /// starts over.
  Task<SqlStatus> Invoke(Frame frame, bool in_from) {
    const bool once = in_from && HasFixedArguments();
    if (const auto known = x_.function_rows.find(&call_); known != x_.function_rows.end()) {
      rows_ = known->second;
      co_return SqlStatus();
    }
    Invocation invocation{.call = call_.routine.get(), .session = &x_.session, .caller = &x_};
    COT_CO_TRY(co_await x_.Compute(&call_.arguments, frame, &invocation.arguments));
    if (IsVolatileCall(call_)) x_.subqueries.Invalidate();
    rows_ = std::make_shared<RowStore>(x_);
    invocation.rows = rows_.get();
    // In a select list, a SQL function has its side effects only for the rows that are read.
    const catalog::Function& function = *call_.routine->function;
    const bool is_lazy =
        !in_from && IsVolatileCall(call_) && !IsPlpgsql(function) &&
        !(function.strict() && std::ranges::any_of(invocation.arguments, &Datum::is_null));
    auto called = is_lazy ? RunAsRoutine(&x_.session, &function,
                                         CallSqlFunction(std::move(invocation), &rest_))
                          : CallRoutine(std::move(invocation));
    COT_CO_TRY(co_await std::move(called));
    x_.FollowSettings();
    COT_CO_TRY(co_await rows_->Write());
    if (once) x_.function_rows[&call_] = rows_;
    co_return SqlStatus();
  }

  bool IsUp(Oid type) const {
    if (type == type_oid::kInt4 || type == type_oid::kInt8) return step_.integer() > 0;
    if (type == type_oid::kNumeric) {
      return Compare(type, step_, FromText(type, -1, "0", {}).value_or(step_)) > 0;
    }
    return Compare(type_oid::kInterval, step_, Datum(Interval())) > 0;
  }

  const std::vector<ExprPtr> whole_;
  const Expr& call_;
  const std::size_t spread_;
  Execution& x_;
  bool series_ = false;
  Datum next_, stop_, step_;
  std::vector<Datum> all_;
  std::shared_ptr<RowStore> rows_;
  std::unique_ptr<SqlFunctionRows> rest_;  // it adds to rows_
  std::unique_ptr<Cursor> stream_;         // it refills all_; null also at its end
  std::size_t at_ = 0;
};

class FunctionCursor final : public Cursor {
 public:
  FunctionCursor(const FunctionScan& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame), memory_(x) {
    for (const ExprPtr& call : plan.calls)
      calls_.emplace_back(call, plan.slots.empty() ? SpreadFieldsOf(*call) : 0, x);
  }

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(begun_, true)) {
      for (Elements& call : calls_)
        COT_CO_TRY(
            co_await call.Begin(frame_, plan_.slots.empty(), HasCorrelatedCondition(), &memory_));
    }
    for (bool more = true; more;) {
      Batch out;
      for (stored_bytes_ = 0;
           more && out.size() < kBatchRows.value() && !x_.EndsBatch(stored_bytes_);) {
        if (!out.empty() && std::ranges::any_of(calls_, &Elements::is_suspended)) break;
        for (Elements& call : calls_) {
          if (call.is_suspended()) COT_CO_TRY(co_await call.Resume(calls_.size() > 1 ? 1 : want));
          if (!call.IsLoaded()) COT_CO_TRY(co_await call.Load());
        }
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
  /// Whether the condition looks at other rows, for each of which the scan starts over.
  bool HasCorrelatedCondition() const {
    bool found = false;
    const auto visit = [&found, &own = plan_.places](Place place) {
      found =
          found || place.depth > 0 || place.slot < own.first || place.slot >= own.first + own.count;
    };
    for (const ExprPtr& one : plan_.condition) ForEachPlace(*one, visit);
    return found && plan_.slots.empty();
  }

  /// Puts the call's next result into `places`, or NULLs. False: there is none.
  SqlResult<bool> Take(Elements& call, const Expr& expression, std::span<Datum> places) {
    std::ranges::fill(places, Datum());
    if (!call.has_rows()) {
      Datum value;
      COT_ASSIGN(const bool more, call.Next(&value));
      if (call.spread() == 0) {
        places[0] = std::move(value);
      } else if (!value.is_null()) {
        std::ranges::copy(std::span(value.array().elements).first(places.size()), places.begin());
      }
      return more;
    }
    const Row* const fields = call.NextRow();
    if (fields == nullptr) return false;
    for (const Datum& field : *fields) stored_bytes_ += BytesOf(field);
    if (call.spread() == 0 && !expression.routine->columns.empty()) {
      places[0] = RecordOfResult(*expression.routine, *fields);
    } else {
      std::ranges::copy(std::span(*fields).first(places.size()), places.begin());
    }
    return true;
  }

  SqlResult<bool> Fill(Row* row) {
    bool any = false;
    auto place = static_cast<std::size_t>(plan_.places.first);
    for (std::size_t i = 0; i < calls_.size(); ++i) {
      if (!plan_.slots.empty()) place = static_cast<std::size_t>(plan_.slots[i]);
      const std::size_t count = std::max<std::size_t>(calls_[i].spread(), 1);
      COT_ASSIGN(const bool more,
                 Take(calls_[i], *plan_.calls[i], std::span(*row).subspan(place, count)));
      any = any || more;
      place += count;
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
  std::size_t stored_bytes_ = 0;  // that the batch has taken from users' functions
  bool begun_ = false;
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const FunctionScan& plan, Execution& x, const Frame& frame) {
  return std::make_unique<FunctionCursor>(plan, x, frame);
}

}  // namespace coterie::sql

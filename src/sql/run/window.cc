#include <algorithm>
#include <utility>

#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Rows of one partition, in order, and which of them are peers: equal in the order's keys.
struct Partition {
  Batch rows;
  std::vector<std::size_t> group_of;
  std::vector<std::size_t> group_begin;  // and behind the last one the number of rows

  std::size_t first_peer(std::size_t row) const { return group_begin[group_of[row]]; }
  std::size_t peers_end(std::size_t row) const { return group_begin[group_of[row] + 1]; }
};

struct Extent {
  std::size_t begin;
  std::size_t end;
};

class WindowCursor final : public Cursor {
 public:
  WindowCursor(const Window& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), outer_(frame.outer), inner_(plan.inner->Open(x, frame)), memory_(x) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (at_ == now_.rows.size()) {
      now_ = {};
      at_ = 0;
      memory_.GiveAll();
      COT_CO_TRY(co_await Gather());
      for (const WindowCall& call : plan_.calls) COT_CO_TRY(co_await Run(&call));
    }
    const std::size_t end = std::min(now_.rows.size(), at_ + want);
    const auto begin = now_.rows.begin();
    Batch out(std::make_move_iterator(begin + static_cast<std::ptrdiff_t>(at_)),
              std::make_move_iterator(begin + static_cast<std::ptrdiff_t>(end)));
    at_ = end;
    co_return out;
  }

 private:
  /// The next partition, whole.
  Task<SqlStatus> Gather() {
    for (;;) {
      for (; ahead_at_ < ahead_.size(); ++ahead_at_) {
        Row& row = ahead_[ahead_at_];
        if (!now_.rows.empty() && CompareRows(plan_.partition, now_.rows.back(), row) != 0) {
          co_return Close();
        }
        const bool peer =
            !now_.rows.empty() && CompareRows(plan_.order, now_.rows.back(), row) == 0;
        if (!peer) now_.group_begin.push_back(now_.rows.size());
        now_.group_of.push_back(now_.group_begin.size() - 1);
        COT_CO_TRY(memory_.Take(row));
        now_.rows.push_back(std::move(row));
      }
      ahead_at_ = 0;
      COT_CO_ASSIGN(ahead_, co_await inner_->Next(kBatchRows));
      if (ahead_.empty()) co_return Close();
    }
  }
  SqlStatus Close() {
    now_.group_begin.push_back(now_.rows.size());
    return {};
  }

  Task<SqlStatus> Run(const WindowCall* call) {
    std::vector<Row> arguments(now_.rows.size());
    Memory memory(x_);
    for (std::size_t i = 0; i < now_.rows.size(); ++i) {
      const Frame frame{.row = &now_.rows[i], .outer = outer_};
      if (!x_.TryInTurn(call->arguments, frame, &arguments[i])) {
        COT_CO_TRY(co_await x_.Compute(&call->arguments, frame, &arguments[i]));
      }
      if (x_.computed_bytes() > 0) COT_CO_TRY(memory.Take(arguments[i]));
    }
    if (call->frame.value != nullptr) COT_CO_TRY(co_await Place(call->frame.value));
    if (call->call.aggregate != nullptr) co_return co_await Aggregate(call, std::move(arguments));
    for (std::size_t i = 0; i < now_.rows.size(); ++i) {
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
      COT_CO_ASSIGN(const Extent extent, co_await ExtentOf(call, i));
      COT_CO_ASSIGN(Datum value, ValueOf(*call, i, extent, arguments));
      if (value.sharers() > 0) COT_CO_TRY(memory_.Take(value));
      now_.rows[i][static_cast<std::size_t>(call->place)] = std::move(value);
    }
    co_return SqlStatus();
  }

  /// What each row is compared by, for a frame of RANGE with offsets.
  Task<SqlStatus> Place(ExprPtr value) {
    const std::vector<ExprPtr> one = {std::move(value)};
    values_.clear();
    for (const Row& row : now_.rows) {
      Row out;
      const Frame frame{.row = &row, .outer = outer_};
      if (!x_.TryInTurn(one, frame, &out)) COT_CO_TRY(co_await x_.Compute(&one, frame, &out));
      values_.push_back(std::move(out[0]));
    }
    const auto first = std::ranges::find_if_not(values_, &Datum::is_null);
    not_null_ = std::span(first, std::ranges::find_if(first, values_.end(), &Datum::is_null));
    co_return SqlStatus();
  }

  /// The rows whose values are between two, where those are told; a NULL is near NULLs only.
  Task<SqlResult<Extent>> RangeOf(const WindowFrame* f, std::size_t at) {
    using Bound = WindowFrame::Bound;
    Extent out{now_.first_peer(at), now_.peers_end(at)};
    if (f->begin == Bound::kUnboundedPreceding) out.begin = 0;
    if (f->end == Bound::kUnboundedFollowing) out.end = now_.rows.size();
    if (values_[at].is_null()) co_return out;
    const bool descending = plan_.order[0].descending;
    const auto find = [&](const Datum& to, bool end) {
      const auto found = std::ranges::partition_point(not_null_, [&](const Datum& value) {
        const int order = Compare(f->value->type, value, to) * (descending ? -1 : 1);
        return end ? order <= 0 : order < 0;
      });
      return static_cast<std::size_t>(std::to_address(found) - values_.data());
    };
    const ExprPtr none = Expr::Constant(f->value->type, Datum());
    const std::vector<ExprPtr> both = {f->begin_offset != nullptr ? f->begin_offset : none,
                                       f->end_offset != nullptr ? f->end_offset : none};
    Row ends;
    COT_CO_TRY(co_await x_.Compute(&both, Frame{.row = &now_.rows[at], .outer = outer_}, &ends));
    for (const bool end : {false, true}) {
      if ((end ? f->end_offset : f->begin_offset) == nullptr) continue;
      const Datum& to = ends[end ? 1 : 0];
      if (to.is_null())
        co_return Refuse("22013", "invalid preceding or following size in window function");
      (end ? out.end : out.begin) = find(to, end);
    }
    out.end = std::max(out.begin, out.end);
    co_return out;
  }

  /// The rows of the frame of row `at` [PG15 §4.2.8].
  Task<SqlResult<Extent>> ExtentOf(const WindowCall* call, std::size_t at) {
    const WindowFrame& f = call->frame;
    if (f.value != nullptr) co_return co_await RangeOf(&f, at);
    std::int64_t offsets[2] = {0, 0};
    if (f.begin_offset != nullptr || f.end_offset != nullptr) {
      const ExprPtr zero = Expr::Constant(type_oid::kInt8, Datum(std::int64_t{0}));
      const std::vector<ExprPtr> both = {f.begin_offset != nullptr ? f.begin_offset : zero,
                                         f.end_offset != nullptr ? f.end_offset : zero};
      Row values;
      COT_CO_TRY(
          co_await x_.Compute(&both, Frame{.row = &now_.rows[at], .outer = outer_}, &values));
      for (int i = 0; i < 2; ++i) {
        if (values[i].is_null() || values[i].integer() < 0) {
          co_return Refuse("22013", "frame offsets must be neither null nor negative");
        }
        offsets[i] = values[i].integer();
      }
    }
    const std::size_t begin = BoundOf(f, f.begin, offsets[0], at, false);
    co_return Extent{.begin = begin,
                     .end = std::max(begin, BoundOf(f, f.end, offsets[1], at, true))};
  }

  std::size_t BoundOf(const WindowFrame& f, WindowFrame::Bound bound, std::int64_t offset,
                      std::size_t at, bool end) const {
    const bool rows = f.unit == WindowFrame::Unit::kRows;
    const std::int64_t all =
        static_cast<std::int64_t>(rows ? now_.rows.size() : now_.group_begin.size() - 1);
    const auto here = static_cast<std::int64_t>(rows ? at : now_.group_of[at]);
    std::int64_t to = here;
    if (bound == WindowFrame::Bound::kUnboundedPreceding) return 0;
    if (bound == WindowFrame::Bound::kUnboundedFollowing) return now_.rows.size();
    if (bound == WindowFrame::Bound::kPreceding) to = here - std::min(offset, here + 1);
    if (bound == WindowFrame::Bound::kFollowing) to = here + std::min(offset, all - here);
    const auto index =
        static_cast<std::size_t>(std::clamp<std::int64_t>(to + (end ? 1 : 0), 0, all));
    return rows ? index : now_.group_begin[index];
  }

  SqlResult<Datum> ValueOf(const WindowCall& call, std::size_t i, Extent extent,
                           const std::vector<Row>& arguments) const {
    const auto n = static_cast<std::int64_t>(now_.rows.size());
    const auto whole = [](auto value) { return Datum(static_cast<std::int64_t>(value)); };
    if (call.name == "row_number") return whole(i + 1);
    if (call.name == "rank") return whole(now_.first_peer(i) + 1);
    if (call.name == "dense_rank") return whole(now_.group_of[i] + 1);
    if (call.name == "percent_rank") {
      return Datum(n == 1 ? 0.0
                          : static_cast<double>(now_.first_peer(i)) / static_cast<double>(n - 1));
    }
    if (call.name == "cume_dist") {
      return Datum(static_cast<double>(now_.peers_end(i)) / static_cast<double>(n));
    }
    if (call.name == "ntile") {
      const Datum& first = arguments[0][0];  // it decides for the whole partition
      if (first.is_null()) return Datum();
      const std::int64_t parts = first.integer();
      if (parts <= 0) return Refuse("22014", "argument of ntile must be greater than zero");
      const std::int64_t least = n / parts, larger = n % parts;
      const auto at = static_cast<std::int64_t>(i);
      const std::int64_t in_larger = larger * (least + 1);
      return whole(at < in_larger
                       ? at / (least + 1) + 1
                       : larger + (at - in_larger) / std::max<std::int64_t>(least, 1) + 1);
    }
    if (call.name == "lag" || call.name == "lead") {
      if (arguments[i].size() > 1 && arguments[i][1].is_null()) return Datum();
      const std::int64_t by = arguments[i].size() > 1 ? arguments[i][1].integer() : 1;
      const std::int64_t to = static_cast<std::int64_t>(i) + (call.name == "lag" ? -by : by);
      if (to >= 0 && to < n) return arguments[static_cast<std::size_t>(to)][0];
      return arguments[i].size() > 2 ? arguments[i][2] : Datum();
    }
    std::size_t at = extent.begin;
    if (call.name == "last_value") at = extent.end - 1;
    if (call.name == "nth_value") {
      if (arguments[i][1].is_null()) return Datum();
      if (arguments[i][1].integer() <= 0)
        return Refuse("22016", "argument of nth_value must be greater than zero");
      at = extent.begin + static_cast<std::size_t>(arguments[i][1].integer()) - 1;
    }
    return extent.begin < extent.end && at < extent.end ? arguments[at][0] : Datum();
  }

  /// Goes on from the row before where the frame only grew, and begins anew where it moved.
  Task<SqlStatus> Aggregate(const WindowCall* call, std::vector<Row> arguments) {
    std::unique_ptr<Accumulator> state;
    Extent done{0, 0};
    Datum last;
    for (std::size_t i = 0; i < now_.rows.size(); ++i) {
      COT_CO_ASSIGN(const Extent extent, co_await ExtentOf(call, i));
      const bool same = state != nullptr && extent.begin == done.begin && extent.end == done.end;
      if (state == nullptr || extent.begin != done.begin || extent.end < done.end) {
        state = call->call.aggregate->begin(call->call.arguments, x_.call);
        done = {extent.begin, extent.begin};
      }
      for (; done.end < extent.end; ++done.end) {
        if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
        if (!call->filter.empty()) {
          Row holds;
          const Frame frame{.row = &now_.rows[done.end], .outer = outer_};
          COT_CO_TRY(co_await x_.Compute(&call->filter, frame, &holds));
          if (holds[0].is_null() || !holds[0].boolean()) continue;
        }
        COT_CO_TRY(state->Add(arguments[done.end]));
        if (arguments[done.end].empty() || arguments[done.end][0].sharers() == 0) continue;
        x_.Spend(BytesOf(arguments[done.end][0]));
        if (state->bytes() > kStatementMemoryMax) co_return std::unexpected(OverBudget());
      }
      if (!same) {
        COT_CO_ASSIGN(last, state->Finish());
        COT_CO_TRY(memory_.Take(last));
      }
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
      now_.rows[i][static_cast<std::size_t>(call->place)] = last;
    }
    co_return SqlStatus();
  }

  const Window& plan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> inner_;
  Memory memory_;
  Partition now_;
  std::vector<Datum> values_;        // of its rows: see Place
  std::span<const Datum> not_null_;  // of those
  std::size_t at_ = 0;
  Batch ahead_;
  std::size_t ahead_at_ = 0;
};

class ExtendCursor final : public Cursor {
 public:
  ExtendCursor(const Extend& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), outer_(frame.outer), inner_(plan.inner->Open(x, frame)), memory_(x) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    memory_.GiveAll();
    COT_CO_ASSIGN(Batch rows, co_await inner_->Next(want));
    Row values;
    for (Row& row : rows) {
      const Frame frame{.row = &row, .outer = outer_};
      if (!x_.TryInTurn(plan_.values, frame, &values)) {
        COT_CO_TRY(co_await x_.Compute(&plan_.values, frame, &values));
      }
      if (x_.computed_bytes() > 0) COT_CO_TRY(memory_.Take(values));
      std::ranges::move(values, row.begin() + plan_.first_place);
    }
    co_return rows;
  }

 private:
  const Extend& plan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> inner_;
  Memory memory_;  // of the last batch
};

}  // namespace

std::unique_ptr<Cursor> Window::Open(Execution& x, const Frame& frame) const {
  return std::make_unique<WindowCursor>(*this, x, frame);
}
std::unique_ptr<Cursor> Extend::Open(Execution& x, const Frame& frame) const {
  return std::make_unique<ExtendCursor>(*this, x, frame);
}

}  // namespace coterie::sql

#include <algorithm>
#include <array>
#include <bit>
#include <iterator>
#include <utility>

#include "sql/plan/nodes.h"
#include "sql/plan/window_reach.h"
#include "sql/run/aggregate/user_aggregate_state.h"
#include "sql/run/execution.h"
#include "sql/run/open_plan.h"
#include "sql/run/row_order.h"
#include "sql/run/spill/row_store.h"
#include "sql/run/step_cursors.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Which rows of a partition are peers: equal in the order's keys. Takes two bits for each row.
class PeerGroups {
 public:
  void Add(bool begins_group) {
    if (rows_ % 64 == 0) words_.push_back({.begins = 0, .groups_before = groups_});
    words_.back().begins |= std::uint64_t{begins_group} << rows_++ % 64;
    groups_ += begins_group ? 1 : 0;
  }

  std::size_t size() const { return groups_; }
  std::size_t GroupOf(std::size_t row) const {
    const Word& word = words_[row / 64];
    return word.groups_before + std::popcount(word.begins << (63 - row % 64)) - 1;
  }
  /// The group's first row; of size(): the number of rows.
  std::size_t BeginOf(std::size_t group) const {
    if (group == groups_) return rows_;
    const auto word = std::ranges::upper_bound(words_, group, {}, &Word::groups_before) - 1;
    std::uint64_t begins = word->begins;
    for (std::size_t n = word->groups_before; n < group; ++n) begins &= begins - 1;
    return static_cast<std::size_t>((word - words_.begin()) * 64 + std::countr_zero(begins));
  }
  std::size_t FirstPeer(std::size_t row) const { return BeginOf(GroupOf(row)); }
  std::size_t PeersEnd(std::size_t row) const { return BeginOf(GroupOf(row) + 1); }

 private:
  struct Word {
    std::uint64_t begins;  ///< a bit for each row that begins a group
    std::size_t groups_before;
  };
  std::vector<Word> words_;
  std::size_t rows_ = 0;
  std::size_t groups_ = 0;
};

struct Extent {
  std::size_t begin;
  std::size_t end;
};

/// The rows of a frame: those before what EXCLUDE leaves out, the current row if that is kept, and
/// those behind. Without EXCLUDE, all are in the first.
using FrameParts = std::array<Extent, 3>;

/// The frame's row number `n`, from 0; nullopt: it has fewer.
std::optional<std::size_t> RowOfFrame(const FrameParts& parts, std::size_t n) {
  for (const Extent part : parts) {
    if (n < part.end - part.begin) return part.begin + n;
    n -= part.end - part.begin;
  }
  return std::nullopt;
}

/// One window function within one partition.
struct WindowState {
  const WindowCall* call;
  WindowReach reach;
  /// Where a stored row has the call's arguments, and behind them WindowFrame::value.
  std::size_t first_value = 0;
  Extent not_null{0, 0};                 ///< the rows that have such a value
  std::array<std::size_t, 2> found{};    ///< where the last frame of RANGE began and ended
  std::unique_ptr<Accumulator> state{};  ///< of an aggregate, over the rows `done`
  std::unique_ptr<UserAggregateState> user_state{};  ///< instead, of a user's
  Extent done{0, 0};
  Datum last{};  ///< what `state` came to

  std::span<const Datum> ArgumentsIn(const Row& row) const {
    return std::span(row).subspan(first_value, call->arguments.size());
  }
  const Datum& RangeValueIn(const Row& row) const {
    return row[first_value + call->arguments.size()];
  }
};

/// Whether a user's aggregate runs in its moving form. As in PostgreSQL, it does not if the
/// arguments may differ when they are computed again.
bool TakesRowsOut(const WindowCall& call) {
  const auto varies = [](const ExprPtr& e) { return IsVolatile(*e) || HasSubquery(*e); };
  return call.user->moving != nullptr &&
         call.frame.begin != WindowFrame::Bound::kUnboundedPreceding &&
         std::ranges::none_of(call.arguments, varies) && std::ranges::none_of(call.filter, varies);
}

/// Stores a partition's rows with the arguments of all calls, and computes the results as rows are
/// taken. It reads on only when a call needs a later row.
class WindowCursor final : public Cursor {
 public:
  WindowCursor(const Window& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        outer_(frame.outer),
        inner_(OpenPlan(*plan.inner, x, frame)),
        rows_(x),
        states_memory_(x) {
    for (const WindowCall& call : plan.calls) {
      values_.insert(values_.end(), call.arguments.begin(), call.arguments.end());
      if (call.frame.value != nullptr) values_.push_back(call.frame.value);
    }
  }

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch out;
    if (stopped_) co_return out;
    if (at_ == rows_.size() && !complete_) COT_CO_TRY(co_await ReadOn(want));
    if (at_ == rows_.size()) COT_CO_TRY(co_await BeginPartition(want));
    Row holds;
    for (std::size_t bytes = 0; at_ < rows_.size() && out.size() < want && !x_.EndsBatch(bytes);) {
      if (x_.Count(states_.size())) COT_CO_TRY(co_await x_.Rest());
      COT_CO_ASSIGN(const Row* const stored, co_await rows_.Load(at_));
      current_ = *stored;
      for (WindowState& one : states_) {
        COT_CO_ASSIGN(Extent extent, co_await ExtentOf(&one, at_));
        while (!complete_ && NeedsLaterRows(one, extent)) {
          COT_CO_TRY(co_await ReadOn(want));
          COT_CO_ASSIGN(extent, co_await ExtentOf(&one, at_));
        }
        const bool excludes = one.call->frame.exclusion != WindowFrame::Exclusion::kNone;
        auto value = excludes && one.call->name.empty()    ? AggregateParts(&one, extent)
                     : one.call->user != nullptr           ? AggregateOfUser(&one, extent)
                     : one.call->call.aggregate != nullptr ? Aggregate(&one, extent)
                                                           : ValueOf(&one, at_, extent);
        COT_CO_ASSIGN(current_[static_cast<std::size_t>(one.call->place)],
                      co_await std::move(value));
      }
      if (!plan_.run_condition.empty()) {
        const Frame frame{.row = &current_, .outer = outer_};
        COT_CO_TRY(co_await x_.Compute(&plan_.run_condition, frame, &holds));
        stopped_ = holds[0].is_null() || !holds[0].boolean();
        if (stopped_) break;
      }
      current_.resize(current_.size() - values_.size());
      for (const Datum& value : current_) bytes += value.sharers() > 0 ? BytesOf(value) : 0;
      out.push_back(std::move(current_));
      ++at_;
    }
    co_return out;
  }

 private:
  Task<SqlStatus> BeginPartition(std::size_t want) {
    COT_CO_TRY(co_await rows_.Clear());
    peers_ = {};
    states_.clear();
    at_ = 0;
    co_return co_await ReadOn(want);
  }

  /// Stores more rows of the partition, or finds that it is complete.
  Task<SqlStatus> ReadOn(std::size_t want) {
    if (ahead_at_ == ahead_.size() && !input_ended_) {
      // One row more than are wanted shows where the last frame ends. A long frame doubles it.
      const std::size_t ask = std::min(std::max(want, rows_.size()), kBatchRows.value() - 1) + 1;
      COT_CO_ASSIGN(ahead_, co_await inner_->Next(ask));
      ahead_at_ = 0;
      input_ended_ = ahead_.empty();
    }
    for (Row values; ahead_at_ < ahead_.size(); ++ahead_at_) {
      Row& row = ahead_[ahead_at_];
      const bool first = rows_.size() == 0;
      if (!first && CompareRows(plan_.partition, rows_.back(), row) != 0) break;
      peers_.Add(first || CompareRows(plan_.order, rows_.back(), row) != 0);
      const Frame frame{.row = &row, .outer = outer_};
      if (!x_.TryInTurn(values_, frame, &values))
        COT_CO_TRY(co_await x_.Compute(&values_, frame, &values));
      const bool large = x_.computed_bytes() > 0;
      COT_CO_TRY(Store(std::move(row), &values));
      if (large) COT_CO_TRY(co_await rows_.Write());
    }
    complete_ = input_ended_ || ahead_at_ < ahead_.size();
    co_return co_await rows_.Write();
  }

  /// Whether the current row's result may depend on rows that are not stored yet. `extent`: its
  /// frame among the stored ones.
  bool NeedsLaterRows(const WindowState& one, Extent extent) const {
    if (one.reach == WindowReach::kFrame) return extent.end == rows_.size();
    if (one.reach != WindowReach::kOffset) return one.reach == WindowReach::kPartition;
    const std::span<const Datum> arguments = one.ArgumentsIn(current_);
    if (arguments.size() > 1 && arguments[1].is_null()) return false;
    const std::int64_t by = arguments.size() > 1 ? arguments[1].integer() : 1;
    return std::cmp_greater_equal(one.call->name == "lag" ? -by : by, rows_.size() - at_);
  }

  SqlStatus Store(Row row, Row* values) {
    const std::size_t at = rows_.size();
    for (std::size_t i = 0, place = row.size(); at == 0 && i < plan_.calls.size(); ++i) {
      const WindowCall& call = plan_.calls[i];
      states_.push_back({.call = &call, .reach = ReachOf(call), .first_value = place});
      place += call.arguments.size() + (call.frame.value != nullptr ? 1 : 0);
    }
    row.reserve(row.size() + values->size());
    std::ranges::move(*values, std::back_inserter(row));
    for (WindowState& one : states_) {
      if (one.call->frame.value == nullptr || one.RangeValueIn(row).is_null()) continue;
      if (one.not_null.end == 0) one.found[0] = one.found[1] = one.not_null.begin = at;
      one.not_null.end = at + 1;
    }
    return rows_.Add(std::move(row));
  }

  /// The first row whose value is not before `to`, or with `end`, is after it. It is near the one
  /// for the previous row, so walking from there reads fewer pages than a binary search.
  Task<SqlResult<std::size_t>> FindInRange(WindowState* one, const Datum* to, bool end) {
    const auto is_before = [&](const Row& row) {
      const int order = Compare(one->call->frame.value->type, one->RangeValueIn(row), *to) *
                        (plan_.order[0].descending ? -1 : 1);
      return end ? order <= 0 : order < 0;
    };
    std::size_t& at = one->found[end ? 1 : 0];
    for (; at > one->not_null.begin; --at) {
      COT_CO_ASSIGN(const Row* const row, co_await rows_.Load(at - 1));
      if (is_before(*row)) break;
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
    }
    for (; at < one->not_null.end; ++at) {
      COT_CO_ASSIGN(const Row* const row, co_await rows_.Load(at));
      if (!is_before(*row)) break;
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
    }
    co_return at;
  }

  /// The rows whose values are between two, where those are told; a NULL is near NULLs only.
  Task<SqlResult<Extent>> RangeOf(WindowState* one, std::size_t at) {
    using Bound = WindowFrame::Bound;
    const WindowFrame* const f = &one->call->frame;
    Extent out{peers_.FirstPeer(at), peers_.PeersEnd(at)};
    if (f->begin == Bound::kUnboundedPreceding) out.begin = 0;
    if (f->end == Bound::kUnboundedFollowing) out.end = rows_.size();
    if (one->RangeValueIn(current_).is_null()) co_return out;
    const ExprPtr none = Expr::Constant(f->value->type, Datum());
    const std::vector<ExprPtr> both = {f->begin_offset != nullptr ? f->begin_offset : none,
                                       f->end_offset != nullptr ? f->end_offset : none};
    Row ends;
    COT_CO_TRY(co_await x_.Compute(&both, Frame{.row = &current_, .outer = outer_}, &ends));
    for (std::size_t i = 0; i < 2; ++i) {
      if (both[i] == none) continue;
      if (ends[i].is_null())
        co_return Refuse("22013", "invalid preceding or following size in window function");
      COT_CO_ASSIGN(const std::size_t found, co_await FindInRange(one, &ends[i], i == 1));
      (i == 1 ? out.end : out.begin) = found;
    }
    out.end = std::max(out.begin, out.end);
    co_return out;
  }

  /// The rows of the frame of row `at` [PG15 §4.2.8].
  Task<SqlResult<Extent>> ExtentOf(WindowState* one, std::size_t at) {
    const WindowFrame& f = one->call->frame;
    if (f.value != nullptr) co_return co_await RangeOf(one, at);
    std::int64_t offsets[2] = {0, 0};
    if (f.begin_offset != nullptr || f.end_offset != nullptr) {
      const ExprPtr zero = Expr::Constant(type_oid::kInt8, Datum(std::int64_t{0}));
      const std::vector<ExprPtr> both = {f.begin_offset != nullptr ? f.begin_offset : zero,
                                         f.end_offset != nullptr ? f.end_offset : zero};
      Row values;
      COT_CO_TRY(co_await x_.Compute(&both, Frame{.row = &current_, .outer = outer_}, &values));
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
    const auto all = static_cast<std::int64_t>(rows ? rows_.size() : peers_.size());
    const auto here = static_cast<std::int64_t>(rows ? at : peers_.GroupOf(at));
    std::int64_t to = here;
    if (bound == WindowFrame::Bound::kUnboundedPreceding) return 0;
    if (bound == WindowFrame::Bound::kUnboundedFollowing) return rows_.size();
    if (bound == WindowFrame::Bound::kPreceding) to = here - std::min(offset, here + 1);
    if (bound == WindowFrame::Bound::kFollowing) to = here + std::min(offset, all - here);
    const auto index =
        static_cast<std::size_t>(std::clamp<std::int64_t>(to + (end ? 1 : 0), 0, all));
    return rows ? index : peers_.BeginOf(index);
  }

  FrameParts PartsOf(const WindowFrame& f, Extent extent, std::size_t at) const {
    using enum WindowFrame::Exclusion;
    if (f.exclusion == kNone) return {extent};
    const auto within = [&](std::size_t begin, std::size_t end) {
      return Extent{std::clamp(begin, extent.begin, extent.end),
                    std::clamp(end, extent.begin, extent.end)};
    };
    const Extent left_out = f.exclusion == kCurrentRow
                                ? Extent{at, at + 1}
                                : Extent{peers_.FirstPeer(at), peers_.PeersEnd(at)};
    return {within(0, left_out.begin), within(at, f.exclusion == kTies ? at + 1 : at),
            within(left_out.end, rows_.size())};
  }

  /// The functions that depend only on the row's position; nullopt: it is another one.
  std::optional<Datum> RankOf(std::string_view name, std::size_t i) const {
    const auto n = static_cast<double>(rows_.size());
    const auto whole = [](std::size_t value) { return Datum(static_cast<std::int64_t>(value)); };
    if (name == "row_number") return whole(i + 1);
    if (name == "rank") return whole(peers_.FirstPeer(i) + 1);
    if (name == "dense_rank") return whole(peers_.GroupOf(i) + 1);
    if (name == "percent_rank")
      return Datum(n == 1 ? 0.0 : static_cast<double>(peers_.FirstPeer(i)) / (n - 1));
    if (name == "cume_dist") return Datum(static_cast<double>(peers_.PeersEnd(i)) / n);
    return std::nullopt;
  }

  SqlResult<Datum> TileOf(const Datum& tiles, std::int64_t at) const {
    if (tiles.is_null()) return Datum();
    const auto n = static_cast<std::int64_t>(rows_.size());
    const std::int64_t parts = tiles.integer();
    if (parts <= 0) return Refuse("22014", "argument of ntile must be greater than zero");
    const std::int64_t least = n / parts, larger = n % parts;
    const std::int64_t in_larger = larger * (least + 1);
    return Datum(at < in_larger ? at / (least + 1) + 1
                                : larger + (at - in_larger) / std::max<std::int64_t>(least, 1) + 1);
  }

  Task<SqlResult<Datum>> ValueOf(WindowState* one, std::size_t i, Extent extent) {
    const std::string_view name = one->call->name;
    if (std::optional<Datum> rank = RankOf(name, i)) co_return std::move(*rank);
    const std::span<const Datum> arguments = one->ArgumentsIn(current_);
    if (name == "ntile") {
      if (i == 0) one->last = arguments[0];  // it decides for the whole partition
      co_return TileOf(one->last, static_cast<std::int64_t>(i));
    }
    if (arguments.size() > 1 && arguments[1].is_null()) co_return Datum();
    const std::int64_t by = arguments.size() > 1 ? arguments[1].integer() : 1;
    std::size_t at = 0;
    if (name == "lag" || name == "lead") {
      at = i + static_cast<std::size_t>(name == "lag" ? -by : by);
      if (at >= rows_.size()) co_return arguments.size() > 2 ? arguments[2] : Datum();
    } else {
      if (by <= 0) co_return Refuse("22016", "argument of nth_value must be greater than zero");
      const FrameParts parts = PartsOf(one->call->frame, extent, i);
      std::size_t rows = 0;
      for (const Extent part : parts) rows += part.end - part.begin;
      const std::optional<std::size_t> found =
          RowOfFrame(parts, (name == "last_value" ? rows : static_cast<std::size_t>(by)) - 1);
      if (!found) co_return Datum();
      at = *found;
    }
    COT_CO_ASSIGN(const Row* const row, co_await rows_.Load(at));
    co_return one->ArgumentsIn(*row)[0];
  }

  /// Adds the rows from done.end to before `end` to the state.
  Task<SqlStatus> AddRows(WindowState* one, std::size_t end) {
    const WindowCall& call = *one->call;
    for (Extent& done = one->done; done.end < end; ++done.end) {
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
      const Row* row = rows_.Find(done.end);
      if (row == nullptr) {
        COT_CO_ASSIGN(row, co_await rows_.Load(done.end));
      }
      if (!call.filter.empty()) {
        Row holds;
        COT_CO_TRY(co_await x_.Compute(&call.filter, Frame{.row = row, .outer = outer_}, &holds));
        if (holds[0].is_null() || !holds[0].boolean()) continue;
      }
      const std::span<const Datum> arguments = one->ArgumentsIn(*row);
      COT_CO_TRY(one->state->Add(arguments));
      if (arguments.empty() || arguments[0].sharers() == 0) continue;
      x_.Spend(BytesOf(arguments[0]));
      if (one->state->bytes() > kStatementMemoryMax) co_return std::unexpected(OverBudget());
      if (!states_memory_.Resize(StateBytes())) COT_CO_TRY(co_await x_.Reserve(0));
    }
    co_return SqlStatus();
  }

  /// Goes on from the row before where the frame only grew, and begins anew where it moved.
  Task<SqlResult<Datum>> Aggregate(WindowState* one, Extent extent) {
    const WindowCall& call = *one->call;
    Extent& done = one->done;
    if (one->state == nullptr || extent.begin != done.begin || extent.end < done.end) {
      one->state = call.call.aggregate->begin(call.call.arguments, x_.call);
      done = {extent.begin, extent.begin};
    } else if (extent.end == done.end) {
      co_return one->last;
    }
    COT_CO_TRY(co_await AddRows(one, extent.end));
    COT_CO_ASSIGN(one->last, one->state->Finish());
    x_.Spend(BytesOf(one->last));
    co_return one->last;
  }

  /// A frame with EXCLUDE has a gap that moves, so the aggregate begins anew for each row.
  Task<SqlResult<Datum>> AggregateParts(WindowState* one, Extent extent) {
    const WindowCall& call = *one->call;
    if (call.user != nullptr) {
      one->user_state = std::make_unique<UserAggregateState>(*call.user);
    } else {
      one->state = call.call.aggregate->begin(call.call.arguments, x_.call);
    }
    for (const Extent part : PartsOf(call.frame, extent, at_)) {
      one->done = {part.begin, part.begin};
      auto add = call.user != nullptr ? AddRowsOfUser(one, part.end) : AddRows(one, part.end);
      COT_CO_TRY(co_await std::move(add));
    }
    if (call.user != nullptr) co_return co_await one->user_state->Finish(&x_);
    COT_CO_ASSIGN(Datum value, one->state->Finish());
    x_.Spend(BytesOf(value));
    co_return value;
  }

  /// The call's arguments in a row of the partition. Nullopt: its FILTER rejects the row.
  Task<SqlResult<std::optional<Row>>> CountedArguments(const WindowState* one, std::size_t at) {
    if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
    COT_CO_ASSIGN(const Row* const row, co_await rows_.Load(at));
    Row holds;
    COT_CO_TRY(co_await x_.Compute(&one->call->filter, Frame{.row = row, .outer = outer_}, &holds));
    if (!holds.empty() && (holds[0].is_null() || !holds[0].boolean())) co_return std::nullopt;
    const std::span<const Datum> arguments = one->ArgumentsIn(*row);
    co_return Row(arguments.begin(), arguments.end());
  }

  Task<SqlStatus> AddRowsOfUser(WindowState* one, std::size_t end) {
    for (Extent& done = one->done; done.end < end; ++done.end) {
      COT_CO_ASSIGN(const std::optional<Row> arguments, co_await CountedArguments(one, done.end));
      if (!arguments) continue;
      one->user_state->Queue(*arguments);
      COT_CO_TRY(co_await one->user_state->Apply(&x_));
      if (!states_memory_.Resize(StateBytes())) COT_CO_TRY(co_await x_.Reserve(0));
    }
    co_return SqlStatus();
  }

  /// The same as Aggregate, but one with an inverse function takes out the rows that have left.
  Task<SqlResult<Datum>> AggregateOfUser(WindowState* one, Extent extent) {
    const bool moves = TakesRowsOut(*one->call);
    Extent& done = one->done;
    bool keeps = one->user_state != nullptr && extent.end >= done.end;
    if (keeps && extent.begin == done.begin && extent.end == done.end) co_return one->last;
    keeps = keeps && (extent.begin == done.begin ||
                      (moves && extent.begin > done.begin && extent.begin < done.end));
    for (; keeps && done.begin < extent.begin; ++done.begin) {
      COT_CO_ASSIGN(std::optional<Row> arguments, co_await CountedArguments(one, done.begin));
      if (!arguments) continue;
      COT_CO_ASSIGN(keeps, co_await one->user_state->Remove(&x_, std::move(*arguments)));
    }
    if (!keeps) {
      const UserAggregate& aggregate = *one->call->user;
      one->user_state = std::make_unique<UserAggregateState>(moves ? *aggregate.moving : aggregate);
      done = {extent.begin, extent.begin};
    }
    COT_CO_TRY(co_await AddRowsOfUser(one, extent.end));
    COT_CO_ASSIGN(one->last, co_await one->user_state->Finish(&x_));
    x_.Spend(BytesOf(one->last));
    co_return one->last;
  }

  std::size_t StateBytes() const {
    std::size_t bytes = 0;
    for (const WindowState& one : states_) {
      if (one.state != nullptr) bytes += one.state->bytes();
      if (one.user_state != nullptr) bytes += one.user_state->bytes();
    }
    return bytes;
  }

  const Window& plan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> inner_;
  std::vector<ExprPtr> values_;  // that are stored behind each row
  RowStore rows_;
  BufferMemory states_memory_;
  PeerGroups peers_;
  std::vector<WindowState> states_;  // by call
  std::size_t at_ = 0;
  Row current_;  // a copy of that row
  Batch ahead_;
  std::size_t ahead_at_ = 0;
  bool input_ended_ = false;
  bool complete_ = false;  // all rows of the partition are stored
  bool stopped_ = false;   // by the run condition
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const Window& plan, Execution& x, const Frame& frame) {
  return std::make_unique<WindowCursor>(plan, x, frame);
}

}  // namespace coterie::sql

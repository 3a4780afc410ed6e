#include "sql/serve/cursor_rows.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "sql/scoped_assign.h"
#include "sql/state/node_memory.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// More than any cursor has, and far enough from overflow.
constexpr std::int64_t kAllCursorRows = std::int64_t{1} << 60;
constexpr Knob kRecentCursorBytes("sql.cursor_history_bytes", 4U << 20, 65536);

std::unexpected<SqlError> OnlyForward() {
  return std::unexpected(
      SqlError{.state = "55000",
               .message = "cursor can only scan forward",
               .hint = "Declare it with SCROLL option to enable backward scan."});
}

}  // namespace

SqlStatus ChargeGatheredRows(runtime::Reservation& memory, std::size_t bytes) {
  // Like any batch of a statement that runs.
  constexpr std::size_t kUnrefusedBytes = 256U << 10;
  if (bytes <= kUnrefusedBytes) memory.Resize(bytes);
  if (bytes <= memory.bytes() || memory.TryGrow(bytes - memory.bytes())) return {};
  return std::unexpected(OutOfNodeMemory(memory));
}

CursorRows::CursorRows(SqlSession& session, StatementPtr query,
                       std::unique_ptr<StatementPortal> source, History history)
    : session_(session),
      query_(std::move(query)),
      history_(history),
      source_(std::move(source)),
      memory_(session.state().memory) {
  if (!query_->row_tables.empty()) origin_ = session.work()->CursorOrigin();
}

SqlStatus CursorRows::BeginStore() {
  if (store_) return {};
  SessionState& state = session_.state();
  execution_.emplace(
      Execution::Surroundings{
          .world = state.database.world(), .work = *session_.work(), .session = state},
      no_parameters_, state.NestedContext());
  execution_->snapshot.Release();
  store_.emplace(*execution_);
  failed_ = true;
  for (Row& row : recent_) COT_TRY(store_->Add(std::move(row)));
  failed_ = false;
  recent_.clear();
  memory_.Resize(recent_bytes_ = 0);
  return {};
}

SqlStatus CursorRows::CheckUsable() const {
  // It may outlive an error by ROLLBACK TO, but its plan cannot go on.
  if (failed_) return Refuse("55000", "the cursor has failed before");
  if (running_) return Refuse("55000", "the cursor cannot be used by its own query");
  return {};
}

Task<SqlStatus> CursorRows::Read(std::int64_t count) {
  const std::size_t limit = std::min(static_cast<std::size_t>(count), kBatchRows.value());
  if (history_ == History::kAll) COT_CO_TRY(BeginStore());
  failed_ = true;
  COT_CO_ASSIGN(Rows some, co_await source_->Fetch(limit));
  if (some.done) source_.reset();
  read_ += std::ssize(some.rows);
  if (store_) {
    for (Row& row : some.rows) COT_CO_TRY(store_->Add(std::move(row)));
    COT_CO_TRY(co_await store_->Write());
  } else {
    const std::size_t kept = history_ == History::kRecent ? kRecentCursorBytes.value() : 0;
    for (; recent_bytes_ > kept && !some.rows.empty(); ++forgotten_) {
      recent_bytes_ -= BytesOfRow(recent_.front());
      recent_.pop_front();
    }
    for (Row& row : some.rows) recent_bytes_ += BytesOfRow(recent_.emplace_back(std::move(row)));
    if (recent_bytes_ < memory_.bytes()) memory_.Resize(recent_bytes_);
    COT_CO_TRY(ChargeGatheredRows(memory_, recent_bytes_));
  }
  failed_ = false;
  co_return SqlStatus();
}

Task<SqlStatus> CursorRows::ReadTo(std::int64_t number, std::int64_t until) {
  while (read_ < number && source_ != nullptr) COT_CO_TRY(co_await Read(until - read_));
  co_return SqlStatus();
}

Task<SqlStatus> CursorRows::Hold() {
  if (held_) co_return SqlStatus();
  COT_CO_TRY(CheckUsable());
  const ScopedAssign running(running_, true);
  COT_CO_TRY(BeginStore());
  COT_CO_TRY(co_await ReadTo(kAllCursorRows, kAllCursorRows));
  execution_->ReleaseSpareMemory();
  held_ = true;
  co_return SqlStatus();
}

Task<SqlResult<const Row*>> CursorRows::GoTo(std::int64_t number) {
  if (number >= 1 && number <= forgotten_) co_return OnlyForward();
  at_ = std::clamp<std::int64_t>(number, 0, read_ + 1);
  on_row_ = false;
  if (at_ < 1 || at_ > read_) co_return nullptr;
  const auto index = static_cast<std::size_t>(at_ - forgotten_ - 1);
  const Row* row = store_ ? store_->Find(index) : &recent_[index];
  if (row == nullptr) {
    COT_CO_ASSIGN(row, co_await store_->Load(index));
  }
  on_row_ = true;
  row_keys_.assign(row->begin() + std::ssize(query_->columns), row->end());
  co_return row;
}

Row CursorRows::Shown(const Row& row) const {
  return {row.begin(), row.begin() + std::ssize(query_->columns)};
}

Task<SqlStatus> CursorRows::Jump(CursorMove move, NestedResult* out) {
  const bool absolute = move.direction == PG_QUERY__FETCH_DIRECTION__FETCH_ABSOLUTE;
  std::int64_t number = absolute ? move.count : at_ + move.count;
  const bool stays = number == at_ && !on_row_;
  if (history_ == History::kNone && number <= at_ && !stays) co_return OnlyForward();
  if (absolute && number < 0) {
    COT_CO_TRY(co_await ReadTo(kAllCursorRows, kAllCursorRows));
    number += read_ + 1;
  }
  COT_CO_TRY(co_await ReadTo(number, number));
  COT_CO_ASSIGN(const Row* const row, co_await GoTo(number));
  if (row == nullptr) co_return SqlStatus();
  out->rows.push_back(Shown(*row));
  out->count = 1;
  co_return SqlStatus();
}

Task<SqlStatus> CursorRows::Walk(std::int64_t count, bool keeps_rows, NestedResult* out) {
  if (count < 0 && history_ == History::kNone && at_ > 0) co_return OnlyForward();
  SessionState& state = session_.state();
  const std::int64_t last = at_ + count;
  for (std::size_t bytes = 0; at_ != last;) {
    if (state.CountSteps(4)) COT_CO_TRY(co_await state.Rest());
    const std::int64_t number = at_ + (count < 0 ? -1 : 1);
    if (number > read_) COT_CO_TRY(co_await ReadTo(number, std::max(number, last)));
    COT_CO_ASSIGN(const Row* const row, co_await GoTo(number));
    if (row == nullptr) break;
    ++out->count;
    if (!keeps_rows) continue;
    bytes += BytesOfRow(out->rows.emplace_back(Shown(*row)));
    if (bytes > kStatementMemoryMax) co_return std::unexpected(OverBudget());
    COT_CO_TRY(ChargeGatheredRows(out->memory, bytes));
  }
  co_return SqlStatus();
}

Task<SqlResult<NestedResult>> CursorRows::Move(CursorMove move, bool keeps_rows) {
  COT_CO_TRY(CheckUsable());
  const ScopedAssign running(running_, true);
  move.count = std::clamp(move.count, -kAllCursorRows, kAllCursorRows);
  const bool back = move.direction == PG_QUERY__FETCH_DIRECTION__FETCH_BACKWARD;
  const bool absolute = move.direction == PG_QUERY__FETCH_DIRECTION__FETCH_ABSOLUTE;
  NestedResult out{.memory = runtime::Reservation(session_.state().memory)};
  if (move.count == 0 && !absolute && !keeps_rows) {
    out.count = on_row_ ? 1 : 0;
  } else if (move.count == 0 || absolute ||
             move.direction == PG_QUERY__FETCH_DIRECTION__FETCH_RELATIVE) {
    COT_CO_TRY(co_await Jump(move, &out));
  } else {
    COT_CO_TRY(co_await Walk(back ? -move.count : move.count, keeps_rows, &out));
  }
  if (!keeps_rows) out.rows.clear();
  if (execution_) execution_->ReleaseSpareMemory();
  co_return out;
}

Task<SqlResult<Portal::Rows>> CursorRows::Fetch(std::size_t limit) {
  const CursorMove move{.count =
                            static_cast<std::int64_t>(limit == 0 ? kBatchRows.value() : limit)};
  COT_CO_ASSIGN(NestedResult some, co_await Move(move, /*keeps_rows=*/true));
  co_return Rows{.rows = std::move(some.rows), .done = at_ > read_};
}

Task<SqlStatus> CursorRows::Take(std::vector<Row> /*rows*/) {
  co_return Refuse("0A000", "a cursor takes no rows");
}

}  // namespace coterie::sql

#include "sql/define/indexes/backfill.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace coterie::sql {

Backfill::Backfill(SessionState& session, const Table& table, std::string_view work)
    : session_(session),
      table_(table.oid()),
      world_(session.database.world()),
      subject_(fmt::format("{} table {} of database {}", work, table.name(),
                           session.database.keyspace())),
      expected_rows_(table.is_table() ? session.statistics.Peek(table).rows : 0),
      step_began_(world_.Now()) {}

void Backfill::Show(Progress::Command command, Oid index) {
  progress_.emplace(session_, command, table_);
  progress_->index = index;
  progress_->expected_rows = static_cast<std::uint64_t>(expected_rows_);
}

void Backfill::EndScan() {
  if (progress_) progress_->scanned = true;
}

void Backfill::Count(std::size_t rows) {
  rows_ += rows;
  if (progress_) progress_->rows = rows_;
}

runtime::Task<void> Backfill::Pace(std::size_t rows) {
  Count(rows);
  // A client waits for it, so it is urgent as long as anything is left.
  if (!job_) {
    job_.emplace(
        world_, runtime::JobSpec{
                    .kind = runtime::JobKind::kBackfill, .subject = subject_, .urgent_backlog = 1});
  }
  const double left = std::max(expected_rows_ - static_cast<double>(rows_), 1.0);
  co_await job_->Pace({.done = rows_ - std::exchange(reported_rows_, rows_),
                       .backlog = static_cast<std::uint64_t>(left),
                       .position = fmt::format("row {}", rows_)});
  step_began_ = world_.Now();
}

runtime::Task<void> Backfill::PaceBlocking(std::size_t rows) {
  constexpr Duration kBlockingStep = 500ms;
  Count(rows);
  if (world_.Now() - step_began_ >= kBlockingStep) co_await Pace(0);
}

}  // namespace coterie::sql

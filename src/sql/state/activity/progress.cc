#include "sql/state/activity/progress.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "runtime/jobs.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

namespace {

constexpr Duration kProgressInterval = 500ms;

std::uint64_t RowsReadInTransaction(SessionActivity& activity) {
  std::uint64_t rows = 0;
  for (runtime::ListNode* one = activity.works.front(); one != nullptr;
       one = activity.works.after(*one)) {
    rows += static_cast<Work*>(one)->rows_read();
  }
  return rows;
}

}  // namespace

Progress::Progress(SessionState& session, Command its_command, Oid its_table,
                   std::string_view job_name)
    : command(its_command),
      table(its_table),
      session_(session),
      job_name_(job_name),
      written_before_(session.activity.rows_written()),
      update_at_(job_name.empty() ? Instant::max()
                                  : session.database.world().Now() + kProgressInterval) {
  session.activity.progress.PushBack(*this);
}

Progress::~Progress() = default;

void Progress::UpdateJob() {
  runtime::World& world = session_.database.world();
  if (world.Now() < update_at_) return;
  update_at_ = world.Now() + kProgressInterval;
  if (job_ == nullptr) {
    const TablePtr known = table == 0 ? nullptr : session_.catalog->Find(table);
    std::string subject = fmt::format("{} of {} of database {}, process {}", job_name_,
                                      known == nullptr ? "a query" : "table " + known->name(),
                                      session_.start.database, session_.start.process);
    // It may wait for its client or for a lock for any time, which is no fault of the node.
    job_ =
        std::make_unique<runtime::Job>(world, runtime::JobSpec{.kind = runtime::JobKind::kStatement,
                                                               .subject = std::move(subject),
                                                               .stall_timeout = Duration::max()});
  }
  std::string position = fmt::format("row {}", rows);
  if (command == Command::kWrite) {
    rows = session_.activity.rows_written() - written_before_;
    position = fmt::format("{} rows written, {} read by its transaction", rows,
                           RowsReadInTransaction(session_.activity));
  }
  job_->Report({.done = rows - std::exchange(reported_rows_, rows),
                .backlog = std::max(expected_rows, rows) - rows,
                .position = std::move(position)});
}

}  // namespace coterie::sql

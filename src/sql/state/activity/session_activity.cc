#include "sql/state/activity/session_activity.h"

#include <algorithm>

#include "base/utf8.h"
#include "sql/state/activity/monitor.h"
#include "sql/state/activity/progress.h"
#include "sql/state/session_state.h"
#include "sql/types/texts.h"

namespace coterie::sql {

void SessionActivity::Connect() {
  query_.reserve(kQueryBytesMax);
  writes_.reserve(kWrittenTablesMax);
  started_ = state_changed_ = TimestampNow(database_.world());
  database_.usage().Add(DatabaseCounter::kSessions);
}

void SessionActivity::Disconnect(Session::Ending ending) {
  may_retry = false;
  EndTransaction(/*committed=*/false);
  ChangeState(State::kIdle);
  if (terminated) {
    database_.usage().Add(DatabaseCounter::kSessionsKilled);
  } else if (ending == Session::Ending::kFatalError) {
    database_.usage().Add(DatabaseCounter::kSessionsFatal);
  } else if (ending == Session::Ending::kConnectionLost) {
    database_.usage().Add(DatabaseCounter::kSessionsAbandoned);
  }
}

void SessionActivity::ChangeState(State state) {
  const std::int64_t now = TimestampNow(database_.world());
  const auto elapsed_us =
      static_cast<std::uint64_t>(std::max<std::int64_t>(now - state_changed_, 0));
  UsageCounters& usage = database_.usage();
  usage.Add(DatabaseCounter::kSessionUs, elapsed_us);
  if (state_ != State::kIdle) {
    usage.Add(state_ == State::kActive ? DatabaseCounter::kActiveUs
                                       : DatabaseCounter::kIdleInTransactionUs,
              elapsed_us);
  }
  state_ = state;
  state_changed_ = now;
}

void SessionActivity::BeginQuery(std::string_view text, bool is_whole) {
  if (is_whole_ && !is_whole) return;
  is_whole_ = is_whole;
  ChangeState(State::kActive);
  query_started_ = state_changed_;
  query_.assign(text);
  query_id = 0;
}

void SessionActivity::EndQuery(Session::Transaction transaction) {
  // Only current_query needs the whole text. A small buffer is kept for the next statement.
  constexpr std::size_t kKeptBufferBytesMax = 16 << 10;
  query_.resize(utf8::Prefix(query_, kQueryBytesMax).size());
  if (query_.capacity() > kKeptBufferBytesMax) query_.shrink_to_fit();
  is_whole_ = false;
  seen_sessions.reset();
  FlushWrites();
  if (state_ != State::kActive) return;
  ChangeState(transaction == Session::Transaction::kIdle   ? State::kIdle
              : transaction == Session::Transaction::kOpen ? State::kInTransaction
                                                           : State::kInFailedTransaction);
}

void SessionActivity::BeginTransaction(std::int64_t now) {
  if (transaction_started != 0) return;
  transaction_started = now;
  ++transaction_count_;
}

void SessionActivity::EndTransaction(bool committed) {
  if (may_retry && !committed) return;
  FlushWrites();
  if (std::exchange(transaction_started, 0) == 0) return;
  database_.usage().Add(committed ? DatabaseCounter::kCommits : DatabaseCounter::kRollbacks);
  database_.monitor().CountTransaction(committed);
}

void SessionActivity::CountWrites(Oid table, WriteCounts counts) {
  rows_written_ += counts.inserted + counts.updated + counts.deleted;
  const auto found = std::ranges::find(writes_, table, &std::pair<Oid, WriteCounts>::first);
  if (found == writes_.end()) {
    if (writes_.size() == kWrittenTablesMax) FlushWrites();
    writes_.emplace_back(table, counts);
    return;
  }
  found->second.inserted += counts.inserted;
  found->second.updated += counts.updated;
  found->second.deleted += counts.deleted;
}

void SessionActivity::FlushWrites() {
  for (const auto& [table, counts] : writes_) database_.usage().CountWrites(table, counts);
  writes_.clear();
}

void SessionActivity::ReportProgress() {
  for (runtime::ListNode* one = progress.front(); one != nullptr; one = progress.after(*one))
    static_cast<Progress*>(one)->UpdateJob();
}

std::string_view WithoutPassword(std::string_view text) {
  constexpr std::string_view kPassword = "password";
  const std::string lower = ToLower(text);
  if (!lower.contains("create") && !lower.contains("alter")) return text;
  for (std::size_t at = lower.find(kPassword); at != std::string::npos;
       at = lower.find(kPassword, at + 1)) {
    const std::size_t end = at + kPassword.size();
    const std::size_t next = std::min(lower.find_first_not_of(" \t\r\n\f", end), lower.size());
    // A string constant in any of its forms, or a comment before one.
    for (const std::string_view opening : {"'", "e'", "u&", "$", "/*", "--"}) {
      if (std::string_view(lower).substr(next).starts_with(opening)) return text.substr(0, end);
    }
  }
  return text;
}

}  // namespace coterie::sql

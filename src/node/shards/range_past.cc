// What a range shard held at times in the past: any replica can tell, once nobody writes there any
// more. How long it can be told is in the log.

#include <algorithm>
#include <utility>

#include "clock/wall_interval.h"
#include "node/ordered/forward.h"
#include "node/shards/range_group.h"
#include "resilience/backoff.h"
#include "storage/nonblocking_read.h"
#include "txn/parts.h"
#include "txn/written_spans.h"

namespace coterie::node {

namespace {
// Writes have ended by then, as a rule: those that have not are a little later for it.
constexpr std::uint64_t kClosedAfterMs = 3000;
constexpr Duration kKeepWithin = 5s;
constexpr Duration kOldReaderToldFor = 5s;
/// Longer than any backup takes.
constexpr std::uint64_t kHeldHistoryMs = 30ull * 24 * 60 * 60 * 1000;
/// Under a named hold, history is given up in steps of at least this length.
constexpr std::uint64_t kHistoryStepMs = 30'000;

/// The latest time that something is read at.
clock::HybridTime TimeOf(const txn::Request& request) {
  std::uint64_t at = request.read().at();
  for (const txn::Request& one : request.many().requests()) at = std::max(at, one.read().at());
  return clock::HybridTime(at);
}
}  // namespace

bool RangeGroup::IsPast(const txn::Request& request) {
  if (!request.has_many()) return request.read().past();
  return std::ranges::all_of(request.many().requests(),
                             [](const txn::Request& one) { return one.read().past(); });
}

runtime::Task<Result<txn::Reply>> RangeGroup::ReadPast(txn::Request request, Instant deadline) {
  const clock::HybridTime at = TimeOf(request);
  const std::uint64_t now_ms = clock::PhysicalMs(Tick());
  const clock::HybridTime old = clock::MakeHybridTime(now_ms - kClosedAfterMs, 0);
  // A new non-voter or joining replica would keep the reader waiting for its first snapshot.
  const bool has_state = replica().status().applied != LogIndex();
  if (has_state && at <= old && at > closed_) COT_CO_TRY(co_await CloseUpTo(old, deadline));
  if (request.has_many() && at <= closed_) {
    txn::Reply all;
    std::size_t bytes = 0;
    for (txn::Request& one : *request.mutable_many()->mutable_requests()) {
      if (YieldsBefore(one, all)) {
        co_await runtime::Yield(world_.executor());
      }
      if (PutOff(one, bytes, all)) continue;
      COT_CO_ASSIGN(*all.add_replies(), co_await ReadPast(std::move(one), deadline));
      bytes += all.replies().rbegin()->ByteSizeLong();
    }
    co_return all;
  }
  const bool whole = at != clock::HybridTime() && request.read().seen() != 0;
  // Only the leader has seen the marks of backups.
  const bool for_leader = txn::DecodeWrittenQuery(request.read().program()).has_value();
  storage::ReadAttempts attempts;
  while (at <= closed_ && whole && !for_leader && !store_.frozen() &&
         txn::IsWithin(request, store_.begin(), store_.end())) {
    Result<txn::Reply> read = attempts.Run([&] { return store_.Read(request.read()); });
    if (attempts.missed()) {
      co_await attempts.Fetch();
      continue;
    }
    COT_CO_ASSIGN(txn::Reply reply, std::move(read));
    // What becomes of an intent its record says, and who leads may write that down.
    if (reply.result() != txn::Reply::BLOCKED) co_return reply;
    break;
  }
  auto asked = co_await AskLeading(std::move(request), deadline);
  co_return asked;
}

runtime::Task<Result<txn::Reply>> RangeGroup::AskLeading(txn::Request request, Instant deadline) {
  const ReplicaStatus status = replica().status();
  auto asked = !status.leading      ? ForwardToLeader<txn::Reply>(&replica(), Method::kRange,
                                                                  std::move(request), deadline)
               : request.has_many() ? LeadMany(std::move(request), status.term, deadline)
                                    : Lead(std::move(request), status.term, deadline);
  auto reply = co_await std::move(asked);
  co_return reply;
}

runtime::Task<Status> RangeGroup::CloseUpTo(clock::HybridTime at, Instant deadline) {
  const std::string end = store_.end();
  txn::Request request;
  request.set_clock(Tick().value);
  request.mutable_close()->set_at(at.value);
  COT_CO_ASSIGN(const txn::Reply reply, co_await AskLeading(std::move(request), deadline));
  COT_CO_TRY(co_await replica().ReadBarrier(deadline));  // all that was written by then is here
  // Of keys that it has taken in meanwhile nothing was said.
  if (reply.result() == txn::Reply::DONE && store_.end() == end) closed_ = std::max(closed_, at);
  co_return Ok();
}

void RangeGroup::SetHistory(std::uint64_t history_ms, std::uint64_t held_until_ms,
                            std::optional<std::uint64_t> held_from_ms) {
  if (history_ms == 0) history_ms = ranges::kHistoryMs;
  if (history_ms == history_ms_ && held_until_ms == held_until_ms_ && held_from_ms == held_from_ms_)
    return;
  history_ms_ = history_ms;
  held_until_ms_ = held_until_ms;
  held_from_ms_ = held_from_ms;
  replica().leadership_changed().NotifyAll();  // for KeepLoop
}

void RangeGroup::NoteOldReader(const txn::Request& request) {
  const clock::HybridTime at(request.has_read() ? request.read().at() : request.refresh().after());
  if (request.read().past() || at == clock::HybridTime() || at < store_.history_begin()) return;
  if (clock::PhysicalMs(at) + history_ms_ / 2 < clock::PhysicalMs(clock_.last())) {
    old_reader_until_ = world_.Now() + kOldReaderToldFor;
  }
}

// The log knows only a period, and a longer one brings nothing back. So a hold is a very long
// period, which also outlasts an outage, and a short period in between moves its beginning.
runtime::Task<void> RangeGroup::KeepLoop() {
  for (resilience::Backoff backoff(resilience::kBackgroundRetry);;) {
    const ReplicaStatus status = replica().status();
    const std::uint64_t now_ms = clock::MiddleMs(world_.DateNow());
    const bool held = now_ms < held_until_ms_;
    std::uint64_t wanted_ms = history_ms_;
    if (held || held_from_ms_) wanted_ms = std::max(history_ms_, kHeldHistoryMs);
    if (!held && held_from_ms_ && status.leading && store_.history_ms() == wanted_ms) {
      const std::uint64_t log_ms = clock::PhysicalMs(Tick());
      const std::uint64_t needed_ms =
          std::max(history_ms_, log_ms - std::min(log_ms, *held_from_ms_));
      if (clock::PhysicalMs(store_.history_begin()) + kHistoryStepMs + needed_ms < log_ms)
        wanted_ms = needed_ms;
    }
    if (!status.leading || store_.history_ms() == wanted_ms || store_.frozen()) {
      runtime::Notification& changed = replica().leadership_changed();
      if (held) {
        const std::chrono::milliseconds left(held_until_ms_ - now_ms);
        (void)co_await changed.WaitUntil(world_.Now() + left);
      } else {
        co_await changed.Wait();
      }
      continue;
    }
    txn::Request keep;
    keep.mutable_keep()->set_history_ms(wanted_ms);
    const Instant deadline = world_.Now() + kKeepWithin;
    const auto kept = co_await Lead(std::move(keep), status.term, deadline);
    if (kept) backoff.Reset();
    if (!kept) co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
}

}  // namespace coterie::node

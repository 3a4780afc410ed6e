// Sending archived entries to a member, and receiving them. log_retention.cc decides what is kept.

#include "node/ordered/log_replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "node/host/bulk_connection.h"
#include "node/ordered/raft_codec.h"
#include "node/ordered/raft_replica.h"
#include "resilience/backoff.h"
#include "runtime/jobs.h"
#include "storage/nonblocking_read.h"
#include "storage/snapshot_stream.h"

namespace coterie::node {

namespace {
constexpr Duration kReplayTimeout = 10s;  // of one call, and of its retries
// A poll, not a retry: a longer pause would leave the disk idle between two runs.
constexpr Duration kReplayBusyPoll = 2ms;
constexpr Duration kMeasurePause = 50us;  // a timer lets the reactor serve its sockets
constexpr std::size_t kUnsyncedRunsMax = 4;
// A snapshot is written once and a replayed entry twice, to the log and to the engine. So a
// snapshot is sent unless it exceeds the missing entries by a quarter and by these bytes.
constexpr std::uint64_t kSmallSnapshotBytes = std::uint64_t{256} << 10;

template <class Message>
std::optional<Message> DecodeAs(const Buffer& body) {
  auto decoded = DecodeRaft(body);
  Message* const message = decoded ? std::get_if<Message>(&decoded->message) : nullptr;
  if (message == nullptr) return std::nullopt;
  return std::move(*message);
}
}  // namespace

void LogReplay::Start() {
  replica_.transport_.OnSharedShardCall(replica_.options_.shard, Method::kLogEntries,
                                        [this](NodeId from, Buffer body, Instant deadline) {
                                          return OnEntries(from, std::move(body), deadline);
                                        });
}

runtime::Task<Result<LogIndex>> LogReplay::Send(NodeId to) {
  const raft::Raft& core = replica_.core_;
  const ShardId shard = replica_.options_.shard;
  const Term term = core.term();
  COT_CO_ASSIGN(const LogIndex match, co_await FindMatch(to, term));
  const std::uint64_t missing = archive_->BytesAfter(shard, match);
  // A snapshot also replaces the entries in memory.
  const std::uint64_t bound = (missing + core.log_bytes()) * 5 / 4 + kSmallSnapshotBytes;
  const bool fits = co_await SnapshotFits(bound);
  if (fits) co_return Fail(ErrorCode::kNotFound);

  // The group has one copy less meanwhile, so the replay does not wait for turns.
  runtime::Job job(replica_.world_,
                   {.kind = runtime::JobKind::kRepair,
                    .subject = fmt::format("log of shard {} for node {}", shard.value, to.value)});
  LogIndex sent = match;
  // While the log is being compacted, the core would find its next entry gone again. The replay
  // then continues into the log in memory, until the core has taken over.
  LogIndex compacted = core.compacted_index();
  while (sent < core.commit_index() && !core.IsReplicating(to)) {
    const bool stable = std::exchange(compacted, core.compacted_index()) == core.compacted_index();
    if (stable && sent >= compacted) break;
    COT_CO_ASSIGN(LogRun run, co_await ReadAfter(sent));
    const LogIndex before = std::exchange(sent, run.last);
    const TransitMemory::Held held(replica_.transport_.transit_memory(), run.records.size());
    COT_CO_ASSIGN(const auto reply, co_await CallWithRetry(to, term, std::move(run)));
    // The member has restarted without the entries that it had not synced.
    if (!reply.success) co_return Fail(ErrorCode::kConnectionClosed, "the replica has restarted");
    job.Report({.done = sent - before,
                .backlog = std::max(core.commit_index(), sent) - sent,
                .position = fmt::format("entry {}", sent.value)});
  }
  replica_.world_.log().Info("raft", "shard {}: sent entries ({}, {}] from the archive to node {}",
                             shard.value, match.value, sent.value, to.value);
  co_return sent;
}

runtime::Task<Result<LogIndex>> LogReplay::FindMatch(NodeId to, Term term) {
  if (!enabled()) co_return Fail(ErrorCode::kNotFound);
  const raft::Raft& core = replica_.core_;
  const std::optional<LogIndex> begin =
      archive_->Begin(replica_.options_.shard, {core.compacted_index(), core.compacted_term()});
  if (!begin) co_return Fail(ErrorCode::kNotFound);
  COT_CO_ASSIGN(const auto member, co_await CallWithRetry(to, term, LogRun()));
  // The member's log may end with entries of a deposed leader. What it has committed agrees.
  LogIndex high = std::min(member.hint_index, core.last_index());
  LogIndex low = std::max(member.match_index, *begin);
  if (high < low) co_return Fail(ErrorCode::kNotFound);
  COT_CO_ASSIGN(const bool all, co_await Agrees(to, term, high));
  if (all) co_return high;
  COT_CO_ASSIGN(const bool any, co_await Agrees(to, term, low));
  if (!any) co_return Fail(ErrorCode::kNotFound);
  while (high - low > 1) {
    const LogIndex middle = low + (high - low) / 2;
    COT_CO_ASSIGN(const bool agrees, co_await Agrees(to, term, middle));
    (agrees ? low : high) = middle;
  }
  co_return low;
}

runtime::Task<Result<bool>> LogReplay::Agrees(NodeId to, Term term, LogIndex index) {
  COT_CO_ASSIGN(const LogRun run, co_await ReadAfter(index));
  LogRun probe{.previous = run.previous, .last = index};
  COT_CO_ASSIGN(const auto reply, co_await CallWithRetry(to, term, std::move(probe)));
  co_return reply.success;
}

// Engines only estimate sizes, after compression and without large values, so this reads the state
// up to the bound.
runtime::Task<bool> LogReplay::SnapshotFits(std::uint64_t bytes) {
  std::string next;
  const auto read = [&] {
    return storage::SnapshotReader(*replica_.engine_, next, {}, kSmallSnapshotBytes).NextChunk();
  };
  for (std::uint64_t seen = 0;;) {
    {
      const auto chunk = co_await storage::ReadWithoutBlocking(read);
      if (!chunk) co_return false;
      seen += chunk->bytes.size();
      if (seen > bytes || chunk->last) co_return seen <= bytes;
      next = chunk->cursor + '\0';
    }
    co_await runtime::Sleep(replica_.world_.executor(), kMeasurePause);
  }
}

runtime::Task<Result<LogRun>> LogReplay::ReadAfter(LogIndex index) {
  const raft::Raft& core = replica_.core_;
  if (index < core.compacted_index()) {
    auto run = co_await archive_->ReadAfter(replica_.options_.shard, index);
    co_return run;
  }
  const std::optional<Term> term = core.TermAt(index);
  if (!term) co_return Fail(ErrorCode::kNotLeader);
  std::vector<raft::EntryPtr> entries;
  LogIndex last = index;
  for (std::size_t bytes = 0; bytes < LogArchive::kRunBytes && last < core.commit_index();) {
    entries.push_back(core.EntryAt(++last));
    bytes += entries.back()->payload.size() + storage::WalBatch::kEntryHeadMax;
  }
  co_return LogRun{{index, *term}, last, RecordsOf(replica_.options_.shard, entries)};
}

runtime::Task<Result<raft::AppendEntriesReply>> LogReplay::Call(NodeId to, const LogRun* run) {
  const ShardId shard = replica_.options_.shard;
  BufferChain body(EncodeAppendHead(shard, {.term = replica_.core_.term(),
                                            .prev_log_index = run->previous.index,
                                            .prev_log_term = run->previous.term,
                                            .leader_commit = replica_.core_.commit_index()}));
  body.Append(run->records);
  const Instant deadline = replica_.world_.Now() + kReplayTimeout;
  COT_CO_ASSIGN(const Buffer response,
                co_await replica_.transport_.CallShared(to, Method::kLogEntries, std::move(body),
                                                        deadline, shard));
  const auto reply = DecodeAs<raft::AppendEntriesReply>(response);
  if (!reply) co_return Fail(ErrorCode::kMalformed, "response to log entries");
  co_return *reply;
}

runtime::Task<Result<raft::AppendEntriesReply>> LogReplay::CallWithRetry(NodeId to, Term term,
                                                                         LogRun run) {
  const Instant give_up = replica_.world_.Now() + kReplayTimeout;
  resilience::Backoff backoff(resilience::kPeerRetry);
  while (replica_.leading() && replica_.core_.term() == term) {
    auto reply = co_await Call(to, &run);
    // The same entries would be refused again.
    if (!reply && reply.error().code == ErrorCode::kMalformed) co_return Fail(ErrorCode::kNotFound);
    if (reply || replica_.world_.Now() >= give_up) co_return reply;
    co_await runtime::Sleep(replica_.world_.executor(), backoff.Next());
  }
  co_return Fail(ErrorCode::kNotLeader);
}

/// A request without entries only asks about the log, and any member may send it.
runtime::Task<Result<BufferChain>> LogReplay::OnEntries(NodeId from, Buffer body,
                                                        Instant deadline) {
  auto append = DecodeAs<raft::AppendEntries>(std::exchange(body, {}));
  if (!append) co_return Fail(ErrorCode::kMalformed, "log entries");
  const bool probe = append->entries.empty();
  // The leader sends one run at a time, so a late response slows it down to this replica's pace.
  while (!probe && (replica_.frozen_ || replica_.IsSwamped() ||
                    replica_.writes_.size() >= kUnsyncedRunsMax)) {
    if (replica_.world_.Now() >= deadline) co_return Fail(ErrorCode::kOverloaded, "log entries");
    co_await runtime::Sleep(replica_.world_.executor(), kReplayBusyPoll);
  }
  const raft::Raft& core = replica_.core_;
  const bool agrees = append->prev_log_index < core.compacted_index() ||
                      core.TermAt(append->prev_log_index) == append->prev_log_term;
  if (!probe && agrees) {
    // Heartbeats introduce a leader, with the checks of the group's birth and the clock.
    if (from != core.leader() || append->term != core.term()) co_return Fail(ErrorCode::kNotLeader);
    entries_taken_ += append->entries.size();
    raft::Message message = std::move(*append);
    // OnMessage would stop the replica, and with it this task.
    if (replica_.Contradicts(message)) co_return Fail(ErrorCode::kMalformed, "log entries");
    replica_.OnMessage(from, std::move(message));
  }
  const raft::AppendEntriesReply reply{.term = core.term(),
                                       .success = agrees,
                                       .match_index = core.commit_index(),
                                       .hint_index = core.last_index()};
  co_return BufferChain(EncodeRaft(replica_.options_.shard, reply));
}

}  // namespace coterie::node

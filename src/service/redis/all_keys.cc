// What concerns a raft keyspace as a whole: KEYS, DBSIZE, and its history.
#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "model/kv/command_codec.h"
#include "model/kv/redis_model.h"
#include "model/redis/reply/reply_limits.h"
#include "model/redis/reply/text.h"
#include "service/redis/fair_yield.h"
#include "service/redis/raft.h"
#include "service/redis/scan_attempts.h"
#include "storage/nonblocking_read.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;

constexpr Knob kRecordsPerStep{"redis.scan_step", 1000};

}  // namespace

Task<Status> RaftJobs::VisitAll(
    KeyRange range, kv::Revision revision, Instant deadline, WorkingMemory* memory,
    const std::string* reply,
    std::function<void(std::string_view record, std::string_view value)> visit, bool of_packs) {
  constexpr std::size_t kRecordsPerPack = 16;  // by what they cost
  const std::size_t step =
      of_packs ? (kRecordsPerStep.value() / kRecordsPerPack) + 1 : kRecordsPerStep.value();
  kv::Store::VisitProgress progress{.revision = revision, .next = {}};
  for (storage::ReadAttempts attempts; !progress.done;) {
    if (world_.Now() >= deadline) co_return Fail(ErrorCode::kTimedOut, "reading all keys");
    node::KvKeyspace* keyspace = keyspace_();
    if (keyspace == nullptr) {
      co_return Fail(ErrorCode::kNotReplica, "the keyspace has no replica here");
    }
    const auto each = [&](std::string_view record, std::string_view value, kv::Revision) {
      visit(record, value);
      return true;
    };
    const Status visited = attempts.Run(
        [&] { return keyspace->store().VisitSome(range.begin, range.end, progress, step, each); });
    if (ExceedsReplyLimit(*reply)) co_return std::unexpected(ReplyTooLarge());
    COT_CO_TRY(memory->Reserve(reply->capacity()));
    if (attempts.missed()) {
      co_await attempts.Fetch();
      continue;
    }
    attempts = {};
    COT_CO_TRY(visited);
    if (!progress.done) co_await YieldToOtherClients(&world_.executor());
  }
  co_return Ok();
}

// Looking for an expired key removes it, through the log: only then it may be said to be gone.
Task<std::set<std::string, std::less<>>> RaftJobs::Gone(std::vector<std::string> keys,
                                                        Instant deadline) {
  std::vector<Job> jobs;
  for (const std::string& key : keys) {
    Job job{.deadline = deadline};
    job.commands.push_back({&RowOf(CommandId::kExists), {"EXISTS", key}});
    jobs.push_back(std::move(job));
  }
  const std::vector<std::string> replies = co_await ReadInOrder(std::move(jobs));
  std::set<std::string, std::less<>> gone;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (replies[i].starts_with(":0")) gone.insert(std::move(keys[i]));
  }
  co_return gone;
}

Task<Status> RaftJobs::FindAll(kv::Revision revision, int protocol, Instant deadline,
                               WorkingMemory* memory, AllFound* found) {
  const std::string* const reply = &found->encoded;
  // `revision` is still the store's.
  const kv::Store& store = keyspace_()->store();
  const auto pin = kv::PinRevision(store);
  const KeyLayout layout = Objects(store, surroundings()).layout();
  const std::int64_t now_ms = DateMilliseconds(world_);
  std::set<std::string, std::less<>> gone;
  if (found->pattern && !layout.complete) {
    std::vector<std::string> expired;
    COT_CO_TRY(co_await VisitAll(Expiries(), revision, deadline, memory, reply,
                                 [&](auto record, auto value) {
                                   const auto expiry = DecodeExpiry(value);
                                   if (!expiry || expiry->due_ms() > now_ms) return;
                                   std::string key = KeyOfExpiry(record);
                                   if (GlobMatch(*found->pattern, key))
                                     expired.push_back(std::move(key));
                                 }));
    if (!expired.empty()) gone = co_await Gone(std::move(expired), deadline);
  }
  const auto add = [&](std::string_view key) {
    if (found->pattern && (!GlobMatch(*found->pattern, key) || gone.contains(key))) return;
    ++found->count;
    if (found->pattern) Reply(found->encoded, protocol).Bulk(key);
  };
  const auto add_record = [&](std::string_view name, std::string_view value) {
    auto key = KeyOfString(name);
    if (!key) return;
    const auto record = layout.HasKeyRecord(*key) ? DecodeKeyRecord(value) : std::nullopt;
    const bool due =
        record && record->due_ms() != 0 && std::cmp_less_equal(record->due_ms(), now_ms);
    if (!found->pattern || !due) return add(*key);
    if (GlobMatch(*found->pattern, *key)) found->expired.push_back(std::move(*key));
  };
  for (const KeyRange& range : {EscapedStrings(), PlainStrings()}) {
    COT_CO_TRY(co_await VisitAll(range, revision, deadline, memory, reply, add_record));
  }
  if (!found->expired.empty()) gone.merge(co_await Gone(found->expired, deadline));
  for (const std::string& key : found->expired) add(key);
  if (layout.complete) co_return Ok();
  COT_CO_TRY(co_await VisitAll(Headers(), revision, deadline, memory, reply,
                               [&](auto record, auto) { add(KeyOfHeader(record)); }));
  co_return Ok();
}

Task<std::string> RaftJobs::AllKeys(std::optional<std::string> pattern, int protocol,
                                    Instant deadline, RequestAccount account) {
  const auto absent = [protocol] {
    return Encoded(
        {ErrorCode::kNotReplica, Outcome::kNotApplied, "the keyspace has no replica here"},
        protocol);
  };
  const Duration timeout = deadline - world_.Now();
  ScanAttempts scans(world_, std::move(account), long_scans_, memory_line_);
  AllFound found{.pattern = pattern};
  for (;;) {
    if (keyspace_() == nullptr) co_return absent();
    Status ready = co_await keyspace_()->replica().ReadBarrier(world_.Now() + timeout);
    if (!ready) co_return Encoded(ready.error(), protocol);
    if (keyspace_() == nullptr) co_return absent();
    const kv::RecordTotals* const totals = kv::TotalsOf(keyspace_()->store());
    const std::size_t keys =
        totals != nullptr ? static_cast<std::size_t>(totals->keys()) : SIZE_MAX;
    if (totals != nullptr && !pattern) {
      found.count = keys;
      break;
    }
    const kv::Revision confirmed = keyspace_()->store().revision();
    ready = co_await scans.AwaitTurn(keys);
    if (!ready) co_return Encoded(ready.error(), protocol);
    if (keyspace_() == nullptr || keyspace_()->store().revision() < confirmed) co_return absent();
    const Status visited = co_await FindAll(keyspace_()->store().revision(), protocol,
                                            scans.deadline, &scans.memory, &found);
    if (visited) break;
    std::string().swap(found.encoded);
    found = {.pattern = pattern};
    ready = co_await scans.AwaitRetry(visited.error());
    if (!ready) co_return Encoded(ready.error(), protocol);
  }
  std::string head;
  if (pattern) {
    Reply(head, protocol).Array(found.count);
  } else {
    Reply(head, protocol).Integer(static_cast<std::int64_t>(found.count));
  }
  found.encoded.insert(0, head);
  co_return std::move(found.encoded);
}

Task<std::string> RaftJobs::Export(ExportPage page, Instant deadline, RequestAccount account) {
  const Error absent{ErrorCode::kNotReplica, Outcome::kNotApplied,
                     "the keyspace has no replica here"};
  if (page.number == 0) {
    if (keyspace_() == nullptr) co_return Encoded(absent, 2);
    Status begun = co_await keyspace_()->replica().ReadBarrier(deadline);
    if (keyspace_() == nullptr) co_return Encoded(absent, 2);
    if (begun) begun = exports_.Begin(page.id, keyspace_()->store(), surroundings());
    if (!begun) co_return Encoded(begun.error(), 2);
  }
  const Result<std::string> records = co_await exports_.Read(page, deadline, std::move(account));
  if (!records) co_return Encoded(records.error(), 2);
  std::string out;
  Reply(out).Bulk(*records);
  co_return out;
}

Task<void> RaftJobs::CompactHistory() {
  node::KvKeyspace* keyspace = keyspace_();
  if (keyspace == nullptr || large_running_) co_return;
  const kv::Store& store = keyspace->store();
  const auto at = history_.Decide(world_.Now(), store.revision(), store.compact_revision());
  if (!at) co_return;
  etcdserverpb::CompactionRequest request;
  request.set_revision(*at);
  // Refused or lost: another node was faster, or the next round sees to it.
  auto answer = co_await keyspace->replica().Propose(
      kv::EncodeCompaction(request.SerializeAsString()), world_.Now() + kJobWriteTimeout);
  static_cast<void>(answer);
}

}  // namespace coterie::redis::ordered

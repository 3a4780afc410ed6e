// The job that removes the expired keys of a Raft keyspace that no command asks for. In the shared
// layout, the leader scans the deadlines page by page, and removes many keys with one log entry.
// Keys with key records are left to deadline_expiry.cc.
#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "service/redis/cache/cache.h"
#include "service/redis/raft.h"
#include "storage/nonblocking_read.h"

namespace coterie::redis::ordered {
namespace {

using runtime::JobStep;
using runtime::Task;

// It includes deleted records, which stay until the history is compacted.
constexpr Knob kExpiryPageRecords{"redis.sweep_records", 2000, 8};
// Of one log entry.
constexpr Knob kExpiryBatchKeys{"redis.sweep_keys", 500, 4};
constexpr Knob kExpiryBatchElements{"redis.sweep_elements", 4000};
constexpr std::size_t kExpiryWrittenBytesMax = 256U << 10;
constexpr std::size_t kExpiryReadBytesMax = 4U << 20;

/// Removes the key of an expiry record if it is still due. Returns the elements of that key.
std::size_t RemoveIfDue(Objects& objects, const std::string& record) {
  KvTransaction& kv = objects.kv();
  // Without a guard, so that a key that clients keep renewing does not make the batch fail.
  const auto stored = kv.Peek(record);
  const auto expiry = stored ? DecodeExpiry(stored->value) : std::nullopt;
  if (!expiry || expiry->due_ms() > objects.now_ms()) return 0;
  const std::string key = KeyOfExpiry(record);
  if (objects.HasKeyRecord(key)) return 0;
  const auto head = kv.Peek(HeaderRecord(key));
  const auto header = head ? DecodeHeader(head->value) : std::nullopt;
  // Finding it removes it if it has expired; else the record is of an earlier state of the key.
  const View::Object& object = objects.Find(key);
  const bool expires = object.expires_at_ms != 0 || object.fields_due_ms != 0;
  if (!expires && kv.Get(record)) kv.Erase(record);
  return header ? header->count : 0;
}

/// Returns how many of the last records of `due` it has dealt with: at least one.
std::size_t RemoveDueBatch(Objects& objects, const std::vector<std::string>& due, std::size_t max) {
  const KvTransaction& kv = objects.kv();
  std::size_t taken = 0;
  for (std::size_t elements = 0;
       taken < std::min(max, due.size()) && elements < kExpiryBatchElements.value() &&
       kv.bytes() < kExpiryWrittenBytesMax && kv.charged_bytes() < kExpiryReadBytesMax;) {
    elements += RemoveIfDue(objects, due[due.size() - ++taken]);
  }
  return taken;
}

}  // namespace

Task<Result<JobStep>> RaftJobs::ExpireSome() {
  counts_.Forget();
  node::KvKeyspace* const keyspace = keyspace_();
  if (keyspace == nullptr || !keyspace->replica().status().leading) {
    expiry_ = {};
    co_return JobStep::IdleFor(kIdleCheckInterval);
  }
  if (lock_holder_ != nullptr) {  // a large job that writes would have to start again
    co_return JobStep::IdleUntil(large_ended_, {}, {.backlog = expiry_.due.size()},
                                 kIdleCheckInterval);
  }
  const kv::Store& store = keyspace->store();
  if (kv::StagedTxnOf(store).phase == kv::StagedTxn::kCommitting) {
    COT_CO_TRY(co_await FinishStaged());  // its proposer may have failed
    co_return JobStep::Continue({});
  }
  if (!world_.date().settled()) co_return JobStep::IdleFor(kIdleCheckInterval);
  if (HasRedisModel()) {
    Result<JobStep> step = co_await cache().ExpireSome();
    const bool busy = !step || step->progress.done > 0;
    if (busy || cache().converted() || keyspace_() != keyspace) co_return step;
  }
  if (!expiry_.due.empty()) co_return co_await RemoveDue();
  if (expiry_.passes.running()) co_return co_await FindDue();
  // Any node and any protocol may have written a deadline.
  const std::pair state(LeadingTerm(), keyspace->store().revision());
  if (std::exchange(expiry_.seen, state) != state) expiry_.passes.Expect(0);
  if (std::exchange(expiry_.scanned, false) ||
      !expiry_.passes.Begin(world_.Now(), DateMilliseconds(world_))) {
    co_return JobStep::IdleFor(kIdleCheckInterval);
  }
  expiry_.from = Expiries().begin;
  expiry_.next.clear();
  expiry_.scanned = true;
  co_return co_await FindDue();
}

Task<Result<JobStep>> RaftJobs::FindDue() {
  const kv::Store& store = keyspace_()->store();
  std::vector<std::pair<std::string, std::int64_t>> page;  // the record only if it is due
  std::size_t bytes = 0;
  const std::int64_t now_ms = DateMilliseconds(world_);
  const auto visit = [&](std::string_view record, std::string_view value, kv::Revision) {
    const auto expiry = DecodeExpiry(value);
    const std::int64_t due_ms = expiry ? expiry->due_ms() : ExpiryPasses::kNever;
    bytes += page.emplace_back(due_ms <= now_ms ? record : "", due_ms).first.size();
    return bytes < kExpiryReadBytesMax;
  };
  kv::Store::VisitProgress progress{.revision = store.revision(), .next = expiry_.next};
  storage::ReadAttempts attempt;
  const Status visited = attempt.Run([&] {
    return store.VisitSome(expiry_.from, Expiries().end, progress, kExpiryPageRecords.value(),
                           visit);
  });
  if (attempt.missed()) {
    co_await attempt.Fetch();  // the next step finds it cached
    co_return JobStep::Continue(expiry_.passes.Progress(0, 0));
  }
  COT_CO_TRY(visited);
  expiry_.next = std::move(progress.next);
  if (bytes >= kExpiryReadBytesMax) {
    expiry_.from = page.back().first + '\0';
    expiry_.next.clear();
  }
  for (auto& [record, due_ms] : page) {
    if (expiry_.passes.Note(due_ms, now_ms)) expiry_.due.push_back(std::move(record));
  }
  std::ranges::reverse(expiry_.due);
  expiry_.passes.NotePage();
  if (progress.done && bytes < kExpiryReadBytesMax) expiry_.passes.End(world_.Now());
  co_return JobStep::Continue(expiry_.passes.Progress(0, expiry_.due.size()));
}

Task<Result<JobStep>> RaftJobs::RemoveDue() {
  std::vector<std::string> due = std::exchange(expiry_.due, {});
  const std::size_t max = std::max<std::size_t>(kExpiryBatchKeys.value() >> expiry_.halvings, 1);
  node::KvKeyspace* keyspace = nullptr;
  std::optional<Objects> objects;
  std::size_t taken = 0;
  for (storage::ReadAttempts attempts;;) {
    keyspace = keyspace_();
    if (keyspace == nullptr) co_return JobStep::IdleFor(kIdleCheckInterval);
    Prepare(objects.emplace(keyspace->store(), surroundings()), keyspace->store());
    taken = attempts.Run([&] { return RemoveDueBatch(*objects, due, max); });
    if (!attempts.missed()) break;
    objects.reset();
    co_await attempts.Fetch();
  }
  const bool changed = objects->kv().changed();
  Result<bool> removed = !changed && !objects->kv().error();
  if (auto command = objects->kv().Encode(); command && changed) {
    auto answer =
        co_await keyspace->replica().Propose(std::move(*command), world_.Now() + kJobWriteTimeout);
    removed = answer ? Succeeded(**answer) : std::unexpected(std::move(answer.error()));
  }
  if (!removed) {
    StopsDeferring(*objects, removed.error());
    expiry_.due = std::move(due);
    co_return std::unexpected(std::move(removed.error()));
  }
  // A batch that was too large, or lost against a client, is halved. A single key that fails is
  // left to the next pass, so that it holds up no others.
  if (*removed || taken == 1) due.resize(due.size() - taken);
  if (*removed && expiry_.halvings > 0) --expiry_.halvings;
  if (!*removed && max > 1) ++expiry_.halvings;
  if (*removed && changed) {
    history_.OnChange(objects->kv().bytes());
    SendMessages(*objects);
    for (const std::string& key : objects->overdue) due.push_back(ExpiryRecord(key));
  }
  expiry_.due = std::move(due);
  const std::size_t done = *removed && changed ? taken : 0;
  co_return JobStep::Continue(expiry_.passes.Progress(done, expiry_.due.size()));
}

}  // namespace coterie::redis::ordered

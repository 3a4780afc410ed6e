// The expiry job of the Redis model. It reads only the front of the deadline index, and each step
// removes twice as many keys as were given a deadline since the last one began. So it keeps pace
// with any rate of writes, however rarely the scheduler runs it.
#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "model/redis/types/gather.h"
#include "service/redis/cache/cache.h"
#include "service/redis/cache/cache_mutants.h"

namespace coterie::redis::ordered {
namespace {

using runtime::JobStep;
using runtime::Task;

// Of one log entry.
constexpr Knob kDueBatchKeys{"redis.due_keys", 500, 4};
constexpr std::size_t kDueBatchOperations = 4000;
constexpr std::size_t kDueBatchBytes = 256U << 10U;
constexpr std::size_t kDueReadBytes = 4U << 20U;
/// Of one step. They wait in the queue together.
constexpr std::size_t kDueBatchesMax = 64;
constexpr std::size_t kDueNamesBytes = 16U << 20U;
/// While keys keep expiring, short pauses spread their removal.
constexpr Duration kBusyCheckInterval = 50ms;

/// The transactions for some records of the index. Each may run several times, and after its caller
/// has ended.
struct DueBatch {
  std::vector<std::string> records;
  std::size_t begin = 0;    ///< of this transaction
  std::size_t end = 0;      ///< behind the last record that it has dealt with
  std::size_t changed = 0;  ///< keys
  bool more_fields = false;

  void Run(Objects& objects) {
    KvTransaction& kv = objects.kv();
    const std::size_t operations_max = kv.operations() + kDueBatchOperations;
    const std::size_t bytes_max = kv.bytes() + kDueBatchBytes;
    const std::size_t read_max = kv.charged_bytes() + kDueReadBytes;
    changed = 0;
    more_fields = false;
    for (end = begin; end < records.size() && !more_fields;) {
      if (kv.operations() > operations_max || kv.bytes() > bytes_max) break;
      if (kv.charged_bytes() > read_max) break;
      const std::size_t written = kv.bytes();
      more_fields = !Remove(objects, records[end++]);
      changed += kv.bytes() != written ? 1 : 0;
    }
  }

  /// False: the transaction cannot remove any more fields.
  static bool Remove(Objects& objects, const std::string& record) {
    KvTransaction& kv = objects.kv();
    if (!kv.Peek(record)) return true;  // a client has changed the key
    const auto indexed = ParseDeadlineIndexRecord(record);
    if (!indexed) {
      kv.Erase(record);
      return true;
    }
    const std::string key(indexed->key);
    const bool was_overdue = objects.overdue.contains(key);
    const View::Object& object = objects.Find(key);  // which removes what has expired
    if (objects.overdue.contains(key)) {
      // No client waits for the other fields, unless a later job of this transaction used the hash.
      if (!was_overdue) objects.overdue.erase(key);
      kv.AddWork(RaftJobs::kTogetherVisitedMax.value());
      return false;
    }
    if (object.type == ObjectType::kNone && objects.cache() != nullptr) {
      objects.cache()->NoteRemoval(key);
    }
    const std::uint64_t due_ms =
        KeyRecord::EarlierDeadline(object.expires_at_ms, object.fields_due_ms);
    if (due_ms != indexed->due_ms && kv.Get(record)) kv.Erase(record);  // it would stay forever
    return true;
  }
};

}  // namespace

Task<Result<std::size_t>> Cache::RemoveDue(std::vector<ListedRecord> records) {
  const auto batch = std::make_shared<DueBatch>();
  for (ListedRecord& record : records) batch->records.push_back(std::move(record.name));
  std::size_t changed = 0;
  while (batch->begin < batch->records.size()) {
    std::function<void(Objects&)> work = [batch](Objects& objects) { batch->Run(objects); };
    COT_CO_TRY(co_await jobs_.Transact(std::move(work), world_.Now() + kJobWriteTimeout));
    changed += batch->changed;
    more_fields_ = more_fields_ || batch->more_fields;
    batch->begin = batch->end;
  }
  co_return changed;
}

Task<Status> Cache::CountDeadlines(ExpiringKeys* found, Instant deadline) {
  const std::int64_t now_ms = DateMilliseconds(world_);
  for (RecordCursor cursor{DeadlineIndex()}; !cursor.done;) {
    if (world_.Now() >= deadline) co_return Fail(ErrorCode::kTimedOut, "counting TTLs");
    std::vector<ListedRecord> page;
    COT_CO_TRY(co_await ReadPage(&cursor, kDueBatchKeys.value(), &page));
    for (const ListedRecord& record : page) found->Add(record.expires_at_ms, now_ms);
    co_await runtime::Yield(world_.executor());
  }
  co_return Ok();
}

Task<Result<JobStep>> Cache::ExpireSome() {
  if (Refresh() == nullptr || (deadlines_ == 0 && state_.used_bytes > 0)) {
    deadlines_left_ = 0;
    co_return JobStep::IdleFor(kIdleCheckInterval);
  }
  const std::size_t batch_keys = kDueBatchKeys.value();
  const std::int64_t before = deadlines_;
  const auto added = static_cast<std::size_t>(std::max<std::int64_t>(before - deadlines_left_, 0));
  const std::size_t batches_max = COT_CACHE_MUTANT(kFixedExpiryStep) ? 1 : kDueBatchesMax;
  const std::size_t wanted = std::clamp(2 * added, batch_keys, batches_max * batch_keys);
  const auto now_ms = static_cast<std::uint64_t>(DateMilliseconds(world_));
  RecordCursor cursor{{DeadlineIndex().begin, DeadlineIndexRecord(now_ms + 1, "")}};
  std::vector<Task<Result<std::size_t>>> batches;
  std::vector<ListedRecord> due;
  for (std::size_t found = 0; !cursor.done && found < wanted && cursor.bytes < kDueNamesBytes;) {
    const std::size_t had = due.size();
    COT_CO_TRY(co_await ReadPage(&cursor, batch_keys - had, &due));
    found += due.size() - had;
    if (due.size() >= batch_keys) batches.push_back(RemoveDue(std::exchange(due, {})));
    if (!cursor.done) co_await runtime::Yield(world_.executor());
  }
  if (!due.empty()) batches.push_back(RemoveDue(std::move(due)));
  const auto results = co_await All(world_.executor(), std::move(batches));
  std::size_t done = 0;
  for (const Result<std::size_t>& changed : results) done += changed.value_or(0);
  deadlines_left_ = before - static_cast<std::int64_t>(done);
  for (const Result<std::size_t>& changed : results) {
    if (!changed) co_return std::unexpected(changed.error());
  }
  if (results.empty()) co_return JobStep::IdleFor(kIdleCheckInterval);
  if (!std::exchange(more_fields_, false) && (cursor.done || done == 0)) {
    co_return JobStep::IdleFor(kBusyCheckInterval, {.done = done});
  }
  // Nothing counts the due keys. All that have a deadline may be.
  const auto left = static_cast<std::uint64_t>(std::max<std::int64_t>(deadlines_left_, 0));
  co_return JobStep::Continue({.done = done, .backlog = cursor.done ? 0 : left});
}

}  // namespace coterie::redis::ordered

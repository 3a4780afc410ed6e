// Removes the elements of large deleted collections in the background, one small transaction at a
// time. Deleting such a collection only replaces its header with a garbage record (objects.cc).
#include <optional>
#include <string>
#include <utility>

#include "base/knob.h"
#include "service/redis/raft.h"
#include "storage/nonblocking_read.h"

namespace coterie::redis::ordered {
namespace {

// Of one transaction, so that a replica applies it in one turn.
constexpr Knob kGarbageRecordsMax{"redis.garbage_records", 400};
constexpr std::size_t kGarbageBytesMax = 4u << 20;
constexpr std::size_t kGarbageRecordBytes = 32;  // of a deletion in the history, beside its key
// The backlog is estimated from the first garbage records. A collection has one only if it had
// more than a thousand elements.
constexpr std::uint64_t kGarbageKeysCounted = 100;
constexpr std::uint64_t kGarbageRecordsOfKey = 1000;

/// The part of `range` that one transaction removes; nullopt: the range is empty.
Result<std::optional<KeyRange>> FirstGarbagePart(const kv::Store& store, const KeyRange& range,
                                                 std::size_t& records) {
  std::string last;
  std::size_t bytes = 0;
  COT_TRY(store.VisitRange(range.begin, range.end, [&](auto record, auto value, kv::Revision) {
    last = record;
    bytes += record.size() + value.size();
    return ++records < kGarbageRecordsMax.value() && bytes < kGarbageBytesMax;
  }));
  if (records == 0) return std::nullopt;
  return KeyRange{range.begin, last + '\0'};
}

/// Erases the next part of the garbage of `key`, or its garbage record once none is left.
/// Returns the number of records.
Result<std::size_t> EraseSomeGarbage(const kv::Store& store, const std::string& key,
                                     KvTransaction& kv) {
  // Creating the key again erases the garbage record, and so makes this transaction fail.
  kv.Get(GarbageRecord(key));
  if (!kv.Get(HeaderRecord(key))) {  // only an etcd client can have put both
    for (const KeyRange& range : {Elements(key), Scores(key)}) {
      std::size_t records = 0;
      COT_ASSIGN(const auto part, FirstGarbagePart(store, range, records));
      if (!part) continue;
      kv.Erase(*part);
      return records;
    }
  }
  kv.Erase(GarbageRecord(key));
  return 1;
}

}  // namespace

runtime::Task<Result<runtime::JobStep>> RaftJobs::PurgeSome() {
  using runtime::JobStep;
  scripting_.CountCache();  // SCRIPT LOAD and FLUSH on any reactor change it
  co_await CompactHistory();
  node::KvKeyspace* const keyspace = keyspace_();
  if (keyspace == nullptr || !keyspace->replica().status().leading || lock_holder_ != nullptr) {
    no_garbage_at_ = 0;
    co_return JobStep::IdleFor(kIdleCheckInterval);
  }
  const kv::Store& store = keyspace->store();
  if (store.revision() == no_garbage_at_) co_return JobStep::IdleFor(kIdleCheckInterval);
  const KeyRange all = Garbage();
  std::string key;
  std::uint64_t keys = 0;
  const auto count = [&](std::string_view record, std::string_view, kv::Revision) {
    if (keys == 0) key = record.substr(all.begin.size());
    return ++keys < kGarbageKeysCounted;
  };
  storage::ReadAttempts attempt;
  const Status found = attempt.Run([&] { return store.VisitRange(all.begin, all.end, count); });
  if (attempt.missed()) {
    co_await attempt.Fetch();  // the next step finds it cached
    co_return JobStep::Continue({});
  }
  COT_CO_TRY(found);
  if (keys == 0) {
    no_garbage_at_ = store.revision();
    co_return JobStep::IdleFor(kIdleCheckInterval);
  }
  Objects objects(store, surroundings());
  Prepare(objects, store);
  COT_CO_ASSIGN(const std::size_t records, EraseSomeGarbage(store, key, objects.kv()));
  COT_CO_ASSIGN(std::string command, objects.kv().Encode());
  COT_CO_ASSIGN(const auto answer, co_await keyspace->replica().Propose(
                                       std::move(command), world_.Now() + kJobWriteTimeout));
  COT_CO_ASSIGN(const bool erased, Succeeded(*answer));
  if (!erased) co_return Fail(ErrorCode::kContended, "The deleted key was created again.");
  history_.OnChange(records * (key.size() + kGarbageRecordBytes));
  co_return JobStep::Continue({.done = records, .backlog = keys * kGarbageRecordsOfKey});
}

}  // namespace coterie::redis::ordered

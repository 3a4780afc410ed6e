// Removes the elements and chunks of deleted keys in the background, one small transaction at a
// time. Deleting a large key only writes a garbage record for its identity, or for its name in the
// shared layout.
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "model/kv/redis_model.h"
#include "service/redis/raft.h"
#include "storage/nonblocking_read.h"

namespace coterie::redis::ordered {
namespace {

// Of one transaction, so that a replica applies it in one turn.
constexpr Knob kGarbageRecordsMax{"redis.garbage_records", 400};
constexpr std::size_t kGarbageBytesMax = 4u << 20;
constexpr std::size_t kGarbageNameBytesMax = 256u << 10;
constexpr std::size_t kGarbageRecordBytes = 32;  // of a deletion in the history, beside its key
// The backlog is estimated from the first garbage records.
constexpr std::size_t kGarbageKeysCounted = 100;
constexpr std::uint64_t kGarbageRecordsOfKey = 1000;

/// What one transaction has removed.
struct Collected {
  std::size_t records = 0;
  std::size_t bytes = 0;
  std::size_t name_bytes = 0;

  void Add(std::string_view record, std::string_view value) {
    ++records;
    bytes += record.size() + value.size();
    name_bytes += record.size();
  }
  bool full() const {
    return records >= kGarbageRecordsMax.value() || bytes >= kGarbageBytesMax ||
           name_bytes >= kGarbageNameBytesMax;
  }
};

/// The first garbage records of both layouts.
Result<std::vector<std::string>> FindGarbage(const Records& records) {
  std::vector<std::string> found;
  std::vector<KeyRange> ranges = {Garbage()};
  if (records.redis_model()) ranges.push_back(DroppedIdentities());
  for (const KeyRange& range : ranges) {
    std::size_t bytes = 0;
    COT_TRY(records.VisitRange(range.begin, range.end, 0, [&](std::string_view record, auto, auto) {
      bytes += found.emplace_back(record).size();
      return found.size() < kGarbageKeysCounted && bytes < kGarbageNameBytesMax;
    }));
  }
  return found;
}

/// nullopt: no records are to be removed with this garbage record.
std::optional<Identity> OwnerOfGarbage(KvTransaction& kv, const std::string& garbage) {
  const KeyRange shared = Garbage();
  if (!garbage.starts_with(shared.begin)) return ParseDroppedRecord(garbage);
  const std::string key = garbage.substr(shared.begin.size());
  if (kv.Get(HeaderRecord(key))) return std::nullopt;  // only an etcd client can have put both
  return Identity::OfName(key);
}

/// Erases the next records that `garbage` marks, and `garbage` itself once none is left.
Status EraseSomeGarbage(KvTransaction& kv, const std::string& garbage, Collected& collected) {
  // In the shared layout, creating the key again erases the garbage record.
  if (!kv.Get(garbage)) return Ok();
  const auto owner = OwnerOfGarbage(kv, garbage);
  for (const KeyRange& range : owner ? OwnedRanges(*owner) : std::vector<KeyRange>()) {
    std::vector<std::string> names;
    COT_TRY(kv.records().VisitRange(range.begin, range.end, 0, [&](auto record, auto value, auto) {
      collected.Add(names.emplace_back(record), value);
      return !collected.full();
    }));
    if (kv.records().redis_model()) {
      for (const std::string& name : names) kv.Erase(name);
    } else if (!names.empty()) {
      kv.Erase(KeyRange{range.begin, names.back() + '\0'});
    }
    if (collected.full()) return Ok();
    // A batch in flight may have deleted the key again, with elements that are not committed yet.
    if (kv.in_place() && !kv.ScanNames(range, 1).empty()) return Ok();
  }
  kv.Erase(garbage);
  collected.Add(garbage, "");
  return Ok();
}

Collected CollectGarbage(KvTransaction& kv, const std::vector<std::string>& garbage) {
  Collected collected;
  for (std::size_t i = 0; i < garbage.size() && !collected.full() && !kv.error(); ++i) {
    Status erased = EraseSomeGarbage(kv, garbage[i], collected);
    if (!erased) kv.Refuse(std::move(erased.error()));
  }
  return collected;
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
  storage::ReadAttempts attempt;
  auto found = attempt.Run([&] { return FindGarbage(StoreRecords(store)); });
  if (attempt.missed()) {
    co_await attempt.Fetch();  // the next step finds it cached
    co_return JobStep::Continue({});
  }
  COT_CO_ASSIGN(std::vector<std::string> garbage, std::move(found));
  if (garbage.empty()) {
    no_garbage_at_ = store.revision();
    co_return JobStep::IdleFor(kIdleCheckInterval);
  }
  const std::uint64_t backlog = garbage.size() * kGarbageRecordsOfKey;
  const Instant deadline = world_.Now() + kJobWriteTimeout;
  if (kv::HasRedisModel(store)) {
    const auto records = std::make_shared<std::size_t>();
    std::function<void(Objects&)> work = [records, garbage = std::move(garbage)](Objects& objects) {
      *records = CollectGarbage(objects.kv(), garbage).records;
    };
    COT_CO_TRY(co_await Transact(std::move(work), deadline));
    co_return JobStep::Continue({.done = *records, .backlog = backlog});
  }
  Objects objects(store, surroundings());
  Prepare(objects, store);
  const Collected collected = CollectGarbage(objects.kv(), garbage);
  COT_CO_ASSIGN(std::string command, objects.kv().Encode());
  COT_CO_ASSIGN(const auto answer,
                co_await keyspace->replica().Propose(std::move(command), deadline));
  COT_CO_ASSIGN(const bool erased, Succeeded(*answer));
  if (!erased) co_return Fail(ErrorCode::kContended, "The deleted key was created again.");
  history_.OnChange(collected.name_bytes + (collected.records * kGarbageRecordBytes));
  co_return JobStep::Continue({.done = collected.records, .backlog = backlog});
}

}  // namespace coterie::redis::ordered

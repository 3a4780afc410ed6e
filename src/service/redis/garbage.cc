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
constexpr Duration kGarbageTimeout = 5s;

/// The part of `range` that one transaction removes; nullopt: the range is empty.
Result<std::optional<KeyRange>> FirstGarbagePart(const kv::Store& store, const KeyRange& range) {
  std::string last;
  std::size_t records = 0;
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
Status EraseSomeGarbage(const kv::Store& store, const std::string& key, KvTransaction& kv) {
  // Creating the key again erases the garbage record, and so makes this transaction fail.
  kv.Get(GarbageRecord(key));
  if (!kv.Get(HeaderRecord(key))) {  // only an etcd client can have put both
    for (const KeyRange& range : {Elements(key), Scores(key)}) {
      COT_ASSIGN(const auto part, FirstGarbagePart(store, range));
      if (!part) continue;
      kv.Erase(*part);
      return Ok();
    }
  }
  kv.Erase(GarbageRecord(key));
  return Ok();
}

}  // namespace

runtime::Task<bool> RaftJobs::CollectGarbage() {
  node::KvKeyspace* const keyspace = keyspace_();
  if (keyspace == nullptr || !keyspace->replica().status().leading) co_return false;
  if (large_running_) co_return false;
  const kv::Store& store = keyspace->store();
  const KeyRange all = Garbage();
  std::optional<std::string> key;
  const auto first = [&](std::string_view record, std::string_view, kv::Revision) {
    key = record.substr(all.begin.size());
    return false;
  };
  storage::ReadAttempts attempt;
  const Status found = attempt.Run([&] { return store.VisitRange(all.begin, all.end, first); });
  if (attempt.missed()) {
    co_await attempt.Fetch();
    co_return true;  // the caller tries again at once
  }
  if (!found || !key) co_return false;
  Objects objects(store, surroundings());
  Prepare(objects, store);
  if (!EraseSomeGarbage(store, *key, objects.kv())) co_return false;
  auto command = objects.kv().Encode();
  if (!command) co_return false;
  auto answer =
      co_await keyspace->replica().Propose(std::move(*command), world_.Now() + kGarbageTimeout);
  if (!answer || !Succeeded(**answer).value_or(false)) co_return false;  // retried in a second
  history_.OnChange();
  co_return true;
}

}  // namespace coterie::redis::ordered

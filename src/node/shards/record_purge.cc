#include "node/shards/record_purge.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "model/ranges/layout.h"
#include "node/shards/range_group.h"
#include "storage/nonblocking_read.h"
#include "txn/record_retention.h"
#include "txn/routes.h"

namespace coterie::node {
namespace {

constexpr Knob kRecordScanBytes("ranges.record_scan_bytes", 256U << 10, 256);
/// Of one keyspace in one pass.
constexpr std::size_t kAbandonedRecordsMax = 10'000;
constexpr std::size_t kRecordSlicePrefixMax = 128;

/// The engine keys that continue `prefix` with a byte in [low, high).
struct RecordSlice {
  std::string prefix;
  int low = 0;
  int high = 256;

  std::string begin() const { return low == 0 ? prefix : prefix + static_cast<char>(low); }
  std::string end() const {
    return high == 256 ? PrefixEnd(prefix) : prefix + static_cast<char>(high);
  }
  RecordSlice Part(int from, int to) const {
    if (to - from > 1) return {.prefix = prefix, .low = from, .high = to};
    return {.prefix = prefix + static_cast<char>(from)};
  }
};

/// Each replica purges pending and aborted records by itself, so they are left out.
Status ReadDecidedRecords(const storage::Engine& engine, const RecordSlice& slice,
                          std::map<std::string, txn::State>& records) {
  const auto at = engine.Iterate(slice.begin(), slice.end());
  for (at->SeekToFirst(); at->Valid() && records.size() < kAbandonedRecordsMax; at->Next()) {
    txn::Record record;
    if (!record.ParseFromArray(at->value().data(), static_cast<int>(at->value().size())))
      return Fail(ErrorCode::kCorruptState, "ranges: record");
    if (record.state() == txn::COMMITTED || record.state() == txn::STAGED)
      records.emplace(at->key(), record.state());
  }
  return at->status();
}

Result<txn::Routes> RoutesOfKeyspace(const placement::ClusterMap& map, const std::string& name) {
  const placement::Keyspace* const keyspace = map.Find(name);
  if (keyspace == nullptr || keyspace->promise.partition != keyspace::Partition::kRange)
    return Fail(ErrorCode::kNoKeyspace, name);
  return txn::Routes(keyspace->shards);
}

}  // namespace

RecordPurge::RecordPurge(Host host)
    : host_(std::move(host)),
      job_(*host_.world,
           {.kind = runtime::JobKind::kPurge,
            .subject = fmt::format("transaction records on reactor {}", host_.reactor)}) {
  job_.Idle({});
}

runtime::Task<void> RecordPurge::Run() {
  for (;;) {
    co_await runtime::Sleep(host_.world->executor(), txn::kRecordRetention);
    co_await Pass();
  }
}

runtime::Task<void> RecordPurge::Pace(std::uint64_t done) {
  return job_.Pace({.done = done, .position = fmt::format("step {}", ++steps_)});
}

runtime::Task<void> RecordPurge::Pass() {
  const placement::ClusterMapPtr map = host_.map();
  std::map<std::string, Records> earlier = std::exchange(seen_, {});
  for (const auto& [name, keyspace] : map->keyspaces) {
    Records records;
    Status done = Ok();
    for (const placement::Shard& shard : keyspace.shards) {
      if (done && host_.find(shard.id) != nullptr) done = co_await Collect(shard.id, &records);
    }
    Records& old = earlier[name];
    std::erase_if(old, [&records](const auto& one) {
      const auto now = records.find(one.first);
      return now == records.end() || now->second != one.second;
    });
    if (!records.empty()) seen_[name] = std::move(records);
    if (done && !old.empty()) done = co_await Forget(name, std::move(old));
    if (!done)
      host_.world->log().Info("node", "transaction records of {}: {}", name,
                              Describe(done.error()));
  }
  job_.Idle({});
}

// Each finished transaction leaves a tombstone in the engine, and one seek would step over all of
// them. So the keys are halved until a slice is small.
runtime::Task<Status> RecordPurge::Collect(ShardId shard, Records* records) {
  std::vector<RecordSlice> slices{{.prefix = {ranges::layout::kRecords}}};
  while (!slices.empty()) {
    const RangeGroup* const group = host_.find(shard);
    if (group == nullptr || !group->leading()) break;
    const RecordSlice slice = std::move(slices.back());
    slices.pop_back();
    const storage::Engine& engine = group->store().engine();
    // A slice whose prefix is a whole key has only that record.
    const auto owner = ranges::layout::OwnerOfRecord(slice.prefix);
    const bool is_one = owner && ranges::layout::RecordKey(*owner) == slice.prefix;
    if (!is_one && slice.prefix.size() < kRecordSlicePrefixMax &&
        engine.ApproximateBytes(slice.begin(), slice.end()) > kRecordScanBytes.value()) {
      const int middle = (slice.low + slice.high) / 2;
      slices.push_back(slice.Part(middle, slice.high));
      slices.push_back(slice.Part(slice.low, middle));
    } else {
      const auto read = [&] {
        const RangeGroup* const now = host_.find(shard);
        return now == nullptr ? Ok() : ReadDecidedRecords(now->store().engine(), slice, *records);
      };
      COT_CO_TRY(co_await storage::ReadWithoutBlocking(read));
    }
    co_await Pace();
  }
  co_return Ok();
}

// It goes by keys and not by shards, so that no split or merge hides an intent.
runtime::Task<Result<std::set<std::uint64_t>>> RecordPurge::ListOwners(std::string keyspace) {
  std::set<std::uint64_t> owners;
  for (std::string from;;) {
    COT_CO_ASSIGN(const txn::Routes routes, RoutesOfKeyspace(*host_.map(), keyspace));
    txn::Request request;
    txn::Refresh& list = *request.mutable_refresh();
    list.set_purpose(txn::Refresh::OWNERS);
    list.mutable_span()->set_begin(from);
    list.mutable_span()->set_end(routes.EndOf(from));
    COT_CO_ASSIGN(const txn::Reply reply,
                  co_await host_.call(routes.ShardOf(from), std::move(request)));
    if (reply.result() != txn::Reply::DONE) co_return Fail(ErrorCode::kStaleEpoch, "a split");
    owners.insert(reply.holders().begin(), reply.holders().end());
    from = reply.next().empty() ? routes.EndOf(from) : reply.next();
    if (from.empty()) co_return owners;
    co_await Pace();
  }
}

runtime::Task<Status> RecordPurge::Forget(std::string keyspace, Records records) {
  COT_CO_ASSIGN(const auto unresolved, co_await ListOwners(keyspace));
  for (const auto& [key, state] : records) {
    const auto owner = ranges::layout::OwnerOfRecord(key);
    if (!owner) co_return Fail(ErrorCode::kCorruptState, "ranges: the key of a record");
    if (unresolved.contains(owner->id().number())) continue;
    COT_CO_ASSIGN(const txn::Routes routes, RoutesOfKeyspace(*host_.map(), keyspace));
    txn::Request request;
    *request.mutable_forget()->mutable_owner() = *owner;
    COT_CO_TRY(co_await host_.call(routes.ShardOf(owner->anchor()), std::move(request)));
    co_await Pace(1);
  }
  co_return Ok();
}

}  // namespace coterie::node

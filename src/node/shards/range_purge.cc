// The job that removes a range shard's old versions, records and dropped ranges, on every replica.

#include <algorithm>
#include <memory>
#include <utility>

#include "base/knob.h"
#include "node/shards/range_group.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

namespace coterie::node {

namespace {
constexpr Knob kRangePurgeRecords("ranges.purge_records", 256, 2);
constexpr Knob kRangeReclaimBytes("ranges.reclaim_bytes", 16U << 20, 64U << 10);
// Collects the garbage of many commands for one step.
constexpr Duration kRangePurgeInterval = 500ms;
constexpr std::uint64_t kStepsPerPurgeEstimate = 64;
constexpr std::uint64_t kQuietShardMaxMs = 600'000;
constexpr Duration kClockAdvanceTimeout = 5s;
}  // namespace

runtime::Task<Result<runtime::JobStep>> RangeGroup::PurgeStep() {
  using runtime::JobStep;
  if (storage::StallOf(world_) == storage::WriteStall::kStop || storage::WritesMayBlock(world_) ||
      store_.ingests_conversion()) {
    co_return JobStep::IdleFor(kRangePurgeInterval, {.backlog = purging_.backlog});
  }
  const std::uint64_t before = store_.purged().records;
  const auto more = co_await storage::ReadWithoutBlocking(
      [this] { return store_.PurgeSome(kRangePurgeRecords.value()); });
  if (!more) {
    replica().OnDamage(more.error());
    co_return JobStep::Finished();
  }
  const std::uint64_t done = store_.purged().records - before;
  if (*more) {
    purging_.backlog -= std::min(purging_.backlog, done);
    if (purging_.steps++ % kStepsPerPurgeEstimate == 0) purging_.backlog = store_.PurgeBacklog();
    co_return JobStep::Continue({.done = done, .backlog = purging_.backlog});
  }
  purging_.backlog = purging_.steps = 0;
  const LogIndex applied = store_.applied();
  if (std::exchange(purging_.applied, applied) != applied) purging_.applied_since = world_.Now();
  if (const Status reclaimed = co_await ReclaimPurged(); !reclaimed) {
    replica().OnDamage(reclaimed.error());
    co_return JobStep::Finished();
  }
  // Only a command can give it more to do, so the leader of an idle shard proposes one in time.
  const Duration quiet = std::chrono::milliseconds(
      std::clamp<std::uint64_t>(store_.history_ms() / 4, 1000, kQuietShardMaxMs));
  bool looks_again = leading();
  if (looks_again && world_.Now() >= purging_.applied_since + quiet) {
    COT_CO_ASSIGN(looks_again, co_await AdvanceClockForGarbage());
  }
  if (store_.applied() != applied) co_return JobStep::IdleFor(kRangePurgeInterval, {.done = done});
  co_return JobStep::IdleUntil(replica().applied_changed(), kRangePurgeInterval, {.done = done},
                               looks_again ? quiet : Duration::max());
}

// A compaction rewrites all that the shard holds, so it waits until half as much has been purged.
runtime::Task<Status> RangeGroup::ReclaimPurged() {
  const std::uint64_t bytes = store_.purged().bytes - purging_.reclaimed_bytes;
  if (bytes < std::max<std::uint64_t>(kRangeReclaimBytes.value(), store_.bytes() / 2))
    co_return Ok();
  purging_.reclaimed_bytes += bytes;
  // A snapshot may replace the engine meanwhile.
  const std::shared_ptr<storage::Engine> engine = replica().shared_engine();
  COT_CO_TRY(co_await engine->Flush());
  engine->Reclaim({}, {});
  co_return Ok();
}

runtime::Task<Result<bool>> RangeGroup::AdvanceClockForGarbage() {
  COT_CO_ASSIGN(const auto oldest,
                co_await storage::ReadWithoutBlocking([this] { return store_.OldestGarbage(); }));
  if (!oldest || store_.frozen()) co_return false;
  const clock::HybridTime now = Tick();
  const ReplicaStatus status = replica().status();
  const bool due = clock::PhysicalMs(*oldest) + store_.history_ms() < clock::PhysicalMs(now);
  if (!due || !status.leading) co_return true;
  txn::Request nothing;
  nothing.mutable_resolve();
  // If it fails, the next look tries again.
  std::ignore = co_await Answer(std::move(nothing), status.term, world_.Now(),
                                world_.Now() + kClockAdvanceTimeout);
  co_return true;
}

}  // namespace coterie::node

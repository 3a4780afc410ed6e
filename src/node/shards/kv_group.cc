#include "node/shards/kv_group.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "model/kv/held_history.h"
#include "model/kv/prefetch.h"
#include "model/kv/redis_model.h"
#include "model/kv/table_upkeep.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

namespace coterie::node {

namespace {
constexpr Knob kKvPurgeRecords("kv_purge_records", 256);
// Collects the compactions of a while, and keeps other commands from waking the job one by one.
constexpr Duration kKvPurgeDelay = 500ms;
constexpr std::uint64_t kReclaimRecords = 50'000;
// Less garbage is reclaimed too, if it is a large part of the store, but not often.
constexpr std::uint64_t kReclaimBytesMin = 256U << 10;
constexpr std::uint64_t kPurgedRecordBytes = 128;
constexpr Duration kReclaimInterval = 10s;
// The Redis model replaces a record for nearly each write, and the engine's own compactions keep
// pace with that. A forced compaction of the whole store is then needed only rarely.
constexpr Duration kReclaimIntervalUnderWrites = 120s;
// Checkpoints that neither memory nor the log asks for only shorten a restart.
constexpr Duration kCheckpointAfterIdle = 4s;
constexpr Duration kCheckpointAgeMax = 300s;
constexpr Duration kIdleLook = 1s;
constexpr Duration kTableLook = 500ms;
constexpr Knob kTableStepRecords("kv_table_step", 512, 8);
constexpr Knob kCheckpointStepRecords("kv_checkpoint_step", 512);
// A request takes several event-loop iterations, and must not wait for a step in each.
constexpr Duration kCheckpointPause = 1ms;
constexpr Duration kEngineLook = 10ms;
constexpr Duration kSwitchTimeout = 5s;
constexpr Duration kSwitchLook = 1s;
}  // namespace

KvGroup::KvGroup(const GroupHost& host, std::uint64_t cluster_id, Machines machines)
    : world_(host.world),
      cluster_id_(cluster_id),
      machines_(std::move(machines)),
      store_(world_.executor(),
             kv::StoreOptions{.key_cache = host.key_cache,
                              .apply_records_max = host.config.apply_records_max}) {}

runtime::Task<Result<std::unique_ptr<KvGroup>>> KvGroup::Open(
    const GroupHost* host, ShardId shard, std::unique_ptr<storage::EngineHome> home,
    storage::WalShard recovered, GroupStart start, std::uint64_t cluster_id, Machines machines) {
  std::unique_ptr<KvGroup> kv(new KvGroup(*host, cluster_id, std::move(machines)));
  COT_CO_ASSIGN(kv->group_, co_await RaftGroup::Open(host, shard, &kv->store_, std::move(home),
                                                     std::move(recovered), std::move(start)));
  kv->shard_ = shard;
  kv->leases_ = std::make_unique<LeaseService>(host->world, shard, kv->store_,
                                               kv->group_->replica(), host->transport);
  co_return std::move(kv);
}

KvGroup::~KvGroup() { kv::ReleaseEngine(store_); }

void KvGroup::Start() {
  group_->replica().SetPrefetch(
      [this](std::string_view command) { kv::PrefetchCommand(store_, command); });
  group_->Start();
  leases_->Start();
  scope_.Spawn(runtime::RunJob(&world_,
                               {.kind = runtime::JobKind::kPurge,
                                .subject = fmt::format("key-value shard {}", shard_.value)},
                               [this] { return PurgeStep(); }));
  scope_.Spawn(CheckpointLoop());
  scope_.Spawn(TableLoop());
}

void KvGroup::UseRedisModel() {
  if (std::exchange(uses_redis_model_, true) || kv::HasRedisModel(store_)) return;
  scope_.Spawn(runtime::RunJob(&world_,
                               {.kind = runtime::JobKind::kBackfill,
                                .subject = fmt::format("conversion of shard {}", shard_.value)},
                               [this] { return SwitchStep(); }));
}

runtime::Task<Result<runtime::JobStep>> KvGroup::SwitchStep() {
  using runtime::JobStep;
  RaftReplica& replica = group_->replica();
  if (kv::HasRedisModel(store_)) co_return JobStep::Finished();
  if (!replica.status().leading) {
    co_return JobStep::IdleUntil(replica.leadership_changed(), {}, {}, kSwitchLook);
  }
  COT_CO_ASSIGN(const auto answer, co_await replica.Propose(kv::EncodeSwitchToRedisModel(),
                                                            world_.Now() + kSwitchTimeout));
  COT_CO_TRY(static_cast<const kv::Answer&>(*answer).response);
  co_return JobStep::Finished();
}

runtime::Task<void> KvGroup::AwaitCheckpointDue() {
  const Instant latest = world_.Now() + kCheckpointAgeMax;
  Instant idle_at = world_.Now() + kCheckpointAfterIdle;
  while (!kv::IsCheckpointDue(store_) && world_.Now() < std::min(idle_at, latest)) {
    const LogIndex before = store_.applied();
    const bool notified = co_await kv::CheckpointDueOf(store_).WaitUntil(world_.Now() + kIdleLook);
    if (notified) co_return;
    if (store_.applied() != before) idle_at = world_.Now() + kCheckpointAfterIdle;
  }
  if (!kv::IsCheckpointDue(store_)) store_.RequestCheckpoint();
}

// It is no job: the log cannot be cut without it, so it must not wait for an idle reactor.
runtime::Task<void> KvGroup::CheckpointLoop() {
  RaftReplica& replica = group_->replica();
  Counter& written = world_.metrics().counter(Metric::kRedisCheckpointRecords);
  LogIndex announced;
  for (std::uint64_t counted = 0;;) {
    const std::uint64_t total = kv::CheckpointStatsOf(store_).written_records;
    written.Add(total - std::exchange(counted, total));
    if (!kv::IsCheckpointDue(store_)) {
      if (store_.checkpointed() == store_.applied()) {
        co_await replica.applied_changed().Wait();
      } else {
        co_await AwaitCheckpointDue();
      }
      continue;
    }
    const bool stalled =
        storage::StallOf(world_) == storage::WriteStall::kStop || storage::WritesMayBlock(world_);
    if (!stalled) {
      const Result<bool> more = kv::CheckpointSome(store_, kCheckpointStepRecords.value());
      if (!more) co_return replica.OnDamage(more.error());
    }
    // Purging and log compaction wait for the checkpoint, which an Apply may also have ended.
    if (std::exchange(announced, store_.checkpointed()) != store_.checkpointed() ||
        !kv::IsCheckpointDue(store_)) {
      replica.applied_changed().NotifyAll();
    }
    co_await runtime::Sleep(world_.executor(),
                            stalled || store_.waiting() ? kEngineLook : kCheckpointPause);
  }
}

// It is no job either: it keeps the memory bound, and a busy store gains most from being loaded.
runtime::Task<void> KvGroup::TableLoop() {
  for (;;) {
    const Result<kv::TableWork> work = co_await storage::ReadWithoutBlocking(
        [this] { return kv::TendTable(store_, kTableStepRecords.value()); });
    if (!work) co_return group_->replica().OnDamage(work.error());
    if (*work == kv::TableWork::kMore) {
      co_await runtime::Sleep(world_.executor(), kCheckpointPause);
    } else if (*work == kv::TableWork::kLater) {
      co_await kv::TableWorkOf(store_).WaitUntil(world_.Now() + kTableLook);
    } else {
      co_await kv::TableWorkOf(store_).Wait();
    }
  }
}

void KvGroup::HoldHistory(std::optional<std::uint64_t> after) {
  if (std::exchange(held_after_, after) == after) return;
  kv::HoldHistory(store_, after);
  group_->replica().applied_changed().NotifyAll();  // for PurgeStep
}

void KvGroup::SetQuota(const std::string& keyspace, const Quota& quota) {
  if (quota == Quota()) return quota_.reset();
  if (quota_ == nullptr) {
    quota_ = std::make_unique<QuotaWatch>(world_, keyspace, store_, group_->replica());
  }
  quota_->Set(quota);
}

std::optional<QuotaUse> KvGroup::quota_use() const {
  return quota_ == nullptr ? std::nullopt : quota_->use();
}

void KvGroup::Stop() {
  scope_.Cancel();
  quota_.reset();
  group_->Stop();
}

runtime::Task<Status> KvGroup::Reclaim() {
  // A snapshot may replace the engine meanwhile.
  const std::shared_ptr<storage::Engine> engine = group_->replica().shared_engine();
  COT_CO_TRY(co_await engine->Flush());
  engine->Reclaim({}, {});
  co_return Ok();
}

Instant KvGroup::ReclaimDue() const {
  const kv::Store::PurgeProgress now = store_.purge_progress();
  const std::uint64_t records = now.changes - reclaimed_.changes;
  if (records >= kReclaimRecords && !kv::HasRedisModel(store_)) return world_.Now();
  const std::uint64_t bytes = now.bytes - reclaimed_.bytes + (records * kPurgedRecordBytes);
  const bool pays = bytes >= kReclaimBytesMin && bytes >= store_.approximate_bytes() / 4;
  if (!pays) return Instant::max();
  const bool under_writes = store_.checkpointed() != store_.applied();
  return reclaimed_at_ + (under_writes ? kReclaimIntervalUnderWrites : kReclaimInterval);
}

runtime::Task<Result<runtime::JobStep>> KvGroup::PurgeStep() {
  using runtime::JobStep;
  while (storage::WritesMayBlock(world_))
    co_await runtime::Sleep(world_.executor(), kCheckpointPause);
  const kv::Store::PurgeProgress before = store_.purge_progress();
  if (before.backlog > 0 && storage::StallOf(world_) == storage::WriteStall::kStop) {
    co_return Fail(ErrorCode::kOverloaded, "The storage engine has stopped writes.");
  }
  const Result<bool> more = co_await storage::ReadWithoutBlocking(
      [this] { return store_.PurgeSome(kKvPurgeRecords.value()); });
  const kv::Store::PurgeProgress after = store_.purge_progress();
  runtime::JobProgress progress{.done = after.changes - before.changes,
                                .backlog = after.backlog,
                                .position = fmt::format("revision {}", after.next)};
  Status healthy = more ? Ok() : std::unexpected(more.error());
  const Instant due = more && !*more ? ReclaimDue() : Instant::max();
  const bool reclaims = due <= world_.Now();
  if (reclaims) {
    reclaimed_ = after;
    reclaimed_at_ = world_.Now();
    healthy = co_await Reclaim();
  }
  if (!healthy) {
    group_->replica().OnDamage(healthy.error());
    co_return JobStep::Finished();
  }
  if (*more || reclaims) co_return JobStep::Continue(std::move(progress));
  // A reader of an old revision holds the rest back, and tells nobody when it ends.
  if (after.backlog > 0) co_return JobStep::IdleFor(kKvPurgeDelay, std::move(progress));
  co_return JobStep::IdleUntil(group_->replica().applied_changed(), kKvPurgeDelay,
                               std::move(progress),
                               due == Instant::max() ? Duration::max() : due - world_.Now());
}

std::vector<Member> KvGroup::members() const {
  std::vector<Member> all = machines_();
  const auto& learners = group_->replica().core().configuration().learners;
  for (Member& member : all) {
    member.learner = std::find(learners.begin(), learners.end(), member.id) != learners.end();
  }
  return all;
}

runtime::Task<Result<std::int64_t>> KvGroup::LeaseRenew(std::int64_t id, Instant deadline) {
  return leases_->Renew(id, deadline);
}

runtime::Task<Result<std::int64_t>> KvGroup::LeaseRemaining(std::int64_t id, Instant deadline) {
  return leases_->Remaining(id, deadline);
}

}  // namespace coterie::node

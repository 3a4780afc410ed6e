#include "node/shards/kv_group.h"

#include <algorithm>

#include "model/kv/prefetch.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

namespace coterie::node {

namespace {
constexpr std::size_t kPurgeRecords = 256;
constexpr std::uint64_t kReclaimRecords = 50'000;
constexpr Duration kPurgePause = 5ms;
constexpr Duration kPurgeIdle = 500ms;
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
  kv->leases_ = std::make_unique<LeaseService>(host->world, shard, kv->store_,
                                               kv->group_->replica(), host->transport);
  co_return std::move(kv);
}

void KvGroup::Start() {
  group_->replica().SetPrefetch(
      [this](std::string_view command) { kv::PrefetchCommand(store_, command); });
  group_->Start();
  leases_->Start();
  scope_.Spawn(PurgeLoop());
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

runtime::Task<void> KvGroup::PurgeLoop() {
  std::uint64_t purged = 0;  // since space was last asked for
  for (;;) {
    while (storage::StallOf(world_) == storage::WriteStall::kStop) {
      co_await runtime::Sleep(world_.executor(), kPurgeIdle);
    }
    auto more =
        co_await storage::ReadWithoutBlocking([this] { return store_.PurgeSome(kPurgeRecords); });
    if (more && *more) purged += kPurgeRecords;
    Status reclaimed = Ok();
    if (more && !*more && purged >= kReclaimRecords) {
      purged = 0;
      reclaimed = co_await Reclaim();
    }
    if (!more || !reclaimed)
      co_return group_->replica().OnDamage(more ? reclaimed.error() : more.error());
    // Only a command can give it more to do.
    if (!*more) co_await group_->replica().applied_changed().Wait();
    co_await runtime::Sleep(world_.executor(), *more ? kPurgePause : kPurgeIdle);
  }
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

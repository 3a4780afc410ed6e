#include <fmt/format.h>

#include <tuple>
#include <utility>

#include "etcd/rpc.pb.h"
#include "keyspace/redis_database.h"
#include "model/kv/erasing_import.h"
#include "model/kv/import.h"
#include "model/kv/range_reader.h"
#include "node/route/kv_client.h"
#include "node/route/kv_reactor.h"
#include "resilience/backoff.h"
#include "service/backup/cut.h"
#include "service/backup/mutants.h"
#include "service/backup/redis_record.h"

namespace coterie::node::backup {

using runtime::Task;
using storage::BackupKind;

namespace {

/// Commands with more than this take a replica longer than a turn is to be.
constexpr std::size_t kRecordsOfCommand = 1000;

class KvCut final : public Cut {
 public:
  KvCut(Place place, std::unique_ptr<KvCursor> reader, std::int64_t revision,
        const std::vector<kv::LeaseInfo>& leases, bool redis_model)
      : place_(std::move(place)),
        reader_(std::move(reader)),
        revision_(revision),
        redis_model_(redis_model) {
    for (const kv::LeaseInfo& lease : leases)
      leases_.push_back({lease.id, lease.granted_ttl_seconds});
  }

  std::string moment() const override { return fmt::format("revision {}", revision_); }
  std::int64_t revision() const override { return revision_; }
  bool redis_model() const override { return redis_model_; }
  bool IsHere() const override { return reader_->IsOpen(); }

  Task<Result<bool>> Read(storage::BackupBlockWriter* block) override {
    for (; !block->full() && next_lease_ < leases_.size(); ++next_lease_) {
      const std::string bytes = kv::EncodeImportedLease(leases_[next_lease_]);
      block->Add({}, {.kind = BackupKind::kLease, .passing = true, .bytes = bytes});
    }
    while (!block->full()) {
      COT_CO_ASSIGN(const auto part, co_await reader_->NextPart());
      if (!part) co_return false;
      std::string_view rest = *part;
      while (const auto next = kv::RangeReader::NextKeyValue(rest)) {
        if (redis_model_) {
          COT_CO_TRY(AddRedisRecord(next->bytes, *block));
        } else {
          block->Add(next->key, {.kind = BackupKind::kKeyValue, .bytes = next->bytes});
        }
      }
      co_await NextStep(*place_.job);
    }
    co_return true;
  }

 private:
  const Place place_;
  const std::unique_ptr<KvCursor> reader_;
  const std::int64_t revision_;
  const bool redis_model_;
  std::vector<kv::ImportedLease> leases_;
  std::size_t next_lease_ = 0;
};

/// Only the lookup by name finds the replica of a primary keyspace.
KvClient ClientOfKvShard(const Place& place, ShardId shard) {
  const View view = place.directory.Find(place.keyspace);
  if (view.keyspace != nullptr && view.keyspace->shards.size() > 1)
    return KvClientOfShard(place.world, place.directory, place.keyspace, shard);
  return {place.world, place.directory, place.keyspace};
}

/// The leader switches a new or converted store soon. Until then the store would take the records
/// for those of the etcd model.
Task<Status> AwaitRedisModel(const KvClient* keyspace, Instant deadline) {
  for (resilience::Backoff backoff(resilience::kRoutingRetry);;) {
    COT_CO_ASSIGN(const KvStatus status, keyspace->status());
    if (status.redis_model) co_return Ok();
    if (keyspace->world().Now() >= deadline)
      co_return Fail(ErrorCode::kTimedOut, "The keyspace does not have the Redis model yet.");
    co_await runtime::Sleep(keyspace->world().executor(), backoff.Next());
  }
}

}  // namespace

Task<Result<CutPtr>> CutKv(Place place, ShardId shard, std::int64_t revision, bool importing,
                           Instant deadline) {
  const KvClient keyspace = ClientOfKvShard(place, shard);
  // `backup archive` may continue from this revision. The backup is sound without the history.
  if (!place.alone && !importing && place.directory.kv(place.keyspace) != nullptr)
    std::ignore = co_await keyspace.KeepHistory(deadline);
  if (!place.alone) COT_CO_TRY(co_await keyspace.ReadBarrier({.deadline = deadline}));
  etcdserverpb::RangeRequest everything;
  everything.set_key(std::string(1, '\0'));
  everything.set_range_end(std::string(1, '\0'));
  everything.set_revision(revision);
  COT_CO_ASSIGN(auto reader,
                co_await keyspace.OpenRange(std::move(everything),
                                            {.unmeasured = true, .importing = importing}));
  COT_CO_ASSIGN(const KvStatus status, keyspace.status());
  COT_CO_ASSIGN(const auto leases, co_await keyspace.Leases());
  if (revision == 0) revision = reader->store_revision();
  co_return std::make_unique<KvCut>(std::move(place), std::move(reader), revision, leases,
                                    status.redis_model);
}

Task<Status> RestoreKv(const Place* place, const Returned* returned, Instant deadline) {
  const KvClient keyspace = ClientOfKvShard(*place, returned->shards.front());
  const View view = place->directory.Find(place->keyspace);
  if (returned->redis_model ||
      (view.keyspace != nullptr && keyspace::HoldsRedis(view.keyspace->promise)))
    COT_CO_TRY(co_await AwaitRedisModel(&keyspace, deadline));
  if (returned->erasure) {
    std::string command =
        kv::EncodeErasureStep(*returned->erasure, returned->backup, returned->revision);
    COT_CO_TRY(co_await keyspace.Propose(std::move(command), {.deadline = deadline}));
    co_return Ok();
  }
  std::string_view rest = returned->block.records;
  do {
    const char* const begin = rest.data();
    for (std::size_t i = 0; i < kRecordsOfCommand && storage::NextRecord(rest); ++i) {
    }
    const kv::ImportPart part{
        .id = returned->backup,
        .revision = returned->revision,
        .last = (returned->last && rest.empty()) || COT_BACKUP_MUTANT(kShowParts),
        .records = {begin, static_cast<std::size_t>(rest.data() - begin)}};
    COT_CO_TRY(co_await keyspace.Propose(kv::EncodeImport(part), {.deadline = deadline}));
  } while (!rest.empty());
  co_return Ok();
}

}  // namespace coterie::node::backup

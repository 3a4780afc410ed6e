#include "node/kind/cells.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "clock/wall_interval.h"
#include "model/cells/contents.h"
#include "placement/hash_range.h"
#include "service/backup/cut.h"
#include "service/backup/mutants.h"

namespace coterie::node::backup {

using runtime::Task;

namespace {

constexpr std::size_t kRecordsAtOnce = 1000;
constexpr std::size_t kWrittenAtOnce = 256;  // about a millisecond
constexpr int kWriteBacks = 3;
constexpr std::size_t kEditsAtOnce = 200;

bool Has(const std::vector<ShardId>& shards, ShardId shard) {
  return std::ranges::find(shards, shard) != shards.end();
}

/// Error kNotReplica: one of them has been split, so the caller must choose the shards again.
Status CheckShardsExist(const placement::Keyspace& keyspace, const std::vector<ShardId>& shards) {
  for (const ShardId shard : shards) {
    if (keyspace.shards.Find(shard) != nullptr) continue;
    return Fail(ErrorCode::kNotReplica,
                fmt::format("Keyspace '{}' has no shard {}.", keyspace.promise.name, shard.value));
  }
  return Ok();
}

class CellsCut final : public Cut {
 public:
  CellsCut(Place place, cells::Store& store, keyspace::Conflict policy, std::vector<ShardId> shards)
      : place_(std::move(place)),
        store_(store),
        policy_(policy),
        shards_(std::move(shards)),
        view_(store.engine().View()),
        wall_ms_(store.wall_ms()) {
    std::uint64_t mutations = 0;
    for (const ShardId shard : shards_) {
      for (const auto& [actor, counter] : store.Applied(shard).entries()) mutations += counter;
    }
    moment_ = fmt::format("{} mutations of {} shards", mutations, shards_.size());
  }

  std::string moment() const override { return moment_; }

  Task<Result<bool>> Read(storage::BackupBlockWriter* block) override {
    const auto visit = [block](std::string_view key, const storage::BackupRecord& record) {
      block->Add(key, record);
    };
    while (!block->full()) {
      if (reader_ == nullptr) {
        if (next_ == shards_.size()) co_return false;
        reader_ = std::make_unique<cells::ContentsReader>(store_.engine(), view_.get(),
                                                          shards_[next_++], policy_, wall_ms_);
      }
      COT_CO_ASSIGN(const bool more, reader_->ReadSome(kRecordsAtOnce, visit));
      if (!more) reader_.reset();
      co_await NextStep(*place_.job);
    }
    co_return true;
  }

 private:
  const Place place_;
  cells::Store& store_;
  const keyspace::Conflict policy_;
  const std::vector<ShardId> shards_;
  const std::unique_ptr<storage::ReadView> view_;
  const std::uint64_t wall_ms_;
  std::string moment_;
  std::size_t next_ = 0;
  std::unique_ptr<cells::ContentsReader> reader_;
};

/// Whatever was stamped before this call, by whichever replica, is here. Error kTooFewReplicas.
Task<Status> AwaitStable(const Place* place, const std::vector<placement::Shard>* shards,
                         Instant deadline) {
  Cells& cells = *place->directory.cells();
  const std::uint64_t asked_ms = clock::MiddleMs(place->world.DateNow());
  resilience::Backoff backoff(resilience::kRoutingRetry);
  for (const placement::Shard& shard : *shards) cells.RenewStableTime(shard.id);
  for (const placement::Shard& shard : *shards) {
    while (clock::PhysicalMs(cells.StableTime(shard)) <= asked_ms) {
      cells.RenewStableTime(shard.id);
      if (!cells.Serves(shard)) co_return Fail(ErrorCode::kNotReplica, place->keyspace);
      if (place->world.Now() >= deadline) {
        co_return Fail(ErrorCode::kTooFewReplicas,
                       fmt::format("node {} has not said what it has, which may be nowhere else",
                                   place->directory.map()->NameOf(cells.StableWaitsFor(shard))));
      }
      co_await runtime::Sleep(place->world.executor(), backoff.Next());
    }
  }
  co_return Ok();
}

/// Brings what is changed in memory into the engine, all but what changes meanwhile.
Task<Status> WriteBack(runtime::Job* job, cells::Store* store) {
  for (int i = 0; i < kWriteBacks; ++i) {
    // The journal is kept from where it was: this sweep does not know what of it is durable.
    store->BeginWriteBack(store->journal_position());
    for (bool more = true; more;) {
      COT_CO_ASSIGN(more, store->ContinueWriteBack(kWrittenAtOnce));
      if (more) co_await NextStep(*job);
    }
  }
  co_return Ok();
}

}  // namespace

Task<Result<CutPtr>> CutCells(Place place, std::vector<ShardId> shards, Instant deadline) {
  const View view = place.directory.Find(place.keyspace);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, place.keyspace);
  COT_CO_TRY(CheckShardsExist(*view.keyspace, shards));
  std::vector<placement::Shard> wanted;
  for (const placement::Shard& shard : view.keyspace->shards) {
    if (shards.empty() || Has(shards, shard.id)) wanted.push_back(shard);
  }
  Cells& cells = *place.directory.cells();
  const bool asks = !place.alone && !COT_BACKUP_MUTANT(kTakeUnheard);
  if (asks) COT_CO_TRY(co_await AwaitStable(&place, &wanted, deadline));
  COT_CO_TRY(co_await WriteBack(place.job, &cells.store()));
  // One turn from here on: what is in the engine then is one state.
  shards.clear();
  for (const placement::Shard& shard : wanted) {
    // Without a quorum, nothing ends a split that has sealed the shard.
    const bool stranded = place.alone && placement::IsSealed(shard) && cells.Holds(shard.id);
    if (!cells.Serves(shard) && !stranded) co_return Fail(ErrorCode::kNotReplica, place.keyspace);
    (void)cells.store().Keys(shard.id, {}, 0);  // the rest of what changed
    shards.push_back(shard.id);
  }
  COT_CO_TRY(cells.store().failure());
  co_return std::make_unique<CellsCut>(std::move(place), cells.store(),
                                       view.keyspace->promise.conflict, std::move(shards));
}

Task<Status> RestoreCells(const Place* place, const Returned* returned, Instant deadline) {
  const View view = place->directory.Find(place->keyspace);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, place->keyspace);
  COT_CO_TRY(CheckShardsExist(*view.keyspace, returned->shards));
  Cells& cells = *place->directory.cells();
  std::map<ShardId, WriteTicket> last;
  std::size_t edits = 0;
  std::string_view rest = returned->block.records;
  while (const auto record = storage::NextRecord(rest)) {
    const auto key = cells::KeyOf(*record);
    if (!key) co_return Fail(ErrorCode::kMalformed, "a record of another model");
    const placement::Shard& shard = view.keyspace->ShardOf(*key);
    if (!Has(returned->shards, shard.id)) continue;
    if (!cells.Serves(shard)) co_return Fail(ErrorCode::kNotReplica, place->keyspace);
    const cells::WriteEdit write = [&](clock::HybridTime time,
                                       const std::function<void(cells::Edit&)>& make) -> Status {
      auto ticket = time == clock::HybridTime() ? cells.Write(*view.keyspace, shard, make)
                                                : cells.WriteAt(*view.keyspace, shard, time, make);
      if (!ticket) return std::unexpected(std::move(ticket.error()));
      if (ticket->number != 0) last[shard.id] = *ticket;
      return Ok();
    };
    COT_CO_TRY(cells::RestoreRecord(*record, cells.store(), shard.id, write));
    if (++edits % kEditsAtOnce == 0) co_await runtime::Yield(place->world.executor());
  }
  for (const auto& [shard, ticket] : last) {
    COT_CO_TRY(co_await cells.Acknowledged(ticket, deadline));
  }
  co_return Ok();
}

}  // namespace coterie::node::backup

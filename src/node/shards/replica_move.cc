#include "node/shards/replica_move.h"

#include <utility>

#include "keyspace/traits.h"
#include "node/host/disk_watch.h"
#include "node/host/mutants.h"
#include "node/shards/model_group.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

namespace coterie::node {

using runtime::Task;

namespace {
constexpr std::size_t kMoveChunkBytes = std::size_t{256} << 10;
constexpr Duration kMoveCheckpointTimeout = 30s;
constexpr Duration kMoveDrainTimeout = 500ms;
constexpr Duration kMoveOpenTimeout = 1s;
constexpr Duration kMovePoll = 1ms;

std::unexpected<Error> CannotMoveNow(std::string why) {
  return Fail(ErrorCode::kContended, std::move(why));
}
}  // namespace

ReplicaExport::~ReplicaExport() { GiveUp(); }

void ReplicaExport::GiveUp() {
  if (!IsCurrent()) return;
  group_->group().replica().KeepLogAfter(std::nullopt);
  std::exchange(group_, nullptr)->Resume();
}

Task<Status> ReplicaExport::Begin() {
  if (!groups_.CanMove(shard_)) co_return CannotMoveNow("the shard is being changed");
  runtime::World& world = groups_.host_.world;
  group_ = groups_.Find(shard_);
  RaftReplica& replica = group_->group().replica();
  const LogIndex requested = replica.RequestStoredState();
  replica.KeepLogAfter(requested);
  const Instant deadline = world.Now() + kMoveCheckpointTimeout;
  auto stored = replica.PollStoredState(requested);
  while (stored && !stored->has_value()) {
    co_await runtime::Sleep(world.executor(), kMovePoll);
    if (!IsCurrent()) co_return Fail(ErrorCode::kNotReplica);
    if (world.Now() >= deadline) co_return CannotMoveNow("its checkpoint is not written yet");
    stored = replica.PollStoredState(requested);
  }
  COT_CO_TRY(stored);
  applied_ = **stored;
  replica.KeepLogAfter(applied_);
  engine_ = replica.shared_engine();
  reader_.emplace(*engine_, std::string(), std::string(), kMoveChunkBytes);
  co_return Ok();
}

Task<Result<storage::SnapshotChunk>> ReplicaExport::NextChunk() {
  const auto read = [this]() -> Result<storage::SnapshotChunk> {
    if (!IsCurrent()) return Fail(ErrorCode::kNotReplica);
    reader_->Seek(cursor_);
    return reader_->NextChunk();
  };
  auto chunk = co_await storage::ReadWithoutBlocking(read);
  if (chunk) cursor_ = chunk->cursor;
  co_return chunk;
}

// Whoever else holds the engine, such as a backup, would lose its replica.
bool ReplicaExport::IsDrained() const {
  return group_->group().replica().proposals() == 0 && engine_.use_count() == 2;
}

Task<Result<MovedReplica>> ReplicaExport::Stop() {
  Result<MovedReplica> moved = co_await DrainAndStop();
  if (!moved) GiveUp();
  co_return moved;
}

Task<Result<MovedReplica>> ReplicaExport::DrainAndStop() {
  runtime::World& world = groups_.host_.world;
  const Instant deadline = world.Now() + kMoveDrainTimeout;
  reader_.reset();
  if (!IsCurrent()) co_return Fail(ErrorCode::kNotReplica);
  COT_CO_TRY(co_await group_->Suspend(deadline));
  while (IsCurrent() && !IsDrained() && world.Now() < deadline) {
    co_await runtime::Sleep(world.executor(), kMovePoll);
  }
  if (!IsCurrent() || !IsDrained() || !groups_.CanMove(shard_)) {
    co_return CannotMoveNow("the replica is in use");
  }
  RaftReplica& replica = group_->group().replica();
  MovedReplica moved;
  COT_CO_ASSIGN(moved.log, replica.ExportLog(applied_));
  moved.clock = groups_.clock_.last();
  moved.led = replica.status().leading;
  engine_.reset();
  calls_ = groups_.host_.transport.DetachShard(shard_);
  groups_.TakeOut(shard_);
  co_return moved;
}

void ReplicaExport::Finish() {
  groups_.locator_.AnnounceClosed(shard_);
  groups_.scope_.Spawn(groups_.ForgetMoved(shard_, std::move(calls_)));
}

Task<void> RaftGroups::ForgetMoved(ShardId shard, std::shared_ptr<void> calls) {
  storage::WalBatch batch;
  batch.PutReset(shard);
  batch.PutHardState(shard, retired_.at(shard)->group().replica().HardStateOfNonMember());
  Status done = co_await host_.wal.Append(std::move(batch));
  co_await runtime::Sleep(host_.world.executor(), kRetirement);
  calls.reset();
  retired_.at(shard).reset();
  if (done) done = co_await RemoveStates({shard});
  if (!done) co_return host_.world.Crash(Describe(done.error()));
  retired_.erase(shard);
}

ReplicaImport::~ReplicaImport() {
  if (begun_) groups_.importing_.erase(shard_);
}

Task<Status> ReplicaImport::Begin() {
  const placement::ClusterMapPtr map = groups_.control_state_.map();
  const placement::Keyspace* const keyspace = map->KeyspaceOf(shard_);
  const bool known = groups_.groups_.contains(shard_) || groups_.retired_.contains(shard_) ||
                     groups_.importing_.contains(shard_);
  if (keyspace == nullptr || known || groups_.IsRecovering()) {
    co_return CannotMoveNow("the other reactor is not ready for it");
  }
  COT_CO_TRY(CheckDiskSpace(groups_.host_.world));
  groups_.importing_.insert(shard_);
  begun_ = true;
  const bool streams = keyspace::TraitsOf(keyspace->promise).model == keyspace::Model::kStreams;
  COT_CO_ASSIGN(storage::EngineSpace* const space, co_await groups_.SpaceFor(streams));
  COT_CO_ASSIGN(engine_, space->Replace(shard_.value));
  writer_.emplace(*engine_);
  co_return Ok();
}

Task<Status> ReplicaImport::Write(storage::SnapshotChunk chunk) {
  runtime::World& world = groups_.host_.world;
  COT_CO_TRY(CheckDiskSpace(world));
  COT_CO_TRY(co_await storage::AwaitWritable(world, world.Now() + storage::kStallWaitMax));
  COT_CO_TRY(writer_->Apply(chunk.bytes));
  if (chunk.last && !COT_NODE_MUTANT(kMoveWithoutFlush)) COT_CO_TRY(co_await engine_->Flush());
  co_return Ok();
}

Task<Status> ReplicaImport::StoreLog(MovedReplica moved) {
  moved_ = std::move(moved);
  if (COT_NODE_MUTANT(kMoveWithoutLog)) co_return Ok();
  const storage::WalShard& log = moved_.log;
  storage::WalBatch batch;
  batch.PutReset(shard_);
  batch.PutCompaction(shard_, log.compacted, log.compacted_term);
  for (const storage::WalEntry& entry : log.entries) {
    batch.PutEntry(shard_, entry.index, entry.term, entry.kind, entry.payload);
  }
  batch.PutHardState(shard_, log.hard_state);
  co_return co_await groups_.host_.wal.Append(std::move(batch));
}

Task<Status> ReplicaImport::Open() {
  runtime::World& world = groups_.host_.world;
  writer_.reset();
  engine_.reset();
  COT_CO_TRY(groups_.clock_.Observe(moved_.clock, world.WallNow()));
  groups_.recovered_[shard_] = std::move(moved_.log);
  const placement::ClusterMapPtr map = groups_.control_state_.map();
  COT_CO_TRY(co_await groups_.OpenGroup(map->KeyspaceOf(shard_), shard_));
  RaftReplica& replica = groups_.Find(shard_)->group().replica();
  if (!moved_.led) co_return Ok();
  replica.Campaign();
  const LogIndex last = replica.status().last;
  const Instant deadline = world.Now() + kMoveOpenTimeout;
  // Its first entry in the new term commits all before it.
  while (replica.status().applied <= last && world.Now() < deadline) {
    co_await runtime::Sleep(world.executor(), kMovePoll);
  }
  co_return Ok();
}

Task<Status> ReplicaImport::Abort() {
  writer_.reset();
  engine_.reset();
  if (!begun_) co_return Ok();
  co_return co_await groups_.RemoveStates({shard_});
}

}  // namespace coterie::node

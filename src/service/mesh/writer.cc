#include "service/mesh/writer.h"

#include <algorithm>
#include <utility>
#include "base/assert.h"
#include "keyspace/redis_database.h"
#include "mesh/mutants.h"
#include "model/kv/command_codec.h"
#include "node/control/needed_keyspace.h"
#include "node/host/disk_watch.h"

namespace coterie::mesh {
namespace {

constexpr std::size_t kQueuedCommandsMax = 20'000;
constexpr std::size_t kBatchCommandsMax = 256;
constexpr std::size_t kBatchBytes = 256u << 10;
constexpr Duration kExpiryInterval = 500ms;
constexpr Duration kHistoryKept = std::chrono::minutes(30);
constexpr std::size_t kHistoryBytesKept = std::size_t{16} << 20;

std::string SerializeChanges(const Changes& changes, std::uint64_t from, std::uint64_t to) {
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare& unchanged = *txn.add_compare();
  unchanged.set_key(kIndexKey);
  if (from == Registry::kEmptyIndex) {
    unchanged.set_version(0);
  } else {
    unchanged.set_target(etcdserverpb::Compare::VALUE);
    unchanged.set_value(std::to_string(from));
  }
  if (COT_MESH_MUTANT(kWriteUnchecked)) txn.clear_compare();
  const auto put = [&txn](const std::string& key, std::string value) {
    etcdserverpb::PutRequest& request = *txn.add_success()->mutable_request_put();
    request.set_key(key);
    request.set_value(std::move(value));
  };
  for (const auto& [name, record] : changes) {
    const std::string key = std::string(kRecordPrefix) + name;
    if (record == nullptr) {
      txn.add_success()->mutable_request_delete_range()->set_key(key);
    } else {
      put(key, record->SerializeAsString());
    }
  }
  put(kIndexKey, std::to_string(to));
  return txn.SerializeAsString();
}

/// A full disk refuses only these. Heartbeats and checks go on, or healthy instances would expire
/// and dead ones would keep their traffic.
bool MayAddData(const Command& command) {
  const auto stores = [](const KeyOperation& operation) {
    return operation.verb() == KeyOperation::SET || operation.verb() == KeyOperation::CAS ||
           operation.verb() == KeyOperation::LOCK ||
           (operation.verb() == KeyOperation::UNLOCK && !operation.entry().value().empty());
  };
  switch (command.action_case()) {
    case Command::kDeregistration:
    case Command::kUpdateCheck:
    case Command::kRenewSession:
    case Command::kDestroySession:
    case Command::kEndLockDelay:
    case Command::kForgetCaller:
      return false;
    case Command::kKeys:
      return std::ranges::any_of(command.keys().operations(), stores);
    default:
      return true;
  }
}

}  // namespace

Writer::Writer(Mirror& mirror, LiveNodes live_nodes, std::function<Duration()> request_timeout)
    : mirror_(mirror),
      world_(mirror.world()),
      live_nodes_(std::move(live_nodes)),
      request_timeout_(std::move(request_timeout)),
      expiry_done_(world_.executor()),
      queued_(world_.executor()) {}

void Writer::Start() {
  scope_.Spawn(Run());
  scope_.Spawn(runtime::RunJob(&world_,
                               {.kind = runtime::JobKind::kExpiry,
                                .subject = "sessions and checks of the service registry",
                                .urgent_backlog = 10'000},
                               [this] { return ExpiryStep(); }));
}

Task<Result<runtime::JobStep>> Writer::ExpiryStep() {
  using runtime::JobStep;
  if (!mirror_.shard()) co_return JobStep::IdleUntil(mirror_.shards().directory().changed(), {});
  expiry_due_ = true;
  expired_ = {};
  queued_.NotifyAll();
  co_await expiry_done_.Wait();
  COT_CO_ASSIGN(const runtime::JobProgress progress, expired_);
  if (progress.done > 0 && progress.backlog > 0) co_return JobStep::Continue(progress);
  co_return JobStep::IdleFor(kExpiryInterval, progress);
}

bool Writer::leads() const {
  const auto status = mirror_.keyspace().status();
  return status && status->leader == status->self;
}

Task<Status> Writer::CreateKeyspace(Instant deadline) {
  node::Control& control = mirror_.shards().directory().control();
  const keyspace::Promise promise{.name = kMeshKeyspace};
  co_return co_await node::MakeNeededKeyspace(&world_.executor(), &control, promise, deadline,
                                              keyspace::kNoRedisDatabase);
}

Instant Writer::WriteDeadline() const {
  return world_.Now() + std::max(kRegistryTimeout, request_timeout_());
}

Task<Result<Reply>> Writer::Submit(Command command) {
  if (!mirror_.shard()) COT_CO_TRY(co_await CreateKeyspace(WriteDeadline()));
  // The holder of a lock must learn in time that its session may have ended.
  const Instant deadline =
      command.has_renew_session() ? world_.Now() + kRegistryTimeout : WriteDeadline();
  PeerRequest request;
  *request.mutable_command() = std::move(command);
  // Repeating a heartbeat after an unknown outcome does no harm.
  const node::Retry retry =
      request.command().has_renew_session() ? node::Retry::kIdempotent : node::Retry::kIfMisrouted;
  for (node::Retrier retrier(world_.executor(), {deadline, retry});;) {
    auto attempt =
        leads() ? Enqueue(request.command(), deadline) : mirror_.CallReplicas(request, deadline);
    Result<Reply> reply = co_await std::move(attempt);
    if (reply) std::ignore = co_await mirror_.AwaitIndex(reply->index(), deadline);
    if (reply || !retrier.Allows(reply.error())) co_return reply;
    co_await retrier.Pause();
  }
}

Task<Result<Reply>> Writer::Enqueue(Command command, Instant deadline) {
  if (!leads() || !mirror_.shard()) co_return Fail(ErrorCode::kNotLeader, kMeshKeyspace);
  if (queue_.size() >= kQueuedCommandsMax)
    co_return Fail(ErrorCode::kOverloaded, "Too many writes to the service registry are waiting.");
  const std::shared_ptr<Request> request(
      new Request{std::move(command), runtime::Slot<Result<Reply>>(world_.executor())});
  queue_.push_back(request);
  queued_.NotifyAll();
  std::optional<Result<Reply>> reply = co_await request->reply.WaitUntil(deadline);
  if (!reply) co_return FailUnknown(ErrorCode::kTimedOut, "a write to the service registry");
  co_return std::move(*reply);
}

Task<void> Writer::Run() {
  for (;;) {
    while (!mirror_.shard()) {
      compact_to_ = 0;
      expiry_due_ = false;
      expiry_done_.NotifyAll();
      co_await mirror_.shards().directory().changed().Wait();
    }
    if (!expiry_due_) expiry_done_.NotifyAll();
    if (queue_.empty() && !expiry_due_) co_await queued_.Wait();
    if (mirror_.shards().directory().control().IsBeingRestored(kMeshKeyspace)) {
      // Afterwards it takes over as a new writer does, so all TTLs count from then.
      FailQueued(Fail(ErrorCode::kBeingRestored, kMeshKeyspace).error());
      continue;
    }
    // An empty keyspace is left alone, since a backup may be about to be restored into it.
    if (leads() && (!queue_.empty() || mirror_.registry().index() != Registry::kEmptyIndex)) {
      co_await WriteBatch();
      if (world_.Now() >= next_compaction_ || history_bytes_ > kHistoryBytesKept)
        co_await Compact();
    } else {
      FailQueued(Fail(ErrorCode::kNotLeader, kMeshKeyspace).error());
    }
    co_await runtime::Yield(world_.executor());
  }
}

void Writer::FailQueued(const Error& error) {
  written_ = 0;
  expiry_due_ = false;
  for (const auto& queued : std::exchange(queue_, {})) {
    if (const auto request = queued.lock()) request->reply.Set(std::unexpected(error));
  }
}

Task<void> Writer::WriteBatch() {
  const Instant deadline = WriteDeadline();
  if (written_ != mirror_.registry().index()) {
    const Status synced = co_await mirror_.Sync(deadline);
    if (!synced) co_return FailQueued(synced.error());
  }
  Batch batch = Prepare();
  COT_ASSERT(batch.from == mirror_.registry().index() && batch.from <= batch.to);
  COT_ASSERT(batch.changes.empty() || batch.from < batch.to);
  if (batch.from == batch.to && batch.replies.empty()) co_return;
  const Status committed = co_await Commit(&batch, deadline);
  written_ = committed ? batch.to : 0;
  if (batch.expired.done > 0 && committed) expired_ = batch.expired;
  if (batch.expired.done > 0 && !committed) expired_ = std::unexpected(committed.error());
  for (auto& [request, reply] : batch.replies) {
    if (reply) reply->set_index(batch.to);
    request->reply.Set(committed ? std::move(reply) : std::unexpected(committed.error()));
  }
  if (committed) std::ignore = co_await mirror_.AwaitIndex(batch.to, deadline);
}

Writer::Batch Writer::Prepare() {
  Registry& registry = mirror_.registry();
  Batch batch{.from = registry.index()};
  const bool takes_over = written_ != batch.from;
  if (takes_over) expiry_ = {};
  Draft draft(registry);
  const bool full = !node::CheckDiskSpace(world_);
  for (; !queue_.empty() && draft.bytes() < kBatchBytes && batch.replies.size() < kBatchCommandsMax;
       queue_.pop_front()) {
    const auto request = queue_.front().lock();
    if (request == nullptr) continue;
    // A batch is refused as a whole, so deletions must not share one with what adds data.
    if (full && !batch.replies.empty() &&
        MayAddData(request->command) != MayAddData(batch.replies.front().first->command))
      break;
    if (batch.replies.emplace_back(request, draft.Apply(request->command)).second)
      expiry_.Renew(request->command);
  }
  // A new writer has not seen the renewals, so it expires nothing with its first batch.
  if (std::exchange(expiry_due_, false) && !takes_over) {
    for (const Command& command : expiry_.Due(registry, world_.Now(), live_nodes_())) {
      if (draft.bytes() >= 2 * kBatchBytes) {
        ++batch.expired.backlog;
      } else if (draft.Apply(command)) {
        ++batch.expired.done;
      }
    }
  }
  history_bytes_ += draft.bytes();
  batch.changes = draft.changes();
  // A new writer always advances the index, which stops the previous one from renewing or expiring.
  batch.to = std::max(draft.index(), batch.from + (takes_over ? 1 : 0));
  return batch;
}

Task<Status> Writer::Commit(const Batch* batch, Instant deadline) {
  if (batch->from == batch->to) {
    COT_CO_ASSIGN(const std::uint64_t index, co_await mirror_.ReadIndex(deadline));
    if (index == batch->from) co_return Ok();
  } else {
    const auto adds = [](const auto& reply) { return MayAddData(reply.first->command); };
    const bool reclaims = std::ranges::none_of(batch->replies, adds);
    const std::string changes = SerializeChanges(batch->changes, batch->from, batch->to);
    std::string command = reclaims ? kv::EncodeReclaimingTxn(changes) : kv::EncodeTxn(changes);
    COT_CO_ASSIGN(const auto response,
                  co_await mirror_.keyspace().Propose(std::move(command), {.deadline = deadline}));
    const auto* const txn = std::get_if<etcdserverpb::TxnResponse>(&response);
    if (txn != nullptr && txn->succeeded()) co_return Ok();
  }
  co_return Fail(ErrorCode::kNotLeader, "Another node has written to the service registry.");
}

Task<void> Writer::Compact() {
  next_compaction_ = world_.Now() + kHistoryKept;
  history_bytes_ = 0;
  const auto status = mirror_.keyspace().status();
  if (!status) co_return;
  etcdserverpb::CompactionRequest request;
  request.set_revision(std::exchange(compact_to_, status->revision));
  if (request.revision() <= std::max<kv::Revision>(status->compact_revision, 0)) co_return;
  std::ignore =
      co_await mirror_.keyspace().Propose(kv::EncodeCompaction(request.SerializeAsString()),
                                          {.deadline = world_.Now() + kRegistryTimeout});
}

}  // namespace coterie::mesh

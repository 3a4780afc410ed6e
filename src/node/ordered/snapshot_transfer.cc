#include "node/ordered/snapshot_transfer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "consensus/raft/configuration.h"
#include "coterie/peer.pb.h"
#include "node/control/apply.h"
#include "node/host/bulk_connection.h"
#include "node/host/move_rate.h"
#include "node/ordered/log_replay.h"
#include "node/ordered/raft_replica.h"
#include "resilience/backoff.h"
#include "runtime/jobs.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

namespace coterie::node {

namespace {
constexpr std::size_t kChunkBytes = 1u << 20;
// A receiver may be away for so long, restart included, before its transfer is given up.
constexpr Duration kPatience = 30s;
constexpr char kMarkVersion = 1;

peer::SnapshotChunk ChunkHeaderAt(const raft::Raft& core, LogIndex index) {
  const auto term = core.TermAt(index);
  COT_ASSERT(term.has_value());
  peer::SnapshotChunk message;
  message.set_last_index(index.value);
  message.set_last_term(term->value);
  message.set_configuration(raft::Encode(core.ConfigurationAt(index)));
  return message;
}

runtime::Task<Result<storage::SnapshotChunk>> ReadChunk(storage::SnapshotReader* reader,
                                                        std::string cursor) {
  return storage::ReadWithoutBlocking([reader, cursor = std::move(cursor)] {
    reader->Seek(cursor);
    return reader->NextChunk();
  });
}

/// Waits until the node's rate allows it to send `bytes`, and returns how long that took. A node
/// cannot serve without the cluster map and `main`, so these do not wait behind moves.
runtime::Task<Duration> AwaitMoveRate(runtime::World* world, const RaftReplicaOptions* options,
                                      std::uint64_t bytes) {
  const bool exempt = options->shard == kControlShard || options->shard == kMainShard;
  if (exempt || options->move_rate == nullptr) co_return Duration();
  const Instant now = world->Now();
  const Instant allowed = options->move_rate->Charge(bytes, now);
  if (allowed > now) co_await runtime::SleepUntil(world->executor(), allowed);
  co_return allowed - now;
}
}  // namespace

std::string_view SnapshotMarkKey() {
  static constexpr char kKey[] = "\0snapshot-mark";
  return {kKey, sizeof kKey - 1};
}

std::string EncodeMark(const SnapshotMark& mark) {
  std::string out(1, kMarkVersion);
  PutVarint(out, mark.index.value);
  PutVarint(out, mark.term.value);
  PutLengthPrefixed(out, raft::Encode(mark.configuration));
  return out;
}

std::optional<SnapshotMark> DecodeMark(std::string_view bytes) {
  if (bytes.empty() || bytes.front() != kMarkVersion) return std::nullopt;
  bytes.remove_prefix(1);
  const auto index = GetVarint(bytes);
  const auto term = GetVarint(bytes);
  const auto encoded = GetLengthPrefixed(bytes);
  if (!index || !term || !encoded) return std::nullopt;
  auto configuration = raft::DecodeConfiguration(*encoded);
  if (!configuration) return std::nullopt;
  return SnapshotMark{LogIndex(*index), Term(*term), std::move(*configuration)};
}

/// A state on its way in.
struct SnapshotTransfer::Incoming {
  NodeId from;
  SnapshotMark mark;
  std::uint64_t next = 0;
  std::unique_ptr<storage::Engine> engine;
  std::unique_ptr<storage::SnapshotWriter> writer;  // goes before its engine
};

SnapshotTransfer::SnapshotTransfer(RaftReplica& replica)
    : replica_(replica), replay_(std::make_unique<LogReplay>(replica)) {}
SnapshotTransfer::~SnapshotTransfer() { scope_.Cancel(); }

void SnapshotTransfer::Start() {
  for (const Method method : {Method::kSnapshotChunk, Method::kBulkSnapshotChunk}) {
    replica_.transport_.OnShardCall(replica_.options_.shard, method,
                                    [this](NodeId from, std::string body, Instant deadline) {
                                      return OnChunk(from, std::move(body), deadline);
                                    });
  }
  replay_->Start();
}

void SnapshotTransfer::Stop() {
  scope_.Cancel();
  incoming_.reset();
  replay_->Stop();
}

void SnapshotTransfer::DropIncoming() { incoming_.reset(); }

void SnapshotTransfer::Send(NodeId to) {
  const bool begins = sending_.emplace(to, replica_.machine_.applied()).second;
  if (begins) scope_.Spawn(Stream(to));
}

std::optional<LogIndex> SnapshotTransfer::OldestSent() const {
  const auto oldest =
      std::ranges::min_element(sending_, {}, [](const auto& sent) { return sent.second; });
  return oldest == sending_.end() ? std::nullopt : std::optional(oldest->second);
}

runtime::Task<Result<LogIndex>> SnapshotTransfer::SendSnapshot(NodeId to) {
  Result<LogIndex> index = Fail(ErrorCode::kNotLeader);
  replay_->OnSnapshotBegun();
  const auto relays = replica_.core_.relays();
  const auto relay = relays.find(to);
  if (relay != relays.end()) index = co_await OrderFrom(relay->second, to);
  if (!index && replica_.leading()) {
    index = co_await StreamOnce(to, replica_.options_.raft.self);
  }
  if (index) {
    ++sent_;
    replica_.counted_.snapshots_sent.Add();
  }
  co_return index;
}

runtime::Task<void> SnapshotTransfer::Stream(NodeId to) {
  Result<LogIndex> index = co_await replay_->Send(to);
  if (!index && index.error().code == ErrorCode::kNotFound) index = co_await SendSnapshot(to);
  sending_.erase(to);
  if (!index) {
    replica_.world_.log().Info("raft", "catch-up of node {}: {}", to.value,
                               Describe(index.error()));
    const auto backoff = failed_.try_emplace(to, resilience::kPeerRetry).first;
    co_await runtime::Sleep(replica_.world_.executor(), backoff->second.Next());
  } else {
    failed_.erase(to);
  }
  replica_.core_.OnSnapshotSent(to, index.value_or(LogIndex()), index.has_value(),
                                replica_.world_.Now());
  replica_.Schedule();
}

/// `leader`: on whose behalf; it ends when another leads.
runtime::Task<Result<LogIndex>> SnapshotTransfer::StreamOnce(NodeId to, NodeId leader) {
  const Term began = replica_.core_.term();
  const LogIndex requested = replica_.RequestStoredState();
  auto stored = replica_.PollStoredState(requested);
  while (stored && !stored->has_value()) {
    co_await replica_.applied_changed_.WaitUntil(replica_.world_.Now() + kTimeout);
    if (replica_.core_.term() != began) co_return Fail(ErrorCode::kNotLeader);
    stored = replica_.PollStoredState(requested);
  }
  COT_CO_TRY(stored);
  const LogIndex index = sending_.at(to) = **stored;
  peer::SnapshotChunk message = ChunkHeaderAt(replica_.core_, index);
  const std::shared_ptr<storage::Engine> engine = replica_.engine_;
  storage::SnapshotReader reader(*engine, {}, {}, kChunkBytes);
  std::vector<std::string> cursors{std::string()};  // where each chunk begins
  std::uint64_t sequence = 0;
  const bool leads = leader == replica_.options_.raft.self;
  if (!leads) message.set_leader(leader.value);
  Instant give_up = replica_.world_.Now() + kPatience;
  // The group has one copy less meanwhile, so the transfer does not wait for turns.
  runtime::Job job(replica_.world_,
                   {.kind = runtime::JobKind::kMove,
                    .subject = fmt::format("snapshot of shard {} for node {}",
                                           replica_.options_.shard.value, to.value)});
  std::uint64_t backlog = engine->ApproximateBytes({}, {});
  job.Report({.backlog = backlog});
  bool charged = false;  // retries to an unreachable node must not use up the rate
  TransitMemory::Held held(replica_.transport_.transit_memory());
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    COT_CO_ASSIGN(storage::SnapshotChunk chunk, co_await ReadChunk(&reader, cursors[sequence]));
    const bool follows = replica_.core_.leader() == leader && replica_.core_.term() == began;
    if (leads ? !replica_.leading() : !follows) co_return Fail(ErrorCode::kNotLeader);
    message.set_term(replica_.core_.term().value);
    message.set_sequence(sequence);
    message.set_chunk(std::move(chunk.bytes));
    message.set_last(chunk.last);
    const std::uint64_t done = message.chunk().size();
    held.Resize(done);
    if (!std::exchange(charged, true))
      give_up += co_await AwaitMoveRate(&replica_.world_, &replica_.options_, done);
    const Instant deadline = replica_.world_.Now() + kTimeout;
    auto answer = co_await replica_.transport_.Call(to, Method::kBulkSnapshotChunk,
                                                    message.SerializeAsString(), deadline,
                                                    replica_.options_.shard);
    if (!answer) {
      const bool refused = !leads && answer.error().code == ErrorCode::kNotLeader;
      if (refused || replica_.world_.Now() >= give_up) co_return std::unexpected(answer.error());
      co_await runtime::Sleep(replica_.world_.executor(), backoff.Next());
      continue;
    }
    give_up = replica_.world_.Now() + kPatience;
    backoff.Reset();
    charged = false;
    peer::SnapshotProgress progress;
    if (!progress.ParseFromString(*answer))
      co_return Fail(ErrorCode::kMalformed, "snapshot progress");
    backlog -= std::min(backlog, done);
    job.Report({.done = done,
                .backlog = backlog,
                .position = fmt::format("chunk {}", progress.next_sequence())});
    if (progress.installed()) co_return index;
    if (progress.next_sequence() > sequence + 1)
      co_return Fail(ErrorCode::kMalformed, "snapshot progress");
    if (progress.next_sequence() == sequence + 1 && cursors.size() == sequence + 1) {
      cursors.push_back(std::move(chunk.cursor));
    }
    sequence = progress.next_sequence();
  }
}

runtime::Task<Result<std::string>> SnapshotTransfer::OnChunk(NodeId from, std::string body,
                                                             Instant deadline) {
  peer::SnapshotChunk message;
  if (!message.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed);
  if (message.send_to() != 0) {
    auto answer = co_await OnOrder(from, Term(message.term()), NodeId(message.send_to()),
                                   message.sequence() == 0, deadline);
    co_return answer;
  }
  auto configuration = raft::DecodeConfiguration(message.configuration());
  if (!configuration || !raft::IsWellFormed(*configuration)) {
    co_return Fail(ErrorCode::kMalformed, "snapshot configuration");
  }
  if (message.last_term() > message.term()) co_return Fail(ErrorCode::kMalformed, "snapshot term");
  const NodeId leader = message.leader() == 0 ? from : NodeId(message.leader());
  if (!MayFollow(leader, Term(message.term()))) co_return Fail(ErrorCode::kNotLeader);
  // Two that send at once would never end: the leader has given its relay up.
  const bool by_leader = incoming_ && incoming_->from == leader;
  if (from != leader && by_leader) co_return Fail(ErrorCode::kNotLeader);
  if (busy_) co_return Fail(ErrorCode::kOverloaded, "a chunk is being written");
  struct Busy {
    bool& flag;
    explicit Busy(bool& f) : flag(f) { flag = true; }
    ~Busy() { flag = false; }
  } busy(busy_);
  if (replica_.HeedsStalls() && storage::StallOf(replica_.world_) == storage::WriteStall::kStop) {
    COT_CO_TRY(co_await storage::AwaitWritable(replica_.world_, deadline));
    // That does not wait on a full disk, where the chunks would collect in memory.
    if (storage::StallOf(replica_.world_) == storage::WriteStall::kStop)
      co_return storage::WriteStalled();
  }

  peer::SnapshotProgress progress;
  const SnapshotMark mark{LogIndex(message.last_index()), Term(message.last_term()),
                          std::move(*configuration)};
  if (replica_.core_.commit_index() >= mark.index) {
    incoming_.reset();
    progress.set_installed(true);
    co_return progress.SerializeAsString();
  }
  // A new attempt at the same index may cut its chunks elsewhere, as purging goes on meanwhile.
  const bool same = incoming_ && incoming_->from == from && incoming_->mark.index == mark.index &&
                    incoming_->mark.term == mark.term && message.sequence() != 0;
  if (!same) {
    incoming_.reset();
    if (message.sequence() != 0) co_return progress.SerializeAsString();  // from the start, please
    COT_CO_ASSIGN(auto engine, co_await replica_.home_.BeginNew());
    incoming_ = std::make_unique<Incoming>();
    incoming_->from = from;
    incoming_->mark = mark;
    incoming_->engine = std::move(engine);
    incoming_->writer = std::make_unique<storage::SnapshotWriter>(*incoming_->engine);
  }
  if (message.sequence() == incoming_->next) {
    COT_CO_TRY(incoming_->writer->Apply(message.chunk()));
    ++incoming_->next;
    ++chunks_taken_;
    if (message.last()) {
      storage::Batch batch;
      batch.Put(std::string(SnapshotMarkKey()), EncodeMark(mark));
      COT_CO_TRY(incoming_->engine->Write(std::move(batch)));
      COT_CO_TRY(co_await Install(leader, Term(message.term())));
      progress.set_installed(true);
      co_return progress.SerializeAsString();
    }
  }
  progress.set_next_sequence(incoming_->next);
  co_return progress.SerializeAsString();
}

bool SnapshotTransfer::MayFollow(NodeId from, Term term) const {
  const raft::Raft& core = replica_.core_;
  if (!replica_.IsAppointed()) return term >= core.term();
  return term == core.term() && from == core.leader();
}

runtime::Task<Status> SnapshotTransfer::Install(NodeId leader, Term term) {
  const std::unique_ptr<Incoming> state = std::move(incoming_);
  COT_CO_TRY(co_await state->engine->Flush());
  // A later leader's term may have begun meanwhile; this replica may even lead it.
  if (!MayFollow(leader, term) || replica_.leading()) co_return Fail(ErrorCode::kNotLeader);
  if (state->mark.term < replica_.core_.compacted_term()) co_return Fail(ErrorCode::kMalformed);
  // From here the core stands still, so that what was checked stays true.
  if (replica_.core_.commit_index() >= state->mark.index) co_return Ok();
  replica_.frozen_ = true;
  auto switched = co_await replica_.home_.Commit(state->engine.get());
  if (!switched) {
    replica_.world_.Crash(Describe(switched.error()));
    co_return switched;
  }
  const std::weak_ptr<storage::Engine> before = replica_.engine_;
  auto replaced = std::exchange(replica_.engine_, std::move(state->engine));
  auto loaded = replica_.machine_.Load(*replica_.engine_);
  replaced.reset();  // the state machine may have had views of it
  if (!loaded) {
    replica_.world_.Crash(Describe(loaded.error()));
    co_return loaded;
  }
  if (replica_.machine_.applied() != state->mark.index) {  // not the state it was said to be
    replica_.world_.Crash(Describe({ErrorCode::kCorruptState, Outcome::kNotApplied, "snapshot"}));
    co_return Fail(ErrorCode::kCorruptState, "snapshot");
  }
  replica_.to_apply_.clear();
  replica_.flushed_ = state->mark.index;
  replica_.core_.Step(
      leader,
      raft::InstallSnapshot{term, state->mark.index, state->mark.term, state->mark.configuration},
      replica_.world_.Now());
  COT_ASSERT(replica_.core_.commit_index() >= state->mark.index);
  replica_.frozen_ = false;
  replica_.proposals_.OnSkipped(state->mark.index, state->mark.term);
  replica_.applied_changed_.NotifyAll();
  ++installed_;
  replica_.counted_.snapshots_installed.Add();
  replica_.world_.log().Info("raft", "installed a snapshot up to {}", state->mark.index.value);
  replica_.Schedule();
  if (before.expired()) COT_CO_TRY(co_await replica_.home_.RemoveOthers());
  co_return Ok();
}

}  // namespace coterie::node

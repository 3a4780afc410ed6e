#include "node/ordered/raft_replica.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <utility>

#include "base/assert.h"
#include "coterie/peer.pb.h"
#include "node/control/apply.h"
#include "node/host/call_codec.h"
#include "node/host/disk_watch.h"
#include "node/host/misrouted.h"
#include "node/host/mutants.h"
#include "node/ordered/raft_codec.h"
#include "node/ordered/snapshot_transfer.h"
#include "resilience/backoff.h"
#include "runtime/span.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

namespace coterie::node {

using runtime::Waits;

namespace {
// A request waits so long for the next leader, from when the last one was lost; an election takes
// less.
constexpr Duration kLeaderlessMax = 1s;
// One turn applies about this much before other work gets its turn: fewer entries where they take
// long, as with millions of keys on a busy machine.
constexpr Duration kApplyMax = 2ms;
constexpr std::size_t kApplyEntriesMin = 16;
constexpr std::size_t kApplyEntriesMax = 256;
constexpr std::size_t kApplyBytesMax = 1u << 20;
// How much a replica gathers of what nobody there waits for.
constexpr std::size_t kGatheredMax = 64;
// How often a follower that has stopped applying looks whether its engine has caught up.
constexpr Duration kStalledApplyPause = 10ms;
// Writing this much costs about as much as a small entry or a read.
constexpr std::size_t kBytesOfWork = 4096;
// A batch becomes a frame of the log where it lies: a header and padding come to it.
constexpr std::size_t kFrameRoom = 4096 + 64;

std::string_view WordFor(raft::Role role) {
  constexpr std::string_view kWords[] = {"follower", "pre-candidate", "candidate", "leader"};
  return kWords[static_cast<std::size_t>(role)];
}

void LogLeadership(runtime::World& world, ShardId shard, const raft::Raft& core, bool debug) {
  const std::string line = fmt::format(
      "shard {}: {} in term {}, leader {}", shard.value, WordFor(core.role()), core.term().value,
      core.leader() == NodeId() ? "unknown" : fmt::to_string(core.leader().value));
  if (debug) {
    world.log().Debug("raft", "{}", line);
  } else {
    world.log().Info("raft", "{}", line);
  }
}
}  // namespace

RaftReplica::RaftReplica(runtime::World& world, storage::Wal& wal, PeerEndpoint& transport,
                         storage::EngineHome& home, std::unique_ptr<storage::Engine> engine,
                         model::StateMachine& machine, RaftReplicaOptions options,
                         raft::Restored restored)
    : world_(world),
      wal_(wal),
      transport_(transport),
      home_(home),
      engine_(std::move(engine)),
      machine_(machine),
      options_(options),
      counted_(world.metrics()),
      random_(world.random().Split()),
      core_(options.raft, restored, random_, world.Now()),
      hard_state_(restored.hard_state),
      log_begin_{restored.compacted, restored.compacted_term, restored.configuration},
      flushed_(restored.compacted),
      next_proposal_(world.random().Next()),
      leadership_changed_(world.executor()),
      applied_changed_(world.executor()),
      pump_(*this),
      timer_(*this),
      apply_timer_(*this),
      snapshots_(std::make_unique<SnapshotTransfer>(*this)) {}

RaftReplica::~RaftReplica() {
  transport_.RemoveShard(options_.shard);
  scope_.Cancel();
  options_.log_memory->bytes -= log_bytes_;
}

void RaftReplica::Start() {
  refused_from_ = world_.Now() + options_.leader_patience;
  transport_.OnSharedShardCall(options_.shard, Method::kForwardProposal,
                               [this](NodeId from, Buffer body, Instant deadline) {
                                 return OnForwardProposal(from, std::move(body), deadline);
                               });
  transport_.OnShardCall(options_.shard, Method::kReadIndex,
                         [this](NodeId from, std::string body, Instant deadline) {
                           return OnReadIndex(from, std::move(body), deadline);
                         });
  snapshots_->Start();
  scope_.Spawn(CompactionLoop());
  if (core_.recovering()) scope_.Spawn(RecoveryLoop());
  Schedule();
}

void RaftReplica::Schedule() {
  if (!pump_.linked()) world_.executor().Post(pump_);
}

void RaftReplica::SetQuiesceAfter(Duration quiesce_after) { core_.SetQuiesceAfter(quiesce_after); }

NodeId RaftReplica::LeaderToAsk() {
  core_.Wake(world_.Now());
  Schedule();
  return core_.leader();
}

void RaftReplica::OnUnreachable(NodeId peer) {
  core_.OnUnreachable(peer, world_.Now());
  Schedule();
}

void RaftReplica::OnMessage(NodeId from, std::optional<raft::Message> message, bool awaited) {
  if (frozen_) return;  // as if lost; Raft sends again
  if (!message) {
    ++malformed_messages_;
    if (!std::has_single_bit(malformed_messages_)) return;  // the log must not grow with them
    world_.log().Error("raft", "a message that cannot be read from node {}", from.value);
    return;
  }
  // One that the map has not named yet is not heard, and may well have other entries.
  const bool heard = !options_.raft.appointed || core_.leader() == SpeakerOf(from, *message);
  if (heard && Contradicts(*message)) return StopInContradiction(from);
  CheckLease();
  core_.Step(from, std::move(*message), world_.Now());
  if (awaited || !ApplyMayWait()) return Schedule();
  // One write to the disk, one answer and one batch for all that comes until then.
  if (!apply_timer_.armed())
    world_.executor().Arm(apply_timer_, world_.Now() + options_.gathers_for);
}

bool RaftReplica::Contradicts(const raft::Message& message) const {
  const auto* append = std::get_if<raft::AppendEntries>(&message);
  if (append == nullptr || append->term < core_.term()) return false;  // of a deposed leader
  for (const raft::EntryPtr& entry : append->entries) {
    if (entry->index > core_.commit_index()) return false;
    const auto own = core_.TermAt(entry->index);
    if (own && *own != entry->term) return true;
  }
  return false;
}

// One of the two has lost what it had acknowledged; which one, nobody here can say. What this
// replica would answer from now on, others would deny.
void RaftReplica::StopInContradiction(NodeId from) {
  ++malformed_messages_;
  world_.Raise(ConditionKind::kContradiction, std::to_string(options_.shard.value),
               fmt::format("node {}, which leads term {}, has other entries than what is committed "
                           "here up to {}",
                           from.value, core_.term().value, core_.commit_index().value));
  if (!COT_NODE_MUTANT(kGoOnInContradiction)) Stop();
}

// What was applied may lack what the damaged part held: nothing more is said of it, and as a silent
// replica it is replaced by those that are whole.
void RaftReplica::OnDamage(const Error& error) {
  if (storage::CacheMissed()) return;  // the request is run again
  if (error.code != ErrorCode::kCorruptState && error.code != ErrorCode::kIo)
    return world_.Crash(Describe(error));
  if (std::exchange(damaged_, true)) return;
  frozen_ = true;
  applied_changed_.NotifyAll();
  const std::string shard = std::to_string(options_.shard.value);
  world_.Raise(ConditionKind::kStateDamaged, shard, Describe(error));
  world_.log().Error("raft", "shard {}: this replica has stopped: {}", shard, Describe(error));
  Schedule();
}

void RaftReplica::Pump() {
  if (!core_.quiesced() || damaged_) NoteActivity();
  if (damaged_) return Stop();
  if (frozen_) return;
  CheckLease();
  TellPersisted();
  while (core_.HasOutput()) {
    raft::Output output = core_.TakeOutput();
    storage::WalBatch batch = BatchOf(output);
    SendAll(output.messages, output.entries, &batch);
    Persist(output, std::move(batch));
    if (COT_NODE_MUTANT(kApplyBeforeCommit)) output.committed = output.entries;
    for (raft::EntryPtr& entry : output.committed) {
      // A state that was taken over may cover entries which the log had already.
      if (entry->index > machine_.applied()) to_apply_.Add(std::move(entry));
    }
    for (const raft::ReadReady& read : output.reads) {
      const auto waiting = reads_.find(read.id);
      if (waiting != reads_.end()) waiting->second->Set(read.index);
    }
    for (const raft::ReadId id : output.reads_failed) {
      const auto waiting = reads_.find(id);
      if (waiting != reads_.end()) waiting->second->Set(Fail(ErrorCode::kNotLeader));
    }
    for (const NodeId to : output.snapshot_wanted) snapshots_->Send(to);
    for (const NodeId peer : output.forgetful) {
      world_.log().Error("raft", "shard {}: node {} has lost entries that it had acknowledged",
                         options_.shard.value, peer.value);
    }
    if (output.leadership_changed) {
      LogLeadership(world_, options_.shard, core_, /*debug=*/sparse_);
      if (core_.leader() != NodeId()) {
        refused_from_ = Instant::max();
        counted_.leaders.Add();
      } else if (refused_from_ == Instant::max()) {  // lost just now; later only terms change
        refused_from_ =
            world_.Now() + (options_.raft.appointed ? options_.leader_patience : kLeaderlessMax);
      }
      leadership_changed_.NotifyAll();
    }
  }
  proposals_.OnCommitted(core_.commit_index());
  if (apply_due_ || !ApplyMayWait()) {
    ApplyCommitted();
  } else if (!to_apply_.empty() && !apply_timer_.armed()) {
    world_.executor().Arm(apply_timer_, world_.Now() + options_.gathers_for);
  }
  const Instant next = core_.NextDeadline();
  if (next != Instant::max() && (!timer_.armed() || timer_.at() != next)) {
    world_.executor().Arm(timer_, next);
  }
}

void RaftReplica::SendAll(const std::vector<raft::Envelope>& messages,
                          const std::vector<raft::EntryPtr>& entries,
                          const storage::WalBatch* batch) {
  const raft::AppendEntries* encoded = nullptr;  // whose bytes these are
  BufferChain body;
  const clock::HybridTime clock =
      options_.clock == nullptr ? clock::HybridTime() : options_.clock->last();
  for (const raft::Envelope& envelope : messages) {
    const auto* append = std::get_if<raft::AppendEntries>(&envelope.message);
    // Followers that are level get the same bytes: the usual case.
    if (append == nullptr || encoded == nullptr || *append != *encoded) {
      encoded = append;
      const std::optional<raft::Message> less = Understated(envelope.message);
      body = BufferChain(append != nullptr
                             ? EncodeAppendHead(options_.shard, *append, clock, AwaitsOthers())
                             : EncodeRaft(options_.shard, less ? *less : envelope.message, clock));
      if (append != nullptr && batch != nullptr && append->entries == entries) {
        batch->AppendLastEntriesTo(body);
      } else if (append != nullptr) {
        body.Append(RecordsOf(options_.shard, append->entries));
      }
      // The queues of all followers then share one copy of many small entries.
      if (body.inline_bytes().size() >= BufferChain::kReferenceBytesMin) body.ShareInlineBytes();
    }
    transport_.SendShared(envelope.to, FrameType::kRaft, body);
  }
}

void RaftReplica::PutHardState(storage::WalBatch& batch) {
  batch.PutHardState(options_.shard, EncodeHardState({hard_state_, log_begin_.configuration}));
}

storage::WalBatch RaftReplica::BatchOf(const raft::Output& output) const {
  storage::WalBatch batch;
  if (output.install_snapshot && !COT_NODE_MUTANT(kInstallWithoutLogReset)) {
    const raft::InstallSnapshot& taken = *output.install_snapshot;
    batch.PutCompaction(options_.shard, taken.last_index, taken.last_term);
  }
  std::size_t bytes = kFrameRoom;
  for (const raft::EntryPtr& entry : output.entries) {
    bytes += storage::WalBatch::kEntryHeadMax;
    if (entry->payload.size() < BufferChain::kReferenceBytesMin) bytes += entry->payload.size();
  }
  batch.Reserve(bytes);
  for (const raft::EntryPtr& entry : output.entries) {
    batch.PutEntry(options_.shard, entry->index, entry->term,
                   static_cast<std::uint8_t>(entry->kind), entry->payload);
  }
  return batch;
}

void RaftReplica::Persist(raft::Output& output, storage::WalBatch batch) {
  if (COT_NODE_MUTANT(kSendBeforePersist)) {
    SendAll(std::exchange(output.messages_after_persist, {}));
  }
  if (output.persist_id == 0) {
    if (output.messages_after_persist.empty()) return;
    if (writes_.empty()) {
      SendAll(output.messages_after_persist);
    } else {  // behind what is being written already
      auto& messages = writes_.back().messages;
      std::move(output.messages_after_persist.begin(), output.messages_after_persist.end(),
                std::back_inserter(messages));
    }
    return;
  }
  if (output.install_snapshot) {
    const raft::InstallSnapshot& taken = *output.install_snapshot;
    log_begin_ = {taken.last_index, taken.last_term, taken.configuration};
  }
  if (output.hard_state) hard_state_ = *output.hard_state;
  if (output.hard_state || output.install_snapshot) PutHardState(batch);
  const LogIndex last = output.entries.empty() ? LogIndex() : output.entries.back()->index;
  if (leading()) counted_.entries.Add(output.entries.size());
  if (leading()) counted_.bytes.Add(batch.bytes());
  writes_.push_back({output.persist_id, std::move(output.messages_after_persist), last});
  if (COT_NODE_MUTANT(kAckBeforeDurable)) {
    SendAll(std::exchange(writes_.back().messages, {}));
    core_.OnPersisted(output.persist_id, world_.Now());
  }
  scope_.Spawn(Write(std::move(batch)));
}

runtime::Task<void> RaftReplica::Write(storage::WalBatch batch) {
  auto written = co_await wal_.Append(std::move(batch));
  if (!written) {  // over the batch bound, which the core's limits exclude
    world_.Crash(Describe(written.error()));
    co_return;
  }
  COT_ASSERT(!writes_.empty());
  written_.push_back(std::move(writes_.front()));
  writes_.pop_front();
  if (!frozen_) TellPersisted();
  Schedule();
}

/// Not while the core stands still: hearing that its own vote is durable could make it a leader.
void RaftReplica::TellPersisted() {
  while (!written_.empty()) {
    const PendingWrite write = std::move(written_.front());
    written_.pop_front();
    CheckLease();
    core_.OnPersisted(write.persist_id, world_.Now());
    if (write.last != LogIndex()) proposals_.OnPersisted(write.last);
    SendAll(write.messages);
  }
}

bool RaftReplica::ApplyMayWait() const {
  return !leading() && proposals_.size() == 0 && !round_running_ && !machine_.watched() &&
         to_apply_.size() < kGatheredMax;
}

void RaftReplica::CatchUp() {
  if (frozen_) return;
  ApplyCommitted();
  if (core_.HasOutput()) Schedule();  // it may have waited for more
}

bool RaftReplica::CallAtIndex(LogIndex index, const std::shared_ptr<std::function<void()>>& call) {
  if (machine_.applied() < index) {
    call_at_ = index;
    call_ = call;
    return true;
  }
  // The next command may be applied in part.
  if (frozen_ || machine_.applied() > index || !to_apply_.empty()) return false;
  (*call)();
  return true;
}

void RaftReplica::ApplyNow() {
  apply_due_ = true;
  Schedule();
}

bool RaftReplica::HeedsStalls() const { return options_.shard != kControlShard; }

void RaftReplica::ApplyCommitted() {
  apply_due_ = false;
  world_.executor().Disarm(apply_timer_);
  if (to_apply_.empty() || damaged_) return;
  // A leader's backlog is bounded since it takes no more; a follower's, by IsSwamped.
  const bool stopped = !leading() && storage::StallOf(world_) == storage::WriteStall::kStop;
  if (HeedsStalls() && (stopped || storage::WritesMayBlock(world_))) {
    return world_.executor().Arm(apply_timer_, world_.Now() + kStalledApplyPause);
  }
  const auto call = call_at_ > machine_.applied() ? call_.lock() : nullptr;
  const LogIndex limit = call ? std::min(call_at_, ApplyLimit()) : ApplyLimit();
  if (to_apply_.entries().front()->index > limit) return;
  std::vector<model::StateMachine::Command> commands;
  std::vector<std::uint64_t>
      numbers;  // of this node's proposals; parallel to commands, 0: not ours
  std::vector<raft::EntryPtr> taken;
  std::size_t bytes = 0;
  while (!to_apply_.empty() && taken.size() < apply_at_once_ && bytes < kApplyBytesMax) {
    if (to_apply_.entries().front()->index > limit) break;
    taken.push_back(to_apply_.Take());
    const raft::Entry& entry = *taken.back();
    bytes += entry.payload.size();
    if (entry.kind != raft::EntryKind::kCommand) continue;
    const auto split = Split(entry.payload);
    COT_ASSERT(split.has_value());
    const bool ours = split->id.node == options_.raft.self && proposals_.Waiting(split->id.number);
    commands.push_back({entry.index, entry.term, split->command, ours, &entry.payload});
    numbers.push_back(ours ? split->id.number : 0);
  }
  const Instant began = world_.BootNow();
  auto answers = machine_.Apply(commands, taken.back()->index, taken.back()->term);
  const Duration took = world_.BootNow() - began;
  counted_.apply.Observe(took);
  if (took > kApplyMax) {
    apply_at_once_ = std::max(kApplyEntriesMin, taken.size() / 2);
  } else if (taken.size() >= apply_at_once_) {  // that a few are quick says nothing of many
    apply_at_once_ = std::min(kApplyEntriesMax, apply_at_once_ * 5 / 4);
  }
  if (!answers) {
    const ErrorCode code = answers.error().code;
    if (code == ErrorCode::kNewerCommand || code == ErrorCode::kNewerData) {
      world_.Raise(ConditionKind::kNewerVersion, std::to_string(options_.shard.value),
                   answers.error().message);
    }
    return OnDamage(answers.error());
  }
  COT_ASSERT(answers->size() <= commands.size());
  for (; !taken.empty() && taken.back()->index > machine_.applied(); taken.pop_back()) {
    bytes -= taken.back()->payload.size();
    to_apply_.PutBack(taken.back());
  }
  if (call && machine_.applied() == call_at_) (*call)();
  // The first command waits for a file that is written off the reactor.
  if (taken.empty() && machine_.waiting())
    return world_.executor().Arm(apply_timer_, world_.Now() + 1ms);
  for (std::size_t i = 0; i < answers->size(); ++i) {
    if (commands[i].answer_wanted) proposals_.Resolve(numbers[i], std::move((*answers)[i]));
  }
  for (const raft::EntryPtr& entry : taken) proposals_.OnApplied(entry->index, entry->term);
  unflushed_bytes_ += bytes;
  work_ += taken.size() + bytes / kBytesOfWork;
  ForgetEntries();
  applied_changed_.NotifyAll();
  // By a timer, which fires once clients' bytes have been looked at.
  if (!to_apply_.empty()) world_.executor().Arm(apply_timer_, world_.Now());
}

runtime::Task<Result<std::unique_ptr<model::StateMachine::Answer>>> RaftReplica::Propose(
    std::string command, Instant deadline) {
  if (command.size() > options_.command_bytes_max) co_return Fail(ErrorCode::kTooLarge, "command");
  if (proposals_.size() >= options_.proposals_max)
    co_return Fail(ErrorCode::kOverloaded, "proposals");
  const Instant began = world_.Now();
  const Instant patience = std::min(deadline, began + options_.leader_patience);
  const Instant stall_limit = std::min(deadline, began + storage::kStallWaitMax);
  Waits* const waits = co_await runtime::CurrentWaits();
  runtime::Span span(world_.executor(), waits, "raft propose");
  span.SetNumber("coterie.shard", options_.shard.value);
  const TransitMemory::Held held(transport_.transit_memory(), command.size());
  for (resilience::Backoff backoff(resilience::kRoutingRetry);;) {
    if (leading() && HeedsStalls() && storage::WritersMustWait(world_)) {
      runtime::NoteWait(waits, Waits::For::kQueue, world_.Now());
      COT_CO_TRY(co_await storage::AwaitWritable(world_, deadline));
      runtime::NoteWait(waits, Waits::For::kNothing, world_.Now());
    }
    // A new number per try: an answer can only be this try's.
    const std::uint64_t number = next_proposal_++;
    Proposals::Waiter waiter(proposals_, world_.executor(), number, waits);
    Buffer payload = WithHeader({options_.raft.self, number}, command);
    auto placed = co_await Place(&waiter, std::move(payload), deadline);
    if (placed && *placed) {
      auto answer = co_await waiter.Wait(deadline);
      if (!answer)
        co_return FailUnknown(ErrorCode::kTimedOut, "the command is in the log, not yet applied");
      runtime::NoteWait(waits, Waits::For::kNothing, world_.Now());
      const bool lost = !*answer && answer->error().code == ErrorCode::kProposalDropped;
      if (!lost) counted_.proposal.Observe(world_.Now() - began);
      if (!lost) co_return std::move(*answer);
    } else if (!placed && storage::IsWriteStalled(placed.error())) {
      // The leader delays a forwarded command for less than an election timeout at a time.
      const Instant next = world_.Now() + backoff.Next();
      if (next + options_.raft.election_timeout >= stall_limit) co_return storage::WriteStalled();
      co_await runtime::SleepUntil(world_.executor(), next);
      continue;
    } else if (!placed && !IsMisrouted(placed.error())) {
      co_return std::unexpected(std::move(placed.error()));
    }
    // It did not happen and will not: try again while somebody may lead.
    const Instant give_up = RefusedFrom(patience);
    if (world_.Now() >= give_up)
      co_return Fail(ErrorCode::kNoLeader, "no leader to pass the command to");
    const Instant pause = std::min(give_up, world_.Now() + backoff.Next());
    runtime::NoteWait(waits, Waits::For::kLeader, world_.Now());
    co_await leadership_changed_.WaitUntil(pause);
    runtime::NoteWait(waits, Waits::For::kNothing, world_.Now());
  }
}

Status RaftReplica::CheckSpaceFor(std::string_view payload) const {
  if (IsSwamped()) return Fail(ErrorCode::kOverloaded, "commands that wait to be applied");
  Status space = CheckDiskSpace(world_);
  if (HeedsStalls() && storage::StallOf(world_) == storage::WriteStall::kStop) {
    return space ? Status(storage::WriteStalled()) : space;
  }
  if (space && admit_) space = admit_();
  if (space || COT_NODE_MUTANT(kFullStopsRemovals)) return space;
  const auto split = Split(payload);
  return split && machine_.Adds(split->command) ? space : Ok();
}

runtime::Task<Result<std::unique_ptr<model::StateMachine::Answer>>> RaftReplica::ProposeInTerm(
    std::string command, Term term, Instant deadline, bool awaited_elsewhere) {
  // The parameter would otherwise keep its memory while the caller waits.
  const std::string taken = std::move(command);
  return ProposeInTerm(WithHeadroom(taken), term, deadline, awaited_elsewhere);
}

runtime::Task<Result<std::unique_ptr<model::StateMachine::Answer>>> RaftReplica::ProposeInTerm(
    MutableBuffer command, Term term, Instant deadline, bool awaited_elsewhere) {
  if (frozen_ || !leading() || core_.term() != term) co_return Fail(ErrorCode::kNotLeader);
  const std::uint64_t number = next_proposal_++;
  Buffer payload = FillHeader({options_.raft.self, number}, std::move(command));
  COT_CO_TRY(CheckSpaceFor(payload));
  const TransitMemory::Held held(transport_.transit_memory(), payload.size());
  Waits* const request = co_await runtime::CurrentWaits();
  runtime::Span span(world_.executor(), request, "raft propose");
  span.SetNumber("coterie.shard", options_.shard.value);
  Proposals::Waiter waiter(proposals_, world_.executor(), number, span ? request : nullptr);
  auto index = core_.Propose(std::move(payload), awaited_elsewhere);
  if (!index) co_return std::unexpected(std::move(index.error()));
  waiter.PlacedAt(*index, term);
  Schedule();
  auto answer = co_await waiter.Wait(deadline);
  waiter.WaitFor(Waits::For::kNothing);
  if (!answer) co_return FailUnknown(ErrorCode::kTimedOut, "the command is in the log");
  co_return std::move(*answer);
}

runtime::Task<Result<bool>> RaftReplica::Place(Proposals::Waiter* waiter, Buffer payload,
                                               Instant deadline) {
  if (frozen_) co_return Fail(ErrorCode::kNotLeader);
  if (IsCutOff()) co_return Fail(ErrorCode::kNoLeader, "this primary is cut off");
  if (leading()) {
    const Status space = CheckSpaceFor(payload);
    if (!COT_NODE_MUTANT(kRefuseWhatIsPlaced)) COT_CO_TRY(space);
    auto index = core_.Propose(std::move(payload));
    if (!index) co_return std::unexpected(std::move(index.error()));
    waiter->PlacedAt(*index, core_.term());
    Schedule();
    if (COT_NODE_MUTANT(kRefuseWhatIsPlaced)) COT_CO_TRY(space);
    co_return true;
  }
  BufferChain request = EncodeForwardProposal(std::exchange(payload, {}), core_.term());
  waiter->SentIn(core_.term());
  // A leader that was cut off never answers: after this time only the log is waited for.
  const Instant word_until = std::min(deadline, world_.Now() + options_.raft.election_timeout);
  auto answer = co_await CallLeaderShared(Method::kForwardProposal, std::move(request), word_until);
  if (waiter->slot().set()) co_return true;
  if (!answer) {
    // The leader may have it: whatever becomes of it shows here, or nobody can say.
    const bool unknown = answer.error().outcome == Outcome::kUnknown;
    if (COT_NODE_MUTANT(kRetryUnknown) && unknown) co_return Fail(ErrorCode::kConnectFailed);
    if (unknown) waiter->WaitFor(Waits::For::kNode);
    if (unknown && world_.Now() < deadline) co_return true;
    co_return std::unexpected(std::move(answer.error()));
  }
  peer::ProposalPlace place;
  if (!place.ParseFromArray(answer->data(), static_cast<int>(answer->size())))
    co_return FailUnknown(ErrorCode::kMalformed, "proposal place");
  waiter->PlacedAt(LogIndex(place.index()), Term(place.term()));
  co_return true;
}

void RaftReplica::Stop() {
  transport_.RemoveShard(options_.shard);
  frozen_ = true;
  snapshots_->Stop();
  scope_.Cancel();
  proposals_.Abandon();
  for (auto& [id, slot] : reads_) slot->Set(Fail(ErrorCode::kNotLeader));
  leadership_changed_.NotifyAll();
}

std::string RaftReplica::HardStateOfNonMember() const {
  return EncodeHardState({{hard_state_.term, hard_state_.vote, LogIndex()}, {}});
}

}  // namespace coterie::node

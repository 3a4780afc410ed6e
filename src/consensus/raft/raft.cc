#include "consensus/raft/raft.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "base/assert.h"
#include "consensus/raft/configuration.h"
#include "consensus/raft/mutants.h"
#include "consensus/raft/state.h"

namespace coterie::raft {

static_assert(std::is_same_v<std::variant_alternative_t<0, RoleState>, Follower>);
static_assert(std::is_same_v<std::variant_alternative_t<3, RoleState>, Leader>);
static_assert(static_cast<int>(Role::kLeader) == 3);

Core::Core(Config config, Restored restored, Random& random, Instant now)
    : config_(config),
      random_(&random),
      now_(now),
      term_(restored.hard_state.term),
      vote_(restored.hard_state.vote),
      log_(restored.compacted, restored.compacted_term, std::move(restored.configuration),
           std::move(restored.entries), restored.hard_state.commit, restored.applied),
      recovering_(restored.forgotten),
      written_(restored.hard_state) {
  COT_ASSERT(config_.self != NodeId(0));
  COT_ASSERT(config_.heartbeat_interval < config_.election_timeout);
  COT_ASSERT(log_.last_term() <= term_);
  Follower follower{};
  follower.election_at = NextElection();
  // A group of one has nobody to wait for.
  if (MembersOf(configuration()).size() == 1) follower.election_at = now;
  role_ = follower;
  visible_ = {term_, role(), NodeId(0)};
}

namespace {

Term TermOf(const Message& message) {
  return std::visit([](const auto& m) { return m.term; }, message);
}

/// Whether a message of a later term proves that this term has begun. Asking for, or promising, a
/// pre-vote does not: nobody has voted yet [Raft-thesis §9.6].
bool ProvesItsTerm(const Message& message) {
  if (std::holds_alternative<RequestVote>(message)) return false;  // decides by itself
  const auto* reply = std::get_if<RequestVoteReply>(&message);
  return reply == nullptr || !reply->pre_vote || !reply->granted;
}

/// The sender leads its term.
bool IsFromLeader(const Message& message) {
  return std::holds_alternative<AppendEntries>(message) ||
         std::holds_alternative<InstallSnapshot>(message);
}

}  // namespace

void Core::Step(NodeId from, const Message& message) {
  from = SpeakerOf(from, message);
  if (from == config_.self || from == NodeId(0)) return;
  if (config_.appointed && !IsOfAppointment(from, message)) return;
  if (const auto* request = std::get_if<RequestVote>(&message)) {
    OnRequestVote(from, *request);
    return;
  }
  const Term term = TermOf(message);
  if (term < term_) {
    // Tell a deposed leader of the newer term [Raft §5.1]; everything else stale is dropped.
    if (IsFromLeader(message)) {
      AppendEntriesReply refusal;
      refusal.term = term_;
      refusal.recovering = recovering_;
      SendDurably(from, refusal);
    }
    const bool replay = COT_MUTANT(R15) && std::holds_alternative<AppendEntriesReply>(message);
    if (!replay) return;
  }
  if (term > term_ && ProvesItsTerm(message)) {
    BecomeFollower(term, IsFromLeader(message) ? from : NodeId(0));
  }
  // The message is on our stack and each handler is told its role's state; dispatch on both at
  // once.
  std::visit([&](auto& role, const auto& m) { On(role, from, m); }, role_, message);
}

void Core::Tick() {
  if (NextDeadline() > now_) return;
  if (auto* leader = std::get_if<Leader>(&role_)) {
    if (leader->transfer && leader->transfer->give_up_at <= now_) leader->transfer.reset();
    if (leader->announce_at <= now_) AnnounceCommit(*leader);
    if (leader->reads.hedge_at <= now_) HedgeReads(*leader);
    if (leader->heartbeat_at <= now_) Heartbeat();
    return;
  }
  if (AwaitsLeaseEnd()) return AwaitLeaseEnd(std::get<Candidate>(role_));
  // Another term would only add to the writes that this vote waits for. With thousands of groups,
  // or in a group of one, a slow disk could keep that up for ever.
  auto* const candidate = std::get_if<Candidate>(&role_);
  if (candidate != nullptr && !HardStateDurable() &&
      (config_.sparse_heartbeat_interval != Duration::zero() ||
       MembersOf(configuration()).size() == 1)) {
    candidate->retry_at = NextElection();
    return;
  }
  BecomePreCandidate();
}

Instant Core::NextDeadline() const {
  if (const auto* leader = std::get_if<Leader>(&role_)) {
    Instant next = leader->peers.empty() ? Instant::max() : leader->heartbeat_at;
    next = std::min({next, leader->announce_at, leader->reads.hedge_at});
    if (leader->transfer) next = std::min(next, leader->transfer->give_up_at);
    return next;
  }
  if (AwaitsLeaseEnd()) return std::get<Candidate>(role_).lead_at.value_or(now_);
  if (!Promotable()) return Instant::max();
  if (const auto* follower = std::get_if<Follower>(&role_)) return follower->election_at;
  if (const auto* asking = std::get_if<PreCandidate>(&role_)) return asking->retry_at;
  return std::get<Candidate>(role_).retry_at;
}

NodeId Core::leader() const {
  if (std::holds_alternative<Leader>(role_)) return config_.self;
  const auto* follower = std::get_if<Follower>(&role_);
  return follower == nullptr ? NodeId(0) : follower->leader;
}

Raft::Raft(Config config, Restored restored, Random& random, Instant now)
    : core_(std::make_unique<Core>(config, std::move(restored), random, now)) {}
Raft::~Raft() = default;
Raft::Raft(Raft&&) noexcept = default;
Raft& Raft::operator=(Raft&&) noexcept = default;

void Raft::Step(NodeId from, Message message, Instant now) {
  core_->Advance(now);
  core_->Step(from, message);
}

void Raft::Tick(Instant now) {
  core_->Advance(now);
  core_->Tick();
}

Instant Raft::NextDeadline() const { return core_->NextDeadline(); }

Result<LogIndex> Raft::Propose(Buffer command, bool awaited_elsewhere) {
  return core_->Propose(std::move(command), awaited_elsewhere);
}

Result<LogIndex> Raft::ProposeConfiguration(std::vector<NodeId> voters,
                                            std::vector<NodeId> learners, bool leases) {
  return core_->ProposeConfiguration(std::move(voters), std::move(learners), leases);
}

bool Raft::MayLease() const { return core_->MayLease(); }
bool Raft::AwaitsLeaseEnd() const { return core_->AwaitsLeaseEnd(); }

Status Raft::Read(ReadId id, Instant now) {
  core_->Advance(now);
  return core_->Read(id);
}

void Raft::PreferForReads(NodeId peer, Instant now) {
  core_->Advance(now);
  core_->PreferForReads(peer);
}

NodeId Raft::read_follower() const { return core_->ReadFollower(); }

Status Raft::TransferLeadership(NodeId to, Instant now) {
  core_->Advance(now);
  return core_->TransferLeadership(to);
}

bool Raft::HasOutput() const { return core_->HasOutput(); }
Output Raft::TakeOutput() { return core_->TakeOutput(); }

void Raft::OnPersisted(std::uint64_t persist_id, Instant now) {
  core_->Advance(now);
  core_->OnPersisted(persist_id);
}

void Raft::OnSnapshotSent(NodeId to, LogIndex index, bool ok, Instant now) {
  core_->Advance(now);
  core_->OnSnapshotSent(to, index, ok);
}

void Raft::OnUnreachable(NodeId peer, Instant now) {
  core_->Advance(now);
  core_->OnUnreachable(peer);
}
void Raft::SetQuiesceAfter(Duration quiesce_after) { core_->config_.quiesce_after = quiesce_after; }
void Raft::SetSparseHeartbeats(Duration interval) {
  core_->config_.sparse_heartbeat_interval = interval;
}
// A group that begins with a state, and in which nobody has led since, has no leader to fall
// silent: whoever wants something of it need not wait for an election's time. A poll may be
// repeated.
void Raft::Wake(Instant now) {
  core_->Advance(now);
  core_->Wake();
  const bool begins = compacted_index() > LogIndex() && last_index() == compacted_index() &&
                      term() == compacted_term() && leader() == NodeId(0);
  const bool free = role() == Role::kFollower || role() == Role::kPreCandidate;
  if (begins && free && core_->Promotable()) core_->BecomePreCandidate();
}
void Raft::Campaign(Instant now) {
  core_->Advance(now);
  if (role() == Role::kFollower && core_->Promotable()) core_->BecomeCandidate(true);
}
bool Raft::quiesced() const { return core_->quiesced(); }
void Raft::Compact(LogIndex index) { core_->log_.Compact(index); }

void Raft::Appoint(Term term, NodeId leader, Instant now) {
  core_->Advance(now);
  core_->Appoint(term, leader);
}
void Raft::SetCounted(std::vector<Counted> all) { core_->SetCounted(std::move(all)); }
void Raft::SetLeased(bool leased) { core_->SetLeased(leased); }

LogIndex Raft::AgreedBy(const Counted& counted) const {
  const auto* leader = std::get_if<Leader>(&core_->role_);
  return leader == nullptr ? LogIndex(0) : core_->AgreedBy(*leader, counted);
}

void Raft::SetRelays(std::map<NodeId, NodeId> relays) { core_->SetRelays(std::move(relays)); }

std::map<NodeId, NodeId> Raft::relays() const {
  const auto* leader = std::get_if<Leader>(&core_->role_);
  return leader == nullptr ? std::map<NodeId, NodeId>() : leader->relays;
}

LogIndex Raft::first_index() const {
  const auto* leader = std::get_if<Leader>(&core_->role_);
  return leader == nullptr ? LogIndex(0) : leader->first_index;
}

Instant Raft::HeardFrom(NodeId peer) const {
  const auto* leader = std::get_if<Leader>(&core_->role_);
  if (leader == nullptr) return Instant::min();
  const auto at = leader->peers.find(peer);
  return at == leader->peers.end() ? Instant::min()
                                   : std::max(at->second.heard(), leader->woken_at);
}

NodeId Raft::vote() const { return core_->vote_; }
NodeId Raft::heir() const { return core_->heir_; }
void Raft::Truncate(LogIndex last) {
  COT_ASSERT(leader() == NodeId(0));
  if (last < last_index()) core_->log_.Truncate(last + 1);
}

bool Raft::recovering() const { return core_->recovering_; }
void Raft::NoteRecovering(NodeId member) { core_->NoteRecovering(member); }
LogIndex Raft::agreed_index() const { return core_->agreed_index(); }
void Raft::EndRecovery(Instant now) {
  core_->Advance(now);
  core_->EndRecovery();
}

NodeId Raft::self() const { return core_->config_.self; }
Role Raft::role() const { return core_->role(); }
Term Raft::term() const { return core_->term_; }
NodeId Raft::leader() const { return core_->leader(); }
LogIndex Raft::commit_index() const { return core_->log_.commit(); }
LogIndex Raft::last_index() const { return core_->log_.last(); }
LogIndex Raft::compacted_index() const { return core_->log_.compacted(); }
LogIndex Raft::emitted_index() const { return core_->log_.emitted(); }
Term Raft::compacted_term() const { return core_->log_.compacted_term(); }
std::optional<Term> Raft::TermAt(LogIndex index) const { return core_->log_.TermAt(index); }

EntryPtr Raft::EntryAt(LogIndex index) const {
  const RaftLog& log = core_->log_;
  return index > log.compacted() && index <= log.last() ? log.At(index) : nullptr;
}

const Configuration& Raft::configuration() const { return core_->configuration(); }

Configuration Raft::ConfigurationAt(LogIndex index) const {
  return core_->log_.ConfigurationAt(std::max(index, core_->log_.compacted()));
}

LogIndex Raft::MatchIndex(NodeId peer) const {
  const auto* leader = std::get_if<Leader>(&core_->role_);
  if (leader == nullptr) return LogIndex(0);
  if (peer == core_->config_.self) return core_->log_.durable();
  const auto at = leader->peers.find(peer);
  const bool counts = at != leader->peers.end() && !at->second.recovering;
  return counts ? at->second.match() : LogIndex(0);
}

bool Raft::IsReplicating(NodeId peer) const {
  const auto* leader = std::get_if<Leader>(&core_->role_);
  if (leader == nullptr) return false;
  const auto at = leader->peers.find(peer);
  return at != leader->peers.end() && at->second.state() == Progress::State::kReplicate;
}

std::size_t Raft::log_bytes() const { return core_->log_.bytes(); }

std::string CheckInvariants(const Raft& raft) { return raft.core_->CheckInvariants(); }

}  // namespace coterie::raft

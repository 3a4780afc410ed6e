// Linearizable reads without writing to the log [Raft §8; thesis §6.4]. A read is safe at the
// commit index once a quorum has confirmed, after the read arrived, that this replica still leads.
// Reads share confirmation rounds; a round is a number on AppendEntries that its replies echo.

#include <algorithm>
#include <limits>
#include <utility>

#include "base/assert.h"
#include "consensus/raft/mutants.h"
#include "consensus/raft/state.h"

namespace coterie::raft {
namespace {

// More rounds at once only cost messages; reads that arrive meanwhile share the next one.
constexpr std::size_t kRoundsUnderWayMax = 4;

}  // namespace

Status Core::Read(ReadId id) {
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return Fail(ErrorCode::kNotLeader);
  if (COT_MUTANT(R9)) {
    reads_.push_back({id, log_.commit()});
    return Ok();
  }
  Wake();
  leader->busy_at = now_;
  ReadRounds& reads = leader->reads;
  if (reads.pending >= config_.pending_reads_max) {
    return Fail(ErrorCode::kOverloaded, "too many reads wait for confirmation");
  }
  reads.waiting.push_back(id);
  ++reads.pending;
  COT_ASSERT(reads.pending >= reads.waiting.size());
  return Ok();
}

// The hedge still reaches all others, so a bad choice only delays a round.
void Core::PreferForReads(NodeId preferred) {
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr || !leader->reads.under_way.empty() || ReadFollower() == preferred) return;
  const auto found = leader->peers.find(preferred);
  if (found == leader->peers.end() || found->second.recovering || !IsActive(found->second)) return;
  const auto responds = [&](NodeId voter) {
    return voter == config_.self || voter == preferred ? 1 : 0;
  };
  if (QuorumValue(configuration(), 1, responds) == 0) return;
  for (auto& [node, peer] : leader->peers) peer.in_read_quorum = node == preferred;
}

NodeId Core::ReadFollower() const {
  const auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return {};
  NodeId only;
  for (const auto& [node, peer] : leader->peers) {
    if (peer.in_read_quorum && std::exchange(only, node) != NodeId()) return {};
  }
  return only;
}

// Until an entry of its term is committed, a leader does not know what is committed [thesis §6.4].
bool Core::CanStartRound(const Leader& leader) const {
  const ReadRounds& reads = leader.reads;
  if (reads.waiting.empty() || reads.under_way.size() >= kRoundsUnderWayMax) return false;
  return log_.commit() >= leader.first_index || COT_MUTANT(R10);
}

void Core::StartRound(Leader& leader) {
  ReadRounds& reads = leader.reads;
  COT_ASSERT(!reads.waiting.empty());
  COT_ASSERT(log_.commit() >= leader.first_index || COT_MUTANT(R10));
  ++reads.newest;
  reads.under_way.push_back({reads.newest, log_.commit(), std::exchange(reads.waiting, {})});
  if (config_.appointed) return;  // the lease confirms them
  for (auto& [node, peer] : leader.peers) {
    if (peer.in_read_quorum || config_.read_hedge_delay == Duration::zero()) {
      peer.must_send = true;
    } else {
      reads.hedge_at = std::min(reads.hedge_at, now_ + config_.read_hedge_delay);
    }
  }
}

void Core::HedgeReads(Leader& leader) {
  leader.reads.hedge_at = Instant::max();
  for (auto& [node, peer] : leader.peers) {
    if (!std::exchange(peer.in_read_quorum, true)) peer.must_send = true;
  }
}

void Core::ConfirmReads(Leader& leader) {
  ReadRounds& reads = leader.reads;
  if (reads.under_way.empty()) return;
  constexpr std::uint64_t kTop = std::numeric_limits<std::uint64_t>::max();
  const auto acked_by = [&](NodeId voter) {
    if (voter == config_.self) return reads.newest;
    const auto at = leader.peers.find(voter);
    const bool counts = at != leader.peers.end() && !at->second.recovering;
    return counts ? at->second.acked_round() : std::uint64_t{0};
  };
  std::uint64_t confirmed = leased_ ? reads.newest : 0;
  if (!config_.appointed) confirmed = QuorumValue(configuration(), kTop, acked_by);
  while (!reads.under_way.empty() && reads.under_way.front().number <= confirmed) {
    ReadRounds::Round& round = reads.under_way.front();
    COT_ASSERT(reads.pending >= round.ids.size());
    reads.pending -= round.ids.size();
    for (ReadId id : round.ids) reads_.push_back({id, round.index});
    reads.under_way.pop_front();
  }
  if (!reads.under_way.empty()) return;
  reads.hedge_at = Instant::max();
  for (auto& [node, peer] : leader.peers) peer.in_read_quorum = acked_by(node) >= confirmed;
}

void Core::FailReads(Leader& leader) {
  ReadRounds& reads = leader.reads;
  for (const ReadRounds::Round& round : reads.under_way) {
    reads_failed_.insert(reads_failed_.end(), round.ids.begin(), round.ids.end());
  }
  reads_failed_.insert(reads_failed_.end(), reads.waiting.begin(), reads.waiting.end());
  reads = ReadRounds{};
}

}  // namespace coterie::raft

// Groups in which nothing happens cost nothing. A leader whose followers have everything tells them
// so, and falls nearly silent; whoever has a reason to, wakes the group: a client, a follower that
// started again, a machine that cannot be reached. Heartbeats go on, but rarely: they are for what
// no such reason shows, a leader's replica that is gone from a machine that is not.
//
// Nothing here is needed for safety, and nothing is trusted: a quiesced leader that reads asks a
// majority first, as any.

#include <algorithm>

#include "base/assert.h"
#include "consensus/raft/mutants.h"
#include "consensus/raft/state.h"

namespace coterie::raft {
namespace {

constexpr int kPatienceInHeartbeats = 3;

}  // namespace

bool Core::quiesced() const {
  const auto* leader = std::get_if<Leader>(&role_);
  if (leader != nullptr) return leader->quiesced;
  const auto* follower = std::get_if<Follower>(&role_);
  return follower != nullptr && follower->quiesced;
}

bool Core::IsLevel(const Progress& peer) const {
  return peer.state() == Progress::State::kReplicate && peer.match() == log_.last() &&
         peer.commit_sent == log_.commit() && !peer.recovering;
}

Duration Core::QuiescedSilenceMax() const {
  return std::max(config_.quiesced_heartbeat_interval, config_.sparse_heartbeat_interval);
}

/// A member that is absent may be unable to campaign when it returns, so the leader probes it.
Duration Core::QuiescedInterval(const Leader& leader) const {
  const bool all_level =
      std::ranges::all_of(leader.peers, [&](const auto& member) { return IsLevel(member.second); });
  return all_level ? QuiescedSilenceMax() : config_.quiesced_heartbeat_interval;
}

/// Nothing is under way, and every member has the whole log and has responded lately. With sparse
/// heartbeats, members that have been silent for an election timeout are not waited for.
bool Core::MayQuiesce(const Leader& leader) const {
  if (config_.quiesce_after == Duration::zero()) return false;
  if (now_ < leader.busy_at + config_.quiesce_after) return false;
  if (log_.commit() != log_.last() || leader.reads.pending > 0 || leader.transfer) return false;
  return std::ranges::all_of(leader.peers, [&](const auto& member) {
    const Progress& peer = member.second;
    if (IsActive(peer)) return IsLevel(peer);
    return config_.sparse_heartbeat_interval != Duration::zero() &&
           leader.woken_at <= now_ - config_.election_timeout;
  });
}

/// The message was taken. One that is late, or from before the log's end, quiesces nobody.
void Core::Quiesce(const AppendEntries& message) {
  auto* follower = std::get_if<Follower>(&role_);
  const bool level = message.prev_log_index == log_.last() && log_.commit() == log_.last() &&
                     message.prev_log_term == log_.last_term();
  if (!message.quiesce || follower == nullptr || !level) return;
  follower->quiesced = true;
  follower->election_at =
      NextElection() + config_.leader_grace + (kPatienceInHeartbeats * QuiescedSilenceMax());
  if (COT_MUTANT(R23)) follower->election_at = now_ + 3600s;
}

void Core::Wake() {
  if (!quiesced()) return;
  if (auto* leader = std::get_if<Leader>(&role_)) {
    leader->quiesced = false;
    leader->heartbeat_at = now_;
    leader->woken = true;
    return;
  }
  HeardFromLeader(std::get<Follower>(role_).leader);
}

/// The leader's process is gone, or nobody knows for a moment that it is not: one that lives is
/// heard again within some heartbeats. In a quiesced group the silence began long ago.
void Core::OnLeaderUnreachable(Follower& follower) {
  const Instant silent_since = now_ - config_.election_timeout - config_.leader_grace;
  if (!follower.quiesced && follower.heard <= silent_since) return;  // told before
  const Duration patience = follower.quiesced ? Duration::zero() : 3 * config_.heartbeat_interval;
  const Instant election_at = NextElection() - config_.election_timeout + patience;
  follower.quiesced = false;
  follower.heard = silent_since;
  follower.election_at = std::min(follower.election_at, election_at);
}

}  // namespace coterie::raft

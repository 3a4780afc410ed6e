#include "consensus/raft/read_lease.h"

#include "consensus/raft/mutants.h"
#include "consensus/raft/state.h"

namespace coterie::raft {

void ReadLease::Renew(Term term, Instant began) {
  term_ = term;
  until_ = began + kLeaseDuration;
}

bool ReadLease::Covers(const Raft& raft, Instant now) const {
  return now < until_ && raft.term() == term_ && raft.MayLease();
}

// Every successor has the committed configuration. A newer one may turn leases off, and takes
// effect on a replica as soon as that replica has it.
bool Core::MayLease() const {
  const bool committed = log_.configuration_index() <= log_.commit();
  return role() == Role::kLeader && log_.configuration().leases &&
         (committed || COT_MUTANT(kLeaseUncommitted));
}

bool Core::AwaitsLeaseEnd() const {
  const auto* const candidate = std::get_if<Candidate>(&role_);
  return candidate != nullptr && candidate->elected;
}

void Core::OnElected(Candidate& candidate) {
  if (log_.configuration().leases && !COT_MUTANT(kLeadAtOnce)) {
    candidate.elected = true;
  } else {
    BecomeLeader();
  }
}

// The wait starts at a Tick, because the time that came with the last vote may have been read long
// before that vote was cast.
void Core::AwaitLeaseEnd(Candidate& candidate) {
  if (candidate.lead_at) {
    BecomeLeader();
  } else {
    candidate.lead_at = now_ + kLeaseDuration * 5 / 4;
  }
}

}  // namespace coterie::raft

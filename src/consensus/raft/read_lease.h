#pragma once

#include "base/ids.h"
#include "base/time.h"
#include "consensus/raft/raft.h"

namespace coterie::raft {

/// A leader's right to serve reads at its commit index without a round of messages
/// [Raft-thesis §6.4.1].
///
/// A confirmed read round proves that no later leader had been elected when the round began. If the
/// group's configuration has `leases`, a later leader waits 1.25 times kLeaseDuration after its
/// election before it leads. So nothing is committed elsewhere for kLeaseDuration from the start of
/// the round, provided that no clock is more than 20 % slower than another. Voters promise nothing,
/// so a restart needs no special case.
///
/// Times are from any one clock that keeps running while the process or the machine is suspended.
class ReadLease {
 public:
  /// Records that a read of `term`, requested no earlier than `began`, has been confirmed.
  void Renew(Term term, Instant began);
  /// Whether a read that arrived before `now` may be served at the commit index of `raft`.
  [[nodiscard]] bool Covers(const Raft& raft, Instant now) const;

 private:
  Term term_;
  Instant until_ = Instant::min();
};

}  // namespace coterie::raft

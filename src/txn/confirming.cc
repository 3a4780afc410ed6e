// Locks that a leader has granted without a round of heartbeats (README.md, "Unconfirmed locks").

#include <map>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "txn/transaction.h"

namespace coterie::txn {

namespace {
// A larger transaction gains little, and this many fit into one Check.
constexpr Knob kUnconfirmedLocksMax("txn.unconfirmed_locks", 128);
}  // namespace

// At the other levels, a lock's value is part of the snapshot, which must be consistent even in a
// transaction that restarts. A lock that does not wait reports on others, which no commit checks.
bool Transaction::MayDeferConfirmation(const txn::Lock& lock) const {
  const auto keys = static_cast<std::size_t>(lock.keys_size());
  return defers_confirmation_ && options_.isolation == Isolation::kReadCommitted && !streams() &&
         !lock.shared() && lock.if_locked() == txn::Lock::WAIT &&
         unconfirmed_.size() + keys <= kUnconfirmedLocksMax.value();
}

void Transaction::ConfirmLocks() {
  COT_ASSERT(stage_ == Stage::kOpen);
  std::map<ShardId, Job> checks;
  for (const std::string& key : std::exchange(unconfirmed_, {})) {
    const auto found = locked_.find(key);
    if (found == locked_.end()) continue;  // a flush has checked it
    *checks[routes_.ShardOf(key)].request.mutable_check()->add_keys() = ItemOf(key, found->second);
  }
  for (auto& [shard, job] : checks) {
    job.shard = shard;
    *job.request.mutable_check()->mutable_id() = id_;
    job.request.mutable_check()->set_at(floor_);
    stage_ = Stage::kConfirming;
    Need(std::move(job));
  }
}

}  // namespace coterie::txn

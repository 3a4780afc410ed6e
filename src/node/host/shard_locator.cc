#include "node/host/shard_locator.h"

namespace coterie::node {

void ShardLocator::AnnounceOpen(ShardId shard, NodeId leader, Term term) {
  siblings_.erase(shard);
  Broadcast([shard, sibling = Sibling{index_, leader, term}](const Reactor& there) {
    there.locator->siblings_[shard] = sibling;
  });
}

// After a move this may arrive later than the announcement of the shard's new reactor.
void ShardLocator::AnnounceClosed(ShardId shard) const {
  Broadcast([shard, from = index_](const Reactor& there) {
    const Sibling* const known = there.locator->FindSibling(shard);
    if (known != nullptr && known->reactor == from) there.locator->siblings_.erase(shard);
  });
}

void ShardLocator::Hold(ShardId shard) {
  holds_.try_emplace(shard, executor_).first->second.holding = true;
}

void ShardLocator::Release(ShardId shard) {
  const auto found = holds_.find(shard);
  if (found == holds_.end()) return;
  found->second.holding = false;
  found->second.released.NotifyAll();
  ForgetIfDrained(shard);
}

void ShardLocator::ForgetIfDrained(ShardId shard) {
  const Held& held = holds_.at(shard);
  if (!held.holding && held.waiting == 0) holds_.erase(shard);
}

runtime::Task<void> ShardLocator::AwaitRelease(ShardId shard) {
  const auto found = holds_.find(shard);
  if (found == holds_.end()) co_return;
  Held& held = found->second;
  ++held.waiting;
  struct Leave {
    ShardLocator& owner;
    ShardId shard;
    ~Leave() {
      --owner.holds_.at(shard).waiting;
      owner.ForgetIfDrained(shard);
    }
  } const leave{*this, shard};
  if (!held.holding) co_await runtime::Yield(executor_);
  while (held.holding) co_await held.released.Wait();
}

}  // namespace coterie::node

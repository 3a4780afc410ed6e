#include "model/ranges/commit_cache.h"

#include "base/knob.h"
#include "txn/mutants.h"

namespace coterie::ranges {

namespace {
// An entry is needed only until the coordinator's cleanup, about 100 ms later.
constexpr Knob kCachedCommitsMax("ranges.cached_commits", 1024);
}  // namespace

void CommitCache::Add(const txn::Id& id, std::uint64_t at) {
  if (!commits_.try_emplace(id.number(), Commit{.began = id.began(), .at = at}).second) return;
  order_.push_back(id.number());
  if (order_.size() <= kCachedCommitsMax.value()) return;
  commits_.erase(order_.front());
  order_.pop_front();
}

std::uint64_t CommitCache::CommitTimeOf(const txn::Intent& intent) const {
  const txn::Id& id = intent.owner().id();
  const auto found = commits_.find(id.number());
  if (found == commits_.end() || found->second.began != id.began()) return 0;
  // A duplicate of the write may arrive after the intent was resolved, and lie above newer
  // versions.
  const bool late = intent.at() > found->second.at && !COT_TXN_MUTANT(kCommitsLateDuplicate);
  return late ? 0 : found->second.at;
}

bool IsVersionOfLock(const txn::Intent& intent, const txn::Item& locked) {
  return !intent.owner().streams() && intent.at() <= locked.since();
}

}  // namespace coterie::ranges

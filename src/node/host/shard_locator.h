#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "base/ids.h"
#include "node/host/reactors.h"
#include "node/host/shard_table.h"
#include "runtime/lane.h"

namespace coterie::node {

/// What one reactor knows about the Raft groups on the node's other reactors, and the way to them.
class ShardLocator {
 public:
  explicit ShardLocator(runtime::Executor& executor) : executor_(executor) {}

  /// Makes this the locator of reactor `index`; until then the node has a single one. `reactors`
  /// outlives it.
  void Join(const Reactors& reactors, std::size_t index) {
    reactors_ = &reactors;
    index_ = index;
  }
  std::size_t index() const { return index_; }
  std::size_t count() const { return reactors_ == nullptr ? 1 : reactors_->size(); }
  /// Requires: Join was called.
  const Reactor& reactor(std::size_t index) const { return (*reactors_)[index]; }

  /// Runs `work` on a reactor. It is given that Reactor, and returns a Task<Result<T>>. Errors: as
  /// runtime::Ask.
  template <class T, class Work>
  runtime::Task<Result<T>> Ask(std::size_t index, Instant deadline, Work work) const {
    const Reactor* const there = &reactor(index);
    return runtime::Ask<T>(reactor(index_).lane, there->lane, deadline,
                           [there, work = std::move(work)]() mutable { return work(*there); });
  }
  /// Posts a copy of `work`, which is given the Reactor, to every other reactor.
  template <class Work>
  void Broadcast(const Work& work) const {
    for (std::size_t i = 0; i < count(); ++i) {
      if (i != index_) reactor(i).lane->Post([there = &reactor(i), work] { work(*there); });
    }
  }

  const std::shared_ptr<const ShardTable>& table() const { return table_; }
  void SetTable(std::shared_ptr<const ShardTable> table) { table_ = std::move(table); }
  std::size_t ReactorOf(ShardId shard) const { return table_->ReactorOf(shard); }

  /// A replica that is open on another reactor, as that one has last announced it.
  struct Sibling {
    std::size_t reactor = 0;
    NodeId leader;
    Term term;
  };
  /// Null: no other reactor has the shard open.
  const Sibling* FindSibling(ShardId shard) const {
    const auto found = siblings_.find(shard);
    return found == siblings_.end() ? nullptr : &found->second;
  }
  /// Tells the other reactors that the shard is open on this one, and who leads it.
  void AnnounceOpen(ShardId shard, NodeId leader, Term term);
  void AnnounceClosed(ShardId shard) const;

  // While a shard moves between reactors, requests for it wait where they arrived.

  void Hold(ShardId shard);
  void Release(ShardId shard);
  /// Also true while requests that were held have yet to go on: a later one must not pass them.
  bool IsHeld(ShardId shard) const { return !holds_.empty() && holds_.contains(shard); }
  /// Requests go on in the order in which they came. Requires: IsHeld.
  runtime::Task<void> AwaitRelease(ShardId shard);

 private:
  struct Held {
    explicit Held(runtime::Executor& executor) : released(executor) {}
    bool holding = true;
    std::size_t waiting = 0;
    runtime::Notification released;
  };
  void ForgetIfDrained(ShardId shard);

  runtime::Executor& executor_;
  const Reactors* reactors_ = nullptr;
  std::size_t index_ = 0;
  std::shared_ptr<const ShardTable> table_ = std::make_shared<const ShardTable>();
  std::map<ShardId, Sibling> siblings_;
  std::map<ShardId, Held> holds_;
};

}  // namespace coterie::node

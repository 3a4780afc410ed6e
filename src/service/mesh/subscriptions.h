#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>
#include "runtime/sync.h"

namespace coterie::mesh {

/// Finds the blocking queries and xDS streams that a change of the registry concerns.
class Subscriptions {
 public:
  class Subscription;

  explicit Subscriptions(runtime::Executor& executor) : executor_(executor), added_(executor) {}

  /// `topics` are those of Registry::Commit.
  void Notify(const std::set<std::string>& topics);
  /// For a change that has no topic, such as a reload or the loss of the leader.
  void NotifyAll();
  bool empty() const { return !all_.linked(); }
  runtime::Notification& added() { return added_; }

 private:
  using Index = std::multimap<std::string, Subscription*, std::less<>>;

  runtime::Executor& executor_;
  runtime::ListNode all_;
  Index by_topic_;
  Index by_prefix_;
  std::map<std::size_t, std::size_t> prefix_lengths_;  // how many of `by_prefix_` have each
  runtime::Notification added_;
};

/// The topics of one query or stream. It must not outlive its Subscriptions.
class Subscriptions::Subscription final : runtime::ListNode {
 public:
  explicit Subscription(Subscriptions& owner);
  Subscription(const Subscription&) = delete;
  Subscription& operator=(const Subscription&) = delete;
  Subscription(Subscription&&) = delete;
  Subscription& operator=(Subscription&&) = delete;
  ~Subscription() { Clear(); }

  void AddTopic(const std::string& topic);
  /// All topics that begin so.
  void AddPrefix(const std::string& prefix);
  void Clear();

  /// False: nothing that it subscribes to has changed since the last TakeChanged.
  bool changed() const { return changed_; }
  bool TakeChanged() { return std::exchange(changed_, false); }
  runtime::Notification& wake() { return wake_; }

 private:
  friend class Subscriptions;
  void Notify();

  Subscriptions& owner_;
  std::vector<Index::iterator> topics_;
  std::vector<Index::iterator> prefixes_;
  bool changed_ = false;
  runtime::Notification wake_;
};

using Subscription = Subscriptions::Subscription;

}  // namespace coterie::mesh

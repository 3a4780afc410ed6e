#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "coterie/txn.pb.h"
#include "runtime/sync.h"
#include "runtime/task.h"
#include "txn/options.h"

namespace coterie::ranges {

/// The requests that wait for a lock or an intent to go from a key. They are woken in the order in
/// which they came. Single reactor.
class LockTable {
 public:
  /// The lock that a waiter has a place in line for.
  struct Claim {
    txn::Id who;
    txn::LockMode mode;
    txn::Lock::Queue queue = txn::Lock::BEHIND_ALL;
  };
  using CanGrant = std::function<bool(const std::string& key, const Claim& claim)>;

  LockTable(runtime::Executor& executor, CanGrant can_grant)
      : executor_(executor), can_grant_(std::move(can_grant)) {}

  /// Until the key is released and `claim`, if there is one, can be granted. False: `until` came.
  runtime::Task<bool> Wait(std::string key, std::optional<Claim> claim, Instant until) {
    const auto own = std::make_shared<Waiter>(executor_, std::move(claim));
    lines_[key].push_back(own);
    const bool woken = co_await own->wake.WaitUntil(until);
    if (!woken) Remove(key, [&](const Waiter& one) { return &one == own.get(); });
    co_return woken;
  }
  void Release(const std::string& key) {
    Remove(key, [&](Waiter& one) {
      if (one.wake.has_waiters() && one.claim && !can_grant_(key, *one.claim)) return false;
      one.wake.NotifyAll();
      return true;
    });
  }
  /// Whoever waits for a key is to look again.
  void ReleaseAll() {
    for (const auto& [key, line] : std::exchange(lines_, {})) {
      for (const auto& one : line) one->wake.NotifyAll();
    }
  }

 private:
  struct Waiter {
    Waiter(runtime::Executor& executor, std::optional<Claim> the_claim)
        : wake(executor), claim(std::move(the_claim)) {}
    runtime::Notification wake;
    std::optional<Claim> claim;
  };

  template <class Leaves>
  void Remove(const std::string& key, Leaves leaves) {
    const auto line = lines_.find(key);
    if (line == lines_.end()) return;
    std::erase_if(line->second, [&](const auto& one) { return leaves(*one); });
    if (line->second.empty()) lines_.erase(line);
  }

  runtime::Executor& executor_;
  CanGrant can_grant_;
  std::map<std::string, std::vector<std::shared_ptr<Waiter>>> lines_;
};

}  // namespace coterie::ranges

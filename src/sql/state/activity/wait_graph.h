#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <tuple>
#include <vector>

#include "coterie/activity.pb.h"

namespace coterie::sql {

/// Which sessions of a report wait for which others, with every kind of lock. A session is named by
/// its index in the report. Pure.
class WaitGraph {
 public:
  /// `report` outlives it.
  explicit WaitGraph(const activity::Report& report);

  /// Both lists ascend.
  struct Edges {
    std::vector<int> holders{};
    std::vector<int> queued{};  ///< earlier waiters, which the session could pass
    bool has_unknown = false;   ///< a transaction of none of the sessions is in its way
  };
  Edges EdgesOf(int session) const;

  struct Deadlock {
    std::vector<int> cycle{};   ///< each waits for the next; the first is the one to break it
    bool passes_queue = false;  ///< it does so by passing other waiters, and not by failing
    std::int64_t due = 0;       ///< as timestamptz: when a deadlock_timeout in the cycle ends
  };
  /// At most 64. The result depends only on the report, so all reactors choose the same sessions.
  std::vector<Deadlock> FindDeadlocks() const;

 private:
  struct Claim {
    int session;
    const activity::Lock* lock;
  };
  struct Claims {
    std::vector<Claim> holders;
    std::vector<Claim> waiters;  // the first ones, in the order of their queue
  };
  using LockName = std::tuple<std::string_view, int, std::uint32_t, std::string_view>;

  static LockName NameOf(const activity::Session& session, const activity::Lock& lock);
  Deadlock Resolve(std::vector<int> cycle, const std::vector<Edges>& edges) const;

  const activity::Report& report_;
  std::map<std::uint64_t, int> owners_;  // by the number of a transaction
  std::map<LockName, Claims> locks_;     // that a session waits for
};

/// Null: the session waits for no lock.
const activity::Lock* AwaitedLockOf(const activity::Session& session);

}  // namespace coterie::sql

#include "sql/state/activity/wait_graph.h"

#include <algorithm>
#include <array>
#include <utility>

#include "sql/mutants.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kQueuedClaimsMax = 64;
constexpr std::size_t kDeadlocksAtOnceMax = 64;

/// [PG15 table 13.2]
bool ReportedModesConflict(std::uint32_t a, std::uint32_t b) {
  constexpr std::array<std::string_view, 9> kConflicts = {
      "", "8", "78", "5678", "45678", "34678", "345678", "2345678", "12345678"};
  return a < kConflicts.size() && b < kConflicts.size() &&
         kConflicts[a].contains(static_cast<char>('0' + b));
}

/// A depth-first search. Passing the queue does not help a session that waits for a holder, so only
/// the others follow their `queued` edges. Empty: there is no cycle.
std::vector<int> FindWaitCycle(const std::vector<WaitGraph::Edges>& edges) {
  enum class Visit : std::uint8_t { kNew, kOnPath, kDone };
  std::vector<Visit> visits(edges.size());
  std::vector<std::size_t> followed(edges.size());
  std::vector<int> path;
  for (int start = 0; start < std::ssize(edges); ++start) {
    if (visits[start] == Visit::kNew) path.push_back(start);
    while (!path.empty()) {
      const int at = path.back();
      visits[at] = Visit::kOnPath;
      const std::vector<int>& out =
          edges[at].holders.empty() ? edges[at].queued : edges[at].holders;
      if (followed[at] == out.size()) {
        visits[at] = Visit::kDone;
        path.pop_back();
        continue;
      }
      const int next = out[followed[at]++];
      if (visits[next] == Visit::kOnPath) return {std::ranges::find(path, next), path.end()};
      if (visits[next] == Visit::kNew) path.push_back(next);
    }
  }
  return {};
}

}  // namespace

const activity::Lock* AwaitedLockOf(const activity::Session& session) {
  const auto found = std::ranges::find_if(session.locks(), &activity::Lock::waits);
  return found == session.locks().end() ? nullptr : &*found;
}

WaitGraph::LockName WaitGraph::NameOf(const activity::Session& session,
                                      const activity::Lock& lock) {
  return {session.database(), lock.kind(), lock.relation(), lock.advisory()};
}

WaitGraph::WaitGraph(const activity::Report& report) : report_(report) {
  for (int i = 0; i < report.sessions_size(); ++i) {
    const activity::Session& session = report.sessions(i);
    for (const std::uint64_t number : session.transactions()) owners_[number] = i;
    const activity::Lock* const wanted = AwaitedLockOf(session);
    if (wanted == nullptr) continue;
    Claims& claims = locks_[NameOf(session, *wanted)];
    if (wanted->queued_at() != 0) claims.waiters.push_back({i, wanted});
  }
  for (int i = 0; i < report.sessions_size(); ++i) {
    for (const activity::Lock& lock : report.sessions(i).locks()) {
      if (lock.kind() == activity::Lock::ADVISORY && COT_SQL_MUTANT(kMissesAdvisoryWaits)) continue;
      const auto found = locks_.find(NameOf(report.sessions(i), lock));
      if (found != locks_.end() && !lock.waits()) found->second.holders.push_back({i, &lock});
    }
  }
  for (auto& [name, claims] : locks_) {
    std::ranges::sort(claims.waiters, {}, [](const Claim& one) { return one.lock->queued_at(); });
    claims.waiters.resize(std::min(claims.waiters.size(), kQueuedClaimsMax));
  }
}

WaitGraph::Edges WaitGraph::EdgesOf(int session) const {
  Edges edges;
  const activity::Session& waiter = report_.sessions(session);
  const activity::Lock* const wanted = AwaitedLockOf(waiter);
  if (wanted == nullptr) return edges;
  const auto add = [&](const auto& transactions, const std::vector<Claim>& claims,
                       std::vector<int>& out) {
    for (const std::uint64_t number : transactions) {
      const auto owner = owners_.find(number);
      if (owner != owners_.end()) out.push_back(owner->second);
      edges.has_unknown = edges.has_unknown || owner == owners_.end();
    }
    for (const auto& [other, lock] : claims) {
      const bool is_ahead = !lock->waits() || lock->queued_at() < wanted->queued_at();
      if (other != session && is_ahead && ReportedModesConflict(lock->mode(), wanted->mode()))
        out.push_back(other);
    }
    std::ranges::sort(out);
    out.erase(std::ranges::unique(out).begin(), out.end());
  };
  const Claims& claims = locks_.at(NameOf(waiter, *wanted));
  add(waiter.blockers(), claims.holders, edges.holders);
  add(waiter.queued_behind(), claims.waiters, edges.queued);
  return edges;
}

// In PostgreSQL each waiter checks once, after its deadlock_timeout, and the first one that sees
// the cycle breaks it. The second of two sessions that upgrade one table or advisory lock fails at
// once.
WaitGraph::Deadlock WaitGraph::Resolve(std::vector<int> cycle,
                                       const std::vector<Edges>& edges) const {
  const auto started = [this](int one) { return report_.sessions(one).wait_started(); };
  const auto name = [this](int one) {
    return NameOf(report_.sessions(one), *AwaitedLockOf(report_.sessions(one)));
  };
  const std::int64_t closed = started(std::ranges::max(cycle, {}, started));
  const bool upgrades = cycle.size() == 2 && name(cycle[0]) == name(cycle[1]) &&
                        std::get<int>(name(cycle[0])) != activity::Lock::ROW;
  const auto check_time = [&](int one) {
    const std::int64_t at =
        started(one) + (upgrades ? 0 : report_.sessions(one).deadlock_timeout());
    return at < closed ? INT64_MAX : at;
  };
  std::ranges::rotate(cycle, std::ranges::min_element(cycle, {}, check_time));
  Deadlock out{.due = check_time(cycle.front())};
  const auto queued = std::find_if(cycle.rbegin(), cycle.rend(),
                                   [&](int one) { return edges[one].holders.empty(); });
  out.passes_queue = queued != cycle.rend() && !COT_SQL_MUTANT(kAbortsQueuedWaiter);
  if (out.passes_queue) std::ranges::rotate(cycle, std::prev(queued.base()));
  out.cycle = std::move(cycle);
  return out;
}

std::vector<WaitGraph::Deadlock> WaitGraph::FindDeadlocks() const {
  std::vector<Edges> edges(report_.sessions_size());
  for (int i = 0; i < report_.sessions_size(); ++i) edges[i] = EdgesOf(i);
  std::vector<Deadlock> found;
  while (found.size() < kDeadlocksAtOnceMax) {
    std::vector<int> cycle = FindWaitCycle(edges);
    if (cycle.empty()) break;
    found.push_back(Resolve(std::move(cycle), edges));
    edges[found.back().cycle.front()] = {};
  }
  return found;
}

}  // namespace coterie::sql

// What other coordinators have left behind, and this node's own earlier start.
#include <algorithm>
#include <utility>

#include "clock/wall_interval.h"
#include "keyspace/traits.h"
#include "service/commit/commits.h"

namespace coterie::node {

using commit::Record;
using runtime::Task;

namespace {
// A dead machine is known by gossip; only what that misses waits for the next look.
constexpr Duration kTurn = 500ms;
constexpr Duration kLookAgain = 60s;
constexpr Duration kAfterTrouble = 2s;
constexpr Duration kForgetAgain = std::chrono::minutes(10);
constexpr Duration kReadWithin = 5s;
}  // namespace

std::set<NodeId> Commits::Away() const {
  std::set<NodeId> away;
  for (const NodeHealth& node : host_.detector.view()) {
    if (node.health != Health::kAlive) away.insert(node.node);
  }
  return away;
}

/// Those whose first shard this node has, where records are; at first all, since it may have left
/// some anywhere when it stopped.
std::vector<std::string> Commits::KeyspacesToWatch(bool all) const {
  std::vector<std::string> names;
  for (const auto& [name, keyspace] : host_.directory.map()->keyspaces) {
    const keyspace::Model model = keyspace::TraitsOf(keyspace.promise).model;
    if (model != keyspace::Model::kRanges && model != keyspace::Model::kRegisters) continue;
    if (host_.directory.control().IsBeingRestored(name)) continue;
    if (all || host_.directory.IsOpen(keyspace, keyspace.shards.front())) names.push_back(name);
  }
  return names;
}

Task<void> Commits::Watch() {
  std::set<NodeId> known;  // to be away
  bool first = true;
  Instant look_at{};
  Instant forget_at = host_.world.Now() + kForgetAgain;
  for (;;) {
    const std::set<NodeId> away = Away();
    const bool more = !std::ranges::includes(known, away);
    const Instant now = host_.world.Now();
    known = away;
    if (more || std::exchange(look_soon_, false) || now >= look_at) {
      // Not all nodes at once.
      co_await runtime::Sleep(host_.world.executor(),
                              std::chrono::milliseconds(host_.world.random().Below(200)));
      bool good = true;
      const bool forgets = now >= forget_at;
      for (const std::string& name : KeyspacesToWatch(first)) {
        const Status taken = co_await TakeUpAll(name);
        good = good && taken;
        if (!forgets) continue;
        (void)co_await ForgetOld(name);
      }
      first = first && !good;
      look_at = host_.world.Now() + (good ? kLookAgain : kAfterTrouble);
      if (forgets) forget_at = host_.world.Now() + kForgetAgain;
    }
    co_await runtime::Sleep(host_.world.executor(), kTurn);
  }
}

Task<Status> Commits::TakeUpAll(std::string keyspace) {
  COT_CO_ASSIGN(const auto records, RecordsOf(keyspace));
  std::string after;
  for (;;) {
    COT_CO_ASSIGN(const auto page, co_await records->List(false, after, CommitLimits::kListedMax,
                                                          host_.world.Now() + kReadWithin));
    for (const Record& record : page) {
      COT_CO_TRY(co_await TakeUp(keyspace, records, record));
    }
    if (page.size() < CommitLimits::kListedMax) co_return Ok();
    after = page.back().id();
  }
}

Task<Status> Commits::TakeUp(std::string keyspace, std::shared_ptr<CommitRecords> records,
                             Record record) {
  const Name name(keyspace, record.id());
  if (running_.contains(name) || beginning_.contains(name)) co_return Ok();
  const NodeId self = host_.directory.self();
  const NodeId coordinator(record.coordinator());
  const bool there = host_.directory.map()->nodes.contains(coordinator);
  if (coordinator != self && there && !Away().contains(coordinator)) co_return Ok();
  if (running_.size() >= CommitLimits::kRunningMax) {
    co_return Fail(ErrorCode::kOverloaded, "too many transactions to take over");
  }
  const std::uint64_t ballot = record.ballot();
  const auto take = [self, ballot](Record& now) {
    if (now.ballot() != ballot) return false;
    now.set_ballot(ballot + 1);
    now.set_coordinator(self.value);
    return true;
  };
  COT_CO_ASSIGN(Record taken,
                co_await records->Change(record.id(), take, host_.world.Now() + kReadWithin));
  const bool mine = taken.ballot() == ballot + 1 && taken.coordinator() == self.value;
  if (!mine || taken.ended_ms() != 0) co_return Ok();
  if (running_.contains(name)) co_return Ok();
  host_.world.log().Info("commit", "transaction {}/{} is coordinated here now", keyspace,
                         record.id());
  Run(keyspace, std::move(records), std::move(taken));
  co_return Ok();
}

Task<Status> Commits::ForgetOld(std::string keyspace) {
  COT_CO_ASSIGN(const auto records, RecordsOf(keyspace));
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.DateNow());
  const std::uint64_t kept_ms =
      std::chrono::duration_cast<std::chrono::milliseconds>(CommitLimits::kKeptFor).count();
  std::string after;
  for (;;) {
    const Instant deadline = host_.world.Now() + kReadWithin;
    COT_CO_ASSIGN(const auto page,
                  co_await records->List(true, after, CommitLimits::kListedMax, deadline));
    std::vector<std::string> old;
    for (const Record& record : page) {
      if (record.ended_ms() + kept_ms < now_ms) old.push_back(record.id());
    }
    if (!old.empty()) COT_CO_TRY(co_await records->Forget(std::move(old), deadline));
    if (page.size() < CommitLimits::kListedMax) co_return Ok();
    after = page.back().id();
  }
}

}  // namespace coterie::node

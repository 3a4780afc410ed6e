#include "verify/workloads/transactions.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "verify/testing/simulated_run.h"

namespace coterie::verify {
namespace {

/// Lists in memory. A transaction locks the keys that it appends to, and aborts instead of waiting.
/// `plant` names the one anomaly that the store produces, some time after the start.
class ListStore final : public Driver {
 public:
  ListStore(runtime::World& world, std::string level, std::string plant)
      : world_(world), level_(std::move(level)), plant_(std::move(plant)), start_(world.Now()) {}

  Task<Status> SetUp() override { co_return Ok(); }
  Task<Status> TearDown() override { co_return Ok(); }
  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t /*endpoint*/,
                                                    std::size_t /*client*/) override {
    co_return std::make_unique<Session>(*this);
  }

 private:
  using List = std::vector<std::int64_t>;
  using Lists = std::map<std::string, List>;
  using Keys = std::set<std::string>;

  struct Session final : Connection {
    explicit Session(ListStore& owner) : store(owner) {}
    Task<Status> Execute(check::Call* call) override { return store.Execute(call); }
    ListStore& store;
  };

  Task<void> Delay() {
    co_await runtime::Sleep(world_.executor(), Duration(world_.random().Between(0, 2'000'000)));
  }

  Task<Status> Execute(check::Call* call) {
    co_await Delay();
    if (world_.random().Chance(0.02)) co_return Fail(ErrorCode::kNoLeader);
    const bool uncertain = world_.random().Chance(0.02);
    if (uncertain && world_.random().Chance(0.5)) co_return FailUnknown(ErrorCode::kTimedOut);
    const bool aborts = call->actions.back().f == "abort";
    const bool due = !plant_.empty() && world_.Now() > start_ + 10s && !uncertain;
    if (!level_.contains("serializable")) {
      call->rejected = !co_await RunInterleaved(call, aborts);
    } else if (aborts) {
      if (due && plant_ == "G1a") Apply(call, &lists_);
      if (due && plant_ == "G1a") plant_.clear();
      call->rejected = true;
    } else if (due && plant_.starts_with("G") && plant_ != "G1a") {
      co_await RunInPair(call);
    } else {
      Apply(call, &lists_);
      if (due && PlantAlone(call)) plant_.clear();
    }
    co_await Delay();
    if (call->rejected) co_return Fail(ErrorCode::kContended);
    if (uncertain) co_return FailUnknown(ErrorCode::kTimedOut);
    co_return Ok();
  }

  static void Apply(check::Call* call, Lists* lists) {
    for (check::Action& action : call->actions) {
      if (action.value) (*lists)[action.key].push_back(*action.value);
      if (action.f == "read") action.values = (*lists)[action.key];
    }
  }

  static Keys KeysOf(const check::Call& call, std::string_view f) {
    Keys keys;
    for (const check::Action& action : call.actions) {
      if (action.f == f) keys.insert(action.key);
    }
    return keys;
  }

  static Keys Common(Keys some, const Keys& others) {
    std::erase_if(some, [&](const std::string& key) { return !others.contains(key); });
    return some;
  }

  Lists Snapshot(const check::Call& call) {
    Lists snapshot;
    for (const check::Action& action : call.actions) snapshot[action.key] = lists_[action.key];
    return snapshot;
  }

  /// Snapshot isolation or read committed. Returns whether it committed.
  Task<bool> RunInterleaved(check::Call* call, bool aborts) {
    const Lists snapshot = Snapshot(*call);
    const bool current = level_.starts_with("read-committed");
    Lists own;
    bool commits = !aborts;
    for (check::Action& action : call->actions) {
      co_await Delay();
      const std::string& key = action.key;
      const List& base = current ? lists_[key] : snapshot.at(key);
      if (own.contains(key) && action.value) {
        own[key].push_back(*action.value);
      } else if (action.value && base == lists_[key] && locked_.insert(key).second) {
        own[key] = base;
        own[key].push_back(*action.value);
      } else if (action.value) {
        commits = false;
      } else {
        action.values = own.contains(key) ? own[key] : base;
      }
    }
    for (const auto& [key, list] : own) {
      locked_.erase(key);
      if (commits) lists_[key] = list;
    }
    co_return commits;
  }

  /// Changes the effect or the result of a call that was applied, if the call suits the plant.
  bool PlantAlone(check::Call* call) {
    check::Action& action = call->actions.back();
    List& list = lists_[action.key];
    if (plant_ == "internal") {
      if (action.value || !KeysOf(*call, "append").contains(action.key)) return false;
      action.values.pop_back();
      return true;
    }
    if (call->actions.size() > 1) return false;
    if (action.value) {
      if (plant_ == "lost") list.pop_back();
      if (plant_ == "duplicate") list.push_back(*action.value);
      acknowledged_alone_[*action.value] = world_.Now() + 2ms;
      return plant_ == "lost" || plant_ == "duplicate";
    }
    if (list.size() < 2) return false;
    if (plant_ == "garbage") action.values.back() = check::kForeignValue;
    if (plant_ == "reordered") std::swap(action.values[0], action.values[1]);
    if (plant_ != "stale") return plant_ == "garbage" || plant_ == "reordered";
    const auto written = acknowledged_alone_.find(list.back());
    if (written == acknowledged_alone_.end() || written->second + 2ms >= world_.Now()) return false;
    action.values.pop_back();
    return true;
  }

  /// The call waits briefly for another one with which it can produce the anomaly.
  Task<void> RunInPair(check::Call* call) {
    for (check::Call* other : waiting_) {
      if (!PlantInPair(other, call)) continue;
      std::erase(waiting_, other);
      plant_.clear();
      co_return;
    }
    waiting_.push_back(call);
    co_await runtime::Sleep(world_.executor(), 10ms);
    if (std::erase(waiting_, call) > 0) Apply(call, &lists_);
  }

  bool PlantInPair(check::Call* one, check::Call* other) {
    const Keys both_append = Common(KeysOf(*one, "append"), KeysOf(*other, "append"));
    const Keys one_reads = Common(KeysOf(*one, "read"), KeysOf(*other, "append"));
    const Keys other_reads = Common(KeysOf(*other, "read"), KeysOf(*one, "append"));
    if (plant_ == "G0") {
      if (both_append.size() < 2 || !one_reads.empty() || !other_reads.empty()) return false;
      Lists reversed = Snapshot(*one);
      check::Call copies[] = {*other, *one};
      for (check::Call& copy : copies) Apply(&copy, &reversed);
      Apply(one, &lists_);
      Apply(other, &lists_);
      lists_[*both_append.begin()] = reversed[*both_append.begin()];
      return true;
    }
    if (one_reads.empty() || !both_append.empty()) return false;
    if (plant_ == "G1c" || plant_ == "G2") {
      if (other_reads.empty()) return false;
    } else if (plant_ == "G-single" && one_reads.size() < 2) {
      return false;
    }
    const std::string& key = *one_reads.begin();
    const auto appends = [&](const check::Action& action) {
      return action.value && action.key == key;
    };
    if (plant_ == "G1b" && std::ranges::count_if(other->actions, appends) < 2) return false;
    // `other` runs first, and then some reads are changed.
    Lists before = Snapshot(*one);
    before.merge(Snapshot(*other));
    Apply(other, &lists_);
    Apply(one, &lists_);
    for (check::Action& read : one->actions) {
      if (read.value || !one_reads.contains(read.key)) continue;
      if (plant_ == "G2" || (plant_ == "G-single" && read.key == key))
        read.values = before[read.key];
      if (plant_ == "G1b" && read.key == key) read.values.pop_back();
    }
    for (check::Action& read : other->actions) {
      if (plant_ == "G1c" && other_reads.contains(read.key)) read.values = lists_[read.key];
    }
    return true;
  }

  runtime::World& world_;
  const std::string level_;
  std::string plant_;
  const Instant start_;
  Lists lists_;
  Keys locked_;
  std::vector<check::Call*> waiting_;
  std::map<std::int64_t, Instant> acknowledged_alone_;  // at the latest
};

testing::WorkloadFactory ListStoreAt(const std::string& level, const std::string& plant = "") {
  return [=](runtime::World& world) {
    return TransactionWorkload(std::make_unique<ListStore>(world, level, plant), {.level = level});
  };
}

constexpr const char* kListStoreLevels[] = {
    "strict-serializable", "snapshot-isolation+no-stale-reads", "read-committed+no-stale-reads"};
constexpr const char* kListStorePlants[] = {"lost",    "duplicate", "reordered", "stale",
                                            "garbage", "internal",  "G0",        "G1a",
                                            "G1b",     "G1c",       "G-single",  "G2"};

TEST(TransactionWorkload, IsValidAtEachLevelAndSeesWhatTheLevelAllows) {
  for (const std::string level : kListStoreLevels) {
    const check::Findings findings = testing::SimulateRun(1, ListStoreAt(level));
    EXPECT_EQ(findings.answer(), check::Answer::kOk) << level;
    EXPECT_EQ(findings.allowed.contains("G2"), level != "strict-serializable") << level;
    EXPECT_EQ(findings.allowed.contains("G-single"), level.starts_with("read")) << level;
  }
}

TEST(TransactionWorkload, FindsOneAnomalyOfEachKind) {
  for (const char* const plant : kListStorePlants) {
    const check::Findings findings =
        testing::SimulateRun(1, ListStoreAt("serializable+no-stale-reads", plant));
    EXPECT_GT(std::ranges::count(findings.anomalies, plant, &check::Anomaly::kind), 0) << plant;
  }
}

TEST(TransactionWorkloadLong, HasNoFalseAlarm) {
  for (const char* const level : kListStoreLevels) testing::ExpectNoFalseAlarm(ListStoreAt(level));
}

TEST(TransactionWorkloadLong, FindsOneAnomalyOfEachKind) {
  for (const char* const plant : kListStorePlants)
    testing::ExpectFound(plant, ListStoreAt("serializable+no-stale-reads", plant));
}

}  // namespace
}  // namespace coterie::verify

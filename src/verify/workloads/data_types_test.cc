#include <fmt/format.h>
#include <gtest/gtest.h>
#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <vector>
#include "verify/testing/simulated_run.h"
#include "verify/workloads/registers.h"
#include "verify/workloads/sets.h"

namespace coterie::verify {
namespace {

/// Registers, sets and counters on three replicas whose clocks differ. Calls fail, or take effect
/// late, and at most one anomaly is planted.
class ReplicatedTypes final : public Driver {
 public:
  struct Options {
    std::string type;
    std::string level;  // below linearizable, updates reach the other replicas late
    std::string plant{};
    bool cas = false;
  };

  ReplicatedTypes(runtime::World& world, Options options)
      : world_(world), options_(std::move(options)), skip_(world.random().Between(20, 200)) {}

  Task<Status> SetUp() override { co_return Ok(); }
  Task<Status> TearDown() override { co_return Ok(); }
  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    co_return std::make_unique<Link>(*this, endpoint);
  }

 private:
  struct Update {
    std::int64_t value = 0;
    bool removes = false;
    Instant stamp{};
    std::array<Instant, testing::kSimulatedEndpoints> arrives{};
  };

  class Link final : public Connection {
   public:
    Link(ReplicatedTypes& store, std::size_t replica) : store_(store), replica_(replica) {}
    Task<Status> Execute(check::Call* call) override { return store_.Execute(call, replica_); }

   private:
    ReplicatedTypes& store_;
    const std::size_t replica_;
  };

  Duration UpTo(Duration limit) { return Duration(world_.random().Between(1, limit.count())); }

  bool Plants(std::string_view kind) { return options_.plant == kind && --skip_ == 0; }

  Task<Status> Execute(check::Call* call, std::size_t replica) {
    const Instant began = world_.Now();
    co_await runtime::Sleep(world_.executor(), UpTo(2ms));
    if (world_.random().Chance(0.002)) co_await runtime::Sleep(world_.executor(), UpTo(2s));
    const double luck = world_.random().Unit();
    if (luck < 0.01) co_return Fail(ErrorCode::kConnectFailed, "refused");
    if (luck < 0.02) co_return FailUnknown(ErrorCode::kTimedOut, "not applied");
    check::Action& action = call->actions[0];
    if (luck < 0.03) {
      if (call->writes && Holds(action, replica)) Apply(action, replica);
      co_return FailUnknown(ErrorCode::kTimedOut, "applied");
    }
    if (!call->writes) {
      Read(action, replica, began);
    } else if (!Holds(action, replica)) {
      action.position = 0;
    } else {
      if (action.f == "cas") action.position = 1;
      if (!Plants("lost")) Apply(action, replica);
      if (action.f == "add" && Plants("duplicate")) Apply(action, replica);
      if (action.f == "add" && Plants("diverged"))
        keys_[action.key].back().arrives[(replica + 1) % 3] = Instant::max();
    }
    co_await runtime::Sleep(world_.executor(), UpTo(2ms));
    if (call->writes && options_.level == "sequential" && applied_[replica] > world_.Now())
      co_await runtime::Sleep(world_.executor(), applied_[replica] - world_.Now());
    if (call->writes && options_.level == "regular") {
      for (Update& update : keys_[action.key]) {
        if (update.value != action.value || update.removes != (action.f == "remove")) continue;
        for (Instant& arrives : update.arrives) arrives = std::min(arrives, world_.Now());
      }
    }
    if (call->writes && action.position != 0)
      acknowledged_[{action.key, *action.value}] = world_.Now();
    co_return Ok();
  }

  std::vector<Update> Visible(const std::string& key, std::size_t replica) {
    std::vector<Update> visible = keys_[key];
    std::erase_if(visible, [&](const Update& one) { return one.arrives[replica] > world_.Now(); });
    std::ranges::sort(visible, {},
                      [](const Update& one) { return std::pair(one.stamp, one.value); });
    return visible;
  }

  bool Holds(const check::Action& action, std::size_t replica) {
    if (action.f != "cas") return true;
    const std::vector<Update> visible = Visible(action.key, replica);
    return visible.empty() ? action.values.empty()
                           : action.values == std::vector{visible.back().value};
  }

  void Apply(const check::Action& action, std::size_t replica) {
    Update update{*action.value, action.f == "remove",
                  world_.Now() + (static_cast<int>(replica) * 400ms)};
    if (const auto visible = Visible(action.key, replica); !visible.empty())
      update.stamp = std::max(update.stamp, visible.back().stamp + Duration(1));
    for (std::size_t other = 0; other < update.arrives.size(); ++other) {
      const bool lags = other != replica && options_.level != "linearizable";
      const Duration lag = UpTo(world_.random().Chance(0.02) ? 500ms : 3ms);
      update.arrives[other] = world_.Now() + (lags ? lag : Duration(0));
    }
    if (options_.level == "sequential") {  // all replicas apply one log
      for (std::size_t other = 0; other < applied_.size(); ++other)
        update.arrives[other] = applied_[other] = std::max(applied_[other], update.arrives[other]);
      update.stamp = world_.Now();
    }
    keys_[action.key].push_back(update);
  }

  void Read(check::Action& read, std::size_t replica, Instant began) {
    std::vector<Update> visible = Visible(read.key, replica);
    // The latest update is hidden only from a read that began after its acknowledgement.
    const auto last = acknowledged_.find({read.key, visible.empty() ? 0 : visible.back().value});
    if (last != acknowledged_.end() && last->second < began && Plants("stale")) visible.pop_back();
    if (Plants("phantom")) visible.push_back({.value = std::int64_t{1} << 61});
    for (const Update& update : visible) {
      if (options_.type == "register") read.value = update.value;
      if (options_.type == "counter") read.value = read.value.value_or(0) + update.value;
      if (options_.type == "set") read.values.push_back(update.value);
      if (update.removes) std::erase(read.values, update.value);
    }
  }

  runtime::World& world_;
  const Options options_;
  std::int64_t skip_;
  std::array<Instant, testing::kSimulatedEndpoints> applied_{};
  std::map<std::string, std::vector<Update>> keys_;
  std::map<std::pair<std::string, std::int64_t>, Instant> acknowledged_;
};

testing::WorkloadFactory TypeWorkload(const ReplicatedTypes::Options& options) {
  return [options](runtime::World& world) {
    auto driver = std::make_unique<ReplicatedTypes>(world, options);
    if (options.type == "register")
      return RegisterWorkload(std::move(driver), {.level = options.level, .cas = options.cas});
    // With a removal of the same element, these two plants would be no anomalies.
    const bool removes = options.plant != "diverged" && options.plant != "stale";
    const SetOptions sets{.level = options.level, .removes = removes};
    return options.type == "set" ? SetWorkload(std::move(driver), sets)
                                 : CounterWorkload(std::move(driver), sets);
  };
}

std::vector<ReplicatedTypes::Options> CorrectTypes() {
  std::vector<ReplicatedTypes::Options> all{{"register", "linearizable", "", true},
                                            {"register", "sequential"}};
  for (const char* const type : {"register", "set", "counter"}) {
    for (const char* const level : {"linearizable", "regular", "session", "eventual"})
      all.push_back({type, level});
  }
  return all;
}

std::vector<ReplicatedTypes::Options> PlantedTypes() {
  std::vector<ReplicatedTypes::Options> all{{"register", "linearizable", "lost", true}};
  for (const char* const type : {"register", "set", "counter"}) {
    all.push_back({type, "eventual", "lost"});
    for (const char* const plant : {"lost", "stale"}) all.push_back({type, "regular", plant});
    for (const char* const plant : {"lost", "stale", "phantom"})
      all.push_back({type, "linearizable", plant});
  }
  for (const char* const type : {"set", "counter"}) {
    for (const char* const plant : {"duplicate", "diverged"})
      all.push_back({type, "eventual", plant});
  }
  return all;
}

std::string NameOfType(const ReplicatedTypes::Options& options) {
  return fmt::format("{} {} {} cas={}", options.type, options.level, options.plant, options.cas);
}

TEST(VerifyDataTypes, OneRunOfEach) {
  for (const auto& options : CorrectTypes()) {
    const check::Findings findings = testing::SimulateRun(1, TypeWorkload(options));
    EXPECT_EQ(findings.answer(), check::Answer::kOk) << NameOfType(options) << findings.undecided;
  }
  for (const auto& options : PlantedTypes()) {
    const check::Findings findings = testing::SimulateRun(1, TypeWorkload(options));
    EXPECT_GT(std::ranges::count(findings.anomalies, options.plant, &check::Anomaly::kind), 0)
        << NameOfType(options);
    for (const check::Anomaly& anomaly : findings.anomalies)
      EXPECT_LE(anomaly.calls.size(), 8U) << NameOfType(options);
  }
}

class VerifyDataTypesLongRuns : public ::testing::TestWithParam<std::size_t> {};

TEST_P(VerifyDataTypesLongRuns, NoFalseAlarm) {
  const ReplicatedTypes::Options options = CorrectTypes()[GetParam()];
  SCOPED_TRACE(NameOfType(options));
  testing::ExpectNoFalseAlarm(TypeWorkload(options));
}
INSTANTIATE_TEST_SUITE_P(, VerifyDataTypesLongRuns,
                         ::testing::Range<std::size_t>(0, CorrectTypes().size()));

class VerifyDataTypesLongPlants : public ::testing::TestWithParam<std::size_t> {};

TEST_P(VerifyDataTypesLongPlants, FindsOneAnomaly) {
  const ReplicatedTypes::Options options = PlantedTypes()[GetParam()];
  SCOPED_TRACE(NameOfType(options));
  testing::ExpectFound(options.plant, TypeWorkload(options));
}
INSTANTIATE_TEST_SUITE_P(, VerifyDataTypesLongPlants,
                         ::testing::Range<std::size_t>(0, PlantedTypes().size()));

/// Updates and reads in turn, each of which overlaps the next call. A key's last read is final.
check::Trace MillionCallsOf(const std::string& type) {
  constexpr std::int64_t kCallsPerKey = 50;
  check::Trace trace(1'000'000);
  check::Action state;
  for (std::int64_t i = 0; i < std::ssize(trace); ++i) {
    const std::int64_t step = i % kCallsPerKey;
    if (step == 0) state = {.f = "read", .key = fmt::format("x{}", i)};
    check::Call& call = trace[static_cast<std::size_t>(i)];
    call = {.actions = {state},
            .writes = step % 2 == 0,
            .final = step == kCallsPerKey - 1,
            .process = static_cast<std::uint64_t>((i / 1000 * 6) + (i % 6)),
            .invoke_ns = 10 * i,
            .return_ns = (10 * i) + 15,
            .outcome = check::Call::Outcome::kOk};
    if (!call.writes) continue;
    const std::int64_t value =
        type == "counter" ? check::CounterIncrement(static_cast<int>(step / 2)) : i + 1;
    call.actions = {{.f = type == "register" ? "write" : "add", .key = state.key, .value = value}};
    if (type == "register") state.value = value;
    if (type == "counter") state.value = state.value.value_or(0) + value;
    if (type == "set") state.values.push_back(value);
  }
  return trace;
}

TEST(VerifyDataTypesLong, ChecksAMillionCalls) {
  for (const char* const type : {"register", "set", "counter"}) {
    const auto findings =
        CheckTrace(MillionCallsOf(type), {type, "linearizable"}, [] { return false; });
    EXPECT_EQ(findings.value().answer(), check::Answer::kOk) << type << findings->undecided;
  }
}

}  // namespace
}  // namespace coterie::verify

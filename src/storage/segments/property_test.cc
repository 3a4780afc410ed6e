#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "base/knob.h"
#include "runtime/sim/simulation.h"
#include "storage/segments/engine.h"
#include "storage/segments/mutants.h"
#include "storage/slow_engine.h"

namespace coterie::storage::segments {
namespace {

using runtime::Task;
using NaiveMap = std::map<std::string, std::string>;

/// An owner of an engine, with a log that survives crashes and is compacted at each flush.
class LoggedOwner {
 public:
  explicit LoggedOwner(std::uint64_t seed) : random_(seed) {}

  /// One life of the process. It ends only with a violation or a failed sync.
  Task<void> Live(runtime::World* world) {
    const Status lived = co_await OpenAndWork(world);
    if (lived.error().code != ErrorCode::kSyncFailed) violation = Describe(lived.error());
  }

  std::string violation;
  std::size_t replayed = 0;

 private:
  static Status Require(bool holds, const char* what) {
    return holds ? Ok() : Fail(ErrorCode::kCorruptState, what);
  }

  std::string DrawKey() {
    std::string key(1, static_cast<char>('a' + random_.Below(24)));
    return random_.Chance(0.2) ? key + '\0' : key;
  }

  Batch DrawBatch() {
    Batch batch;
    for (std::uint64_t n = 1 + random_.Below(4); n > 0; --n) {
      std::string key = DrawKey();
      if (random_.Chance(0.04)) {
        batch.DeleteRange(std::move(key), DrawKey());
      } else if (random_.Chance(0.2)) {
        batch.Delete(std::move(key));
      } else {
        std::string value = random_.Chance(0.05) ? EncodeRecord("", {1, 4096, 1, 0}) : "";
        const std::size_t size = random_.Below(random_.Chance(0.5) ? 80 : 900);
        while (value.size() < size) value += std::to_string(random_.Below(1ull << 60));
        batch.Put(std::move(key), std::move(value));
      }
    }
    batch.Put("~applied", std::to_string(log_.size() + 1));
    return batch;
  }

  static void Fold(const Batch& batch, NaiveMap& map) {
    for (const auto& [kind, key, value] : batch.changes()) {
      if (kind == Batch::Kind::kPut) map[key] = value;
      if (kind == Batch::Kind::kDelete) map.erase(key);
      if (kind == Batch::Kind::kDeleteRange && key < value) {
        map.erase(map.lower_bound(key), map.lower_bound(value));
      }
    }
  }

  Status WriteInParts(Engine& engine, const Batch& batch) {
    Batch heads;
    std::vector<ValueRest> rests;
    for (const auto& [kind, key, value] : batch.changes()) {
      if (kind == Batch::Kind::kDelete) heads.Delete(key);
      if (kind == Batch::Kind::kDeleteRange) heads.DeleteRange(key, value);
      if (kind != Batch::Kind::kPut) continue;
      const bool split = value.size() >= kHeadBytes && random_.Chance(0.5);
      if (split) rests.push_back({heads.changes().size(), Buffer(value.substr(kHeadBytes))});
      heads.Put(key, split ? value.substr(0, kHeadBytes) : value);
    }
    return engine.WriteShared(std::move(heads), std::move(rests));
  }

  static Status CompareAll(const Engine& engine, const ReadView* view, const NaiveMap& map) {
    NaiveMap found;
    const auto at = engine.Iterate({}, {}, view);
    for (at->SeekToFirst(); at->Valid(); at->Next()) found.emplace(at->key(), at->value());
    COT_TRY(at->status());
    return Require(found == map, "a scan differs");
  }

  /// Moves an iterator at random, in both directions.
  Status CompareWalk(const Engine& engine, const ReadView* view, const NaiveMap& map) {
    const auto [lower, upper] = std::minmax({DrawKey(), DrawKey(), DrawKey()});
    const NaiveMap part(map.lower_bound(lower), map.lower_bound(upper));
    const auto before = [&](auto at) { return at == part.begin() ? part.end() : std::prev(at); };
    const auto at = engine.Iterate(lower, upper, view);
    auto expected = part.end();
    for (int step = 0; step < 12; ++step) {
      const std::string key = DrawKey();
      const std::uint64_t move = random_.Below(expected == part.end() ? 4 : 12);
      if (move == 0) {
        at->Seek(key);
        expected = part.lower_bound(key);
      } else if (move == 1) {
        at->SeekForPrev(key);
        expected = before(part.upper_bound(key));
      } else if (move == 2) {
        at->SeekToFirst();
        expected = part.begin();
      } else if (move == 3) {
        at->SeekToLast();
        expected = before(part.end());
      } else {
        move % 2 == 0 ? at->Next() : at->Prev();
        expected = move % 2 == 0 ? std::next(expected) : before(expected);
      }
      COT_TRY(at->status());
      COT_TRY(Require(at->Valid() == (expected != part.end()), "a walk ends elsewhere"));
      COT_TRY(
          Require(!at->Valid() || (at->key() == expected->first && at->value() == expected->second),
                  "a walk differs"));
      COT_ASSIGN(const auto got, engine.Get(key, view));
      COT_TRY(Require(map.contains(key) ? got == map.at(key) : !got, "a lookup differs"));
    }
    return Ok();
  }

  /// RocksDB flushes whenever it likes.
  Task<void> FlushInner(runtime::World* world) {
    for (;;) {
      co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random_.Below(900)));
      const Status flushed = co_await inner_->Flush();
      if (!flushed) co_return world->Crash("flush");
    }
  }

  Task<Result<std::unique_ptr<Engine>>> OpenInner(runtime::World& world, std::string dir) {
    const EngineFactory factory = WithMissesAndStalls(MemoryEngineFactory(), log_.size());
    auto engine = co_await factory(world, std::move(dir));
    if (engine) inner_ = engine->get();
    co_return engine;
  }

  Task<Status> OpenAndWork(runtime::World* world) {
    const Options options{.separates = [](std::string_view key) { return key > "c"; }};
    const EngineFactory inner = std::bind_front(&LoggedOwner::OpenInner, this);
    COT_CO_ASSIGN(const auto engine, co_await SegmentEngine::Open(world, inner, "e", options));
    COT_CO_ASSIGN(const auto stored, engine->Get("~applied", nullptr));
    std::size_t applied = std::stoul(stored.value_or("0"));
    COT_CO_TRY(Require(applied >= flushed_, "a flushed batch is lost"));
    replayed += log_.size() - applied;
    NaiveMap map;
    for (std::size_t i = 0; i < applied; ++i) Fold(log_[i], map);
    COT_CO_TRY(CompareAll(*engine, nullptr, map));
    std::unique_ptr<ReadView> view = engine->View();
    NaiveMap seen = map;
    runtime::Scope scope;
    scope.Spawn(FlushInner(world));
    for (;;) {
      if (applied == log_.size()) log_.push_back(DrawBatch());
      COT_CO_TRY(WriteInParts(*engine, log_[applied]));
      Fold(log_[applied++], map);
      if (applied < log_.size()) continue;
      COT_CO_TRY(CompareWalk(*engine, nullptr, map));
      if (view != nullptr) COT_CO_TRY(CompareWalk(*engine, view.get(), seen));
      if (random_.Chance(0.05)) {
        const auto scan = [&] { return CompareAll(*engine, view.get(), view ? seen : map); };
        COT_CO_TRY(co_await ReadWithoutBlocking(scan));
        view = view == nullptr ? engine->View() : nullptr;
        seen = map;
      }
      if (random_.Chance(0.02)) {
        COT_CO_TRY(co_await engine->Flush());
        flushed_ = applied;
      }
      co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random_.Below(60)));
      COT_CO_TRY(Require(!world->conditions().Holds(ConditionKind::kStateDamaged), "damage"));
    }
  }

  Random random_;
  std::vector<Batch> log_;
  std::size_t flushed_ = 0;
  Engine* inner_ = nullptr;
};

class SegmentProperty : public ::testing::TestWithParam<Mutant> {
 protected:
  void TearDown() override {
    knob_seed = 0;
    active_mutant = Mutant::kNone;
  }

  /// Returns the first violation, or "".
  std::string RunSeed(std::uint64_t seed) {
    knob_seed = seed;
    LoggedOwner owner(seed);
    runtime::Simulation sim({.seed = seed, .chaos = seed % 2 == 0});
    const runtime::NodeHandle node = sim.AddNode("n1", "127.0.0.1");
    sim.SetDisk(node, {.sync_max = 80ms,
                       .sync_failure = seed % 3 == 0 ? 0.005 : 0.0,
                       .capacity_bytes = 1u << 30,
                       .write_unit = seed % 4 == 0 ? 512u : 4096u});
    for (int life = 0; life < 12 && owner.violation.empty(); ++life) {
      sim.Start(node, [&owner](runtime::World& world) { return owner.Live(&world); });
      for (const bool full : {false, true, false}) {
        sim.disk(node).knobs.others_bytes = full && life % 3 == 0 ? 1u << 30 : 0;
        sim.RunFor(std::chrono::milliseconds(sim.random().Below(1200)));
      }
      if (sim.running(node)) {
        rewritten_bytes += sim.world(node).metrics().counter(Metric::kSegmentRewritten).value();
      }
      sim.Kill(node,
               sim.random().Chance(0.3) ? runtime::Death::kProcess : runtime::Death::kMachine);
    }
    replayed_batches += owner.replayed;
    return owner.violation.empty() ? "" : "seed " + std::to_string(seed) + ": " + owner.violation;
  }

  std::uint64_t rewritten_bytes = 0;
  std::uint64_t replayed_batches = 0;
};

// Claim: through power cuts, failed syncs and full disks, the engine and its views equal a plain
// map, and a restart finds a prefix of the batches that includes all flushed ones. Each mutant
// breaks that.
TEST_P(SegmentProperty, MatchesAMapThroughPowerCuts) {
  active_mutant = GetParam();
  std::string violation;
  for (std::uint64_t seed = 1; seed <= 60 && violation.empty(); ++seed) violation = RunSeed(seed);
  if (GetParam() != Mutant::kNone) {
    EXPECT_NE(violation, "");
    return;
  }
  EXPECT_EQ(violation, "");
  EXPECT_GT(rewritten_bytes, 100'000u);
  EXPECT_GT(replayed_batches, 1000u);
}
INSTANTIATE_TEST_SUITE_P(All, SegmentProperty,
                         ::testing::Values(Mutant::kNone, Mutant::kNoSync, Mutant::kNoDirectorySync,
                                           Mutant::kAppendsShareUnits, Mutant::kRemovesBeforeFlush,
                                           Mutant::kIgnoresViews));

}  // namespace
}  // namespace coterie::storage::segments

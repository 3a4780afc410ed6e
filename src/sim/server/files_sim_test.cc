// File storage through S3, while machines lose power, are cut off, and lose or corrupt fragments.
// FILES_SEEDS sets the number of runs of each scenario.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <set>
#include <string>

#include "net/http_call.h"
#include "net/timed_stream.h"
#include "runtime/scope.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;

constexpr int kFilesNodes = 4;

std::uint64_t FilesSeeds() {
  const char* const given =
      std::getenv("FILES_SEEDS");  // NOLINT(concurrency-mt-unsafe): one thread
  return given == nullptr ? 2 : std::strtoull(given, nullptr, 10);
}

/// To any node. Status 0: there was no answer.
Task<net::HttpAnswer> CallS3(World* world, net::HttpRequest request, int attempts = 1) {
  net::HttpAnswer answer;
  for (int i = 0; i < attempts && (answer.status == 0 || answer.status >= 500); ++i) {
    if (i > 0) co_await runtime::Sleep(world->executor(), 500ms);
    const runtime::Address node{fmt::format("10.0.0.{}", world->random().Between(1, kFilesNodes)),
                                9000};
    const auto called =
        co_await net::AskHttp(*world, node, request, world->Now() + 60s, nullptr, 8u << 20);
    answer = called.value_or(net::HttpAnswer());
  }
  co_return answer;
}

/// Both of its buckets survive the loss of one fragment.
class FilesRun {
 public:
  explicit FilesRun(std::uint64_t seed)
      : cluster_(seed, kFilesNodes, [seed](node::NodeConfig& config) {
          config.reactors = 1 + (seed + config.id.value) % 2;
          config.chunk_repair_delay = 5s;
          config.chunk_delete_delay = 1s;
          config.chunk_scrub_interval = 10s;
        }) {
    cluster_.StartAll();
    cluster_.AwaitLeader();
    cluster_.Ask([](World& world) { return CreateBuckets(&world); });
    cluster_.sim().SetAllLinks({.slow = 0.02, .slow_max = 20ms});
  }

  /// Repeats `step` in four clients while nodes fail.
  void Disturb(int faults, const std::function<Task<void>(World*, int)>& step) {
    runtime::Simulation& sim = cluster_.sim();
    sim.Start(cluster_.client(), [&](World& world) { return RunClients(&world, &step); });
    for (int i = 0; i < faults; ++i) {
      sim.RunFor(1ms * sim.random().Between(2000, 8000));
      const NodeId victim(sim.random().Between(1, kFilesNodes));
      const bool kills = sim.random().Below(2) == 0;
      if (kills) cluster_.Kill(victim);
      for (const auto& [id, other] : cluster_.handles()) {
        if (!kills && id != victim) sim.CutBoth(cluster_.handles().at(victim), other);
      }
      sim.RunFor(1ms * sim.random().Between(0, 8000));
      sim.HealAll();
      if (kills) cluster_.Start(victim);
    }
    sim.RunFor(30s);
    stopped_ = true;
    EXPECT_TRUE(sim.RunUntil([&] { return sim.finished(cluster_.client()); }, 120s));
    sim.Kill(cluster_.client(), runtime::Death::kProcess);
  }

  void CutPower() {
    for (const auto& [id, handle] : cluster_.handles()) cluster_.Kill(id);
    cluster_.StartAll();
  }

  enum class Damage : std::uint8_t { kFlip, kRemove };
  /// Does that to all fragments of a node while it is down, and returns their number.
  int VisitFragments(NodeId id, Damage damage) {
    runtime::Simulation& sim = cluster_.sim();
    const runtime::NodeHandle handle = cluster_.handles().at(id);
    int count = 0;
    cluster_.Kill(id, runtime::Death::kProcess);
    sim.Start(handle, [&](World& world) {
      return Visit(&world.disk(), cluster_.config(id).data_dir + "/chunks", 3, damage, &count);
    });
    EXPECT_TRUE(sim.RunUntil([&] { return sim.finished(handle); }, 60s));
    cluster_.Kill(id, runtime::Death::kProcess);
    cluster_.Start(id);
    return count;
  }
  testing::Cluster& cluster() { return cluster_; }

 private:
  static Task<void> CreateBuckets(World* world) {
    for (const std::string name : {"replicas-2", "xor-2-1"}) {
      const net::HttpRequest request{
          "PUT",
          '/' + name,
          "",
          {{"x-amz-coterie-redundancy", name}, {"x-amz-coterie-layout", "tree"}}};
      const net::HttpAnswer answer = co_await CallS3(world, request, 20);
      EXPECT_EQ(answer.status, 200) << answer.body;
    }
  }
  static Task<void> Visit(runtime::Disk* disk, std::string path, int depth, Damage damage,
                          int* count) {
    if (depth > 0) {
      const auto names = co_await disk->List(path);
      for (const std::string& name : names.value_or(std::vector<std::string>()))
        co_await Visit(disk, fmt::format("{}/{}", path, name), depth - 1, damage, count);
      co_return;
    }
    ++*count;
    if (damage == Damage::kRemove) std::ignore = co_await disk->Remove(path);
    if (damage != Damage::kFlip) co_return;
    const auto file = co_await disk->Open(path, runtime::Disk::Mode::kOpenExisting);
    std::ignore = co_await (*file)->WriteAndSync(100, "\xff");
  }
  Task<void> Repeat(World* world, const std::function<Task<void>(World*, int)>* step,
                    int number) const {
    while (!stopped_) {
      co_await (*step)(world, number);
      co_await runtime::Sleep(world->executor(), 1ms * world->random().Between(0, 1000));
    }
  }
  Task<void> RunClients(World* world, const std::function<Task<void>(World*, int)>* step) const {
    runtime::Scope scope;
    for (int number = 0; number < 4; ++number) scope.Spawn(Repeat(world, step, number));
    while (!scope.empty()) co_await runtime::Sleep(world->executor(), 100ms);
  }

  testing::Cluster cluster_;
  bool stopped_ = false;
};

/// What each key may hold. Each has one writer, and each write has a size of its own.
struct ObjectModel {
  struct Key {
    std::size_t acknowledged = 0;
    std::set<std::size_t> unknown;
  };
  static std::string Content(std::size_t size) {
    std::string content = std::to_string(size);
    while (content.size() < size) content += content + '.';
    return content.substr(0, size);
  }

  Task<void> Write(World* world, int client) {
    const std::size_t size = (world->random().Below(40) == 0 ? 1'100'000 : 66'000) + ++writes;
    const net::HttpRequest put{
        .method = "PUT",
        .path = fmt::format("/{}/{}/{}", client < 2 ? "replicas-2" : "xor-2-1", client,
                            world->random().Below(12)),
        .body = Content(size)};
    const net::HttpAnswer answer = co_await CallS3(world, put);
    if (answer.status == 200) keys[put.path].acknowledged = size;
    if (answer.status == 0 || answer.status == 500) keys[put.path].unknown.insert(size);
  }

  Task<void> Check(World* world) {
    fragments = 0;
    for (const auto& [path, key] : keys) {
      const net::HttpRequest get{"GET", path};
      const net::HttpAnswer answer = co_await CallS3(world, get, 30);
      if (answer.status == 404 && key.acknowledged == 0) continue;
      const std::size_t size = answer.body.size();
      if ((size != key.acknowledged && !key.unknown.contains(size)) ||
          answer.body != Content(size)) {
        ADD_FAILURE() << path << " is lost or wrong: " << answer.body.substr(0, 200);
        co_return;
      }
      fragments += path.starts_with("/xor") ? 3 : 2;
    }
  }

  std::map<std::string, Key> keys;
  std::size_t writes = 0;
  int fragments = 0;  ///< that the objects of the last check need
};

TEST(FilesSim, KeepsObjectsAndCollectsTheRest) {
  for (std::uint64_t seed = 1; seed <= FilesSeeds() && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    FilesRun run(seed);
    ObjectModel model;
    const auto check = [&] {
      run.cluster().Ask([&](World& world) { return model.Check(&world); });
    };
    run.Disturb(6, std::bind_front(&ObjectModel::Write, &model));
    run.CutPower();
    check();
    int stored = 0;
    for (int node = 1; node <= kFilesNodes && !HasFailure(); ++node) {
      run.cluster().sim().RunFor(90s);
      stored += run.VisitFragments(
          NodeId(node), node % 2 == 1 ? FilesRun::Damage::kFlip : FilesRun::Damage::kRemove);
      check();
    }
    EXPECT_GT(model.fragments, 100);
    // Uploads whose node died keep their fragments for hours, and repair moves some to later nodes.
    EXPECT_GT(model.writes, 2 * model.fragments);
    EXPECT_LT(stored, 2 * model.fragments);
  }
}

Task<void> AlterBuckets(World* world, std::string redundancy) {
  for (const char* const path : {"/replicas-2", "/xor-2-1"}) {
    const net::HttpRequest alter{
        "PUT", path, "coterie-options", {{"x-amz-coterie-redundancy", redundancy}}};
    const net::HttpAnswer answer = co_await CallS3(world, alter, 60);
    EXPECT_EQ(answer.status, 200) << answer.body;
  }
}

Task<void> WriteOrAlter(ObjectModel* model, World* world, int client) {
  if (world->random().Below(20) != 0) co_return co_await model->Write(world, client);
  const char* const choices[] = {"replicas-2", "replicas-3", "xor-2-1"};
  const net::HttpRequest alter{"PUT",
                               client < 2 ? "/replicas-2" : "/xor-2-1",
                               "coterie-options",
                               {{"x-amz-coterie-redundancy", choices[world->random().Below(3)]}}};
  co_await CallS3(world, alter);
}

// Objects survive conversions during overwrites, faults and a power cut in the middle of a chunk,
// and end with the redundancy of their bucket.
TEST(FilesSim, ConversionLosesNothing) {
  for (std::uint64_t seed = 1; seed <= FilesSeeds() && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    FilesRun run(seed);
    testing::Cluster& cluster = run.cluster();
    ObjectModel model;
    const auto alter = [&](const char* redundancy) {
      cluster.Ask([&](World& world) { return AlterBuckets(&world, redundancy); });
    };
    const auto written = [&] {
      std::uint64_t bytes = 0;
      for (const auto& [id, server] : cluster.servers())
        bytes += server->node().world().metrics().counter(Metric::kChunkIoBytes, {"write"}).value();
      return bytes;
    };
    run.Disturb(2, std::bind_front(WriteOrAlter, &model));
    alter("xor-2-1");
    cluster.sim().RunFor(40s);
    alter("replicas-3");
    const std::uint64_t before = written();
    EXPECT_TRUE(cluster.sim().RunUntil([&] { return written() > before; }, 60s));
    run.CutPower();
    cluster.sim().RunFor(60s);
    for (const int node : {1, 2}) run.VisitFragments(NodeId(node), FilesRun::Damage::kRemove);
    cluster.Ask([&](World& world) { return model.Check(&world); });
    EXPECT_GT(model.fragments, 50);
  }
}

/// Each round copies a new object while another client replaces or deletes it.
struct CopyModel {
  static net::HttpRequest Copy(std::string from, std::string to) {
    return {"PUT",
            std::move(to),
            "",
            {{"x-amz-copy-source", std::move(from)}, {"x-amz-metadata-directive", "REPLACE"}}};
  }

  /// Sets `status` to the worst of the responses.
  static Task<void> Replace(World* world, std::string source, std::string target, int* status) {
    co_await runtime::Sleep(world->executor(), 1ms * world->random().Between(0, 4));
    const net::HttpRequest first{world->random().Below(2) == 0 ? "PUT" : "DELETE", source};
    net::HttpAnswer answer = co_await CallS3(world, first);
    const net::HttpRequest second{"PUT", target};
    if (answer.status / 100 == 2 && target != source) answer = co_await CallS3(world, second);
    *status = answer.status;
  }

  Task<void> Round(World* world, int client) {
    const std::size_t size = 200'000 + ++rounds;
    const std::string source = fmt::format("/replicas-2/{}", size);
    const net::HttpRequest put{.method = "PUT", .path = source, .body = ObjectModel::Content(size)};
    net::HttpAnswer answer = co_await CallS3(world, put);
    if (answer.status != 200) co_return;
    if (size % 8 == 0) {
      const net::HttpRequest keep = Copy(source, source + "-kept");
      answer = co_await CallS3(world, keep);
      if (answer.status == 200) kept.keys[keep.path].acknowledged = size;
    }
    // Onto itself it shares the chunks, and into the other bucket it stores the bytes again.
    const std::string target = client == 0 ? source : fmt::format("/xor-2-1/{}", size);
    int replaced = 0;
    runtime::Scope scope;
    scope.Spawn(Replace(world, source, target, &replaced));
    const net::HttpRequest copy = Copy(source, target);
    answer = co_await CallS3(world, copy);
    while (!scope.empty()) co_await runtime::Sleep(world->executor(), 10ms);
    if (answer.status != 200 || replaced / 100 != 2) co_return;
    ++races;
    // The copy came before the writes, or else it copied the empty object.
    const net::HttpRequest get{"GET", target};
    answer = co_await CallS3(world, get);
    if (answer.status == 200 && !answer.body.empty() && !::testing::Test::HasFailure())
      ADD_FAILURE() << "a copy brought the old bytes back to " << target;
  }

  ObjectModel kept;
  std::size_t rounds = 0;
  int races = 0;
};

// A copy undoes no later write, and keeps its bytes when its source goes.
TEST(FilesSim, CopiesAreAtomicAndOutliveTheirSource) {
  for (std::uint64_t seed = 1; seed <= FilesSeeds() && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    FilesRun run(seed);
    CopyModel model;
    run.Disturb(2, std::bind_front(&CopyModel::Round, &model));
    run.CutPower();
    run.cluster().Ask([&](World& world) { return model.kept.Check(&world); });
    EXPECT_GT(model.kept.keys.size(), 5u);
    EXPECT_GT(model.races, 30);
  }
}

/// Some clients move a directory between three names, and the others must always see it once.
Task<void> RenameOrList(int* renames, World* world, int client) {
  for (int i = 0; i < 8; ++i) {
    const std::uint64_t to = world->random().Below(3);
    const net::HttpRequest rename{"PUT",
                                  fmt::format("/xor-2-1/{}", to),
                                  "renameObject",
                                  {{"x-amz-rename-source", std::to_string((to + 1) % 3)}}};
    const net::HttpRequest list{"GET", "/xor-2-1", "list-type=2"};
    const net::HttpAnswer answer = co_await CallS3(world, client < 2 ? rename : list);
    if (answer.status != 200) continue;
    if (client < 2) ++*renames;
    if (!::testing::Test::HasFailure())
      EXPECT_TRUE(client < 2 || answer.body.contains("<KeyCount>2<")) << answer.body;
  }
}

Task<void> FillDirectory(World* world) {
  for (const char* path : {"/xor-2-1/0/a", "/xor-2-1/0/d/b"}) {
    const net::HttpRequest put{"PUT", path};
    co_await CallS3(world, put, 20);
  }
}

TEST(FilesSim, RenameIsAtomic) {
  for (std::uint64_t seed = 1; seed <= FilesSeeds() && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    FilesRun run(seed);
    int renames = 0;
    run.cluster().Ask([](World& world) { return FillDirectory(&world); });
    run.Disturb(6, std::bind_front(RenameOrList, &renames));
    EXPECT_GT(renames, 50);
  }
}

/// For 11 minutes it completes no frame, like a SQL export whose query finds no row.
Task<Result<std::string>> PutWithPause(World* world) {
  constexpr std::size_t kBeforePause = 3U << 20U;
  constexpr std::size_t kTrickled = 66;
  const runtime::Address node{"10.0.0.1", 9000};
  COT_CO_ASSIGN(auto stream, co_await world->network().Connect(node, 10s));
  net::TimedStream connection(world->executor(), std::move(stream), 60s);
  COT_CO_TRY(co_await connection.Write(
      fmt::format("PUT /xor-2-1/slow HTTP/1.1\r\nHost: 10.0.0.1\r\nContent-Length: {}\r\n\r\n{}",
                  kBeforePause + kTrickled, std::string(kBeforePause, 'x'))));
  for (std::size_t i = 0; i < kTrickled; ++i) {
    co_await runtime::Sleep(world->executor(), 10s);
    COT_CO_TRY(co_await connection.Write("x"));
  }
  co_return co_await connection.Read(std::string_view("HTTP/1.1 200").size());
}

Task<void> CheckPutWithPause(World* world) {
  const Result<std::string> status = co_await PutWithPause(world);
  EXPECT_EQ(status ? *status : Describe(status.error()), "HTTP/1.1 200");
}

TEST(FilesSim, AnUploadMayPause) {
  FilesRun run(1);
  runtime::Simulation& sim = run.cluster().sim();
  sim.Start(run.cluster().client(), [](World& world) { return CheckPutWithPause(&world); });
  EXPECT_TRUE(sim.RunUntil([&] { return sim.finished(run.cluster().client()); }, 900s));
}

}  // namespace
}  // namespace coterie::server

// Backup schedules in whole processes, with workers that only pretend; and `coterie recover` in the
// middle of a split.
#include <gtest/gtest.h>

#include <fmt/format.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "keyspace/tables.h"
#include "model/tables/row_writer.h"
#include "server/testing/cluster.h"
#include "server/testing/splits.h"
#include "service/backup/restore_protocol.h"
#include "service/backup/scheduler.h"
#include "storage/backup_block.h"

namespace coterie::server {
namespace {

/// What the workers of all nodes have been asked to do.
struct WorkerLedger {
  std::map<std::uint64_t, int> backups;  // by run
  std::set<std::uint64_t> done;
  std::set<std::uint64_t> pruned;
  std::set<std::string> nodes;
  int archivers = 0;
};

class PretendWorker final : public node::BackupWorker {
 public:
  PretendWorker(runtime::Simulation& sim, WorkerLedger& ledger, schedules::Task task)
      : sim_(sim), ledger_(ledger), task_(std::move(task)), done_at_(sim.Now() + 3s) {
    const std::uint64_t run = task_.run().number();
    if (task_.kind() == schedules::Task::BACKUP) ++ledger_.backups[run];
    if (task_.kind() == schedules::Task::PRUNE) ledger_.pruned.insert(run);
    if (task_.kind() == schedules::Task::BACKUP) ledger_.nodes.insert(task_.run().node());
    if (archives()) ++ledger_.archivers;
  }
  ~PretendWorker() override { ledger_.archivers -= archives() ? 1 : 0; }

  bool IsRunning() override { return !stopped_ && (archives() || sim_.Now() < done_at_); }
  schedules::Report LastReport() override {
    schedules::Report report;
    report.set_done(sim_.Now() >= done_at_);
    if (report.done() && task_.kind() == schedules::Task::BACKUP)
      ledger_.done.insert(task_.run().number());
    return report;
  }
  std::string Errors() override { return ""; }
  void Stop(bool /*force*/) override { stopped_ = true; }

 private:
  bool archives() const { return task_.kind() != schedules::Task::PRUNE; }

  runtime::Simulation& sim_;
  WorkerLedger& ledger_;
  const schedules::Task task_;
  const Instant done_at_;
  bool stopped_ = false;
};

class PretendWorkers final : public node::BackupWorkers {
 public:
  Result<std::unique_ptr<node::BackupWorker>> Start(const schedules::Task& task) override {
    return std::make_unique<PretendWorker>(*sim, ledger, task);
  }
  runtime::Simulation* sim = nullptr;
  WorkerLedger ledger;
};

runtime::Task<void> PostToAdmin(runtime::World* world, int node, std::string target,
                                std::string body, std::string* response) {
  const std::size_t query = target.find('?');
  net::HttpRequest request{.method = "POST", .path = target.substr(0, query)};
  if (query != std::string::npos) request.query = target.substr(query + 1);
  request.body = std::move(body);
  const runtime::Address address{fmt::format("10.0.0.{}", node), 7070};
  auto answer = co_await net::HttpCall(*world, address, std::move(request), world->Now() + 60s);
  *response = answer ? answer->body : Describe(answer.error());
  EXPECT_TRUE(answer && answer->status == 200) << *response;
}

std::string AskAdmin(testing::Cluster& cluster, int node, const std::string& target,
                     const std::string& body = "") {
  std::string response;
  cluster.Ask(
      [&](runtime::World& world) { return PostToAdmin(&world, node, target, body, &response); });
  return response;
}

void AllowAdminChanges(node::NodeConfig& config) { config.security.insecure = true; }

// Claim: each run has one worker, a run deletes only if the cluster has recorded its end, and when
// the faults are over, backups go on with one archiver.
TEST(BackupSchedulesSim, OneNodeAtATimeRunsASchedule) {
  for (std::uint64_t seed = 1; seed <= 2 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    PretendWorkers workers;
    testing::Cluster cluster(seed, 3, AllowAdminChanges);
    runtime::Simulation& sim = cluster.sim();
    workers.sim = &sim;
    const auto serve = [&](NodeId id) {
      EXPECT_TRUE(sim.RunUntil([&] { return cluster.servers().contains(id); }, 30s));
      cluster.servers().at(id)->RunBackupSchedules(workers);
    };
    cluster.StartAll();
    for (const auto& [id, handle] : cluster.handles()) serve(id);
    cluster.AwaitLeader();
    AskAdmin(cluster, 2, "/backup-schedules",
             R"({"name":"s","destination":"/b","every":"5s","archive":"true"})");
    std::set<std::uint64_t> interrupted;
    schedules::Schedule newest;
    const auto observe = [&] {
      for (const auto& [id, server] : cluster.servers()) {
        const auto known = node::FindSchedule(*server->node().operators().policy(), "s");
        if (!known || known->runs().empty()) continue;
        if (newest.runs().empty() || known->runs(0).number() > newest.runs(0).number() ||
            known->last_success().number() > newest.last_success().number())
          newest = *known;
        for (const schedules::Run& run : known->runs()) {
          if (run.state() == schedules::Run::INTERRUPTED) interrupted.insert(run.number());
        }
      }
      return false;
    };
    const NodeId first(1);
    for (const bool kills : {true, false}) {
      const std::size_t begun = workers.ledger.backups.size();
      ASSERT_TRUE(sim.RunUntil([&] { return workers.ledger.backups.size() > begun + 1; }, 60s));
      sim.RunFor(Duration(sim.random().Between(0, Duration(2s).count())));
      if (kills) cluster.Kill(first);
      for (const auto& [id, other] : cluster.handles()) {
        if (!kills && id != first) sim.CutBoth(cluster.handles().at(first), other);
      }
      const std::size_t pruned = workers.ledger.pruned.size();
      ASSERT_TRUE(sim.RunUntil([&] { return workers.ledger.pruned.size() > pruned + 1; }, 120s));
      observe();
      sim.HealAll();
      if (kills) cluster.Start(first);
      if (kills) serve(first);
      sim.RunFor(10s);
    }
    AskAdmin(cluster, 3, "/backup-schedules/s", R"({"every":"1h"})");
    sim.RunFor(20s);
    observe();
    EXPECT_EQ(interrupted.size(), 2U);
    for (const auto& [run, count] : workers.ledger.backups) EXPECT_EQ(count, 1) << "run " << run;
    for (const std::uint64_t run : workers.ledger.pruned)
      EXPECT_TRUE(workers.ledger.done.contains(run) && !interrupted.contains(run)) << "run " << run;
    EXPECT_EQ(workers.ledger.nodes, (std::set<std::string>{"n1", "n2"}));
    EXPECT_EQ(workers.ledger.archivers, 1);
    EXPECT_EQ(newest.last_success().number(), workers.ledger.backups.rbegin()->first);
  }
}

/// Of a cut of the keyspace "k" at a node.
std::size_t CountTableRows(testing::Cluster& cluster, int node, const std::string& query) {
  const std::string begun = AskAdmin(cluster, node, "/keyspaces/k/backup?" + query);
  const std::size_t at = begun.find(':') + 2;
  const std::string cut = begun.substr(at, begun.find('"', at) - at);
  const std::string bytes =
      AskAdmin(cluster, node, fmt::format("/keyspaces/k/backup?cut={}&block=0", cut));
  const auto block = storage::ReadBackupBlock(bytes);
  EXPECT_TRUE(block && block->last);
  std::size_t rows = 0;
  for (std::string_view rest = block ? block->records : "";
       const auto record = storage::NextRecord(rest);)
    rows += record->kind == storage::BackupKind::kTableRow ? 1 : 0;
  return rows;
}

TEST(RecoverSim, ReadsATableShardThatIsSealedForASplit) {
  constexpr std::size_t kRows = 20;
  for (const std::uint32_t reactors : {1U, 2U}) {
    testing::Cluster cluster(reactors, 3, [reactors](node::NodeConfig& config) {
      AllowAdminChanges(config);
      config.reactors = reactors;
    });
    cluster.StartAll();
    cluster.AwaitLeader();
    keyspace::Promise promise = keyspace::TablesPromise("k", 3, keyspace::Durability::kQuorumFsync);
    promise.shards = 1;
    testing::CreateSplittingKeyspace(cluster, promise);
    cluster.sim().RunFor(2s);
    storage::BackupBlockWriter block;
    placement::TableSchema schema{.next_table = 2};
    schema.tables[1] = {};
    const std::string record = node::backup::EncodeSchemaRecord(schema);
    block.Add("", {.kind = storage::BackupKind::kTableSchema, .bytes = record});
    for (std::size_t i = 0; i < kRows; ++i) {
      tables::WriteRequest write;
      const auto token = static_cast<std::int64_t>(cluster.sim().random().Next());
      tables::RowWriter(write, 1, tables::PartitionId(token, "key"), "")
          .SetMarker({.timestamp = 1});
      std::string row("\1\0", 2);  // of the first of one shard
      tables::Put(row, write);
      block.Add("", {.kind = storage::BackupKind::kTableRow, .bytes = row});
    }
    AskAdmin(cluster, 1, "/keyspaces/k/restore?backup=1", block.Finish(0, /*ended=*/true));
    cluster.sim().RunFor(2s);
    ASSERT_EQ(CountTableRows(cluster, 1, ""), kRows);

    testing::SplitUntil(cluster, "k", testing::SplitStage::kSealed);
    NodeId survivor;
    for (const auto& [id, server] : cluster.servers()) {
      if (placement::IsSealed(server->node().control().map()->Find("k")->shards.front()))
        survivor = id;
    }
    ASSERT_NE(survivor, NodeId());
    for (const auto& [id, handle] : cluster.handles()) {
      if (id != survivor) cluster.Kill(id);
    }
    cluster.sim().RunFor(10s);
    EXPECT_EQ(CountTableRows(cluster, static_cast<int>(survivor.value), "alone=1"), kRows);
  }
}

}  // namespace
}  // namespace coterie::server

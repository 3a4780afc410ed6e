// Wide-column keyspaces through the native protocol, while nodes crash, are cut off, join and
// leave. TABLES_SEEDS sets the number of runs of each scenario.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "door/cql/framing.h"
#include "keyspace/tables.h"
#include "node/control/control.h"
#include "runtime/scope.h"
#include "server/testing/cluster.h"
#include "server/testing/splits.h"

namespace coterie::server {
namespace {

using ::coterie::cql::Consistency;
using runtime::Task;
using runtime::World;

// These and the node that joins are in the default data center.
constexpr int kTablesNodes = 4;
constexpr int kRemoteNodes = 2;

/// The consistency levels of a scenario. The local ones run on a cluster with two data centers.
struct Levels {
  Consistency quorum = Consistency::kQuorum;
  Consistency serial = Consistency::kSerial;
  int nodes = kTablesNodes;
  bool splits = false;  ///< the keyspace begins with one shard, and a split precedes each fault
};
constexpr Levels kSplittingLevels{.splits = true};
constexpr Levels kLocalLevels{Consistency::kLocalQuorum, Consistency::kLocalSerial,
                              kTablesNodes + kRemoteNodes};

struct CqlReply {
  bool ok = false;
  bool maybe_applied = true;                    ///< of an error
  std::vector<std::vector<std::int64_t>> rows;  ///< all columns are numbers
};

CqlReply DecodeCqlReply(std::string_view frame) {
  door::cql::BodyReader in(frame);
  const bool is_error = in.Take(9)[4] == 0;
  const auto kind = in.Int();
  if (is_error) {
    const auto code = static_cast<cql::Code>(kind);
    EXPECT_TRUE(code >= cql::Code::kUnavailable && code <= cql::Code::kInvalid) << in.String();
    return {.maybe_applied = code == cql::Code::kWriteTimeout};
  }
  CqlReply reply{.ok = true};
  if (kind != 2) return reply;
  in.Int();
  const int columns = in.Int();
  in.String();
  in.String();
  for (int i = 0; i < columns; ++i) {
    in.String();
    in.Short();
  }
  reply.rows.resize(in.Int());
  for (auto& row : reply.rows) {
    for (int i = 0; i < columns; ++i) row.push_back(cql::DecodeInteger(in.Bytes().value_or("")));
  }
  return reply;
}

Task<CqlReply> ExchangeCql(World* world, std::string host, std::string text, Consistency level,
                           Consistency serial) {
  auto stream = co_await world->network().Connect({std::move(host), 9042}, 1s);
  if (!stream) co_return CqlReply{.maybe_applied = false};
  std::string out;
  const auto add = [&out](char opcode, const std::string& body) {
    out += std::string{4, 0, 0, 0, opcode};
    door::cql::AppendBytes(out, body);
  };
  std::string startup{0, 1};
  door::cql::AppendString(startup, "CQL_VERSION");
  door::cql::AppendString(startup, "3.0.0");
  add(1, startup);
  std::string query;
  door::cql::AppendBytes(query, text);
  add(7, query + std::string{0, static_cast<char>(level), 0x10, 0, static_cast<char>(serial)});
  if (!co_await (*stream)->Write(out)) co_return CqlReply();
  // READY, and the header of the response.
  std::string in;
  while (in.size() < 18 || std::ssize(in) < 18 + cql::DecodeInteger(in.substr(14, 4))) {
    char buffer[4096];
    const auto read = co_await (*stream)->Read(buffer);
    if (!read || *read == 0) co_return CqlReply();
    in.append(buffer, *read);
  }
  co_return DecodeCqlReply(std::string_view(in).substr(9));
}

/// Through any node of the default data center.
Task<CqlReply> Cql(World* world, std::string text, Levels levels = {}, bool serially = false) {
  const auto drawn = world->random().Between(1, kTablesNodes + 1);
  const std::string host =
      fmt::format("10.0.0.{}", drawn > kTablesNodes ? levels.nodes + 1 : drawn);
  const Consistency level = serially ? levels.serial : levels.quorum;
  auto reply = co_await runtime::WithDeadline(
      world->executor(), ExchangeCql(world, host, std::move(text), level, levels.serial),
      world->Now() + 8s);
  co_return reply.value_or(CqlReply());
}

Task<CqlReply> CqlUntilOk(World* world, std::string text, Levels levels = {}) {
  for (;;) {
    CqlReply reply = co_await Cql(world, text, levels);
    if (reply.ok) co_return reply;
    co_await runtime::Sleep(world->executor(), 200ms);
  }
}

/// Four nodes, of which one leaves and is replaced, and a client that runs beside their faults.
class TablesRun {
 public:
  explicit TablesRun(std::uint64_t seed, Levels levels = {})
      : levels_(levels), cluster_(seed, levels.nodes, [seed](node::NodeConfig& config) {
          if (config.id.value > kTablesNodes) config.data_center = "remote";
          config.reactors = 1 + (seed + config.id.value) % 2;
        }) {
    cluster_.StartAll();
    cluster_.AwaitLeader();
    if (levels.nodes > kTablesNodes)
      cluster_.sim().RunFor(5s);  // until all have announced their labels
    if (levels.splits) {
      keyspace::Promise promise =
          keyspace::TablesPromise("k", 3, keyspace::Durability::kQuorumFsync);
      promise.shards = 1;
      testing::CreateSplittingKeyspace(cluster_, promise);
    }
    cluster_.Ask([&levels](World& world) { return Create(&world, levels); });
    cluster_.sim().SetAllLinks({.slow = 0.05, .slow_max = 30ms});
  }

  /// Runs several clients until `stopped()`, with a fault every `pause` or so; 0: none.
  void Disturb(int faults, Duration pause, const std::function<Task<void>(World*, int)>& client) {
    runtime::Simulation& sim = cluster_.sim();
    sim.Start(cluster_.client(), [&](World& world) { return RunClients(&world, &client); });
    for (int i = 0; i < faults; ++i) {
      if (i == faults / 3) cluster_.Join(NodeId(levels_.nodes + 1));
      if (i >= faults / 2 && i < faults / 2 + 3 && cluster_.servers().contains(NodeId(2))) {
        sim.Spawn(Drain(&cluster_.servers().at(NodeId(2))->node().control(), sim.Now() + 500ms));
        sim.RunFor(1s);
      }
      if (levels_.splits) testing::SplitUntilAnyStage(cluster_, "k");
      if (pause > Duration::zero()) InjectFault(pause);
      if (levels_.splits) sim.RunFor(1s);
    }
    stopped_ = true;
    if (levels_.splits) EXPECT_GT(testing::CountShards(cluster_, "k"), 1U);
    EXPECT_TRUE(sim.RunUntil([&] { return sim.finished(cluster_.client()); }, 120s));
    sim.Kill(cluster_.client(), runtime::Death::kProcess);
  }
  Levels levels() const { return levels_; }
  bool stopped() const { return stopped_; }
  testing::Cluster& cluster() { return cluster_; }

 private:
  static Task<void> Create(World* world, Levels levels) {
    const std::string replication =
        levels.nodes == kTablesNodes
            ? "{'class': 'SimpleStrategy', 'replication_factor': 3}"
            : "{'class': 'NetworkTopologyStrategy', 'datacenter1': 3, 'remote': 2}";
    co_await CqlUntilOk(world, "CREATE KEYSPACE IF NOT EXISTS k WITH replication = " + replication);
    co_await CqlUntilOk(world,
                        "CREATE TABLE IF NOT EXISTS k.t (p int, c int, v bigint, PRIMARY KEY (p, "
                        "c)) WITH gc_grace_seconds = 0");
  }
  static Task<void> Drain(node::Control* control, Instant deadline) {
    std::ignore = co_await control->DrainNode(NodeId(1), deadline);
  }
  static Task<void> RunClients(World* world, const std::function<Task<void>(World*, int)>* client) {
    runtime::Scope scope;
    for (int number = 0; number < 6; ++number) scope.Spawn((*client)(world, number));
    while (!scope.empty()) co_await runtime::Sleep(world->executor(), 100ms);
  }

  void InjectFault(Duration pause) {
    runtime::Simulation& sim = cluster_.sim();
    const NodeId victim(sim.random().Between(1, std::ssize(cluster_.handles())));
    const runtime::NodeHandle handle = cluster_.handles().at(victim);
    // Node 1 cannot start again once it has left the cluster.
    const bool kills =
        sim.random().Below(2) == 0 && victim != NodeId(1) && cluster_.servers().contains(victim);
    if (kills) cluster_.Kill(victim, static_cast<runtime::Death>(sim.random().Below(3)));
    for (const auto& [id, other] : cluster_.handles()) {
      // It still reaches the other data center, whose replicas must not make up its quorums.
      if (!kills && id != victim && cluster_.config(id).data_center.empty())
        sim.CutBoth(handle, other);
    }
    sim.RunFor(Duration(sim.random().Between(0, pause.count())));
    sim.HealAll();
    if (kills) cluster_.Start(victim);
    sim.RunFor(Duration(sim.random().Between(0, pause.count())));
  }

  const Levels levels_;
  testing::Cluster cluster_;
  bool stopped_ = false;
};

std::uint64_t TablesSeeds(std::uint64_t usual) {
  const char* const given =
      std::getenv("TABLES_SEEDS");  // NOLINT(concurrency-mt-unsafe): one thread
  return given == nullptr ? usual : std::strtoull(given, nullptr, 10);
}

/// One client's partition. Each write has the next timestamp, which is also the value.
struct OwnRows {
  static constexpr int kRows = 6;
  struct Row {
    std::int64_t acknowledged = 0;
    std::int64_t deleted = 0;  ///< the last deletion that may have happened
    std::set<std::int64_t> written;
  };

  Task<void> Write(World* world, int partition, Levels levels) {
    const auto first = static_cast<int>(world->random().Below(kRows));
    const std::uint64_t roll = world->random().Below(4);
    const int last = roll == 0 ? kRows - 1 : first;
    const bool deletes = roll < 2;
    ++timestamp;
    const CqlReply reply = co_await Cql(
        world,
        deletes
            ? fmt::format("DELETE FROM k.t USING TIMESTAMP {} WHERE p = {} AND c {} {}", timestamp,
                          partition, roll == 0 ? ">=" : "=", first)
            : fmt::format("INSERT INTO k.t (p, c, v) VALUES ({0}, {1}, {2}) USING TIMESTAMP {2}",
                          partition, first, timestamp),
        levels);
    for (int c = first; c <= last && (reply.ok || reply.maybe_applied); ++c) {
      if (reply.ok) rows[c].acknowledged = timestamp;
      if (deletes) rows[c].deleted = timestamp;
      if (!deletes) rows[c].written.insert(timestamp);
    }
  }

  void Check(const CqlReply& reply) {
    std::map<std::int64_t, std::int64_t> found;
    for (const auto& row : reply.rows) found[row[0]] = row[1];
    for (const auto& [c, row] : rows) {
      const bool exists = found.contains(c);
      EXPECT_GE(exists ? found[c] : row.deleted, row.acknowledged)
          << "row " << c << (exists ? " is stale" : " is lost");
      EXPECT_TRUE(!exists || row.written.contains(found[c])) << "a write that was refused is there";
    }
    ++checked;
  }

  std::map<std::int64_t, Row> rows;
  std::int64_t timestamp = 0;
  int checked = 0;
};

Task<void> WriteOwnRows(World* world, const TablesRun* run, int number) {
  std::map<int, OwnRows> partitions;
  const auto select = [](int partition) {
    return fmt::format("SELECT c, v FROM k.t WHERE p = {}", partition);
  };
  while (!run->stopped()) {
    // Some partitions rest for long, so that their tombstones are purged.
    const int partition =
        100 * number + static_cast<int>(world->random().Below(1 + world->random().Below(30)));
    co_await partitions[partition].Write(world, partition, run->levels());
    const CqlReply reply = co_await Cql(world, select(partition), run->levels());
    if (reply.ok) partitions[partition].Check(reply);
    co_await runtime::Sleep(world->executor(), 150ms);
  }
  for (auto& [partition, own] : partitions)
    own.Check(co_await CqlUntilOk(world, select(partition), run->levels()));
  EXPECT_GT(partitions.begin()->second.checked, 1);
}

TEST(TablesSim, KeepsQuorumWritesUnderFaults) {
  for (std::uint64_t seed = 1; seed <= TablesSeeds(2) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    TablesRun run(seed);
    run.Disturb(36, 4s,
                [&run](World* world, int number) { return WriteOwnRows(world, &run, number); });
  }
}

TEST(TablesSim, KeepsLocalWritesUnderFaults) {
  for (std::uint64_t seed = 1; seed <= TablesSeeds(1) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    TablesRun run(seed, kLocalLevels);
    run.Disturb(30, 2s,
                [&run](World* world, int number) { return WriteOwnRows(world, &run, number); });
  }
}

Task<void> ExpectNoLocalWrite(World* world, int node) {
  const CqlReply reply = co_await ExchangeCql(world, fmt::format("10.0.0.{}", node),
                                              "INSERT INTO k.t (p, c, v) VALUES (1, 1, 1)",
                                              kLocalLevels.quorum, kLocalLevels.serial);
  EXPECT_FALSE(reply.ok) << "through node " << node;
}

TEST(TablesSim, RemoteReplicasAcknowledgeNoLocalWrites) {
  TablesRun run(1, kLocalLevels);
  testing::Cluster& cluster = run.cluster();
  for (int node = 1; node <= kTablesNodes; ++node) {
    for (int other = 1; other <= kTablesNodes; ++other) {
      if (other != node)
        cluster.sim().CutBoth(cluster.handles().at(NodeId(node)),
                              cluster.handles().at(NodeId(other)));
    }
    cluster.Ask([node](World& world) { return ExpectNoLocalWrite(&world, node); });
    cluster.sim().HealAll();
    cluster.sim().RunFor(10s);
  }
}

/// A counter that only transactions raise. Its history is linearizable if no step is taken twice,
/// and no request sees less than one that ended before it began.
struct SerialCounter {
  std::int64_t seen = 0;
  std::set<std::int64_t> taken;
};

Task<void> RaiseCounters(World* world, const TablesRun* run,
                         std::map<int, SerialCounter>* counters) {
  while (!run->stopped()) {
    const auto partition = static_cast<int>(world->random().Below(3));
    SerialCounter& counter = (*counters)[partition];
    const std::int64_t before = counter.seen;
    const bool reads = world->random().Below(4) == 0;
    const CqlReply reply = co_await Cql(
        world,
        reads ? fmt::format("SELECT v FROM k.t WHERE p = {}", partition)
              : fmt::format("UPDATE k.t SET v = {} WHERE p = {} AND c = 0 IF v = {}", before + 1,
                            partition, before == 0 ? "null" : std::to_string(before)),
        run->levels(), reads);
    co_await runtime::Sleep(world->executor(), reply.ok ? 0ms : 50ms);
    if (!reply.ok) continue;
    const bool applied = !reads && reply.rows[0][0] != 0;
    const std::int64_t value = applied ? before + 1 : reply.rows.empty() ? 0 : reply.rows[0].back();
    EXPECT_TRUE(!applied || counter.taken.insert(value).second)
        << "two transactions made " << value;
    EXPECT_GE(value, before + (reads ? 0 : 1));
    counter.seen = std::max(counter.seen, value);
    co_await runtime::Sleep(world->executor(), 20ms);
  }
}

TEST(TablesSim, TransactionsAreLinearizable) {
  for (std::uint64_t seed = 1; seed <= TablesSeeds(3) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    TablesRun run(seed, seed % 3 == 0 ? kLocalLevels : Levels());
    std::map<int, SerialCounter> counters;
    run.Disturb(30, 1500ms,
                [&](World* world, int) { return RaiseCounters(world, &run, &counters); });
    EXPECT_GT(counters[0].taken.size(), 20);
  }
}

TEST(TablesSplitsSim, KeepRows) {
  for (std::uint64_t seed = 1; seed <= TablesSeeds(1) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    TablesRun run(seed, kSplittingLevels);
    run.Disturb(12, 2s,
                [&run](World* world, int number) { return WriteOwnRows(world, &run, number); });
  }
}

TEST(TablesSplitsSim, KeepTheOrderOfTransactions) {
  for (std::uint64_t seed = 1; seed <= TablesSeeds(1) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    TablesRun run(seed, kSplittingLevels);
    std::map<int, SerialCounter> counters;
    run.Disturb(9, 1s, [&](World* world, int) { return RaiseCounters(world, &run, &counters); });
    EXPECT_GT(counters[0].taken.size(), 10);
  }
}

constexpr int kScannedRows = 60;

Task<void> FillIndexedRows(World* world) {
  co_await CqlUntilOk(world, "CREATE INDEX IF NOT EXISTS ON k.t (v)");
  for (int p = 0; p < kScannedRows; ++p) {
    co_await CqlUntilOk(world,
                        fmt::format("INSERT INTO k.t (p, c, v) VALUES ({}, 0, {})", p, p % 3));
  }
}

Task<void> ScanRows(World* world, const TablesRun* run, bool by_index) {
  std::multiset<std::int64_t> expected;
  for (int p = 0; p < kScannedRows; p += by_index ? 3 : 1) expected.insert(p);
  const std::string select = by_index ? "SELECT p FROM k.t WHERE v = 0" : "SELECT p FROM k.t";
  for (bool last = false; !last && !::testing::Test::HasFailure();) {
    last = run->stopped();
    const CqlReply reply = co_await CqlUntilOk(world, select);
    std::multiset<std::int64_t> found;
    for (const auto& row : reply.rows) found.insert(row[0]);
    EXPECT_EQ(found, expected) << select;
    co_await runtime::Sleep(world->executor(), 150ms);
  }
}

TEST(TablesSplitsSim, ScansAndIndexesReturnEachRowOnce) {
  for (std::uint64_t seed = 1; seed <= TablesSeeds(1) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    TablesRun run(seed, kSplittingLevels);
    run.cluster().Ask([](World& world) { return FillIndexedRows(&world); });
    run.Disturb(9, seed % 2 == 0 ? 1s : 0s, [&run](World* world, int number) {
      return ScanRows(world, &run, number % 2 == 0);
    });
  }
}

constexpr int kBatchPartitions = 4;

Task<void> WriteBatches(World* world, const TablesRun* run,
                        std::map<std::int64_t, CqlReply>* batches) {
  while (!run->stopped()) {
    const std::int64_t id = std::ssize(*batches);
    CqlReply& reply = (*batches)[id];
    std::string text = "BEGIN BATCH ";
    for (std::int64_t i = 0; i < kBatchPartitions; ++i)
      text += fmt::format("INSERT INTO k.t (p, c) VALUES ({}, {}) ", id + 1000 * i, id);
    reply = co_await Cql(world, text + "APPLY BATCH");
    co_await runtime::Sleep(world->executor(), 100ms);
  }
}

Task<void> CheckBatches(World* world, const std::map<std::int64_t, CqlReply>* batches) {
  const CqlReply all = co_await CqlUntilOk(world, "SELECT c FROM k.t");
  std::map<std::int64_t, int> parts;
  for (const auto& row : all.rows) ++parts[row[0]];
  for (const auto& [id, reply] : *batches) {
    const bool whole = reply.ok || (reply.maybe_applied && parts[id] > 0);
    EXPECT_EQ(parts[id], whole ? kBatchPartitions : 0) << "batch " << id;
  }
  EXPECT_GT(all.rows.size(), 100);
}

TEST(TablesSim, LoggedBatchesAreCompleted) {
  for (std::uint64_t seed = 1; seed <= TablesSeeds(1) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    TablesRun run(seed);
    std::map<std::int64_t, CqlReply> batches;
    run.Disturb(20, 2s, [&](World* world, int) { return WriteBatches(world, &run, &batches); });
    run.cluster().sim().RunFor(40s);
    run.cluster().Ask([&batches](World& world) { return CheckBatches(&world, &batches); });
  }
}

TEST(TablesSplitsSim, KeepLoggedBatchesWhole) {
  for (std::uint64_t seed = 1; seed <= TablesSeeds(1) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    TablesRun run(seed, kSplittingLevels);
    std::map<std::int64_t, CqlReply> batches;
    run.Disturb(8, 1s, [&](World* world, int) { return WriteBatches(world, &run, &batches); });
    run.cluster().sim().RunFor(40s);
    run.cluster().Ask([&batches](World& world) { return CheckBatches(&world, &batches); });
  }
}

}  // namespace
}  // namespace coterie::server

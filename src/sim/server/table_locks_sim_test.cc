// Schema changes beside other sessions on three whole servers, with and without faults.
#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "server/testing/data_center_cluster.h"
#include "server/testing/postgres_client.h"
#include "sql/mutants.h"
#include "sql/scoped_assign.h"

namespace coterie::server {
namespace {

/// One session on each node, numbered as the nodes are.
class SessionsOnThreeNodes {
 public:
  explicit SessionsOnThreeNodes(std::uint64_t seed) : cluster_(seed, "111", 0s) {
    cluster_.sim().Start(cluster_.client(),
                         [this](runtime::World& world) { return ServeAll(&world); });
    EXPECT_EQ(Ask(1,
                  "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 10); "
                  "CREATE TABLE u AS TABLE t"),
              "");
  }

  testing::DataCenterCluster& cluster() { return cluster_; }
  /// The result of the session's last statement; "...": there is none within the limit.
  std::string Await(int node, Duration limit = 60s) {
    const Client& client = clients_.at(static_cast<std::size_t>(node - 1));
    cluster_.sim().RunUntil([&client] { return client.result.has_value(); }, limit);
    return client.result.value_or("...");
  }
  std::string Ask(int node, std::string text, Duration limit = 60s) {
    clients_.at(static_cast<std::size_t>(node - 1)) = {.statement = std::move(text)};
    return Await(node, limit);
  }
  bool Waits(int node, std::string text) { return Ask(node, std::move(text), 300ms) == "..."; }

 private:
  struct Client {
    std::string statement{};
    std::optional<std::string> result{};
  };

  static runtime::Task<void> Serve(runtime::World* world, int node, Client* client) {
    for (std::unique_ptr<runtime::Stream> stream;;) {
      while (client->statement.empty()) co_await runtime::Sleep(world->executor(), 5ms);
      if (stream == nullptr) stream = co_await testing::ConnectToPostgres(world, node);
      const std::string query =
          testing::PostgresFrame("Q", std::exchange(client->statement, "") + '\0');
      std::string result = "closed";
      if (stream != nullptr) result = co_await testing::ExchangeWithPostgres(stream.get(), query);
      if (result.ends_with("closed")) stream.reset();
      client->result = std::move(result);
    }
  }
  runtime::Task<void> ServeAll(runtime::World* world) {
    runtime::Scope others;
    others.Spawn(Serve(world, 1, &clients_.at(0)));
    others.Spawn(Serve(world, 2, &clients_.at(1)));
    co_await Serve(world, 3, &clients_.at(2));
  }

  std::array<Client, 3> clients_;
  testing::DataCenterCluster cluster_;
};

constexpr const char* kBeginCopyOfTable =
    "BEGIN; UPDATE u SET v = 0; ALTER TABLE t RENAME TO old; CREATE TABLE t AS TABLE old";

TEST(TableLocksSim, LocksOutlastTheirTermAndShowTheirHolder) {
  SessionsOnThreeNodes db(1);
  const std::string holder = db.Ask(1, "SELECT pg_backend_pid()");
  ASSERT_EQ(db.Ask(1, kBeginCopyOfTable), "");
  ASSERT_EQ(db.Ask(2, "INSERT INTO t VALUES (2, 20)", 12s), "...");
  EXPECT_EQ(db.Ask(3, "SELECT unnest(pg_blocking_pids(pid)) FROM pg_locks WHERE NOT granted"),
            holder);
  EXPECT_EQ(db.Ask(3, "CREATE TABLE unrelated (id serial PRIMARY KEY)"), "");
  EXPECT_EQ(db.Ask(1, "DROP TABLE old; COMMIT"), "");
  EXPECT_EQ(db.Await(2), "");
  EXPECT_EQ(db.Ask(3, "SELECT sum(v) FROM t"), "30 ");
}

TEST(TableLocksSim, ADeadlockOfTableRowAndAdvisoryLocksHasOneVictim) {
  SessionsOnThreeNodes db(2);
  ASSERT_EQ(db.Ask(1, "BEGIN; SELECT FROM t"), "");
  ASSERT_EQ(db.Ask(2, "BEGIN; UPDATE u SET v = 1"), "");
  ASSERT_EQ(db.Ask(3, "BEGIN; SELECT FROM pg_advisory_xact_lock(1)"), "");
  ASSERT_TRUE(db.Waits(3, "ALTER TABLE t ADD w int; COMMIT"));
  ASSERT_TRUE(db.Waits(1, "UPDATE u SET v = 2; COMMIT"));
  db.Ask(2, "SELECT FROM pg_advisory_xact_lock(1); COMMIT");
  EXPECT_EQ(db.Await(1).substr(0, 5) + db.Await(2).substr(0, 5) + db.Await(3).substr(0, 5),
            "40P01");
}

TEST(TableLocksSim, TheLocksOfADeadNodeEnd) {
  SessionsOnThreeNodes db(3);
  ASSERT_EQ(db.Ask(1, "BEGIN; SELECT FROM u; TRUNCATE t"), "");
  ASSERT_TRUE(db.Waits(2, "INSERT INTO t VALUES (2, 20)"));
  ASSERT_TRUE(db.Waits(3, "DROP TABLE u"));
  db.cluster().Kill(NodeId(1));
  EXPECT_EQ(db.Await(2), "");
  EXPECT_EQ(db.Await(3), "");
  EXPECT_EQ(db.Ask(3, "SELECT sum(v) FROM t"), "30 ");
}

TEST(TableLocksSim, ARestartedNodeLearnsOfLocks) {
  SessionsOnThreeNodes db(4);
  ASSERT_EQ(db.Ask(1, "BEGIN; ALTER TABLE t ADD w int DEFAULT 7"), "");
  db.cluster().Kill(NodeId(2));
  db.cluster().Start(NodeId(2));
  db.cluster().sim().RunFor(10s);
  ASSERT_EQ(db.Ask(2, "SELECT count(*) FROM u"), "1 ");
  ASSERT_TRUE(db.Waits(2, "SELECT w FROM t"));
  EXPECT_EQ(db.Ask(1, "COMMIT"), "");
  EXPECT_EQ(db.Await(2), "7 ");
}

/// The sum of the table after a writer has outwaited the locks of an isolated node.
std::string SumAfterAnIsolatedMigration(const std::string& migration, sql::Mutant mutant) {
  const sql::ScopedAssign planted(sql::active_mutant, mutant);
  SessionsOnThreeNodes db(5);
  EXPECT_EQ(db.Ask(1, migration), "");
  auto& nodes = db.cluster().handles();
  db.cluster().sim().Partition({{nodes[NodeId(1)]}, {nodes[NodeId(2)], nodes[NodeId(3)]}});
  EXPECT_EQ(db.Ask(2, "INSERT INTO t VALUES (2, 20)"), "");
  db.cluster().sim().HealAll();
  db.cluster().sim().RunFor(5s);
  EXPECT_EQ(db.Ask(1, "COMMIT").substr(0, 5), mutant == sql::Mutant::kNone ? "40001" : "");
  return db.Ask(3, "SELECT sum(v) FROM t");
}

TEST(TableLocksSim, APartitionLosesNoWrite) {
  const std::string copy = "BEGIN; ALTER TABLE t RENAME TO old; CREATE TABLE t AS TABLE old";
  EXPECT_EQ(SumAfterAnIsolatedMigration(copy, sql::Mutant::kNone), "30 ");
  EXPECT_EQ(SumAfterAnIsolatedMigration("BEGIN; TRUNCATE t", sql::Mutant::kNone), "30 ");
  EXPECT_EQ(SumAfterAnIsolatedMigration(copy, sql::Mutant::kWritersSlipPast), "10 ");
}

}  // namespace
}  // namespace coterie::server

// Tables, partitions, topics and buckets that are confined to data centers.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "placement/range_steps.h"
#include "server/testing/data_center_cluster.h"
#include "server/testing/postgres_client.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;
using testing::DataCenterCluster;
using testing::ExchangeWithPostgres;
using testing::PostgresFrame;

struct SqlOutcome {
  std::string text;  ///< the values, each followed by a space; or the SQLSTATE and the message
  Duration took{};
};

Task<void> RunSqlSession(World* world, int node, const std::vector<std::string>* statements,
                         std::vector<SqlOutcome>* outcomes) {
  const auto stream = co_await testing::ConnectToPostgres(world, node);
  if (stream == nullptr) co_return;
  for (const std::string& statement : *statements) {
    const Instant began = world->Now();
    std::string text =
        co_await ExchangeWithPostgres(stream.get(), PostgresFrame("Q", statement + '\0'));
    outcomes->push_back({std::move(text), world->Now() - began});
  }
}

/// Runs the statements in one new session.
std::vector<SqlOutcome> RunSql(DataCenterCluster& cluster, int node,
                               const std::vector<std::string>& statements) {
  std::vector<SqlOutcome> outcomes;
  cluster.Ask([&](World& world) { return RunSqlSession(&world, node, &statements, &outcomes); });
  outcomes.resize(statements.size(), {.text = "no response"});
  return outcomes;
}

std::string SqlText(DataCenterCluster& cluster, std::string statement) {
  return RunSql(cluster, 1, {std::move(statement)}).front().text;
}

void MustRunSql(DataCenterCluster& cluster, const std::vector<std::string>& statements) {
  const std::vector<SqlOutcome> outcomes = RunSql(cluster, 1, statements);
  for (std::size_t i = 0; i < outcomes.size(); ++i)
    EXPECT_EQ(outcomes[i].text, "") << statements[i];
}

bool AllShardsRest(const placement::ClusterMap& map) {
  const auto rests = [&map](const placement::Shard& shard) {
    return shard.replicas.size() >= 3 && !placement::Moves(shard) &&
           std::ranges::all_of(shard.replicas,
                               [&map](const auto& one) { return map.nodes.contains(one.node); });
  };
  return std::ranges::all_of(map.keyspaces, [&](const auto& one) {
    return one.first == "main" || std::ranges::all_of(one.second.shards, rests);
  });
}

/// Short transactions of each kind, on the partition and the table of one region.
std::vector<std::string> LocalStatements(int region, int id) {
  const std::string row = fmt::format("region = {} AND id = {}", region, id);
  const auto insert = [region](int key) {
    return fmt::format("INSERT INTO account VALUES ({0}, {1}, 'mail{1}', 10)", region, key);
  };
  std::vector<std::string> statements{
      insert(id),
      "SELECT balance FROM account WHERE " + row,
      "UPDATE account SET balance = balance + 1 WHERE " + row,
      fmt::format("SELECT id FROM account WHERE region = {} AND mail = 'mail{}'", region, id),
      fmt::format("SELECT sum(balance) FROM account WHERE region = {}", region),
      fmt::format("INSERT INTO log{} (note) VALUES ('serial')", region)};
  for (const char* const level : {"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"}) {
    const std::string begin = fmt::format("BEGIN ISOLATION LEVEL {}", level);
    const std::string note = fmt::format("INSERT INTO note{} VALUES ('no key')", region);
    statements.insert(statements.end(),
                      {begin, "UPDATE account SET balance = balance - 1 WHERE " + row, insert(++id),
                       "SELECT balance FROM account WHERE " + row + " FOR UPDATE", "COMMIT", begin,
                       insert(++id), "COMMIT", begin, note, "COMMIT"});
  }
  statements.push_back("DELETE FROM account WHERE " + row);
  return statements;
}

// The catalog is replicated over all data centers, so any request for it would take a round trip.
TEST(PlacedTablesSim, LocalTransactionsTakeNoWideAreaRoundTrip) {
  constexpr Duration kRoundTrip = 80ms;
  DataCenterCluster cluster(1, "111222333", kRoundTrip);
  MustRunSql(cluster, {"CREATE TABLE account (region int, id int, mail text, balance int, PRIMARY "
                       "KEY (region, id), UNIQUE (region, mail)) PARTITION BY LIST (region)",
                       "CREATE TABLE everywhere (id int PRIMARY KEY)"});
  for (int region = 1; region <= 3; ++region) {
    const std::string with = fmt::format(" WITH (confine_to = 'dc{}')", region);
    MustRunSql(
        cluster,
        {fmt::format("CREATE TABLE account{0} PARTITION OF account FOR VALUES IN ({0})", region) +
             with,
         fmt::format("CREATE TABLE log{} (id serial PRIMARY KEY, note text)", region) + with,
         fmt::format("CREATE TABLE note{} (note text)", region) + with});
  }
  const auto expect_local = [&](int id) {
    for (int region = 1; region <= 3; ++region) {
      const std::vector<std::string> statements = LocalStatements(region, id);
      const std::vector<SqlOutcome> outcomes = RunSql(cluster, 3 * region, statements);
      EXPECT_EQ(outcomes[1].text, "10 ");
      for (std::size_t i = 0; i < outcomes.size(); ++i) {
        EXPECT_LT(outcomes[i].text.size(), 5U) << statements[i] << ": " << outcomes[i].text;
        EXPECT_LT(outcomes[i].took / 1ms, kRoundTrip / 2ms) << i << ' ' << statements[i];
      }
    }
  };
  for (const int node : {3, 6, 9}) RunSql(cluster, node, {"SELECT 1"});  // reads the catalog
  ASSERT_TRUE(cluster.Await([&] { return AllShardsRest(*cluster.map()); }));
  // That is much longer than a lease lasts without statements in a database without placements.
  cluster.sim().RunFor(10s);
  expect_local(100);
  MustRunSql(cluster, {"ALTER TABLE everywhere ADD COLUMN more int"});
  cluster.sim().RunFor(3s);
  expect_local(200);
  EXPECT_GE(RunSql(cluster, 3, {"INSERT INTO account VALUES (2, 1, 'far', 0)"})[0].took,
            kRoundTrip);
  EXPECT_EQ(SqlText(cluster, "SELECT count(*) FROM account"), "37 ");
}

TEST(PlacedTablesSim, DefinitionsKeepOrRefusePlacements) {
  DataCenterCluster cluster(2, "111222", 0ms);
  const auto state = [&](std::string statement) {
    return SqlText(cluster, std::move(statement)).substr(0, 5);
  };
  const auto options = [&](std::string_view table) {
    return SqlText(cluster, fmt::format("SELECT array_to_string(reloptions, ';') FROM pg_class "
                                        "WHERE relname = '{}'",
                                        table));
  };
  for (const char* const with :
       {"confine_to = 'mars'", "confine_to = 'dc1,'", "confine_to", "leaders_in = 'dc1,dc2'",
        "confine_to = 'dc1', leaders_in = 'dc2'", "toast.confine_to = 'dc1'"}) {
    EXPECT_EQ(state(fmt::format("CREATE TABLE t (a int) WITH ({})", with)), "22023") << with;
  }
  EXPECT_EQ(cluster.map()->Find("postgres")->shards.size(), 1U);

  MustRunSql(cluster,
             {"CREATE TABLE p (k int, v text) PARTITION BY LIST (k) WITH (confine_to = 'dc1')",
              "CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1)",
              "CREATE TABLE p2 PARTITION OF p FOR VALUES IN (2) WITH (leaders_in = 'dc1')",
              "CREATE TABLE loose (k int, v text)", "INSERT INTO p VALUES (1, 'one'), (2, 'two')",
              "INSERT INTO loose VALUES (3, 'three')"});
  EXPECT_EQ(options("p1"), "confine_to=dc1 ");
  EXPECT_EQ(options("p2"), "leaders_in=dc1;confine_to=dc1 ");
  EXPECT_EQ(state("CREATE TABLE p4 PARTITION OF p FOR VALUES IN (4) WITH (confine_to = 'dc2')"),
            "42P17");
  EXPECT_EQ(state("ALTER TABLE p ATTACH PARTITION loose FOR VALUES IN (3)"), "42P17");
  EXPECT_EQ(state("ALTER TABLE p1 SET (confine_to = 'none')"), "42P17");
  EXPECT_EQ(state("ALTER TABLE ONLY p SET (confine_to = 'dc2')"), "42P17");
  EXPECT_EQ(state("ALTER TABLE p SET (confine_to = 'dc2')"), "42P17");  // p2 has its own
  EXPECT_EQ(state("CREATE INDEX ON loose (k) WITH (confine_to = 'dc1')"), "22023");
  MustRunSql(cluster, {"ALTER TABLE p2 RESET (confine_to, leaders_in)",
                       "ALTER TABLE loose SET (confine_to = dc1)",
                       "ALTER TABLE p ATTACH PARTITION loose FOR VALUES IN (3)", "BEGIN",
                       "ALTER TABLE p RESET (confine_to)", "ROLLBACK"});
  EXPECT_EQ(options("p2"), "confine_to=dc1 ");
  MustRunSql(cluster, {"ALTER TABLE p SET (confine_to = 'dc2')",
                       "INSERT INTO p VALUES (1, 'after-' || 'move'), (3, 'after-' || 'move')"});
  EXPECT_EQ(options("loose"), "confine_to=dc2 ");
  EXPECT_EQ(SqlText(cluster, "SELECT v FROM p ORDER BY v"), "after-move after-move one three two ");
  EXPECT_EQ(cluster.DataCentersWith("after-move"), "dc2");

  // Tables with the same placement share its shards.
  const std::size_t shards = cluster.map()->Find("postgres")->shards.size();
  for (int i = 0; i < 12; ++i) {
    MustRunSql(cluster, {fmt::format("CREATE TABLE many{} (a int UNIQUE, b int UNIQUE, c serial) "
                                     "WITH (confine_to = 'dc2')",
                                     i)});
  }
  EXPECT_LE(cluster.map()->Find("postgres")->shards.size(), shards);
}

TEST(PlacedTablesSim, ADrainReleasesThePlacementOfDroppedTables) {
  DataCenterCluster cluster(4, "111222", 0ms);
  constexpr std::uint16_t kAdmin = DataCenterCluster::kAdminPort;
  const auto drain = [&] { return cluster.Call(1, kAdmin, {"POST", "/nodes/n6/drain"}); };
  MustRunSql(
      cluster,
      {"CREATE TABLE gone (id serial PRIMARY KEY, v text) WITH (confine_to = 'dc2')",
       "CREATE TABLE empty (id int) WITH (confine_to = 'dc2')",
       "CREATE TABLE kept (v text) WITH (confine_to = 'dc1')",
       "INSERT INTO gone (v) VALUES ('dropped-' || 'secret')", "ANALYZE gone", "DROP TABLE gone"});
  cluster.Must(1, kAdmin,
               {.method = "POST",
                .path = "/settings",
                .body = R"({"keyspace":"postgres","name":"history","value":"1m"})"});
  const std::string in_use = drain().body;
  EXPECT_TRUE(in_use.contains("for its placement") && !in_use.contains("history")) << in_use;
  MustRunSql(cluster, {"DROP TABLE empty"});
  const std::string in_history = drain().body;
  EXPECT_TRUE(in_history.contains("`history` has passed")) << in_history;

  net::HttpAnswer drained;
  for (int attempt = 0; attempt < 20 && drained.status != 200; ++attempt) {
    cluster.sim().RunFor(20s);
    drained = drain();
  }
  ASSERT_EQ(drained.status, 200) << drained.body;
  ASSERT_TRUE(cluster.Await([&] { return !cluster.map()->nodes.contains(NodeId(6)); }));
  EXPECT_EQ(cluster.DataCentersWith("dropped-secret").find("dc1"), std::string::npos);

  // The placement of the other table holds, and the released one is available again with nodes.
  EXPECT_NE(cluster.Call(1, kAdmin, {"POST", "/nodes/n3/drain"}).status, 200);
  const std::string create = "CREATE TABLE again (v text) WITH (confine_to = 'dc2')";
  EXPECT_TRUE(SqlText(cluster, create).starts_with("22023"));
  cluster.config(NodeId(1)).data_center = "dc2";  // a joining node takes its settings from it
  cluster.Join(NodeId(7));
  cluster.config(NodeId(1)).data_center = "dc1";
  ASSERT_TRUE(cluster.Await([&] { return cluster.servers().contains(NodeId(7)); }));
  cluster.sim().RunFor(3s);
  MustRunSql(cluster, {create, "INSERT INTO again VALUES ('again-' || 'secret')",
                       "INSERT INTO kept VALUES ('kept-' || 'secret')"});
  EXPECT_EQ(cluster.DataCentersWith("again-secret"), "dc2");
  EXPECT_EQ(cluster.DataCentersWith("kept-secret"), "dc1");
}

/// Creates a confined table, and fills it after a pause in the same transaction.
Task<void> CreateSlowly(World* world, std::vector<SqlOutcome>* outcomes) {
  const std::vector<std::string> statements{
      "BEGIN", "CREATE TABLE slow (v text) WITH (confine_to = 'dc2')", "SELECT pg_sleep(20)",
      "INSERT INTO slow VALUES ('slow-' || 'secret')", "COMMIT"};
  co_await RunSqlSession(world, 2, &statements, outcomes);
}

TEST(PlacedTablesSim, ADrainKeepsThePlacementOfATableThatIsBeingCreated) {
  DataCenterCluster cluster(5, "111222", 0ms);
  std::vector<SqlOutcome> outcomes;
  const runtime::NodeHandle creator = cluster.sim().AddNode("creator", "10.0.1.2");
  cluster.sim().Start(creator, [&](World& world) { return CreateSlowly(&world, &outcomes); });
  ASSERT_TRUE(cluster.Await([&] { return outcomes.size() == 2; }));
  const net::HttpAnswer refused =
      cluster.Call(1, DataCenterCluster::kAdminPort, {"POST", "/nodes/n6/drain"});
  EXPECT_TRUE(refused.body.contains("for its placement")) << refused.body;
  ASSERT_EQ(outcomes.size(), 2U);
  ASSERT_TRUE(cluster.Await([&] { return outcomes.size() == 5; }));
  EXPECT_EQ(outcomes.back().text, "");
  EXPECT_EQ(cluster.DataCentersWith("slow-secret"), "dc2");
}

class ConfinedData {
 public:
  explicit ConfinedData(DataCenterCluster& cluster) : cluster_(cluster) {
    // The catalog is not confined, so no definition contains a whole marker.
    MustRunSql(
        cluster,
        {"CREATE TABLE t (id int PRIMARY KEY, v text, big text) WITH (confine_to = 'dc1')",
         "CREATE MATERIALIZED VIEW inlined WITH (inline) AS SELECT id, 'inline-' || v AS w FROM t",
         "TRUNCATE t", "INSERT INTO t SELECT i, 'secret-' || i % 3 FROM generate_series(1, 99) i",
         "CREATE INDEX ON t (('index-' || v))", "ANALYZE t", "CREATE TABLE anywhere (id int)",
         "BEGIN; INSERT INTO anywhere VALUES (1); UPDATE t SET v = v || '+' WHERE id = 6; COMMIT",
         "CREATE MATERIALIZED VIEW m WITH (confine_to = 'dc1') AS SELECT 'view-' || v AS w FROM t",
         "REFRESH MATERIALIZED VIEW m",
         "CREATE TABLE c WITH (confine_to = 'dc1') AS SELECT 'copy-' || v AS w FROM t",
         "ALTER TABLE c ALTER COLUMN w TYPE varchar USING 'rewritten-' || w",
         "UPDATE t SET big = repeat('x', 1100000) || 'large-' || v WHERE id = 3"});
    cluster.Must(1, kAdmin,
                 {.method = "POST",
                  .path = "/streams",
                  .body = R"({"name":"topic","partitions":"2","confine.to":"dc1"})"});
    cluster.Must(8, kS3, {"PUT", "/open"});
    cluster.Must(8, kS3, {"PUT", "/closed", "", {{"x-amz-coterie-confine-to", "dc1"}}});
  }

  /// Through a node in another data center.
  void Write() {
    const std::string round = std::to_string(++rounds_);
    cluster_.Must(8, kAdmin,
                  {.method = "POST",
                   .path = "/streams/topic/records",
                   .body = R"({"records":[{"value":"topic-secret-0"}]})"});
    for (const std::size_t size : {20, 10'000, 100'000}) {
      std::string body = fmt::format("object{}-secret-0", size);
      body.resize(size + 20, '.');
      const std::string path = fmt::format("/closed/{}-{}", size, round);
      cluster_.Must(8, kS3, {.method = "PUT", .path = path, .body = body});
      cluster_.Must(8, kS3, {"PUT", path + "-copy", "", {{"x-amz-copy-source", path}}});
      objects_.emplace_back(path + "-copy", std::move(body));
    }
    EXPECT_EQ(
        RunSql(cluster_, 8, {"INSERT INTO t VALUES (100 + " + round + ", 'secret-0')"})[0].text,
        "");
  }

  void Check() {
    for (const char* const kind : {"inline", "index", "view", "rewritten-copy", "large", "topic",
                                   "object20", "object10000", "object100000"}) {
      EXPECT_EQ(cluster_.DataCentersWith(fmt::format("{}-secret-0", kind)), "dc1") << kind;
    }
    EXPECT_EQ(cluster_.DataCentersWith("secret-"), "dc1");
    for (const auto& [path, body] : objects_) EXPECT_EQ(cluster_.Must(8, kS3, {"GET", path}), body);
    EXPECT_EQ(SqlText(cluster_, "SELECT count(*) FROM t"), fmt::format("{} ", 99 + rounds_));
  }

  static constexpr std::uint16_t kAdmin = DataCenterCluster::kAdminPort;
  static constexpr std::uint16_t kS3 = DataCenterCluster::kS3Port;

 private:
  DataCenterCluster& cluster_;
  std::vector<std::pair<std::string, std::string>> objects_;
  int rounds_ = 0;
};

TEST(PlacedTablesSim, ConfinedDataStaysThroughDrainsAndRepairs) {
  DataCenterCluster cluster(3, "11111223", 0ms);
  ConfinedData data(cluster);
  data.Write();
  data.Check();

  // A copy from another bucket shares no chunk with its source, and keeps no bytes in a row.
  for (const std::size_t size : {10, 100'000}) {
    cluster.Must(8, ConfinedData::kS3,
                 {.method = "PUT", .path = "/open/source", .body = std::string(size, 'o')});
    const auto in_dc1 = [&] {
      std::size_t fragments = 0;
      for (int node = 1; node <= 5; ++node) fragments += cluster.FragmentsOf(node).size();
      return fragments;
    };
    const std::size_t before = in_dc1();
    cluster.Must(
        8, ConfinedData::kS3,
        {"PUT", fmt::format("/closed/in{}", size), "", {{"x-amz-copy-source", "/open/source"}}});
    EXPECT_GE(in_dc1(), before + 3);
  }

  cluster.Must(1, ConfinedData::kAdmin, {"POST", "/nodes/n5/drain"});
  data.Write();
  ASSERT_TRUE(cluster.Await([&] { return !cluster.map()->nodes.contains(NodeId(5)); }));
  data.Check();

  cluster.Kill(NodeId(4));
  cluster.sim().RunFor(10s);
  data.Write();
  cluster.Must(1, ConfinedData::kAdmin, {"DELETE", "/nodes/n4"});
  ASSERT_TRUE(cluster.Await([&] { return AllShardsRest(*cluster.map()); }));
  data.Write();
  data.Check();

  // With too few nodes left, the data stays short of copies.
  cluster.Kill(NodeId(3));
  cluster.sim().RunFor(20s);
  data.Write();
  data.Check();
}

}  // namespace
}  // namespace coterie::server

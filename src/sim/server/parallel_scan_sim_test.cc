// A long SQL scan of one shard, on a whole server.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "server/testing/data_center_cluster.h"
#include "server/testing/postgres_client.h"

namespace coterie::server {
namespace {

runtime::Task<void> AskFirstNode(runtime::World* world, std::string statement, std::string* out) {
  const auto stream = co_await testing::ConnectToPostgres(world, 1);
  if (stream == nullptr) co_return;
  *out = co_await testing::ExchangeWithPostgres(stream.get(),
                                                testing::PostgresFrame("Q", statement + '\0'));
}

TEST(ParallelScanSim, OtherCoresGiveTheSameResultsAndErrors) {
  testing::DataCenterCluster cluster(1, "1", 0s);
  const auto ask = [&](const std::string& statement) {
    std::string text = "no response";
    cluster.Ask([&](runtime::World& world) { return AskFirstNode(&world, statement, &text); });
    cluster.sim().RunFor(1s);  // or the next statement would count as competing with this one
    return text;
  };
  const auto parallel_rows = [&] {
    runtime::World& world = cluster.sim().world(cluster.handles().at(NodeId(1)));
    return world.metrics().counter(Metric::kSqlParallelRows).value();
  };
  ASSERT_EQ(ask("CREATE TABLE t (id int PRIMARY KEY); "
                "INSERT INTO t SELECT generate_series(1, 45000); ANALYZE t"),
            "");
  cluster.sim().RunFor(10s);
  EXPECT_EQ(ask("SELECT id FROM t WHERE id + 0 > 44000 LIMIT 1"), "44001 ");
  EXPECT_EQ(ask("SELECT sum(id::float8) FROM t"), "1012522500 ");
  EXPECT_EQ(parallel_rows(), 0U);
  EXPECT_EQ(ask("SELECT count(*), sum(id) FROM t GROUP BY id % 2 ORDER BY 2"),
            "22500 506250000 22500 506272500 ");
  EXPECT_GT(parallel_rows(), 20'000U);
  EXPECT_EQ(ask("SELECT id FROM t WHERE id % 10000 = 0 ORDER BY id"), "10000 20000 30000 40000 ");
  EXPECT_TRUE(ask("SELECT sum(1 / (id - 40000)) FROM t").contains("22012"));
  EXPECT_EQ(ask("BEGIN; DELETE FROM t WHERE id = 40000; SELECT count(1 / (id - 40000)) FROM t"),
            "44999 ");
}

}  // namespace
}  // namespace coterie::server

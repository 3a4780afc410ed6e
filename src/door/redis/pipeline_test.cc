#include "service/redis/pipeline.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "door/redis/testing/raft_door.h"
#include "model/kv/redis_model.h"

namespace coterie::door::redis {
namespace {

class PipelineTest : public RaftDoorTest {
 protected:
  PipelineTest() {
    node.Apply(kv::EncodeSwitchToRedisModel());
    Start(1);
    client = Connect(1, "2");
  }

  /// Sends the lines in one write, and returns all that comes back.
  std::string Send(std::string lines) {
    client->Tell(std::move(lines));
    return std::exchange(client->input(), {});
  }
  static std::string Times(int count, std::string_view text) {
    std::string all;
    for (int i = 0; i < count; ++i) all += text;
    return all;
  }

  std::unique_ptr<Client> client;
};

TEST_F(PipelineTest, WritesShareOneEntryAndReadsOneBarrier) {
  node.proposed.clear();
  EXPECT_EQ(Send("SET a 1\nHSET h f v\nGET a\nSET a 2\nSET \"\" e\n"),
            "+OK\r\n:1\r\n$1\r\n1\r\n+OK\r\n+OK\r\n");
  EXPECT_EQ(node.proposed.size(), 1U);
  const int barriers = node.barriers;
  EXPECT_EQ(Send("GET a\nGET none\nHGET h f\nMGET a none\nMGET a h\nGET \"\"\n"),
            "$1\r\n2\r\n$-1\r\n$1\r\nv\r\n" + Times(2, "*2\r\n$1\r\n2\r\n$-1\r\n") + "$1\r\ne\r\n");
  EXPECT_EQ(node.barriers, barriers + 1);
  EXPECT_EQ(node.proposed.size(), 1U);
}

TEST_F(PipelineTest, ReadsSeeOnlyCommittedWrites) {
  Send("SET a 1\nHSET h f 1\n");
  const auto writer = Connect();
  node.hold_proposals = true;
  writer->Tell("SET a 2\nHSET h f 2\nSET b 2\n");
  EXPECT_EQ(Send("GET a\nHGET h f\nGET b\n"), "$1\r\n1\r\n$1\r\n1\r\n$-1\r\n");
  EXPECT_EQ(writer->input(), "");
  node.Release();
  writer->Run();
  EXPECT_EQ(Send("GET a\nHGET h f\nGET b\n"), Times(3, "$1\r\n2\r\n"));
}

TEST_F(PipelineTest, AFailedBarrierFailsEveryRead) {
  Send("SET a 1\n");
  node.barrier_error = Error{ErrorCode::kNoLeader, Outcome::kNotApplied, ""};
  client->Tell("GET a\nSTRLEN a\n");
  EXPECT_TRUE(client->Take().starts_with("-CLUSTERDOWN"));
  EXPECT_TRUE(client->Take().starts_with("-CLUSTERDOWN"));
  EXPECT_EQ(client->Take(), "(none)");
}

TEST_F(PipelineTest, AnExpiredKeyIsMissingOnlyOnceItsRemovalCommits) {
  Send("SET a 1\nSET gone 2 PX 50\n");
  node.hold_proposals = true;
  client->Run(100ms);
  EXPECT_FALSE(Send("GET a\nGET gone\nGET a\n").contains("$-1"));
  node.Release();
  client->Run();
  EXPECT_EQ(client->input(), "$1\r\n1\r\n$-1\r\n$1\r\n1\r\n");
}

TEST_F(PipelineTest, RepliesBeyondItsBufferKeepTheirOrder) {
  const std::string value(10'000, 'v');
  Send("SET a 1\nSET long " + value + "\n");
  const std::string pair = "$10000\r\n" + value + "\r\n$1\r\n1\r\n";
  EXPECT_TRUE(Send(Times(60, "GET long\nGET a\n")) == Times(60, pair));
  EXPECT_TRUE(Send("SET a 1\n" + Times(60, "GET long\nGET a\n")) == "+OK\r\n" + Times(60, pair));
}

TEST_F(PipelineTest, CountsHitsMissesAndErrors) {
  Send("SET a 1\n");
  Send("GET a\nGET none\nGET a\n");
  const std::string stats = Send("INFO stats\n");
  EXPECT_TRUE(stats.contains("keyspace_hits:2\r")) << stats;
  EXPECT_TRUE(stats.contains("keyspace_misses:1\r")) << stats;
  Send("GET a\nHGET a f\n");
  EXPECT_TRUE(Send("INFO errorstats\n").contains("errorstat_WRONGTYPE:count=1\r"));
  EXPECT_TRUE(Send("INFO commandstats\n").contains("cmdstat_get:calls=4,"));
}

TEST_F(PipelineTest, DrawnPipelinesReplyAsSingleCommandsDo) {
  const std::vector<std::string> lines = {"GET a",
                                          "GET b",
                                          "MGET a b",
                                          "HGET b f",
                                          "STRLEN a",
                                          "SET a 1",
                                          "SET b x",
                                          "INCR a",
                                          "MSET a 2 a 3",
                                          "SET a 4 EX 9999",
                                          "PERSIST a",
                                          "HSET b f v",
                                          "DEL a b",
                                          "GET",
                                          "NOSUCH",
                                          "PING",
                                          "MULTI\nINCR a\nEXEC",
                                          "CLIENT REPLY SKIP\nGET a",
                                          "EVAL return(1) 0",
                                          "DBSIZE",
                                          "SET a " + std::string(17'000, 'x')};
  for (std::size_t round = 0; round < 200; ++round) {
    const std::size_t choices = 1 + (round % lines.size());
    std::string together;
    std::string expected;
    Send("DEL b\nSET a 0\n");
    for (int i = 0; i < 8; ++i) {
      const std::string line = lines[world.random().Next() % choices] + "\n";
      together += line;
      expected += Send(line);
    }
    Send("DEL b\nSET a 0\n");
    ASSERT_EQ(Send(together), expected) << together;
  }
}

// The other client's write arrives later, so the last GET sees it only if the pipeline has yielded.
TEST_F(PipelineTest, OthersRunDuringADeepOrExpensivePipeline) {
  std::string members;
  for (int i = 0; i < 900; ++i) members += fmt::format(" member-{}", i);
  Send("SADD s" + members + "\nSADD same" + members + "\n");
  Send("SETBIT bits 8000000 1\n");
  const auto other = Connect();
  for (const std::string& work :
       {Times(2'000, "GET a\n"), Times(30, "SDIFF s same\n"), Times(30, "BITCOUNT bits\n"),
        Times(30, "EVAL 'for i = 1, 300000 do end' 0\n"), Times(30, "INCR n\nBITCOUNT bits\n")}) {
    Send("SET a 1\n");
    client->Post("GET a\n" + work + "GET a\n");
    EXPECT_EQ(other->Ask("SET a 2"), "+OK");
    EXPECT_TRUE(client->input().starts_with("$1\r\n1\r\n"));
    EXPECT_TRUE(client->input().ends_with("$1\r\n2\r\n")) << work.substr(0, 20);
  }
}

TEST(PipelineBufferTest, ArgumentsSurviveGrowth) {
  Pipeline pipeline;
  for (std::size_t i = 0; i < 100; ++i) {
    const std::string key(i, 'k');
    pipeline.Add(RowOf(CommandId::kGet), std::vector<std::string_view>{"GET", key});
  }
  for (std::size_t i = 0; i < 100; ++i) EXPECT_EQ(pipeline.words(i)[1], std::string(i, 'k'));
}

TEST(PipelineBufferTest, OneThatIsStillQueuedIsNotReused) {
  PipelinePool pool;
  const std::shared_ptr<Pipeline> queued = pool.Acquire();
  pool.Release(queued);
  EXPECT_NE(pool.Acquire(), queued);
}

}  // namespace
}  // namespace coterie::door::redis

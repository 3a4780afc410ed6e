// Connections that live on several lanes: as on one, seen from outside.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Stream;
using runtime::Task;
using runtime::World;
using testing::Cluster;

constexpr std::string_view kEnd = "$3\r\nend\r\n";

/// One connection to node 1, which says something and hears the answer before it goes on.
class Client {
 public:
  Task<bool> Connect(World* world) {
    auto stream = co_await world->network().Connect({"10.0.0.1", 6379}, 1s);
    if (stream) stream_ = std::move(*stream);
    co_return stream_ != nullptr;
  }
  /// The replies to `lines`; what came before the connection ended, if it has.
  Task<std::string> Ask(std::string lines) {
    Status written = co_await stream_->Write(lines + "ECHO end\r\n");
    std::string replies;
    while (written && !replies.ends_with(kEnd)) {
      const std::string more = co_await Hear();
      if (more.empty()) co_return replies;
      replies += more;
    }
    co_return replies.substr(0, replies.size() - kEnd.size());
  }
  /// "": it has ended.
  Task<std::string> Hear() {
    char buffer[4096];
    auto read = co_await stream_->Read(buffer);
    co_return read ? std::string(buffer, *read) : std::string();
  }
  /// Until it lives where it will.
  Task<void> Settle(std::string lines = "SELECT 5\r\n") {
    for (int i = 0; i < 8; ++i) {
      co_await Ask(std::move(lines));
      lines = "GET settling\r\n";
    }
  }

 private:
  std::unique_ptr<Stream> stream_;
};

class LaneClientsTest : public ::testing::Test {
 protected:
  static Task<void> Create(node::Control* control, Instant deadline, Status* out) {
    keyspace::Promise promise;
    promise.name = "cart";
    promise.replication = keyspace::Replication::kLeaderless;
    promise.replicas = 1;
    promise.write = 1;
    promise.shards = 16;
    promise.redis_database = 5;
    *out = co_await control->CreateKeyspace(std::move(promise), deadline);
  }
  void Begin(std::uint32_t reactors) {
    cluster = std::make_unique<Cluster>(
        83, 1, [&](node::NodeConfig& config) { config.reactors = reactors; });
    cluster->StartAll();
    node::Control& control = cluster->servers().at(cluster->AwaitLeader())->node().control();
    Status made = Fail(ErrorCode::kIo, "not run");
    cluster->Ask([&](World& world) { return Create(&control, world.Now() + 10s, &made); });
    ASSERT_TRUE(made) << Describe(made.error());
    cluster->sim().RunFor(2s);
  }
  std::unique_ptr<Cluster> cluster;
};

std::string FieldOf(const std::string& line, const std::string& name) {
  const std::size_t at = line.find(name + "=");
  if (at == std::string::npos) return "";
  const std::size_t begin = at + name.size() + 1;
  return line.substr(begin, line.find_first_of(" \r\n", begin) - begin);
}

// What operators see and do is about all connections, wherever they live.
Task<void> Operate(World* world) {
  Client clients[4];
  Client other;
  EXPECT_TRUE(co_await other.Connect(world));
  for (Client& client : clients) {
    EXPECT_TRUE(co_await client.Connect(world));
    co_await client.Settle();
  }
  const std::string list = co_await other.Ask("CLIENT LIST\r\n");
  for (const char* lane : {" lane=0", " lane=1", " lane=2"}) {
    EXPECT_NE(list.find(lane), std::string::npos) << list;
  }
  EXPECT_NE(list.find("cmd=echo"), std::string::npos) << list;
  Client* away = nullptr;
  std::string id;
  for (Client& client : clients) {
    const std::string said = co_await client.Ask("CLIENT ID\r\n");
    const std::string number = said.substr(1, said.size() - 3);
    co_await client.Settle("GET a\r\n");
    co_await client.Settle("GET a\r\n");  // who comes back waits for longer
    const std::string line = co_await other.Ask("CLIENT LIST ID " + number + "\r\n");
    if (FieldOf(line, "lane") == "0") continue;
    away = &client;
    id = number;
  }
  EXPECT_NE(away, nullptr);
  if (away == nullptr) co_return;

  // What it was answered is counted by then, what others were a moment later.
  const std::string before = co_await other.Ask("CONFIG RESETSTAT\r\nINFO commandstats\r\n");
  co_await away->Ask("SET a 1\r\nSET b 2\r\nGET a\r\nHGET a f\r\n");
  co_await runtime::Sleep(world->executor(), 300ms);
  const std::string after = co_await other.Ask("INFO commandstats\r\nINFO errorstats\r\n");
  EXPECT_NE(after.find("cmdstat_set:calls=2"), std::string::npos) << after;
  EXPECT_NE(after.find("errorstat_WRONGTYPE:count=1"), std::string::npos) << after;

  // Nobody's command is missed, and a pause holds everybody.
  Client monitor;
  EXPECT_TRUE(co_await monitor.Connect(world));
  EXPECT_EQ(co_await monitor.Ask("MONITOR\r\n"), "+OK\r\n");
  EXPECT_EQ(co_await away->Ask("SET seen 1\r\n"), "+OK\r\n");
  std::string seen;
  while (seen.find("\"end\"") == std::string::npos) seen += co_await monitor.Hear();
  EXPECT_NE(seen.find("\"SET\" \"seen\" \"1\""), std::string::npos) << seen;
  co_await monitor.Ask("RESET\r\n");
  co_await away->Settle("GET a\r\n");
  co_await away->Settle("GET a\r\n");
  co_await away->Settle("GET a\r\n");
  const std::string line = co_await other.Ask("CLIENT LIST ID " + id + "\r\n");
  EXPECT_NE(FieldOf(line, "lane"), "0") << line;
  EXPECT_EQ(co_await other.Ask("CLIENT PAUSE 3000 WRITE\r\n"), "+OK\r\n");
  const Instant paused = world->Now();
  EXPECT_EQ(co_await away->Ask("SET a 2\r\n"), "+OK\r\n");
  EXPECT_GE(world->Now() - paused, 2900ms);

  // It may do anything else, too, and is ended like any other.
  co_await away->Settle("GET a\r\n");
  EXPECT_EQ(co_await away->Ask("SELECT 1\r\nSET a raft\r\nLPUSH l 1\r\n"), "+OK\r\n+OK\r\n:1\r\n");
  EXPECT_EQ(co_await away->Ask("GET a\r\nSELECT 5\r\nGET a\r\n"),
            "$4\r\nraft\r\n+OK\r\n$1\r\n2\r\n");
  for (int i = 0; i < 20; ++i) co_await away->Settle("GET a\r\n");
  EXPECT_NE(FieldOf(co_await other.Ask("CLIENT LIST ID " + id + "\r\n"), "lane"), "0");
  EXPECT_EQ(co_await other.Ask("CLIENT KILL ID " + id + "\r\n"), ":1\r\n");
  EXPECT_EQ(co_await away->Hear(), "");
  EXPECT_EQ(co_await other.Ask("CLIENT LIST ID " + id + "\r\n"), "$0\r\n\r\n");
}

TEST_F(LaneClientsTest, OperatorsSeeAndHoldThemAll) {
  Begin(3);
  cluster->Ask([](World& world) { return Operate(&world); });
}

/// A command, whose answer is a matter of what was sent before.
std::string AnyCommand(Random& random) {
  const auto key = [&] { return "k" + std::to_string(random.Below(30)); };
  const std::string value = std::to_string(random.Below(1000));
  switch (random.Below(16)) {
    case 0:
      return "MGET " + key() + " " + key() + " " + key();
    case 1:
      return "DEL " + key() + " " + key();
    case 2:
      return "INCR n" + key();
    case 3:
      return "HGET " + key() + " f";
    case 4:
      return "PING " + value;
    case 5:
      return random.Below(4) == 0 ? "CLIENT GETNAME" : "STRLEN " + key();
    case 6:
      return random.Below(4) == 0 ? "DBSIZE" : "EXISTS " + key();
    case 7:
      return random.Below(4) == 0 ? "NONSENSE " + value : "TYPE " + key();
    case 8:
      if (random.Below(8) != 0) return "GET " + key();
      return "*3\r\n$3\r\nSET\r\n$2\r\nk1\r\n$300000\r\n" + std::string(300'000, 'x');
    case 9:
      return "MSET " + key() + " " + value + " " + key() + " " + value;
    case 10:
    case 11:
    case 12:
      return "SET " + key() + " " + value;
    default:
      return "GET " + key();
  }
}

/// Pipelines of many lengths by several connections in turns.
Task<void> Converse(World* world, std::uint64_t seed, std::vector<std::string>* heard) {
  Random random(seed);
  Client clients[3];
  for (Client& client : clients) {
    EXPECT_TRUE(co_await client.Connect(world));
    co_await client.Settle();
  }
  for (int i = 0; i < 400; ++i) {
    std::string lines;
    for (std::uint64_t n = random.Below(3) == 0 ? random.Below(40) : 1; n > 0; --n) {
      lines += AnyCommand(random) + "\r\n";
    }
    heard->push_back(co_await clients[random.Below(3)].Ask(std::move(lines)));
  }
}

// Every reply is what a node with one reactor would have given.
TEST_F(LaneClientsTest, TheyAreAnsweredAsOnOneLane) {
  for (const std::uint64_t seed : {1u, 2u, 3u}) {
    std::vector<std::string> expected;
    std::vector<std::string> heard;
    Begin(1);
    cluster->Ask([&](World& world) { return Converse(&world, seed, &expected); });
    Begin(3);
    cluster->Ask([&](World& world) { return Converse(&world, seed, &heard); });
    ASSERT_EQ(heard.size(), expected.size());
    for (std::size_t i = 0; i < heard.size(); ++i) {
      ASSERT_TRUE(heard[i] == expected[i])
          << "seed " << seed << ", pipeline " << i << ": " << heard[i].substr(0, 1000)
          << "\ninstead of " << expected[i].substr(0, 1000);
    }
  }
}

}  // namespace
}  // namespace coterie::server

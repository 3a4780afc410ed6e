// Whole processes in the simulated world, asked through their real doors.

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <tuple>

#include "door/common/doors.h"
#include "etcd/rpc.pb.h"
#include "net/http.h"
#include "node/host/transport.h"
#include "node/kind/kv_keyspace.h"
#include "node/ordered/raft_replica.h"
#include "node/testing/log_damage.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;
using testing::AskRedis;
using testing::Cluster;
using testing::PutOne;

Task<void> Create(node::Node* node, keyspace::Promise promise) {
  const Status made =
      co_await node->control().CreateKeyspace(std::move(promise), node->world().Now() + 20s);
  EXPECT_TRUE(made.has_value()) << (made ? "" : Describe(made.error()));
}

Task<void> GetOne(World* world, std::string host, std::string key, std::string* out) {
  auto channel = co_await net::GrpcChannel::Connect(*world, {host, 2379}, 1s);
  if (!channel) co_return;
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  auto reply = co_await (*channel)->Unary("/etcdserverpb.KV/Range", request.SerializeAsString(),
                                          world->Now() + 5s);
  if (!reply) {
    *out = "error: " + reply.error().message;
    co_return;
  }
  etcdserverpb::RangeResponse response;
  response.ParseFromString(*reply);
  *out = response.kvs_size() == 0 ? "(none)" : response.kvs(0).value();
}

// Three nodes elect a leader; a put through any node is read through any other.
TEST(ServerSim, ThreeNodesElectALeaderAndServe) {
  Cluster cluster(1, 3);
  cluster.StartAll();
  cluster.AwaitLeader();
  for (int i = 1; i <= 3; ++i) {
    Status put = Fail(ErrorCode::kIo, "not run");
    const std::string value = "v" + std::to_string(i);
    const std::string host = "10.0.0." + std::to_string(i);
    cluster.Ask([&](World& world) { return PutOne(&world, host, "k", value, &put); });
    ASSERT_TRUE(put) << put.error().message;
    for (int j = 1; j <= 3; ++j) {
      std::string got;
      cluster.Ask(
          [&](World& world) { return GetOne(&world, "10.0.0." + std::to_string(j), "k", &got); });
      EXPECT_EQ(got, value);
    }
  }
}

// The leader's machine dies; the others go on and have what it acknowledged; it comes back and has
// it too.
TEST(ServerSim, KilledLeaderLosesNothing) {
  Cluster cluster(2, 3);
  cluster.StartAll();
  const NodeId first = cluster.AwaitLeader();
  Status put = Fail(ErrorCode::kIo, "not run");
  cluster.Ask([&](World& world) {
    return PutOne(&world, "10.0.0." + std::to_string(first.value), "k", "kept", &put);
  });
  ASSERT_TRUE(put) << put.error().message;
  cluster.Kill(first);
  const NodeId second = cluster.AwaitLeader();
  EXPECT_NE(first, second);
  std::string got;
  cluster.Ask([&](World& world) {
    return GetOne(&world, "10.0.0." + std::to_string(second.value), "k", &got);
  });
  EXPECT_EQ(got, "kept");
  cluster.Start(first);
  cluster.sim().RunFor(3s);
  cluster.Ask([&](World& world) {
    return GetOne(&world, "10.0.0." + std::to_string(first.value), "k", &got);
  });
  EXPECT_EQ(got, "kept");
}

// A put that is on its way to a leader which is cut off at that moment is neither lost nor left to
// its deadline: the next leader's first entry proves that it did not happen, and it is sent again.
TEST(ServerSim, PutOnItsWayToALostLeaderIsSentAgain) {
  for (const std::uint64_t seed : {4, 5, 6}) {
    Cluster cluster(seed, 3);
    cluster.StartAll();
    const NodeId leader = cluster.AwaitLeader();
    cluster.sim().RunFor(1s);
    const NodeId follower(leader.value % 3 + 1);
    for (auto& [id, server] : cluster.servers()) {
      for (const auto& [other, handle] : cluster.handles()) {
        if (id == other || (id != leader && other != leader)) continue;
        server->node().transport().SetFault(other, {.cut = true});
      }
    }
    Status put = Fail(ErrorCode::kIo, "not run");
    cluster.Ask([&](World& world) {
      return PutOne(&world, "10.0.0." + std::to_string(follower.value), "k", "sent", &put);
    });
    EXPECT_TRUE(put) << seed << ": " << put.error().message;
    EXPECT_NE(cluster.Leader(), NodeId());
    std::string got;
    cluster.Ask([&](World& world) {
      return GetOne(&world, "10.0.0." + std::to_string(follower.value), "k", &got);
    });
    EXPECT_EQ(got, "sent");
  }
}

Task<void> PutMany(World* world, std::string host, int count, int* acknowledged) {
  auto channel = co_await net::GrpcChannel::Connect(*world, {host, 2379}, 1s);
  if (!channel) co_return;
  for (int i = 0; i < count; ++i) {
    etcdserverpb::PutRequest request;
    request.set_key("key" + std::to_string(i));
    request.set_value(std::string(100, 'x') + std::to_string(i));
    auto reply = co_await (*channel)->Unary("/etcdserverpb.KV/Put", request.SerializeAsString(),
                                            world->Now() + 5s);
    if (reply) ++*acknowledged;
  }
}

// A node that was away while the log was cut comes back by a snapshot, and then serves what it
// missed.
TEST(ServerSim, LaggardCatchesUpBySnapshot) {
  Cluster cluster(3, 3);
  cluster.StartAll();
  const NodeId leader = cluster.AwaitLeader();
  const NodeId away(leader.value % 3 + 1);
  cluster.sim().RunFor(1s);
  cluster.Kill(away);
  int acknowledged = 0;
  cluster.Ask([&](World& world) {
    return PutMany(&world, "10.0.0." + std::to_string(leader.value), 600, &acknowledged);
  });
  EXPECT_EQ(acknowledged, 600);
  const std::uint64_t cut = cluster.servers()[leader]
                                ->node()
                                .raft_replica(node::kMainShard)
                                ->core()
                                .compacted_index()
                                .value;
  EXPECT_GT(cut, 100U);
  cluster.Start(away);
  const bool caught_up = cluster.sim().RunUntil(
      [&] {
        const auto found = cluster.servers().find(away);
        return found != cluster.servers().end() &&
               found->second->node().kv(node::kMainShard)->store().revision() >= 601;
      },
      30s);
  ASSERT_TRUE(caught_up);
  std::string got;
  cluster.Ask([&](World& world) {
    return GetOne(&world, "10.0.0." + std::to_string(away.value), "key0", &got);
  });
  EXPECT_EQ(got, std::string(100, 'x') + "0");
  // And it survives a restart from what it installed.
  cluster.Kill(away);
  cluster.Start(away);
  cluster.sim().RunFor(3s);
  cluster.Ask([&](World& world) {
    return GetOne(&world, "10.0.0." + std::to_string(away.value), "key599", &got);
  });
  EXPECT_EQ(got, std::string(100, 'x') + "599");
}

Task<void> ListMembers(World* world, std::string host, std::vector<std::string>* out) {
  auto channel = co_await net::GrpcChannel::Connect(*world, {host, 2379}, 1s);
  if (!channel) co_return;
  etcdserverpb::MemberListRequest request;
  auto reply = co_await (*channel)->Unary("/etcdserverpb.Cluster/MemberList",
                                          request.SerializeAsString(), world->Now() + 5s);
  if (!reply) co_return;
  etcdserverpb::MemberListResponse response;
  response.ParseFromString(*reply);
  out->clear();
  for (const auto& member : response.members()) {
    out->push_back(member.name() + " " + member.peerurls(0) + " " + member.clienturls(0) +
                   (member.islearner() ? " learner" : ""));
  }
}

// A machine that joins is listed to etcd clients by every node, votes in the end, and serves what
// was there before it.
TEST(ServerSim, JoinedNodeIsListedAndServes) {
  Cluster cluster(7, 3);
  cluster.StartAll();
  const NodeId leader = cluster.AwaitLeader();
  int acknowledged = 0;
  cluster.Ask([&](World& world) {
    return PutMany(&world, "10.0.0." + std::to_string(leader.value), 300, &acknowledged);
  });
  EXPECT_EQ(acknowledged, 300);
  cluster.Join(NodeId(4));
  const bool votes = cluster.sim().RunUntil(
      [&] {
        const auto found = cluster.servers().find(NodeId(4));
        if (found == cluster.servers().end()) return false;
        const auto& voters =
            found->second->node().raft_replica(node::kMainShard)->core().configuration().voters;
        return voters.size() == 4;
      },
      60s);
  ASSERT_TRUE(votes);
  for (const std::string host : {"10.0.0.1", "10.0.0.4"}) {
    std::vector<std::string> members;
    cluster.Ask([&](World& world) { return ListMembers(&world, host, &members); });
    ASSERT_EQ(members.size(), 4U);
    EXPECT_EQ(members[3], "n4 http://10.0.0.4:7071 http://10.0.0.4:2379");
  }
  std::string got;
  cluster.Ask([&](World& world) { return GetOne(&world, "10.0.0.4", "key0", &got); });
  EXPECT_EQ(got, std::string(100, 'x') + "0");
  Status put = Fail(ErrorCode::kIo, "not run");
  cluster.Ask([&](World& world) { return PutOne(&world, "10.0.0.4", "k", "joined", &put); });
  ASSERT_TRUE(put) << put.error().message;
  cluster.Ask([&](World& world) { return GetOne(&world, "10.0.0.2", "k", &got); });
  EXPECT_EQ(got, "joined");
}

Task<void> CreateKeyspace(Server* server, keyspace::Promise promise, Status* out) {
  const Instant deadline = server->node().world().Now() + 5s;
  *out = co_await server->node().control().CreateKeyspace(std::move(promise), deadline);
}

// Of four nodes each serves conditional commands of an lww keyspace with three replicas, whichever
// of them hold the key: of all who set a key if it is absent one does.
TEST(ServerSim, ConditionalCommandsAtEveryNode) {
  Cluster cluster(8, 4);
  cluster.StartAll();
  cluster.AwaitLeader();
  cluster.sim().RunFor(1s);
  Status created = Fail(ErrorCode::kIo, "not run");
  Server* const first = cluster.servers().at(NodeId(1));
  cluster.Ask([&](World&) {
    return CreateKeyspace(first,
                          {.name = "session",
                           .replication = keyspace::Replication::kLeaderless,
                           .replicas = 3,
                           .read = 2,
                           .write = 2,
                           .conflict = keyspace::Conflict::kLww,
                           .durability = keyspace::Durability::kQuorumFsync,
                           .shards = 16,
                           .redis_database = 5},
                          &created);
  });
  ASSERT_TRUE(created) << Describe(created.error());
  cluster.sim().RunFor(2s);
  const auto ask = [&](int node, const std::string& lines) {
    std::string reply;
    cluster.Ask([&](World& world) {
      return AskRedis(&world, "10.0.0." + std::to_string(node), "SELECT 5\r\n" + lines, &reply);
    });
    if (!reply.starts_with("+OK\r\n") || !reply.ends_with("+OK\r\n")) return "broken: " + reply;
    return reply.substr(5, reply.size() - 10);
  };
  for (int key = 0; key < 12; ++key) {
    const std::string name = "k" + std::to_string(key);
    for (int node = 1; node <= 4; ++node) {
      const int at = (node + key) % 4 + 1;
      EXPECT_EQ(ask(at, "SETNX " + name + " v\r\n"), node == 1 ? ":1\r\n" : ":0\r\n");
    }
    EXPECT_EQ(ask(key % 4 + 1, "GETDEL " + name + "\r\nGETDEL " + name + "\r\n"),
              "$1\r\nv\r\n$-1\r\n");
  }
  // A hash is no string: it is there, it is not read as one, and it stays, at every node.
  const std::string wrong =
      "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n";
  for (int node = 1; node <= 4; ++node) {
    const std::string h = "h" + std::to_string(node);
    EXPECT_EQ(ask(1, "HSET " + h + " f v\r\n"), ":1\r\n");
    EXPECT_EQ(ask(node, "SETNX " + h + " x\r\nSET " + h + " x NX\r\n"), ":0\r\n$-1\r\n");
    EXPECT_EQ(ask(node, "GETSET " + h + " x\r\nGETDEL " + h + "\r\n"), wrong + wrong);
    EXPECT_EQ(ask(node, "SET " + h + " x GET\r\nSET " + h + " x XX GET\r\n"), wrong + wrong);
    EXPECT_EQ(ask(node, "HGET " + h + " f\r\nSET " + h + " s XX EX 100\r\nGET " + h + "\r\n"),
              "$1\r\nv\r\n+OK\r\n$1\r\ns\r\n");
    EXPECT_EQ(ask(node, "SETNX " + h + " v\r\nGETDEL " + h + "\r\n"), ":0\r\n$1\r\ns\r\n");
  }
}

/// One client machine that holds more connections than a node takes.
struct Crowd {
  std::vector<std::unique_ptr<runtime::Stream>> streams;
  bool gathered = false;
  bool go_on = false;
  bool done = false;
  std::string refused;  // what the last of them was told
  std::string served;   // what the first of them was told, after that
  Status full = Ok();   // a put at the etcd door meanwhile
  Status freed = Fail(ErrorCode::kIo, "not run");
  std::string admitted;  // what a new one was told when some had gone
};

Task<std::string> Told(runtime::Stream* stream, std::string words) {
  if (!words.empty()) {
    Status written = co_await stream->Write(std::move(words));
    if (!written) co_return "closed";
  }
  std::string line;
  while (!line.ends_with('\n')) {
    char bytes[256];
    auto got = co_await stream->Read(bytes);
    if (!got || *got == 0) co_return "closed";
    line.append(bytes, *got);
  }
  co_return line;
}

Task<void> BeCrowd(World* world, std::string host, std::size_t size, Crowd* crowd) {
  for (std::size_t i = 0; i < size; ++i) {
    auto stream = co_await world->network().Connect({host, 6379}, 1s);
    if (stream) crowd->streams.push_back(std::move(*stream));
  }
  crowd->gathered = true;
  {
    // Of many that come at once some are told and the rest turned away; one alone is told.
    co_await runtime::Sleep(world->executor(), 5s);
    auto late = co_await world->network().Connect({host, 6379}, 1s);
    if (late) crowd->refused = co_await Told(late->get(), "");
  }
  while (!crowd->go_on) co_await runtime::Sleep(world->executor(), 100ms);
  crowd->served = co_await Told(crowd->streams.front().get(), "PING\r\n");
  co_await PutOne(world, host, "k", "v", &crowd->full);
  crowd->streams.resize(100);
  co_await runtime::Sleep(world->executor(), 1s);
  auto stream = co_await world->network().Connect({host, 6379}, 1s);
  if (stream) crowd->admitted = co_await Told(stream->get(), "PING\r\n");
  co_await PutOne(world, host, "k", "v", &crowd->freed);
  crowd->streams.clear();
  crowd->done = true;
}

// More clients than a node has descriptors for: those beyond are told so, the others and the peers
// are served, and once some have gone new ones are.
TEST(ServerSim, IdleClientsDoNotTakeThePeersDescriptors) {
  Cluster cluster(21, 3);
  const NodeId crowded(1);
  cluster.sim().SetDescriptors(cluster.handles()[crowded], 600);
  cluster.StartAll();
  cluster.AwaitLeader();
  cluster.sim().RunFor(2s);
  Crowd crowd;
  cluster.sim().Start(cluster.client(),
                      [&](World& world) { return BeCrowd(&world, "10.0.0.1", 700, &crowd); });
  ASSERT_TRUE(cluster.sim().RunUntil([&] { return crowd.gathered; }, 120s));
  World& world = cluster.sim().world(cluster.handles()[crowded]);
  EXPECT_TRUE(world.conditions().Holds(ConditionKind::kDescriptors));
  EXPECT_EQ(world.connections().clients(), world.connections().max());
  for (const NodeId other : {NodeId(2), NodeId(3)}) {
    cluster.Kill(other);
    cluster.Start(other);
    const auto met = [&] {
      const auto& servers = cluster.servers();
      return servers.contains(other) && servers.at(crowded)->node().transport().connected(other) &&
             servers.at(other)->node().transport().connected(crowded);
    };
    EXPECT_TRUE(cluster.sim().RunUntil(met, 60s)) << other.value;
  }
  crowd.go_on = true;
  ASSERT_TRUE(cluster.sim().RunUntil([&] { return crowd.done; }, 120s));
  EXPECT_EQ(crowd.refused, "-ERR max number of clients reached\r\n");
  EXPECT_EQ(crowd.served, "+PONG\r\n");
  ASSERT_FALSE(crowd.full);
  EXPECT_NE(crowd.full.error().message.find("COT-3006"), std::string::npos)
      << crowd.full.error().message;
  EXPECT_EQ(crowd.admitted, "+PONG\r\n");
  EXPECT_TRUE(crowd.freed) << crowd.freed.error().message;
  EXPECT_FALSE(world.conditions().Holds(ConditionKind::kDescriptors));
  cluster.sim().Kill(cluster.client(), runtime::Death::kProcess);
}

Task<void> AskAtOnce(World* world, std::size_t size, std::vector<std::string>* answers) {
  std::vector<std::unique_ptr<runtime::Stream>> streams;
  for (std::size_t i = 0; i < size; ++i) {
    auto stream = co_await world->network().Connect({"10.0.0.1", 7070}, 1s);
    if (stream) streams.push_back(std::move(*stream));
  }
  for (const auto& stream : streams) {
    std::string answer = co_await Told(stream.get(), "GET /healthz HTTP/1.1\r\nhost: n1\r\n\r\n");
    answers->push_back(std::move(answer));
  }
}

// Sagas, events and transactions are asked for there, by as many programs as at any door.
TEST(ServerSim, TheAdminPortTakesMoreThanItKeepsForOperators) {
  constexpr std::size_t kPrograms = 4 * runtime::Connections::kOperatorsMax;
  Cluster cluster(22, 3);
  cluster.StartAll();
  cluster.AwaitLeader();
  cluster.sim().RunFor(2s);
  std::vector<std::string> answers;
  cluster.sim().Start(cluster.client(),
                      [&](World& world) { return AskAtOnce(&world, kPrograms, &answers); });
  ASSERT_TRUE(cluster.sim().RunUntil([&] { return answers.size() == kPrograms; }, 120s));
  for (const std::string& answer : answers)
    EXPECT_TRUE(answer.starts_with("HTTP/1.1 200")) << answer;
  cluster.sim().Kill(cluster.client(), runtime::Death::kProcess);
}

Task<void> StopServer(Server* server, bool* stopped) {
  co_await server->Stop(server->node().world().Now() + 3s);
  *stopped = true;
}

/// What a client that says nothing sees of each port of a node.
struct Visit {
  std::set<std::string_view> open;   // doors that took it
  std::set<std::string_view> ended;  // and then let it go
  bool waits = false;
};

Task<void> WaitForEnd(runtime::Stream* stream, std::string_view door, Visit* visit) {
  char byte[1];
  auto read = co_await stream->Read(byte);
  if (!read || *read == 0) visit->ended.insert(door);
}

Task<void> VisitDoors(World* world, std::string host, Visit* visit) {
  std::vector<std::unique_ptr<runtime::Stream>> streams;
  runtime::Scope waiting;
  for (const door::DoorInfo& door : door::kDoors) {
    auto stream = co_await world->network().Connect({host, door.port}, 1s);
    if (!stream) continue;
    visit->open.insert(door.name);
    streams.push_back(std::move(*stream));
    waiting.Spawn(WaitForEnd(streams.back().get(), door.name, visit));
  }
  visit->waits = true;
  co_await runtime::Sleep(world->executor(), 5s);
}

// Every door opens where the configuration says and only there; when the node stops, each lets its
// idle clients go and takes nobody more.
TEST(ServerSim, DoorsOpenAndCloseAlike) {
  for (const door::DoorInfo& only : door::kDoors) {
    Cluster cluster(31, 1);
    node::DoorAddresses& listen = cluster.config(NodeId(1)).listen;
    std::erase_if(listen, [&](const auto& one) { return one.first != only.name; });
    cluster.StartAll();
    cluster.AwaitLeader();
    cluster.sim().RunFor(2s);
    Visit visit;
    cluster.Ask([&](World& world) { return VisitDoors(&world, "10.0.0.1", &visit); });
    EXPECT_EQ(visit.open, std::set{only.name});
    EXPECT_EQ(visit.ended.size(), 0u) << only.name;
  }
  Cluster cluster(32, 1);
  cluster.StartAll();
  cluster.AwaitLeader();
  cluster.sim().RunFor(2s);
  Visit before, after;
  cluster.sim().Start(cluster.client(),
                      [&](World& world) { return VisitDoors(&world, "10.0.0.1", &before); });
  ASSERT_TRUE(cluster.sim().RunUntil([&] { return before.waits; }, 10s));
  EXPECT_EQ(before.open.size(), std::size(door::kDoors));
  Server& server = *cluster.servers().at(NodeId(1));
  bool stopped = false;
  runtime::Scope scope;
  scope.Spawn(StopServer(&server, &stopped));
  ASSERT_TRUE(cluster.sim().RunUntil([&] { return stopped; }, 10s));
  cluster.sim().RunFor(1s);
  EXPECT_EQ(before.ended, before.open);
  cluster.sim().Kill(cluster.client(), runtime::Death::kProcess);
  cluster.Ask([&](World& world) { return VisitDoors(&world, "10.0.0.1", &after); });
  EXPECT_EQ(after.open.size(), 0u);
}

// Claim: a whole node whose log has lost its end, with replicas of every kind, is caught up by the
// others under the newest map, and then nothing of the loss is left.
TEST(ServerSim, ADamagedLogIsMadeGood) {
  Cluster cluster(9, 3);
  cluster.StartAll();
  const NodeId leader = cluster.AwaitLeader();
  for (const auto& [name, replication, database] :
       {std::tuple("p", keyspace::Replication::kPaxos, 5),
        std::tuple("q", keyspace::Replication::kLeaderless, 6)}) {
    keyspace::Promise promise;
    promise.name = name;
    promise.replication = replication;
    promise.redis_database = static_cast<std::uint32_t>(database);
    if (replication == keyspace::Replication::kLeaderless) promise.read = promise.write = 2;
    cluster.sim().Spawn(Create(&cluster.servers().at(leader)->node(), promise));
  }
  const NodeId victim(leader.value % 3 + 1);
  const auto holds = [&](ConditionKind kind) {
    return cluster.servers().at(victim)->node().world().conditions().Holds(kind);
  };
  ASSERT_TRUE(cluster.sim().RunUntil(
      [&] {
        const auto map = cluster.servers().at(victim)->node().control().map();
        return map->Find("p") != nullptr && map->Find("q") != nullptr;
      },
      30s));
  cluster.sim().RunFor(3s);
  cluster.Kill(victim, runtime::Death::kPowerOff);
  node::testing::RotTail(cluster.sim().disk(cluster.handles().at(victim)), 3);
  cluster.Start(victim);
  const auto up = [&] { return cluster.servers().contains(victim); };
  ASSERT_TRUE(cluster.sim().RunUntil(up, 30s));
  EXPECT_TRUE(holds(ConditionKind::kLogCut));
  EXPECT_TRUE(holds(ConditionKind::kCatchingUp));
  ASSERT_TRUE(cluster.sim().RunUntil([&] { return !holds(ConditionKind::kCatchingUp); }, 60s));
  cluster.sim().RunFor(1s);
  cluster.Kill(victim, runtime::Death::kPowerOff);
  cluster.Start(victim);
  ASSERT_TRUE(cluster.sim().RunUntil(up, 30s));
  EXPECT_FALSE(holds(ConditionKind::kLogCut));
}

}  // namespace
}  // namespace coterie::server

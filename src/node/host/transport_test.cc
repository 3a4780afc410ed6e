// Connections between nodes in the simulated world: two transports, and a stranger with bytes of
// its own.

#include "node/host/transport.h"

#include <gtest/gtest.h>

#include "coterie/peer.pb.h"
#include "net/frame.h"
#include "node/host/bulk_connection.h"
#include "node/host/reply_parts.h"
#include "runtime/sim/simulation.h"

namespace coterie::node {
namespace {

using runtime::Task;
using runtime::World;

constexpr std::uint64_t kCluster = 4711;
constexpr Method kEcho = Method::kReadIndex;
constexpr Method kNever = Method::kLeaseRenew;
constexpr Method kRefuse = Method::kLeaseRemaining;

class TransportTest : public ::testing::Test {
 protected:
  /// A machine with a transport of `cluster`, as node `id`.
  struct Machine {
    runtime::NodeHandle handle;
    std::uint64_t cluster = kCluster;
    Transport::Limits limits;
    Transport* transport = nullptr;
    World* world = nullptr;
    std::vector<std::string> got;
    int lost = 0;
    int answers_given = 0;
    runtime::Scope* scope = nullptr;
    std::vector<MemberConfig> told_before_start;  // in order, as by the stored cluster map
  };

  TransportTest() {
    for (std::uint64_t id = 1; id <= 2; ++id) {
      const std::string host = "10.0.0." + std::to_string(id);
      members_.push_back({NodeId(id), "n" + std::to_string(id), {host, 7071}, {}});
      machines_[id].handle = sim_.AddNode(members_.back().name, host);
    }
    stranger_ = sim_.AddNode("stranger", "10.0.0.9");
  }

  void Start(std::uint64_t id) {
    Machine* machine = &machines_[id];
    machine->got.clear();
    sim_.Start(machine->handle,
               [this, machine, id](World& world) { return Main(this, machine, id, &world); });
  }
  void StartBoth() {
    Start(1);
    Start(2);
    ASSERT_TRUE(sim_.RunUntil([&] { return Connected(1, 2) && Connected(2, 1); }, 10s));
  }
  bool Connected(std::uint64_t from, std::uint64_t to) {
    Transport* transport = machines_[from].transport;
    return transport != nullptr && transport->connected(NodeId(to));
  }
  void Send(std::uint64_t from, std::string text) {
    machines_[from].transport->Send(NodeId(from == 1 ? 2 : 1), FrameType::kRaft, text);
  }

  static Task<void> Main(TransportTest* test, Machine* machine, std::uint64_t id, World* world) {
    auto listener = world->network().Listen(test->members_[id - 1].peer);
    COT_ASSERT(listener.has_value());
    Transport transport(*world, NodeId(id), machine->cluster, test->members_, machine->limits);
    struct Listed {
      Machine& machine;
      ~Listed() {
        machine.transport = nullptr;
        machine.scope = nullptr;
      }
    } listed{*machine};
    machine->transport = &transport;
    machine->world = world;
    transport.OnMessage(FrameType::kRaft, [machine](NodeId, std::string_view body) {
      machine->got.emplace_back(body);
    });
    transport.OnLost([machine](NodeId) { ++machine->lost; });
    transport.OnCall(kEcho, [machine](NodeId, std::string body, Instant) {
      return Echo(machine, std::move(body));
    });
    transport.OnCall(Method::kLogEntries, [machine](NodeId, std::string body, Instant) {
      return Echo(machine, std::to_string(body.size()));
    });
    transport.OnCall(Method::kBulkSnapshotChunk,
                     [world](NodeId, std::string, Instant) { return Never(world); });
    transport.OnCall(kNever, [world](NodeId, std::string, Instant) { return Never(world); });
    transport.OnCall(kRefuse, [](NodeId, std::string, Instant) { return Refuse(); });
    for (const MemberConfig& member : machine->told_before_start) transport.SetPeer(member);
    transport.Start(std::move(*listener));
    runtime::Scope scope;
    machine->scope = &scope;
    co_await Forever(world);
  }
  static Task<void> Forever(World* world) {
    runtime::Notification never(world->executor());
    co_await never.Wait();
  }
  static Task<Result<std::string>> Echo(Machine* machine, std::string body) {
    ++machine->answers_given;
    co_return "echo " + body;
  }
  static Task<Result<std::string>> Never(World* world) {
    co_await Forever(world);
    co_return std::string();
  }
  // What failed may quote a client's bytes, which need not be text.
  static Task<Result<std::string>> Refuse() {
    co_return FailUnknown(ErrorCode::kIo, "refused \xff\xfe");
  }

  using Answer = std::shared_ptr<std::optional<Result<std::string>>>;
  /// A call from node 1 to node 2.
  Answer Call(Method method, std::string body, Duration patience = 5s, ShardId shard = {}) {
    const auto out = std::make_shared<std::optional<Result<std::string>>>();
    machines_[1].scope->Spawn(
        RunCall(&machines_[1], method, std::move(body), patience, shard, out));
    return out;
  }
  static Task<void> RunCall(Machine* machine, Method method, std::string body, Duration patience,
                            ShardId shard, Answer out) {
    const Instant deadline = machine->world->Now() + patience;
    auto answer =
        co_await machine->transport->Call(NodeId(2), method, std::move(body), deadline, shard);
    *out = std::move(answer);
  }
  Result<std::string> Await(const Answer& out) {
    EXPECT_TRUE(sim_.RunUntil([&] { return out->has_value(); }, 60s));
    return *out ? **out : Fail(ErrorCode::kStopped);
  }

  /// The stranger connects to node 2 and writes `bytes`; true if node 2 ended the connection.
  bool EndsConnectionOf(std::string bytes, Duration limit = 3s) {
    bool ended = false;
    sim_.Start(stranger_, [&](World& world) { return Stranger(&world, bytes, &ended); });
    sim_.RunUntil([&] { return ended; }, limit);
    sim_.Kill(stranger_);
    return ended;
  }
  static Task<void> Stranger(World* world, std::string bytes, bool* ended) {
    auto stream = co_await world->network().Connect({"10.0.0.2", 7071}, 1s);
    if (!stream) co_return;
    if (!bytes.empty()) {
      const Status written = co_await (*stream)->Write(std::move(bytes));
      if (!written) *ended = true;
    }
    std::vector<char> buffer(64);
    for (;;) {
      auto read = co_await (*stream)->Read(buffer);
      if (!read || *read == 0) break;
    }
    *ended = true;
  }
  static std::string Frame(FrameType type, std::string body) {
    std::string out;
    net::EncodeFrame({.type = static_cast<std::uint16_t>(type)}, body, out);
    return out;
  }
  static std::string Hello(std::uint64_t cluster, std::uint64_t from, std::uint64_t to,
                           FrameType type = FrameType::kHello) {
    peer::Hello hello;
    hello.set_cluster_id(cluster);
    hello.set_from(from);
    hello.set_to(to);
    return Frame(type, hello.SerializeAsString());
  }

  std::vector<MemberConfig> members_;
  std::map<std::uint64_t, Machine> machines_;
  runtime::NodeHandle stranger_;
  runtime::Simulation sim_{{.seed = 9}};
};

// Messages come whole and in order, and a call is answered: with a value, with what the other says
// went wrong, or that it knows no such question.
TEST_F(TransportTest, MessagesAndCalls) {
  StartBoth();
  std::vector<std::string> sent;
  for (int i = 0; i < 50; ++i) {
    sent.push_back(std::string(static_cast<std::size_t>(i * 997), 'x') + std::to_string(i));
    Send(1, sent.back());
  }
  ASSERT_TRUE(sim_.RunUntil([&] { return machines_[2].got.size() == sent.size(); }, 10s));
  EXPECT_EQ(machines_[2].got, sent);

  EXPECT_EQ(Await(Call(kEcho, "hello")).value_or(""), "echo hello");
  const auto refused = Await(Call(kRefuse, ""));
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().code, ErrorCode::kIo);
  EXPECT_EQ(refused.error().outcome, Outcome::kUnknown);
  EXPECT_EQ(refused.error().message, "refused \xff\xfe");
  const auto no_replica = Await(Call(Method::kSnapshotChunk, ""));
  ASSERT_FALSE(no_replica.has_value());
  EXPECT_EQ(no_replica.error().code, ErrorCode::kNotReplica);
  EXPECT_EQ(no_replica.error().outcome, Outcome::kNotApplied);
  const auto unknown = Await(Call(Method::kPaxosKeys, ""));
  ASSERT_FALSE(unknown.has_value());
  EXPECT_EQ(unknown.error().code, ErrorCode::kUnimplemented);
  EXPECT_EQ(unknown.error().outcome, Outcome::kNotApplied);
}

// A call that names a shard is answered by that shard's replica, and by nobody once it is gone: not
// even the question that it was working on.
TEST_F(TransportTest, ShardsAnswerForThemselves) {
  StartBoth();
  Transport& there = *machines_[2].transport;
  World* const world = machines_[2].world;
  there.OnShardCall(ShardId(7), Method::kSnapshotChunk,
                    [](NodeId, std::string, Instant) { return Refuse(); });
  there.OnShardCall(ShardId(8), Method::kSnapshotChunk,
                    [world](NodeId, std::string, Instant) { return Never(world); });
  const auto code = [this](ShardId shard) {
    const auto answer = Await(Call(Method::kSnapshotChunk, "", 2s, shard));
    return answer ? ErrorCode::kInvalidArgument : answer.error().code;
  };
  EXPECT_EQ(code(ShardId(7)), ErrorCode::kIo);
  EXPECT_EQ(code(ShardId(9)), ErrorCode::kNotReplica);
  const Answer under_way = Call(Method::kSnapshotChunk, "", 2s, ShardId(8));
  sim_.RunFor(500ms);
  there.RemoveShard(ShardId(7));
  there.RemoveShard(ShardId(8));
  EXPECT_EQ(code(ShardId(7)), ErrorCode::kNotReplica);
  const auto late = Await(under_way);
  ASSERT_FALSE(late.has_value());
  EXPECT_EQ(late.error().outcome, Outcome::kUnknown);
}

// A question that left may have been acted on: no answer in time, or a lost connection, is unknown.
// One that could not leave was not asked.
TEST_F(TransportTest, OutcomesOfFailedCalls) {
  StartBoth();
  const auto late = Await(Call(kNever, "", 2s));
  ASSERT_FALSE(late.has_value());
  EXPECT_EQ(late.error().code, ErrorCode::kTimedOut);
  EXPECT_EQ(late.error().outcome, Outcome::kUnknown);

  const Answer under_way = Call(kNever, "", 30s);
  sim_.RunFor(1s);
  sim_.Kill(machines_[2].handle);
  const auto lost = Await(under_way);
  ASSERT_FALSE(lost.has_value());
  EXPECT_EQ(lost.error().code, ErrorCode::kConnectionClosed);
  EXPECT_EQ(lost.error().outcome, Outcome::kUnknown);
  EXPECT_GE(machines_[1].lost, 1);  // by its connection, and by ours

  const auto not_asked = Await(Call(kEcho, ""));
  ASSERT_FALSE(not_asked.has_value());
  EXPECT_EQ(not_asked.error().code, ErrorCode::kConnectFailed);
  EXPECT_EQ(not_asked.error().outcome, Outcome::kNotApplied);
}

// Who was started again asks others before they are connected to it: their answers wait for that.
TEST_F(TransportTest, AnswersWaitForTheConnectionBack) {
  StartBoth();
  sim_.Kill(machines_[1].handle);
  sim_.RunFor(10s);  // node 2 tries twice a second by now
  Start(1);
  ASSERT_TRUE(sim_.RunUntil([&] { return Connected(1, 2); }, 1s));
  ASSERT_FALSE(Connected(2, 1));
  const Answer answer = Call(kEcho, "early", 20s);
  ASSERT_TRUE(sim_.RunUntil([&] { return machines_[2].answers_given == 1; }, 1s));
  ASSERT_FALSE(Connected(2, 1));
  EXPECT_EQ(Await(answer).value_or("none"), "echo early");
}

// More questions at once than allowed are refused before they leave.
TEST_F(TransportTest, CallsAreBounded) {
  machines_[1].limits.calls_max = 2;
  StartBoth();
  Call(kNever, "", 30s);
  Call(kNever, "", 30s);
  const auto third = Await(Call(kEcho, ""));
  ASSERT_FALSE(third.has_value());
  EXPECT_EQ(third.error().code, ErrorCode::kOverloaded);
  EXPECT_EQ(third.error().outcome, Outcome::kNotApplied);
}

TEST_F(TransportTest, RepliesWaitForAFullQueue) {
  machines_[2].limits.queue_bytes_max = 100'000;
  StartBoth();
  std::vector<Answer> answers;
  for (int i = 0; i < 20; ++i) answers.push_back(Call(kEcho, std::string(60'000, 'x'), 30s));
  for (const Answer& answer : answers) EXPECT_EQ(Await(answer).value_or("").size(), 60'005U);
}

TEST_F(TransportTest, RepliesLargerThanAFrameArriveWhole) {
  StartBoth();
  std::string large;
  for (int n = 0; large.size() < (std::size_t{65} << 20); ++n)
    large += std::to_string(n) + std::string(1000, 'x');
  machines_[2].transport->OnCall(Method::kRedisCommand, [&](NodeId, std::string, Instant) {
    return Echo(&machines_[2], large);
  });
  // Delayed frames bypass the check of the queue, and are dropped if they then find it full.
  machines_[2].transport->SetFault(NodeId(1), {.delay = 1ms});
  EXPECT_TRUE(Await(Call(Method::kRedisCommand, "")).value_or("") == "echo " + large);
}

TEST(ReplyPartsTest, AMissingPartFailsTheReply) {
  const Buffer whole(std::string((2 * kReplyPartBytes) + 1, 'x'));
  ReplyAssembler assembler;
  for (int repeats = 0; repeats < 2; ++repeats)
    EXPECT_FALSE(assembler.Add(EncodeReplyPart(whole, 0).ToString()).has_value());
  const auto last = assembler.Add(EncodeReplyPart(whole, 2 * kReplyPartBytes).ToString());
  ASSERT_TRUE(last.has_value() && !last->has_value());
  EXPECT_EQ(last->error().outcome, Outcome::kUnknown);
}

TEST_F(TransportTest, ReplyThatNeverFitsBecomesAnError) {
  machines_[2].limits.queue_bytes_max = 100'000;
  StartBoth();
  const auto answer = Await(Call(kEcho, std::string(200'000, 'x'), 30s));
  ASSERT_FALSE(answer.has_value());
  EXPECT_EQ(answer.error().code, ErrorCode::kOverloaded);
  EXPECT_EQ(answer.error().outcome, Outcome::kUnknown);
}

// What waits for a slow link is bounded: messages over it are dropped, later ones come through.
TEST_F(TransportTest, QueueIsBounded) {
  machines_[1].limits.queue_bytes_max = 100'000;
  StartBoth();
  sim_.Cut(machines_[1].handle, machines_[2].handle);
  for (int i = 0; i < 100; ++i) {
    Send(1, std::string(50'000, 'x'));
    sim_.RunFor(1ms);
  }
  sim_.HealAll();
  sim_.RunFor(3s);
  EXPECT_LT(machines_[2].got.size(), 20U);
  EXPECT_GT(machines_[2].got.size(), 0U);
  Send(1, "after");
  ASSERT_TRUE(sim_.RunUntil([&] { return machines_[2].got.back() == "after"; }, 5s));
}

// Injected faults: a cut loses what is sent and keeps the connection, but is told of as a lost one;
// a delay holds back, healing ends both.
TEST_F(TransportTest, InjectedFaults) {
  StartBoth();
  machines_[1].transport->SetFault(NodeId(2), {.cut = true, .delay = {}});
  Send(1, "lost");
  sim_.RunFor(10s);
  EXPECT_TRUE(machines_[2].got.empty());
  EXPECT_TRUE(Connected(1, 2));
  EXPECT_EQ(machines_[1].lost, 1);
  machines_[1].transport->SetFault(NodeId(2), {.cut = false, .delay = 2s});
  Send(1, "delayed");
  sim_.RunFor(1900ms);
  EXPECT_TRUE(machines_[2].got.empty());
  sim_.RunFor(200ms);
  EXPECT_EQ(machines_[2].got, std::vector<std::string>{"delayed"});
  machines_[1].transport->Heal();
  Send(1, "healed");
  sim_.RunFor(100ms);
  EXPECT_EQ(machines_[2].got.back(), "healed");
}

// Nodes of another cluster, or that mean another node, are turned away, and hear nothing.
TEST_F(TransportTest, WrongClusterIsRefused) {
  machines_[1].cluster = kCluster + 1;
  Start(1);
  Start(2);
  sim_.RunFor(3s);
  for (int i = 0; i < 20; ++i) {
    if (machines_[1].transport->connected(NodeId(2))) Send(1, "spy");
    sim_.RunFor(50ms);
  }
  EXPECT_TRUE(machines_[2].got.empty());
  EXPECT_TRUE(EndsConnectionOf(Hello(kCluster + 2, 1, 2)));
  EXPECT_TRUE(EndsConnectionOf(Hello(kCluster, 1, 3)));  // meant for another
  EXPECT_TRUE(EndsConnectionOf(Hello(kCluster, 8, 2)));  // not a member
  EXPECT_TRUE(EndsConnectionOf(Frame(FrameType::kRaft, "no hello first")));
}

// Bytes that are no frames end their connection, and nothing else.
TEST_F(TransportTest, MalformedFramesEndTheirConnectionOnly) {
  StartBoth();
  EXPECT_TRUE(EndsConnectionOf(std::string(1000, 'x')));
  std::string damaged = Hello(kCluster, 1, 2);
  damaged.back() ^= 1;
  EXPECT_TRUE(EndsConnectionOf(damaged));
  std::string huge = Frame(FrameType::kHello, "x");
  huge[3] = '\x7f';  // the length's highest byte
  EXPECT_TRUE(EndsConnectionOf(huge));
  Send(2, "still here");
  ASSERT_TRUE(sim_.RunUntil([&] { return !machines_[1].got.empty(); }, 5s));
  EXPECT_EQ(Await(Call(kEcho, "x")).value_or(""), "echo x");
}

// A node that connects anew has given its connection before up: that one is ended.
TEST_F(TransportTest, NewConnectionReplacesTheOneBefore) {
  StartBoth();
  EndsConnectionOf(Hello(kCluster, 1, 2), 100ms);  // the true node 1 comes back at once
  ASSERT_TRUE(sim_.RunUntil([&] { return machines_[1].lost == 1 && Connected(1, 2); }, 5s));
  EXPECT_EQ(Await(Call(kEcho, "x")).value_or(""), "echo x");
}

// Who dies may be heard after our own connection to it is lost: the end of its own is told of, too.
TEST_F(TransportTest, TheEndOfWhatAPeerSaysIsToldOf) {
  Start(2);
  EXPECT_FALSE(EndsConnectionOf(Hello(kCluster, 1, 2), 100ms));  // node 1 says so much, and dies
  ASSERT_TRUE(sim_.RunUntil([&] { return machines_[2].lost == 1; }, 1s));
}

// A message overtakes a bulk request that was sent before it. The bulk connection needs no place
// among the main ones, comes back after it was idle, and never counts as a lost peer.
TEST_F(TransportTest, BulkRequestsHaveTheirOwnConnection) {
  machines_[2].limits.accepted_max = 2;
  StartBoth();
  for (int round = 0; round < 3; ++round) {
    const Answer bulk = Call(Method::kLogEntries, std::string(4'000'000, 'x'));
    Send(1, "heartbeat");
    ASSERT_TRUE(sim_.RunUntil([&] { return !machines_[2].got.empty(); }, 10s));
    machines_[2].got.clear();
    EXPECT_EQ(machines_[2].answers_given, round);
    EXPECT_EQ(Await(bulk).value_or(""), "echo 4000000");
    EXPECT_FALSE(EndsConnectionOf("", 100ms));
    sim_.RunFor(20s);
  }
  EXPECT_EQ(machines_[1].lost + machines_[2].lost, 0);
}

TEST_F(TransportTest, InjectedFaultsApplyToBulkRequests) {
  StartBoth();
  machines_[1].transport->SetFault(NodeId(2), {.cut = true});
  EXPECT_EQ(Await(Call(Method::kLogEntries, "x")).error().code, ErrorCode::kTimedOut);
  machines_[1].transport->SetFault(NodeId(2), {.delay = 2s});
  const Answer delayed = Call(Method::kLogEntries, "x");
  sim_.RunFor(1s);
  EXPECT_EQ(machines_[2].answers_given, 0);
  EXPECT_EQ(Await(delayed).value_or(""), "echo 1");
}

// A bulk connection is admitted like a main one. When it breaks, only its own calls fail.
TEST_F(TransportTest, BulkConnectionIsCheckedAndFailsAlone) {
  StartBoth();
  EXPECT_TRUE(EndsConnectionOf(Hello(kCluster + 1, 1, 2, FrameType::kBulkHello)));
  EXPECT_TRUE(EndsConnectionOf(Hello(kCluster, 7, 2, FrameType::kBulkHello)));
  const Answer bulk = Call(Method::kBulkSnapshotChunk, "x");
  const Answer other = Call(kNever, "x");
  sim_.RunFor(100ms);
  EXPECT_FALSE(
      EndsConnectionOf(Hello(kCluster, 1, 2, FrameType::kBulkHello), 100ms));  // replaces node 1's
  EXPECT_EQ(Await(bulk).error().code, ErrorCode::kConnectionClosed);
  EXPECT_EQ(Await(other).error().code, ErrorCode::kTimedOut);
  EXPECT_EQ(Await(Call(Method::kLogEntries, "x")).value_or(""), "echo 1");
  EXPECT_EQ(machines_[1].lost + machines_[2].lost, 0);
}

// Whole frames of unknown types, and bodies that are not messages, are ignored.
TEST_F(TransportTest, UnknownFramesAreIgnored) {
  Start(2);
  EXPECT_FALSE(EndsConnectionOf(Hello(kCluster, 1, 2) + Frame(static_cast<FrameType>(99), "later") +
                                Frame(FrameType::kCall, "\xff\xff") +
                                Frame(FrameType::kReply, "\xff\xff")));
}

// Who connects and says nothing is let go, so that silence cannot use connections up.
TEST_F(TransportTest, SilentStrangerIsLetGo) {
  Start(2);
  EXPECT_TRUE(EndsConnectionOf("", 10s));
}

Task<void> ConnectOften(World* world, int count, int* open) {
  std::vector<std::unique_ptr<runtime::Stream>> streams;
  for (int i = 0; i < count; ++i) {
    auto stream = co_await world->network().Connect({"10.0.0.2", 7071}, 1s);
    if (stream) streams.push_back(std::move(*stream));
  }
  co_await runtime::Sleep(world->executor(), 1s);
  for (auto& stream : streams) {
    char byte = 0;
    const Instant deadline = world->Now() + 10ms;
    auto read = co_await runtime::WithDeadline(world->executor(),
                                               stream->Read(std::span<char>(&byte, 1)), deadline);
    if (!read) ++*open;  // still waiting: nobody ended it
  }
}

// Connections are bounded; for each one over it another ends at once.
TEST_F(TransportTest, ConnectionsAreBounded) {
  machines_[2].limits.accepted_max = 4;
  Start(2);
  int open = 0;
  sim_.Start(stranger_, [&](World& world) { return ConnectOften(&world, 10, &open); });
  ASSERT_TRUE(sim_.RunUntil([&] { return sim_.finished(stranger_); }, 20s));
  EXPECT_EQ(open, 4);
}

/// Keeps `count` connections, and replaces them long before they are let go for their silence.
Task<void> Besiege(World* world, int count) {
  for (std::vector<std::unique_ptr<runtime::Stream>> held;;) {
    std::vector<std::unique_ptr<runtime::Stream>> fresh;
    for (int i = 0; i < count; ++i) {
      auto stream = co_await world->network().Connect({"10.0.0.2", 7071}, 1s);
      if (stream) fresh.push_back(std::move(*stream));
    }
    held = std::move(fresh);
    co_await runtime::Sleep(world->executor(), 4s);
  }
}

// A peer gets in while strangers hold all places, and none of them takes its place.
TEST_F(TransportTest, StrangersKeepNoPeerOut) {
  machines_[2].limits.accepted_max = 4;
  Start(2);
  sim_.Start(stranger_, [](World& world) { return Besiege(&world, 10); });
  sim_.RunFor(500ms);
  Start(1);
  sim_.RunFor(1s);
  Send(1, "let in");
  sim_.RunFor(1s);
  EXPECT_EQ(machines_[2].got, std::vector<std::string>{"let in"});
  const int lost = machines_[1].lost;
  sim_.RunFor(20s);
  EXPECT_EQ(machines_[1].lost, lost);
  EXPECT_TRUE(Connected(1, 2));
}

Task<void> HangUp(World* world, int* accepted) {
  const auto listener = world->network().Listen({"10.0.0.2", 7071});
  COT_ASSERT(listener.has_value());
  for (;;) {
    const auto stream = co_await (*listener)->Accept();
    if (stream) ++*accepted;
  }
}

// What takes connections and ends them at once, as a proxy does before a machine that is gone, is
// asked again as seldom as what takes none.
TEST_F(TransportTest, WhoHangsUpIsAskedSeldom) {
  int accepted = 0;
  sim_.Start(machines_[2].handle, [&](World& world) { return HangUp(&world, &accepted); });
  Start(1);
  sim_.RunFor(10s);
  EXPECT_GT(accepted, 15);
  EXPECT_LT(accepted, 30);
  sim_.Kill(machines_[2].handle);
  Start(2);
  ASSERT_TRUE(sim_.RunUntil([&] { return Connected(1, 2) && Connected(2, 1); }, 2s));
  EXPECT_EQ(Await(Call(kEcho, "back")).value_or(""), "echo back");
}

// A machine that lost power says nothing of its connections. They are noticed dead by both kinds of
// ends, questions under way fail, and after its return all is as before.
TEST_F(TransportTest, PowerLossIsNoticed) {
  StartBoth();
  const Answer under_way = Call(kNever, "", 60s);
  sim_.RunFor(500ms);
  sim_.Kill(machines_[2].handle, runtime::Death::kPowerOff);
  ASSERT_TRUE(sim_.RunUntil([&] { return !Connected(1, 2); }, 10s));
  const auto lost = Await(under_way);
  ASSERT_FALSE(lost.has_value());
  EXPECT_EQ(lost.error().code, ErrorCode::kConnectionClosed);
  EXPECT_EQ(lost.error().outcome, Outcome::kUnknown);
  Start(2);
  ASSERT_TRUE(sim_.RunUntil([&] { return Connected(1, 2) && Connected(2, 1); }, 10s));
  EXPECT_EQ(Await(Call(kEcho, "back")).value_or(""), "echo back");
}

// A link that takes no bytes does not hold a writer for ever, nor do they pile up: the same rule
// ends the connection while a write waits.
TEST_F(TransportTest, StuckWriteIsEnded) {
  StartBoth();
  sim_.CutBoth(machines_[1].handle, machines_[2].handle);
  for (int i = 0; i < 20; ++i) Send(1, std::string(100'000, 'x'));  // more than the stream holds
  ASSERT_TRUE(sim_.RunUntil([&] { return machines_[1].lost > 0; }, 10s));
  sim_.HealAll();
  ASSERT_TRUE(sim_.RunUntil([&] { return Connected(1, 2) && Connected(2, 1); }, 10s));
  EXPECT_EQ(Await(Call(kEcho, "back")).value_or(""), "echo back");
}

// An idle pair keeps its connections.
TEST_F(TransportTest, IdleConnectionsStay) {
  StartBoth();
  sim_.RunFor(std::chrono::minutes(5));
  EXPECT_EQ(machines_[1].lost + machines_[2].lost, 0);
  EXPECT_TRUE(Connected(1, 2) && Connected(2, 1));
}

// A process that is held up for long blames nobody when it goes on; the others call it late, and
// keep the connection.
TEST_F(TransportTest, PausedProcessKeepsItsConnections) {
  StartBoth();
  sim_.Pause(machines_[1].handle);
  sim_.RunFor(4s);
  sim_.Resume(machines_[1].handle);
  EXPECT_TRUE(Connected(2, 1));
  sim_.RunFor(5s);
  EXPECT_TRUE(Connected(2, 1));
  EXPECT_EQ(machines_[1].lost, 0);
  EXPECT_EQ(machines_[2].lost, 1);
}

// Both were started with the new addresses; their cluster maps still have the old ones.
TEST_F(TransportTest, PeersThatAllMovedMeetAtTheirConfiguredAddresses) {
  machines_[1].told_before_start = {{NodeId(2), "n2", {"10.0.1.2", 7071}}};
  machines_[2].told_before_start = {{NodeId(1), "n1", {"10.0.1.1", 7071}}};
  StartBoth();
  EXPECT_EQ(Await(Call(kEcho, "moved")), "echo moved");
}

}  // namespace
}  // namespace coterie::node

// What operators see of whole processes, asked for through their real doors.

#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <string>

#include "base/testing/metrics_text.h"
#include "node/host/transport.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::SlowOperation;
using runtime::Task;
using runtime::Waits;
using runtime::World;
using testing::AskRedis;
using testing::Cluster;
using testing::PutOne;

constexpr std::string_view kTrace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

/// A node's answer at its admin port.
Task<void> Get(World* world, std::string host, std::string path, std::string* out) {
  net::HttpRequest request{.method = "GET", .path = std::move(path), .query = {}, .body = {}};
  request.headers.emplace_back("traceparent", kTrace);
  const Instant deadline = world->Now() + 10s;
  auto answer = co_await net::HttpCall(*world, {host, 7070}, std::move(request), deadline);
  *out = answer ? answer->body : Describe(answer.error());
}

Task<void> Create(node::Control* control, keyspace::Promise promise, Instant deadline,
                  Status* out) {
  *out = co_await control->CreateKeyspace(std::move(promise), deadline);
}

Task<void> HealAfter(runtime::Executor* executor, node::Transport* transport, Duration after) {
  co_await runtime::Sleep(*executor, after);
  transport->Heal();
}

/// Makes keyspaces of the two kinds that `main` is not, as Redis's databases 5 and 6.
void MakeKeyspaces(Cluster& cluster) {
  for (const auto replication :
       {keyspace::Replication::kLeaderless, keyspace::Replication::kPaxos}) {
    const bool leaderless = replication == keyspace::Replication::kLeaderless;
    keyspace::Promise promise;
    promise.name = leaderless ? "cart" : "lock";
    promise.replication = replication;
    promise.redis_database = leaderless ? 5 : 6;
    if (leaderless) promise.read = 1, promise.write = 2;
    Status made = Fail(ErrorCode::kIo, "not run");
    node::Control& control = cluster.servers().at(NodeId(1))->node().control();
    cluster.Ask([&](World& world) { return Create(&control, promise, world.Now() + 10s, &made); });
    ASSERT_TRUE(made) << Describe(made.error());
  }
  cluster.sim().RunFor(3s);
}

/// They tell of reactors, conditions, quotas, TLS, sites, views, relays and services outside, of
/// sagas that have ended, and of consumers, queues, backups, SQL, wide columns, files and proxies;
/// of refusals and long polls; and of RocksDB, scrubbing, segment files and the buffer pool, which
/// this simulation does not use.
constexpr Metric kOfWhatMayNotBe[] = {Metric::kReactorMoves,
                                      Metric::kCondition,
                                      Metric::kTlsRefused,
                                      Metric::kCertificateLeft,
                                      Metric::kQuotaUsed,
                                      Metric::kSiteLeads,
                                      Metric::kSiteBehind,
                                      Metric::kBreakerOpen,
                                      Metric::kCallsOut,
                                      Metric::kSagasEnded,
                                      Metric::kSagasStuck,
                                      Metric::kViewBehind,
                                      Metric::kViewChanges,
                                      Metric::kRelayDelivered,
                                      Metric::kRelayBacklogBytes,
                                      Metric::kRelayUndelivered,
                                      Metric::kConsumerLag,
                                      Metric::kQueueMessages,
                                      Metric::kBackupTime,
                                      Metric::kCqlFutureTimestamps,
                                      Metric::kCqlHotPartition,
                                      Metric::kMeshRequests,
                                      Metric::kMeshErrors,
                                      Metric::kMeshLatency,
                                      Metric::kMeshProxies,
                                      Metric::kCqlLargePartition,
                                      Metric::kChunkFiles,
                                      Metric::kChunkBytes,
                                      Metric::kChunkEvents,
                                      Metric::kChunksDegraded,
                                      Metric::kKeyspaceDegraded,
                                      Metric::kKeyspaceUnreadable,
                                      Metric::kKeyspaceRepairBytes,
                                      Metric::kChunkDiskFreeBytes,
                                      Metric::kChunkDiskSizeBytes,
                                      Metric::kMeshDenied,
                                      Metric::kSqlAnalyses,
                                      Metric::kSqlParallelRows,
                                      Metric::kSqlReplans,
                                      Metric::kSqlRowsRead,
                                      Metric::kSqlRowsSent,
                                      Metric::kMemoryRefusals,
                                      Metric::kMemoryDisconnects,
                                      Metric::kUserRefusals,
                                      Metric::kRedisEvictedKeys,
                                      Metric::kOidcLogins,
                                      Metric::kScheduleSuccessTime,
                                      Metric::kScheduleDuration,
                                      Metric::kScheduleBytes,
                                      Metric::kScheduleFailures,
                                      Metric::kScheduleArchiveTime,
                                      Metric::kEncryptionComplete,
                                      Metric::kEncryptionPendingBytes,
                                      Metric::kEncryptionKeyAge,

                                      Metric::kEngineReads,
                                      Metric::kEngineSkipped,
                                      Metric::kEngineWritten,
                                      Metric::kScrubBytes,
                                      Metric::kScrubPasses,
                                      Metric::kBufferPoolBytes,
                                      Metric::kBufferPoolAllocations,
                                      Metric::kSegmentBytes,
                                      Metric::kSegmentFiles,
                                      Metric::kSegmentWritten,
                                      Metric::kSegmentRead,
                                      Metric::kSegmentRewritten,
                                      Metric::kReplicaComparisons,
                                      Metric::kRecentRebuilds,
                                      Metric::kSqlSignals,
                                      Metric::kSqlReplicatedChanges};

// After some load on all kinds every family of the table has samples, and Prometheus takes all of
// it; what is counted is what was done.
TEST(Watched, EveryFamilyTells) {
  Cluster cluster(31, 3, [](node::NodeConfig& config) { config.slow_operation = 1us; });
  cluster.StartAll();
  cluster.AwaitLeader();
  MakeKeyspaces(cluster);
  constexpr int kPuts = 7;
  for (int i = 0; i < kPuts; ++i) {
    Status put = Fail(ErrorCode::kIo, "not run");
    cluster.Ask([&](World& world) { return PutOne(&world, "10.0.0.1", "k", "v", &put); });
    ASSERT_TRUE(put) << put.error().message;
  }
  std::string replies;
  cluster.Ask([&](World& world) {
    return AskRedis(&world, "10.0.0.1",
                    "SELECT 5\r\nSET a 1\r\nSET b 2\r\nGET a\r\nSELECT 6\r\nSET l x NX\r\nGET l\r\n"
                    "NONSENSE\r\nPUBLISH c m\r\n",
                    &replies);
  });
  EXPECT_NE(replies.find("$1\r\nx\r\n-ERR"), std::string::npos) << replies;
  cluster.sim().RunFor(2s);
  std::string text;
  cluster.Ask([&](World& world) { return Get(&world, "10.0.0.1", "/metrics", &text); });
  const auto read = ReadMetricsText(text);
  EXPECT_EQ(read.problems, "");
  for (const MetricInfo& info : AllMetrics()) {
    const auto family = read.families.find(std::string(info.name));
    ASSERT_NE(family, read.families.end()) << info.name;
    const bool may_lack =
        std::ranges::find(kOfWhatMayNotBe, info.metric) != std::end(kOfWhatMayNotBe);
    EXPECT_TRUE(may_lack || !family->second.samples.empty()) << info.name;
  }
  const std::string took = "coterie_request_duration_seconds_count";
  EXPECT_EQ(read.Value(took + R"({door="etcd",method="Put"})"), kPuts);
  EXPECT_EQ(read.Value(took + R"({door="redis",method="set"})"), 3);
  EXPECT_EQ(read.Value(took + R"({door="redis",method="get"})"), 2);
  EXPECT_EQ(read.Value(R"(coterie_request_errors_total{door="redis",code="ERR"})"), 1);
  EXPECT_EQ(read.Value("coterie_raft_groups"), 2);
  EXPECT_EQ(read.Value("coterie_raft_groups_without_leader"), 0);
  EXPECT_EQ(read.Value("coterie_redis_published_total"), 1);
  EXPECT_EQ(read.Value("coterie_leaderless_written_mutations_total"), 2);
  EXPECT_GE(read.Value("coterie_paxos_changes_total"), 1);
  EXPECT_EQ(read.Value("coterie_wal_sync_duration_seconds_count"),
            read.Value("coterie_wal_syncs_total"));
  EXPECT_GE(read.Value("coterie_raft_proposal_duration_seconds_count"), kPuts);
}

class SlowOperationsTest : public ::testing::Test {
 protected:
  void Begin(int size, Duration threshold = 300ms) {
    cluster = std::make_unique<Cluster>(
        32, size, [threshold](node::NodeConfig& config) { config.slow_operation = threshold; });
    cluster->StartAll();
    leader = cluster->AwaitLeader();
    cluster->sim().RunFor(2s);
  }
  static std::string HostOf(NodeId node) { return "10.0.0." + std::to_string(node.value); }
  node::Node& NodeAt(NodeId id) { return cluster->servers().at(id)->node(); }
  /// For half a second what `from` sends to the others is late, or lost.
  void Hinder(NodeId from, node::LinkFault fault) {
    node::Transport& transport = NodeAt(from).transport();
    for (const node::PeerStatus& peer : transport.peers()) transport.SetFault(peer.id, fault);
    cluster->sim().Spawn(HealAfter(&cluster->sim().executor(), &transport, 500ms));
  }
  void Put(NodeId at) {
    Status put = Fail(ErrorCode::kIo, "not run");
    cluster->Ask([&](World& world) { return PutOne(&world, HostOf(at), "k", "v", &put); });
    EXPECT_TRUE(put) << put.error().message;
  }
  /// The newest slow operation of a node, which must be there, and its greatest part.
  const SlowOperation& Newest(NodeId at) {
    const auto& kept = NodeAt(at).world().slow().kept();
    static const SlowOperation kNone;
    EXPECT_FALSE(kept.empty());
    return kept.empty() ? kNone : kept.back();
  }
  static std::string_view WaitedFor(const SlowOperation& operation) {
    for (std::size_t i = 1; i < Waits::kKinds; ++i) {
      const auto what = static_cast<Waits::For>(i);
      if (operation.waits.SpentOn(what) > operation.took * 2 / 3) return NameOf(what);
    }
    return "";
  }

  std::unique_ptr<Cluster> cluster;
  NodeId leader;
};

// Whatever holds a request up is named: other replicas, the node that leads, the own disk.
TEST_F(SlowOperationsTest, SayWhatWasWaitedFor) {
  Begin(3);
  Put(leader);
  EXPECT_TRUE(NodeAt(leader).world().slow().kept().empty());
  Hinder(leader, {.cut = true});
  Put(leader);
  EXPECT_EQ(WaitedFor(Newest(leader)), "quorum");
  EXPECT_EQ(Newest(leader).words, std::vector<std::string>{"Put"});
  EXPECT_EQ(Newest(leader).outcome, "OK");
  EXPECT_TRUE(Newest(leader).client.starts_with("10.0.1.1:")) << Newest(leader).client;

  const NodeId follower(leader.value % 3 + 1);
  Hinder(follower, {.delay = 450ms});
  Put(follower);
  EXPECT_EQ(WaitedFor(Newest(follower)), "node");

  Begin(1);
  cluster->sim().SetDisk(cluster->handles().at(leader), {.sync_min = 400ms, .sync_max = 450ms});
  Put(leader);
  EXPECT_EQ(WaitedFor(Newest(leader)), "log");
}

// Every door's slow requests are in one list, with the trace that the client sent; operators read
// it at the admin port, Redis's clients by SLOWLOG.
TEST_F(SlowOperationsTest, AreToldByEveryDoor) {
  Begin(3);
  MakeKeyspaces(*cluster);
  Hinder(leader, {.cut = true});
  std::string text;
  cluster->Ask([&](World& world) { return Get(&world, HostOf(leader), "/healthz", &text); });
  EXPECT_EQ(text, "ok\n");
  EXPECT_EQ(Newest(leader).trace, kTrace);
  cluster->sim().RunFor(1s);
  Hinder(leader, {.cut = true});
  cluster->Ask([&](World& world) {
    return AskRedis(&world, HostOf(leader), "SELECT 5\r\nSET a 1\r\n", &text);
  });
  EXPECT_EQ(text, "+OK\r\n+OK\r\n+OK\r\n");
  EXPECT_EQ(WaitedFor(Newest(leader)), "quorum");

  cluster->Ask([&](World& world) { return Get(&world, HostOf(leader), "/slow", &text); });
  EXPECT_NE(text.find(R"("door":"redis","request":["set"],"took_ms":)"), std::string::npos) << text;
  EXPECT_NE(text.find(R"("trace":")" + std::string(kTrace)), std::string::npos) << text;
  cluster->Ask([&](World& world) {
    return AskRedis(&world, HostOf(leader),
                    "SLOWLOG LEN\r\nSLOWLOG GET 1\r\nSLOWLOG RESET\r\nSLOWLOG LEN\r\n", &text);
  });
  EXPECT_TRUE(text.starts_with(":2\r\n*1\r\n*6\r\n:1\r\n:")) << text;
  EXPECT_NE(text.find("*1\r\n$3\r\nset\r\n$"), std::string::npos) << text;
  EXPECT_TRUE(text.ends_with("+OK\r\n:0\r\n+OK\r\n")) << text;
}

}  // namespace
}  // namespace coterie::server

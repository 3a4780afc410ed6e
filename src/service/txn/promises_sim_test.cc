// Claims, on whole nodes: what transactions cost in log entries does not grow; the past can be read
// at any replica, and for as long as its keyspace says; new leaders overwrite nothing that they
// have only heard of; strict ones are ordered as in time.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <tuple>

#include "node/control/operator_control.h"
#include "service/txn/testing/ranges_sim.h"

namespace coterie::node {
namespace {

using runtime::Task;
using testing::RangeCluster;
using testing::RangesSim;

/// Writes two keys in each of so many shards.
Task<Status> WriteShards(RangeTransaction* transaction, std::size_t shards, int turn) {
  for (std::size_t n = 0; n < 2 * shards; ++n) {
    COT_CO_TRY(transaction->Put(fmt::format("{}-{}-{}", "afq"[n / 2], n, turn), "v"));
  }
  co_return Ok();
}

Task<Status> WriteOneKey(RangeTransaction* transaction, char prefix) {
  co_return transaction->Put(fmt::format("{}-alone", prefix), "v");
}

Task<Status> ReadShards(RangeTransaction* transaction) {
  std::vector<std::string> keys = {"a-0-0", "a-1-0", "f-2-0", "q-4-0", "q-5-0"};
  COT_CO_ASSIGN(const auto values, co_await transaction->GetMany(std::move(keys)));
  co_return std::ranges::count(values, "v") == 5 ? Ok() : Fail(ErrorCode::kCorruptState, "values");
}

/// Like TPC-B: it locks and writes a key of its own, and the hot key, which may be in another
/// shard.
Task<Status> AddToHotKey(Node* node, Transactions* transactions, std::string own) {
  COT_CO_ASSIGN(const auto transaction,
                transactions->Begin("bank", {.isolation = txn::Isolation::kReadCommitted},
                                    node->world().Now() + 30s));
  std::vector<std::string> keys = {std::move(own), "q-hot"};
  COT_CO_ASSIGN(const auto locked,
                co_await transaction->Lock(std::move(keys), txn::LockMode::kNoKeyUpdate,
                                           txn::IfLocked::kWait));
  for (const auto& one : locked)
    COT_CO_TRY(transaction->Put(one.key, one.value.value_or("") + "+"));
  co_return co_await transaction->Commit();
}

Task<void> AddToHotKeyOften(Node* node, Transactions* transactions, std::string own, int turns,
                            int* committed) {
  for (int turn = 0; turn < turns; ++turn) {
    const Status done = co_await AddToHotKey(node, transactions, own);
    EXPECT_TRUE(done.has_value()) << Describe(done.error());
    ++*committed;
  }
}

/// Five clients, whose own keys begin with `prefix`, commit `count` transactions in all.
Task<Status> ContendForHotKey(Node* node, Transactions* transactions, char prefix, int count) {
  int committed = 0;
  runtime::Scope clients;
  for (int n = 0; n < 5; ++n) {
    clients.Spawn(AddToHotKeyOften(node, transactions, fmt::format("{}-{}", prefix, n), count / 5,
                                   &committed));
  }
  while (committed < count) co_await runtime::Sleep(node->world().executor(), 1ms);
  co_return Ok();
}

class TransactionCostSim : public RangesSim {
 protected:
  static constexpr int kTurns = 50;
  using Turn = std::function<Task<Status>(RangeTransaction&, int turn)>;

  static Task<Status> RunTurns(Node* node, Transactions* transactions, const Turn* body) {
    for (int turn = 0; turn < kTurns; ++turn) {
      const auto one = [&](RangeTransaction& transaction) { return (*body)(transaction, turn); };
      COT_CO_TRY(co_await transactions->Run("bank", one, node->world().Now() + 10s));
    }
    co_return Ok();
  }
  /// Of all nodes.
  double Total(std::string_view metric) {
    double total = 0;
    for (std::uint64_t id = 1; id <= RangeCluster::kNodes; ++id) {
      const std::string text = cluster_.nodes().node(NodeId(id))->world().metrics().Read().Text();
      const std::size_t line = text.find(fmt::format("\n{} ", metric));
      EXPECT_NE(line, std::string::npos);
      total += std::strtod(text.c_str() + line + metric.size() + 2, nullptr);
    }
    return total;
  }
  struct Cost {
    double entries;  ///< in all logs
    double syncs;    ///< of all disks
    Duration took;   ///< by the simulation's clock: as many rounds as it is long
    /// Its share of a cleanup, of which there is one every 100 ms.
    double cleanups() const { return std::chrono::duration<double>(took) / 100ms; }
  };
  /// Of one, on average.
  Cost CostOf(const Turn& body) {
    return CostOfTurns([&](Node& node, Transactions& transactions) {
      return RunTurns(&node, &transactions, &body);
    });
  }
  /// The same, of work that runs kTurns transactions.
  Cost CostOfTurns(const Work& work) {
    constexpr std::string_view kEntries = "coterie_raft_proposed_entries_total";
    constexpr std::string_view kSyncs = "coterie_wal_syncs_total";
    const double entries = Total(kEntries), syncs = Total(kSyncs);
    const Instant began = cluster_.sim().Now();
    const Status run = Do(NodeId(1), work);
    EXPECT_TRUE(run.has_value()) << Describe(run.error());
    return {.entries = (Total(kEntries) - entries) / kTurns,
            .syncs = (Total(kSyncs) - syncs) / kTurns,
            .took = (cluster_.sim().Now() - began - rest_) / kTurns};
  }
};

TEST_F(TransactionCostSim, DoesNotGrow) {
  (void)CostOf([](RangeTransaction& t, int turn) { return WriteShards(&t, 3, turn); });
  const Cost one = CostOf([](RangeTransaction& t, int turn) { return WriteShards(&t, 1, turn); });
  EXPECT_NEAR(one.entries, 1, 0.3);
  EXPECT_LE(one.syncs, 3.5);
  // A shard whose leader is the client's node saves a round trip, so the slowest one is the
  // measure.
  Duration slowest = one.took;
  for (const char prefix : {'f', 'q'}) {
    const auto write = [prefix](RangeTransaction& t, int) { return WriteOneKey(&t, prefix); };
    slowest = std::max(slowest, CostOf(write).took);
  }
  const Cost three = CostOf([](RangeTransaction& t, int turn) { return WriteShards(&t, 3, turn); });
  // Intents and record. The four entries of the cleanup are shared by all of 100 ms.
  EXPECT_GE(three.entries, 3);
  EXPECT_LE(three.entries, 3.3 + (4 * three.cleanups()));
  EXPECT_LE(three.syncs, 3 * 3.5);
  EXPECT_LT(three.took, slowest * 3 / 2);
  const Cost read = CostOf([](RangeTransaction& t, int) { return ReadShards(&t); });
  EXPECT_LE(read.entries, 0.1);
  EXPECT_LE(read.took, slowest);
}

// A hot key is held for one round through the log, whether its holders write to one shard or two.
// Without the announcement of the commit it would be three.
TEST_F(TransactionCostSim, AHotKeyIsHeldForOneRound) {
  const auto cost_with = [this](char prefix) {
    return CostOfTurns([prefix](Node& node, Transactions& transactions) {
      return ContendForHotKey(&node, &transactions, prefix, kTurns);
    });
  };
  std::ignore = cost_with('a');
  const Cost one_shard = cost_with('r');
  const Cost two_shards = cost_with('a');
  EXPECT_NEAR(one_shard.entries, 1, 0.3);
  EXPECT_LE(two_shards.entries, 2.3 + (3 * two_shards.cleanups()));
  EXPECT_LT(two_shards.took, one_shard.took * 2);
}

/// Three hundred keys in each of three shards.
Task<Status> WriteMany(RangeTransaction* transaction) {
  for (int n = 0; n < 900; ++n) {
    COT_CO_TRY(transaction->Put(fmt::format("{:c}-many-{}", "afq"[n % 3], n), "v"));
  }
  co_return Ok();
}

Task<Status> Count(Node* node, Transactions* transactions, clock::HybridTime as_of,
                   std::size_t* count) {
  const Instant deadline = node->world().Now() + 10s;
  COT_CO_ASSIGN(const auto reader, transactions->Begin("bank", {.as_of = as_of}, deadline));
  COT_CO_ASSIGN(const auto items, co_await reader->Scan("", "", 0));
  *count = items.size();
  co_return Ok();
}

// However many they are; the past still has them, and another may write there at once.
TEST_F(TransactionCostSim, AllKeysOfASpanGoByOneEntryAShard) {
  constexpr std::string_view kEntries = "coterie_raft_proposed_entries_total";
  clock::HybridTime written;
  std::size_t before = 0, after = 0, later = 0;
  double entries = 0;
  const Status done = Do(NodeId(1), [&](Node& node, Transactions& transactions) -> Task<Status> {
    const Instant deadline = node.world().Now() + 30s;
    const auto write = [](RangeTransaction& t) { return WriteMany(&t); };
    COT_CO_ASSIGN(written, co_await transactions.Run("bank", write, deadline));
    co_await runtime::Sleep(node.world().executor(), 1s);
    entries = Total(kEntries);
    COT_CO_TRY(co_await transactions.DeleteRange("bank", "a-many", "r", deadline));
    entries = Total(kEntries) - entries;
    COT_CO_TRY(co_await Count(&node, &transactions, {}, &after));
    COT_CO_TRY(co_await Count(&node, &transactions, written, &before));
    const auto again = [](RangeTransaction& t) { return WriteShards(&t, 3, 0); };
    COT_CO_TRY(co_await transactions.Run("bank", again, deadline));
    co_return co_await Count(&node, &transactions, {}, &later);
  });
  ASSERT_TRUE(done.has_value()) << Describe(done.error());
  EXPECT_EQ(entries, 3);
  EXPECT_EQ(before, 900u);
  EXPECT_EQ(after, 0u);
  EXPECT_EQ(later, 6u);
}

// -- the past ------------------------------------------------------------------------------------

Task<Status> Write(RangeTransaction* transaction, const std::string* key,
                   const std::string* value) {
  co_return transaction->Put(*key, *value);
}

Task<Status> PutOne(Node* node, Transactions* transactions, std::string key, std::string value,
                    clock::HybridTime* at) {
  const auto body = [&](RangeTransaction& t) { return Write(&t, &key, &value); };
  COT_CO_ASSIGN(*at, co_await transactions->Run("bank", body, node->world().Now() + 10s));
  co_return Ok();
}

Task<Status> GetPast(Node* node, Transactions* transactions, clock::HybridTime at,
                     std::string* value) {
  const Instant deadline = node->world().Now() + 1s;
  COT_CO_ASSIGN(const auto past, transactions->Begin("bank", {.as_of = at}, deadline));
  COT_CO_ASSIGN(const auto found, co_await past->Get("key"));
  std::vector<std::string> keys = {"key", "keys"};
  COT_CO_ASSIGN(const auto together, co_await past->GetMany(std::move(keys)));
  if (together.front() != found) co_return Fail(ErrorCode::kCorruptState, "together it is another");
  *value = found.value_or("nothing");
  co_return Ok();
}

class PastSim : public RangesSim {
 protected:
  clock::HybridTime Put(const std::string& value) {
    clock::HybridTime at;
    const Status done = Do(NodeId(1), [&](Node& node, Transactions& transactions) {
      return PutOne(&node, &transactions, "key", value, &at);
    });
    EXPECT_TRUE(done.has_value()) << Describe(done.error());
    return at;
  }
  std::string GetAt(NodeId node, clock::HybridTime at) {
    std::string value;
    const Status done = Do(node, [&](Node& here, Transactions& transactions) {
      return GetPast(&here, &transactions, at, &value);
    });
    return done ? value : std::string(CodeText(done.error().code));
  }
  static std::string CodeText(ErrorCode code) {
    return code == ErrorCode::kBeforeHistory ? "forgotten" : "unknown";
  }
  /// Nodes with a replica of the shard of "key".
  std::vector<NodeId> Replicas() {
    std::vector<NodeId> nodes;
    const auto map = cluster_.nodes().node(NodeId(1))->control().map();
    for (const auto& replica : map->Find("bank")->shards[1].replicas) nodes.push_back(replica.node);
    return nodes;
  }
};

// Whoever has once heard that nobody writes there any more needs nobody to tell the past.
TEST_F(PastSim, IsToldByAnyReplica) {
  const clock::HybridTime first = Put("one");
  cluster_.sim().RunFor(5s);
  const clock::HybridTime second = Put("two");  // so lately that who leads is asked
  for (const NodeId node : Replicas()) {
    EXPECT_EQ(GetAt(node, second), "two") << node.value;
    EXPECT_EQ(GetAt(node, first), "one") << node.value;
    cluster_.Cut(node);
    EXPECT_EQ(GetAt(node, first), "one") << node.value;
    cluster_.sim().HealAll();
    cluster_.sim().RunFor(3s);
  }
}

TEST_F(PastSim, IsKeptAsLongAsItsKeyspaceSays) {
  const auto set = [](Node& node, Transactions&) {
    return node.operators().Set({"bank", "history"}, "7200s", node.world().Now() + 10s);
  };
  const clock::HybridTime early = Put("early");
  Put("later");
  cluster_.sim().RunFor(std::chrono::minutes(20));
  Put("much later");  // what was replaced at first is forgotten
  cluster_.sim().RunFor(5s);
  EXPECT_EQ(GetAt(NodeId(1), early), "forgotten");
  ASSERT_TRUE(Do(NodeId(1), set).has_value());
  const clock::HybridTime kept = Put("kept");
  Put("new");
  cluster_.sim().RunFor(std::chrono::minutes(60));
  Put("newest");
  cluster_.sim().RunFor(5s);
  for (std::uint64_t id = 1; id <= RangeCluster::kNodes; ++id) {
    EXPECT_EQ(GetAt(NodeId(id), kept), "kept") << id;
  }
  EXPECT_EQ(GetAt(NodeId(1), early), "forgotten");
}

/// What a client is told that has read once, and goes on when that is not kept any more.
Task<Result<bool>> ThinkForLong(Node* node) {
  testing::NodeRoutes routes(*node);
  Transactions transactions(RangeCluster::HostOf(*node, routes));
  const Instant until = node->world().Now() + std::chrono::hours(1);
  COT_CO_ASSIGN(const auto old, transactions.Begin("bank", {}, until));
  COT_CO_TRY(co_await old->Get("key"));
  co_await runtime::Sleep(node->world().executor(), std::chrono::minutes(20));
  clock::HybridTime at;
  COT_CO_TRY(co_await PutOne(node, &transactions, "key", "new", &at));
  COT_CO_TRY(co_await old->Get("keys"));
  co_return true;
}

/// Reads one shard for longer than the history, and then another one that was written meanwhile.
Task<Result<std::string>> ReadForLong(Node* node) {
  testing::NodeRoutes routes(*node);
  Transactions transactions(RangeCluster::HostOf(*node, routes));
  const Instant until = node->world().Now() + std::chrono::hours(1);
  COT_CO_TRY(co_await node->operators().Set({"bank", "history"}, "60s", until));
  COT_CO_ASSIGN(const auto old, transactions.Begin("bank", {}, until));
  COT_CO_TRY(co_await old->Get("keys"));  // later writes in that shard are after its snapshot
  for (int step = 0; step < 15; ++step) {
    COT_CO_TRY(co_await old->Get("a"));
    co_await runtime::Sleep(node->world().executor(), 10s);
    clock::HybridTime at;
    COT_CO_TRY(co_await PutOne(node, &transactions, "key", "new", &at));
  }
  COT_CO_ASSIGN(const auto value, co_await old->Get("key"));
  co_return value.value_or("");
}

TEST_F(PastSim, ATransactionThatKeepsReadingKeepsItsSnapshot) {
  Put("early");
  const auto value = cluster_.nodes().Run<std::string>(
      NodeId(1), [](Node& node) { return ReadForLong(&node); }, std::chrono::minutes(30));
  ASSERT_TRUE(value.has_value()) << Describe(value.error());
  EXPECT_EQ(*value, "early");
}

/// Scans some twenty pages of removed keys twice, the second time with half of the time it needs.
Task<Result<bool>> ScanRemovedKeys(Node* node) {
  testing::NodeRoutes routes(*node);
  Transactions transactions(RangeCluster::HostOf(*node, routes));
  runtime::World& world = node->world();
  for (int first = 0; first < 6000; first += 200) {
    COT_CO_ASSIGN(const auto removal, transactions.Begin("bank", {}, world.Now() + 10s));
    for (int n = first; n < first + 200; ++n) {
      COT_CO_TRY(removal->Remove(std::string(1000, 'f') + std::to_string(n)));
    }
    COT_CO_TRY(co_await removal->Commit());
  }
  Duration patience = 10s;
  for (int round = 0; round < 2; ++round) {
    const Instant began = world.Now();
    COT_CO_ASSIGN(const auto scan, transactions.Begin("bank", {}, began + patience));
    COT_CO_ASSIGN(const auto items, co_await scan->Scan("f", "g", 0));
    if (!items.empty()) co_return false;
    patience = (world.Now() - began) / 2;
  }
  co_return true;
}

TEST_F(PastSim, AScanThatAdvancesDoesNotTimeOut) {
  const auto empty = cluster_.nodes().Run<bool>(
      NodeId(1), [](Node& node) { return ScanRemovedKeys(&node); }, std::chrono::minutes(5));
  ASSERT_TRUE(empty.has_value()) << Describe(empty.error());
  EXPECT_TRUE(*empty);
}

TEST_F(PastSim, WhoThinksForTooLongBeginsAnew) {
  Put("early");
  const auto done = cluster_.nodes().Run<bool>(
      NodeId(1), [](Node& node) { return ThinkForLong(&node); }, std::chrono::minutes(30));
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, ErrorCode::kContended);
  EXPECT_EQ(done.error().outcome, Outcome::kNotApplied);
}

// -- a new leader --------------------------------------------------------------------------------

/// Has the node lead a shard of which it has a replica.
Task<Status> Take(Node* node, ShardId shard) {
  txn::Request request;
  request.mutable_lead()->set_node(node->config().id.value);
  const Instant deadline = node->world().Now() + 1s;
  RangeReplica* const here = node->ordered().range(shard);
  if (here == nullptr) co_return Fail(ErrorCode::kNotReplica);  // it is about to be
  COT_CO_TRY(co_await here->Ask(std::move(request), deadline));
  co_return Ok();
}

Task<void> TakeAtLast(Node* node, ShardId shard) {
  for (;;) {
    const Status taken = co_await Take(node, shard);
    if (taken) co_return;
    co_await runtime::Sleep(node->world().executor(), 100ms);
  }
}

/// Commits what follows from an old value of "key" as soon as the node leads. That another one was
/// written is in its log by then, but hardly in its state.
Task<Status> CommitAsNewLeader(Node* node, Transactions* transactions, ShardId shard,
                               bool* overwrites) {
  const Instant deadline = node->world().Now() + 10s;
  COT_CO_ASSIGN(const auto late, transactions->Begin("bank", {}, deadline));
  COT_CO_ASSIGN(const auto before, co_await late->Get("key"));
  clock::HybridTime at;
  COT_CO_TRY(co_await PutOne(node, transactions, "key", "second", &at));
  runtime::Scope scope;
  scope.Spawn(TakeAtLast(node, shard));
  RaftReplica* const replica = node->raft_replica(shard);
  while (!replica->status().leading) {
    const bool notified = co_await replica->leadership_changed().WaitUntil(deadline);
    if (!notified) co_return Fail(ErrorCode::kTimedOut, "it does not get to lead");
  }
  COT_CO_TRY(late->Put("key", before.value_or("nothing") + ", and more"));
  const Status done = co_await late->Commit();
  *overwrites = done.has_value();
  co_return Ok();
}

TEST_F(RangesSim, ANewLeaderKnowsAllThatWasWritten) {
  const auto map = cluster_.nodes().node(NodeId(1))->control().map();
  const ShardId shard = map->Find("bank")->shards[1].id;  // that has "key"
  for (int turn = 0; turn < 3; ++turn) {
    clock::HybridTime at;
    const Status put = Do(NodeId(1), [&](Node& node, Transactions& transactions) {
      return PutOne(&node, &transactions, "key", "first", &at);
    });
    ASSERT_TRUE(put.has_value()) << Describe(put.error());
    NodeId next;
    for (std::uint64_t id = 1; id <= RangeCluster::kNodes; ++id) {
      const RaftReplica* const here = cluster_.nodes().node(NodeId(id))->raft_replica(shard);
      if (here != nullptr && !here->status().leading) next = NodeId(id);
    }
    bool overwrites = true;
    const Status done = Do(next, [&](Node& node, Transactions& transactions) {
      return CommitAsNewLeader(&node, &transactions, shard, &overwrites);
    });
    ASSERT_TRUE(done.has_value()) << Describe(done.error());
    EXPECT_FALSE(overwrites) << turn;
  }
}

// -- order in time -------------------------------------------------------------------------------

/// Two shards, of which one is led by a machine whose clock is ahead, and the other by one whose
/// clock is behind, and that has no replica of the first.
class StrictSim : public RangesSim {
 protected:
  void SetUp() override {
    RangesSim::SetUp();
    const auto map = cluster_.nodes().node(NodeId(1))->control().map();
    const auto& shards = map->Find("bank")->shards;
    for (std::uint64_t id = 1; id <= RangeCluster::kNodes; ++id) {
      if (!Has(shards[0], NodeId(id))) behind_ = NodeId(id);
    }
    second_ = Has(shards[1], behind_) ? 1 : 2;
    ASSERT_TRUE(Has(shards[second_], behind_));
    ahead_ = shards[0].replicas.front().node;
    Lead(shards[0].id, ahead_);
    Lead(shards[second_].id, behind_);
    SetClock(ahead_, 80);
    SetClock(behind_, -80);
  }
  static bool Has(const placement::Shard& shard, NodeId node) {
    return std::ranges::any_of(shard.replicas, [&](const auto& one) { return one.node == node; });
  }
  void SetClock(NodeId node, std::int64_t ms) {
    cluster_.sim().SetClock(cluster_.nodes().handle(node),
                            {.offset_ns = ms * 1'000'000, .bound_ns = 100'000'000});
  }
  void Lead(ShardId shard, NodeId node) {
    const auto take = [&](Node& here, Transactions&) { return Take(&here, shard); };
    for (int tries = 0; !Do(node, take); ++tries) {
      ASSERT_LT(tries, 100);
      cluster_.sim().RunFor(100ms);
    }
  }
  clock::HybridTime Put(NodeId node, const std::string& key) {
    clock::HybridTime at;
    const Status done = Do(node, [&](Node& here, Transactions& transactions) {
      return PutOne(&here, &transactions, key, "v", &at);
    });
    EXPECT_TRUE(done.has_value()) << Describe(done.error());
    return at;
  }
  /// How often a transaction has an earlier time than one that was answered before it began.
  int Reversed() {
    int reversed = 0;
    for (int turn = 0; turn < 10; ++turn) {
      const clock::HybridTime first = Put(ahead_, fmt::format("a-{}", turn));
      reversed += Put(behind_, fmt::format("{}-{}", "afq"[second_], turn)) <= first;
    }
    return reversed;
  }

  NodeId ahead_, behind_;
  std::size_t second_ = 1;
};

TEST_F(StrictSim, TransactionsThatShareNoKeyAreOrderedAsInTime) {
  rest_ = 0ms;  // before the machines have told each other what time it is
  EXPECT_GT(Reversed(), 0);
  strict_ = true;
  EXPECT_EQ(Reversed(), 0);
}

// -- wrong clocks --------------------------------------------------------------------------------

class WrongClockSim : public RangesSim {
 protected:
  void SetClock(std::uint64_t id, Duration ahead) {
    cluster_.sim().SetClock(cluster_.nodes().handle(NodeId(id)), {.offset_ns = ahead.count()});
  }
  /// Writes to all shards at a node. Returns by how much the commit's time leads that node's date.
  Duration WriteAt(std::uint64_t id) {
    Duration lead{};
    const Status done = Do(NodeId(id), [&](Node& node, Transactions& transactions) {
      return WriteAll(&node, &transactions, &lead);
    });
    EXPECT_TRUE(done.has_value()) << "node " << id << ": " << Describe(done.error());
    return lead;
  }
  static Task<Status> WriteAll(Node* node, Transactions* transactions, Duration* lead) {
    const auto write = [](RangeTransaction& transaction) {
      return WriteShards(&transaction, 3, 0);
    };
    COT_CO_ASSIGN(const clock::HybridTime at,
                  co_await transactions->Run("bank", write, node->world().Now() + 10s));
    *lead = std::chrono::milliseconds(clock::PhysicalMs(at)) -
            Duration(node->world().DateNow().latest_ns);
    co_return Ok();
  }
};

TEST_F(WrongClockSim, OneClockThatJumpsAheadReachesNoTimestamp) {
  cluster_.sim().RunFor(5s);
  for (std::uint64_t wrong = 1; wrong <= RangeCluster::kNodes; ++wrong) {
    SetClock(wrong, 3600s);
    for (std::uint64_t id = 1; id <= RangeCluster::kNodes; ++id) EXPECT_LT(WriteAt(id), 1s);
    SetClock(wrong, 0s);
    cluster_.sim().RunFor(2s);
  }
}

// Timestamps that stood still would keep the intents of a dead coordinator alive.
TEST_F(WrongClockSim, StoredTimesFromTheFutureStopNothing) {
  for (std::uint64_t id = 1; id <= RangeCluster::kNodes; ++id) SetClock(id, 7200s);
  cluster_.sim().RunFor(5s);
  WriteAt(1);
  for (std::uint64_t id = 1; id <= RangeCluster::kNodes; ++id) {
    SetClock(id, 0s);
    cluster_.nodes().Kill(NodeId(id), runtime::Death::kProcess);
  }
  cluster_.nodes().StartAll();
  cluster_.sim().RunFor(5s);
  for (std::uint64_t id = 1; id <= RangeCluster::kNodes; ++id) EXPECT_GT(WriteAt(id), 3600s);
  const Duration before = WriteAt(2);
  cluster_.sim().RunFor(20s);
  const Duration gained = before - WriteAt(2);
  EXPECT_GT(gained, 9s);
  EXPECT_LT(gained, 12s);
}

}  // namespace
}  // namespace coterie::node

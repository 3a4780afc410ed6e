// Backups of whole processes, through their admin doors, while clients write: what is restored is
// the state that there was at the backup's moment.

#include <gtest/gtest.h>

#include <fmt/format.h>

#include <cstdio>
#include <map>
#include <string>
#include <vector>

#include "base/coding.h"
#include "base/random.h"
#include "node/host/shard_locator.h"
#include "node/host/transport.h"
#include "node/kind/kind.h"
#include "runtime/scope.h"
#include "server/testing/cluster.h"
#include "storage/backup_block.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;
using testing::AskRedis;
using testing::Cluster;
using testing::PutOne;

/// The client machine is a stranger to nodes without certificates.
void ServeClients(node::NodeConfig& config) {
  config.security.insecure = true;
  config.reactors = static_cast<std::uint32_t>(config.id.value);  // each node has another number
}

Task<std::string> Post(World* world, int node, std::string path, std::string body) {
  const std::size_t query = path.find('?');
  net::HttpRequest request{.method = "POST",
                           .path = path.substr(0, query),
                           .query = query == std::string::npos ? "" : path.substr(query + 1)};
  request.body = std::move(body);
  const Instant deadline = world->Now() + 20s;
  auto answer = co_await net::HttpCall(*world, {fmt::format("10.0.0.{}", node), 7070},
                                       std::move(request), deadline);
  if (!answer) co_return "failed: " + Describe(answer.error());
  if (answer->status != 200) co_return "refused: " + answer->body;
  co_return answer->body;
}

/// The value of `name` in a small JSON object.
std::string Member(const std::string& json, const std::string& name) {
  const std::size_t at = json.find("\"" + name + "\":");
  if (at == std::string::npos) return "";
  const std::size_t from = json.find_first_not_of("\": ", at + name.size() + 2);
  return json.substr(from, json.find_first_of("\",}", from) - from);
}

struct Backup {
  std::string begun;
  std::vector<std::string> blocks;
  storage::BackupDigest digest;
  std::int64_t revision() const { return std::stoll(Member(begun, "revision")); }
};

/// `which`: a query, if it is not to be as it is now.
Task<void> CopyOut(World* world, int node, std::string keyspace, Backup* backup,
                   std::string which = "") {
  const std::string path = "/keyspaces/" + keyspace + "/backup?";
  backup->begun = co_await Post(world, node, path + which, "");
  const std::string cut = Member(backup->begun, "cut");
  for (bool last = false; !last;) {
    const std::string ask = fmt::format("{}cut={}&block={}", path, cut, backup->blocks.size());
    std::string bytes = co_await Post(world, node, ask, "");
    std::string again = co_await Post(world, node, ask, "");
    EXPECT_EQ(bytes, again);
    const auto block = storage::ReadBackupBlock(bytes);
    if (!block) {
      ADD_FAILURE() << bytes;
      co_return;
    }
    std::string_view records = block->records;
    while (const auto record = storage::NextRecord(records)) backup->digest.Add(*record);
    last = block->last;
    backup->blocks.push_back(std::move(bytes));
  }
}

Task<void> CopyIn(World* world, int node, std::string keyspace, std::string shards,
                  const Backup* backup) {
  for (std::size_t i = 0; i < backup->blocks.size(); ++i) {
    const std::string path =
        fmt::format("/keyspaces/{}/restore?backup=5&revision={}&shards={}{}", keyspace,
                    backup->revision(), shards, i + 1 == backup->blocks.size() ? "&last=1" : "");
    const std::string done = co_await Post(world, node, path, backup->blocks[i]);
    EXPECT_EQ(done, "ok\n");
  }
}

Task<void> Create(node::Control* control, keyspace::Promise promise, Instant deadline) {
  const Status made = co_await control->CreateKeyspace(std::move(promise), deadline);
  EXPECT_TRUE(made) << Describe(made.error());
}

node::Control& ControlOf(Cluster& cluster) {
  return cluster.servers().at(NodeId(1))->node().control();
}

void Make(Cluster& cluster, keyspace::Promise promise) {
  cluster.Ask(
      [&](World& world) { return Create(&ControlOf(cluster), promise, world.Now() + 10s); });
  cluster.sim().RunFor(3s);
}

std::string ShardsOf(Cluster& cluster, const std::string& keyspace) {
  std::string shards;
  for (const placement::Shard& shard : ControlOf(cluster).map()->Find(keyspace)->shards) {
    shards += fmt::format("{}{}", shards.empty() ? "" : ",", shard.id.value);
  }
  return shards;
}

/// Puts and deletes keys until it is ended.
Task<void> WriteKeys(World* world, std::uint64_t seed, int* written) {
  Random random(seed);
  for (;; ++*written) {
    Status put = Ok();
    const std::string key = fmt::format("key{:04}", random.Below(3000));
    co_await PutOne(world, "10.0.0.1", key, std::string(random.Below(400), 'v'), &put);
  }
}

Task<void> BackUpWhileWriting(World* world, std::uint64_t seed, Backup* backup) {
  int written = 0;
  runtime::Scope writers;
  for (std::uint64_t i = 0; i < 20; ++i) writers.Spawn(WriteKeys(world, seed + i, &written));
  while (written < 2000) co_await runtime::Sleep(world->executor(), 10ms);
  const int before = written;
  co_await CopyOut(world, 2, "main", backup);
  EXPECT_GT(written, before);
}

/// Records by their keys, and over them what was written since.
class Written {
 public:
  void Take(const Backup& backup) {
    for (const std::string& bytes : backup.blocks) {
      std::string_view records = storage::ReadBackupBlock(bytes)->records;
      while (const auto record = storage::NextRecord(records)) Take(*record);
    }
  }
  const std::map<std::string, std::string>& records() const { return records_; }
  storage::BackupDigest digest(storage::BackupKind kind) const {
    storage::BackupDigest sum;
    for (const auto& [key, bytes] : records_) sum.Add({.kind = kind, .bytes = bytes});
    return sum;
  }

 private:
  void Take(const storage::BackupRecord& record) {
    std::string_view in = record.bytes;
    if (record.kind == storage::BackupKind::kWrite) {
      in.remove_prefix(8);
      const bool put = in.front() != '\0';
      in.remove_prefix(1);
      std::string_view rest = in;
      const std::string key(*GetLengthPrefixed(rest));
      if (put) records_[key] = in;
      if (!put) records_.erase(key);
      return;
    }
    if (record.kind == storage::BackupKind::kItem) {
      const std::string key(*GetLengthPrefixed(in));
      if (!record.passing) records_[key] = record.bytes;
      return;
    }
    mvccpb::KeyValue kv;
    ASSERT_TRUE(kv.ParseFromString(std::string(record.bytes)));
    if (record.kind == storage::BackupKind::kKeyValue) records_[kv.key()] = record.bytes;
    if (record.kind == storage::BackupKind::kDeleted) records_.erase(kv.key());
  }
  std::map<std::string, std::string> records_;
};

/// Deletes some keys, beside those who put them.
Task<void> DeleteKeys(World* world) {
  for (int i = 0;; i = (i + 7) % 3000) {
    std::string replies;
    co_await AskRedis(world, "10.0.0.2", fmt::format("DEL key{:04}\r\n", i), &replies);
  }
}

Task<void> GoOnWithABackup(World* world, Backup* first, std::vector<Backup>* changes,
                           Backup* second) {
  int written = 0;
  runtime::Scope writers;
  for (std::uint64_t i = 0; i < 10; ++i) writers.Spawn(WriteKeys(world, i, &written));
  writers.Spawn(DeleteKeys(world));
  co_await runtime::Sleep(world->executor(), 1s);
  co_await CopyOut(world, 2, "main", first);
  std::int64_t since = first->revision();
  for (std::size_t i = 0; i < changes->size(); ++i) {
    co_await runtime::Sleep(world->executor(), 300ms);
    Backup& more = (*changes)[i];
    co_await CopyOut(world, static_cast<int>(i % 3) + 1, "main", &more,
                     fmt::format("since={}", since));
    EXPECT_GT(more.revision(), since);
    since = more.revision();
  }
  co_await CopyOut(world, 1, "main", second, fmt::format("revision={}", since));
}

// What was written since a backup leads to the next one, whoever is asked.
TEST(BackupSim, WhatWasWrittenSinceIsAllThatChanged) {
  Cluster cluster(71, 3, ServeClients);
  cluster.StartAll();
  cluster.AwaitLeader();
  cluster.sim().RunFor(1s);
  Backup first, second;
  std::vector<Backup> changes(4);
  cluster.Ask([&](World& world) { return GoOnWithABackup(&world, &first, &changes, &second); });
  Written written;
  written.Take(first);
  EXPECT_FALSE(written.digest(storage::BackupKind::kKeyValue).SameAs(second.digest));
  for (const Backup& more : changes) written.Take(more);
  EXPECT_GT(second.digest.records, 500U);
  EXPECT_EQ(written.digest(storage::BackupKind::kKeyValue).ToText(), second.digest.ToText());
}

TEST(BackupSim, AnOrderedKeyspaceComesBackAsOfItsRevision) {
  for (const std::uint64_t seed : {41, 42}) {
    Cluster cluster(seed, 3, ServeClients);
    cluster.StartAll();
    cluster.AwaitLeader();
    cluster.sim().RunFor(1s);
    Backup backup;
    cluster.Ask([&](World& world) { return BackUpWhileWriting(&world, seed * 100, &backup); });
    ASSERT_FALSE(backup.blocks.empty());
    Make(cluster, {.name = "copy", .redis_database = 7});
    cluster.Ask([&](World& world) { return CopyIn(&world, 3, "copy", "", &backup); });
    cluster.sim().RunFor(1s);

    etcdserverpb::RangeRequest all;
    all.set_key(std::string(1, '\0'));
    all.set_range_end(std::string(1, '\0'));
    const ShardId copy = ControlOf(cluster).map()->Find("copy")->shards.front().id;
    for (auto& [id, server] : cluster.servers()) {
      all.set_revision(backup.revision());
      const auto then = server->node().kv(node::kMainShard)->store().Range(all);
      all.set_revision(0);
      const node::ShardLocator& locator = server->node().locator();
      const std::size_t reactor = locator.ReactorOf(copy);
      node::Kind& logs =
          reactor == 0 ? server->node().ordered() : *locator.reactor(reactor).ordered;
      const auto now = logs.kv(copy)->store().Range(all);
      ASSERT_TRUE(then && now);
      EXPECT_GT(now->kvs_size(), 500);
      ASSERT_EQ(now->kvs_size(), then->kvs_size());
      for (int i = 0; i < now->kvs_size(); ++i) {
        ASSERT_EQ(now->kvs(i).SerializeAsString(), then->kvs(i).SerializeAsString());
      }
    }
    Backup again;
    cluster.Ask([&](World& world) { return CopyOut(&world, 1, "copy", &again); });
    EXPECT_EQ(again.digest.ToText(), backup.digest.ToText());
  }
}

/// Each step is two writes of one client, the second after the first was acknowledged.
Task<void> WriteInSteps(World* world, std::string tag, int* step) {
  for (;; ++*step) {
    std::string replies;
    co_await AskRedis(world, "10.0.0.1",
                      fmt::format("SELECT 5\r\nSET {{{0}}}a {1}\r\nSET {{{0}}}b "
                                  "{1}\r\nSADD {{{0}}}s {1}\r\n",
                                  tag, *step + 1),
                      &replies);
  }
}

Task<void> BackUpInSteps(World* world, std::vector<int>* steps, std::vector<int>* before,
                         Backup* backup) {
  runtime::Scope writers;
  for (std::size_t i = 0; i < steps->size(); ++i) {
    writers.Spawn(WriteInSteps(world, fmt::format("t{}", i), &(*steps)[i]));
  }
  co_await runtime::Sleep(world->executor(), 2s);
  *before = *steps;
  co_await CopyOut(world, 3, "cart", backup);
  co_await runtime::Sleep(world->executor(), 100ms);
}

TEST(BackupSim, AMergingKeyspaceComesBackAsOfOneVector) {
  Cluster cluster(51, 3, ServeClients);
  cluster.StartAll();
  cluster.AwaitLeader();
  cluster.sim().RunFor(1s);
  const auto promise = [](std::string name, std::uint32_t database) {
    return keyspace::Promise{.name = std::move(name),
                             .replication = keyspace::Replication::kLeaderless,
                             .read = 1,
                             .write = 1,
                             .conflict = keyspace::Conflict::kCrdt,
                             .redis_database = database};
  };
  Make(cluster, promise("cart", 5));
  Make(cluster, promise("copy", 6));
  // Whose blocks are taken hears of writes late.
  cluster.servers().at(NodeId(1))->node().transport().SetFault(NodeId(3), {.delay = 400ms});
  std::vector<int> steps(12);
  std::vector<int> before;
  Backup backup;
  cluster.Ask([&](World& world) { return BackUpInSteps(&world, &steps, &before, &backup); });
  ASSERT_FALSE(backup.blocks.empty());
  cluster.Ask(
      [&](World& world) { return CopyIn(&world, 2, "copy", ShardsOf(cluster, "copy"), &backup); });
  cluster.sim().RunFor(1s);
  for (std::size_t i = 0; i < steps.size(); ++i) {
    std::string replies;
    cluster.Ask([&](World& world) {
      return AskRedis(
          &world, "10.0.0.1",
          fmt::format("SELECT 6\r\nGET {{t{0}}}a\r\nGET {{t{0}}}b\r\nSCARD {{t{0}}}s\r\n", i),
          &replies);
    });
    int a = 0, b = 0, members = 0, sizes[2];
    ASSERT_EQ(std::sscanf(replies.c_str(), "+OK\r\n$%d\r\n%d\r\n$%d\r\n%d\r\n:%d", &sizes[0], &a,
                          &sizes[1], &b, &members),
              5)
        << replies;
    // All that was acknowledged before it began, and of later writes none without those before it.
    EXPECT_GE(a, before[i]);
    EXPECT_LE(a, steps[i] + 1);
    EXPECT_GE(a, b);
    EXPECT_LE(a, b + 1);
    EXPECT_GE(b, members);
    EXPECT_LE(b, members + 1);
  }
  Backup again;
  cluster.Ask([&](World& world) { return CopyOut(&world, 1, "copy", &again); });
  EXPECT_EQ(again.digest.ToText(), backup.digest.ToText());
}

constexpr int kAccounts = 30;
constexpr std::int64_t kEach = 100;

/// All over the shards.
std::string AccountOf(std::uint64_t number) {
  return fmt::format("{}{}", static_cast<char>('a' + number % 26), number);
}

Task<std::string> Transact(World* world, std::string operations) {
  return Post(world, 1, "/keyspaces/bank/txn", fmt::format(R"({{"operations":[{}]}})", operations));
}

/// Moves money from one account to another, until it is ended.
Task<void> MoveMoney(World* world, std::uint64_t seed, int* moved) {
  Random random(seed);
  for (;;) {
    constexpr std::string_view kAdd = R"({{"op":"add","key":"{}","amount":{}}})";
    const std::uint64_t from = random.Below(kAccounts);
    const std::uint64_t to = (from + 1 + random.Below(kAccounts - 1)) % kAccounts;
    const std::string done = co_await Transact(
        world, fmt::format(kAdd, AccountOf(from), -1) + "," + fmt::format(kAdd, AccountOf(to), 1));
    if (done.find("true") != std::string::npos) ++*moved;
  }
}

Task<void> OpenAccounts(World* world) {
  std::string accounts;
  for (std::uint64_t i = 0; i < kAccounts; ++i) {
    accounts += fmt::format(R"({}{{"op":"put","key":"{}","value":"{}"}})", i == 0 ? "" : ",",
                            AccountOf(i), kEach);
  }
  const std::string opened = co_await Transact(world, accounts);
  EXPECT_NE(opened.find("true"), std::string::npos) << opened;
  // So that the accounts are in several blocks.
  for (char group = 'a'; group <= 'z'; group = static_cast<char>(group + 5)) {
    std::string notes;
    for (int i = 0; i < 100; ++i) {
      notes += fmt::format(R"({}{{"op":"put","key":"{}note{}","value":"{}"}})", i == 0 ? "" : ",",
                           group, i, std::string(2000, 'n'));
    }
    co_await Transact(world, notes);
  }
}

Task<void> BackUpBank(World* world, Backup* backup, std::vector<Backup>* changes) {
  co_await OpenAccounts(world);
  int moved = 0;
  runtime::Scope tellers;
  for (std::uint64_t i = 0; i < 10; ++i) tellers.Spawn(MoveMoney(world, i, &moved));
  while (moved < 200) co_await runtime::Sleep(world->executor(), 10ms);
  const int before = moved;
  tellers.Spawn([](World* w) -> Task<void> {
    co_await Post(w, 1, "/keyspaces/bank/split", R"({"at":"d"})");
  }(world));
  co_await CopyOut(world, 2, "bank", backup);
  EXPECT_GT(moved, before);
  for (int i = 0; i < 4; ++i) {
    co_await runtime::Sleep(world->executor(), 300ms);
    const std::string since = Member((i == 0 ? *backup : changes->back()).begun, "at_ms");
    co_await CopyOut(world, i % 3 + 1, "bank", &changes->emplace_back(), "since=" + since);
  }
}

std::int64_t MoneyIn(const std::map<std::string, std::string>& records) {
  std::int64_t money = 0;
  for (const auto& [key, record] : records) {
    std::string_view in = record;
    (void)GetLengthPrefixed(in);
    if (key.find("note") == std::string::npos) money += std::stoll(std::string(in));
  }
  return money;
}

std::int64_t MoneyIn(const Backup& backup) {
  Written written;
  written.Take(backup);
  return MoneyIn(written.records());
}

void BackUpAndRestoreBank(std::uint64_t seed) {
  Cluster cluster(seed, 3, ServeClients);
  cluster.StartAll();
  cluster.AwaitLeader();
  cluster.sim().RunFor(1s);
  const auto promise = [](std::string name) {
    return keyspace::Promise{
        .name = std::move(name), .partition = keyspace::Partition::kRange, .split_at = {"h", "q"}};
  };
  Make(cluster, promise("bank"));
  Make(cluster, promise("copy"));
  Backup backup;
  std::vector<Backup> changes;
  cluster.Ask([&](World& world) { return BackUpBank(&world, &backup, &changes); });
  ASSERT_GT(backup.blocks.size(), 1U);
  EXPECT_EQ(MoneyIn(backup), kAccounts * kEach);
  // What was written since has whole transfers, and there were some each time.
  Written written;
  written.Take(backup);
  for (const Backup& more : changes) {
    const std::map<std::string, std::string> before = written.records();
    written.Take(more);
    EXPECT_NE(written.records(), before);
    EXPECT_EQ(MoneyIn(written.records()), kAccounts * kEach);
  }
  EXPECT_GT(ControlOf(cluster).map()->Find("bank")->shards.size(), 3U);
  cluster.Ask([&](World& world) { return CopyIn(&world, 3, "copy", "", &backup); });
  Backup again;
  cluster.Ask([&](World& world) { return CopyOut(&world, 1, "copy", &again); });
  EXPECT_EQ(again.digest.ToText(), backup.digest.ToText());
}

// In one run the transfers between two blocks can add up to nothing, which hides a torn backup.
TEST(BackupSim, APartitionedKeyspaceComesBackAsOfOneTime) {
  for (const std::uint64_t seed : {61, 62, 63}) BackUpAndRestoreBank(seed);
}

/// Somebody who takes his time, and a keyspace that forgets fast.
Task<void> BackUpSlowly(World* world, Backup* backup) {
  co_await OpenAccounts(world);
  const std::string told =
      co_await Post(world, 1, "/settings", R"({"keyspace":"bank","name":"history","value":"1m"})");
  EXPECT_EQ(told.find("refused"), std::string::npos) << told;
  const std::string path = "/keyspaces/bank/backup?";
  backup->begun = co_await Post(world, 2, path, "");
  const std::string cut = Member(backup->begun, "cut");
  for (bool last = false; !last;) {
    const std::string bytes = co_await Post(
        world, 2, fmt::format("{}cut={}&block={}", path, cut, backup->blocks.size()), "");
    const auto block = storage::ReadBackupBlock(bytes);
    if (!block) {
      ADD_FAILURE() << bytes;
      co_return;
    }
    last = block->last;
    backup->blocks.push_back(bytes);
    if (backup->blocks.size() == 1) {  // the last block would have this key
      const std::string put = co_await Transact(world, R"({"op":"put","key":"zz","value":"1000"})");
      EXPECT_NE(put.find("true"), std::string::npos) << put;
    }
    int moved = 0;
    runtime::Scope tellers;
    tellers.Spawn(MoveMoney(world, 1, &moved));
    co_await runtime::Sleep(world->executor(), 1s);
    tellers.Cancel();
    if (backup->blocks.size() <= 2) co_await runtime::Sleep(world->executor(), 35s);
  }
}

TEST(BackupSim, WhatIsReadIsNotForgotten) {
  Cluster cluster(62, 3, ServeClients);
  cluster.StartAll();
  cluster.AwaitLeader();
  cluster.sim().RunFor(1s);
  Make(cluster, {.name = "bank", .partition = keyspace::Partition::kRange, .split_at = {"h"}});
  Backup backup;
  cluster.Ask([&](World& world) { return BackUpSlowly(&world, &backup); });
  ASSERT_GT(backup.blocks.size(), 2U);
  EXPECT_EQ(MoneyIn(backup), kAccounts * kEach);
}

}  // namespace
}  // namespace coterie::server

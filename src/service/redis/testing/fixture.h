#pragma once

// For this room's tests: ordered commands on a node of one member (the etcd door's stand-in) whose
// date the test sets, and clients that speak without a network.

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "door/common/testing/fake_node.h"
#include "door/common/testing/fake_world.h"
#include "model/kv/redis_model.h"
#include "model/redis/commands/objects.h"
#include "runtime/scope.h"
#include "service/redis/commands.h"
#include "service/redis/testing/local_registers.h"
#include "service/redis/transaction.h"

namespace coterie::redis {

using door::FakeExecutor;
using door::FakeNode;
using door::FakeWorld;

/// A world of time and random numbers only; `wall_ms` moves with Advance.
class DatedWorld final : public runtime::World {
 public:
  FakeExecutor& executor() override { return executor_; }
  WallInterval WallNow() override {
    const auto now = (executor_.Now() - Instant{}).count() + wall_ms * 1'000'000;
    return {now - 1'000'000'000, now + 1'000'000'000, true};
  }
  Random& random() override { return random_; }
  runtime::Network& network() override { Absent(); }
  runtime::Disk& disk() override { Absent(); }
  Logger& log() override { return log_; }
  runtime::Task<void> Offload(std::function<void()> work) override {
    work();
    co_return;
  }
  void Crash(std::string_view) override { COT_ASSERT(false); }

  std::int64_t wall_ms = 1'700'000'000'000;  ///< the date at the world's beginning

 private:
  [[noreturn]] void Absent() {
    AssertFailed("ordered commands use neither network nor disk", __FILE__, __LINE__);
  }
  FakeExecutor executor_;
  Random random_{11};
  Logger log_;
};

/// Words as a shell would split them: 'a b' is one.
inline OwnedWords Split(std::string_view line) {
  OwnedWords words;
  std::string word;
  bool quoted = false, any = false;
  for (const char c : line) {
    if (c == '\'') {
      quoted = !quoted;
      any = true;
    } else if (c == ' ' && !quoted) {
      if (any) words.push_back(std::exchange(word, {}));
      any = false;
    } else {
      word += c;
      any = true;
    }
  }
  if (any) words.push_back(word);
  return words;
}

/// A reply as one line: "OK", "(nil)", "3", "\"bulk\"", "[a, b]", "-ERR text".
class ReplyText {
 public:
  static std::string Of(std::string_view reply) {
    std::string out = One(reply);
    EXPECT_TRUE(reply.empty()) << "behind a reply: " << reply;
    return out;
  }
  static std::string One(std::string_view& in) {
    const std::size_t end = in.find("\r\n");
    if (end == in.npos) {
      in = {};
      return "<no reply>";
    }
    const char kind = in.front();
    const std::string head(in.substr(1, end - 1));
    in.remove_prefix(end + 2);
    switch (kind) {
      case '+':
      case ':':
        return head;
      case ',':
        return "," + head;
      case '-':
        return "-" + head;
      case '_':
        return "(nil)";
      case '$': {
        if (head == "-1") return "(nil)";
        const auto size = static_cast<std::size_t>(std::stoul(head));
        std::string out = '"' + std::string(in.substr(0, size)) + '"';
        in.remove_prefix(size + 2);
        return out;
      }
      default:
        return Aggregate(kind, head, in);
    }
  }

 private:
  static std::string Aggregate(char kind, const std::string& head, std::string_view& in) {
    if (head == "-1") return "(nil array)";
    const std::size_t each = kind == '%' ? 2 : 1;
    const auto size = static_cast<std::size_t>(std::stoul(head)) * each;
    std::string out = kind == '*' ? "[" : std::string(1, kind) + "[";
    for (std::size_t i = 0; i < size; ++i) out += (i == 0 ? "" : " ") + One(in);
    return out + "]";
  }
};

/// How the keyspace `main` stores its keys. kRedis and kConverting pack no collections.
enum class KeyModel : std::uint8_t { kShared, kRedis, kConverting, kPacked };

/// Ordered commands on a raft keyspace `main` and a paxos keyspace `slots`.
class OrderedTest : public testing::Test {
 protected:
  ~OrderedTest() override { ordered::pack_new_collections = true; }

  static placement::ClusterMapPtr TwoKeyspaces() {
    auto made = std::make_shared<placement::ClusterMap>();
    made->keyspaces["main"].promise.name = "main";
    auto& slots = made->keyspaces["slots"].promise;
    slots.name = "slots";
    slots.replication = keyspace::Replication::kPaxos;
    return made;
  }

  /// One connection.
  struct Client {
    Context context;
    Transaction transaction;
    std::optional<std::string> reply;
    runtime::Scope scope;
  };

  std::unique_ptr<Client> Connect(const std::string& keyspace = "main", int protocol = 2) {
    auto client = std::make_unique<Client>();
    client->context.map = map;
    client->context.keyspace = map->Find(keyspace);
    client->context.protocol = protocol;
    client->context.transaction = &client->transaction;
    return client;
  }

  /// Gives `main` the Redis model. Keys that it has keep the shared layout until they are
  /// converted. With kConverting so do new ones, and Raw converts one before every `period`-th
  /// command.
  void UseModel(KeyModel model, int period = 5) {
    ordered::pack_new_collections = model == KeyModel::kPacked;
    node.Apply(kv::EncodeSwitchToRedisModel());
    ASSERT_TRUE(kv::HasRedisModel(node.store()));
    conversion_period = model == KeyModel::kConverting ? period : 0;
    if (conversion_period != 0) RestartConversion();
  }
  /// Runs `work` on a store of the Redis model, and applies its changes at once.
  void Commit(const std::function<void(ordered::Objects&)>& work) {
    ordered::Cursors cursors(world.random());
    ordered::Objects objects(node.store(), {.random = world.random(), .cursors = cursors});
    objects.kv().may_be_mini = objects.kv().hopeful = objects.kv().options.stored = true;
    work(objects);
    const auto command = objects.kv().Encode();
    ASSERT_TRUE(command.has_value()) << command.error().message;
    ASSERT_TRUE(ordered::Succeeded(*node.Apply(*command)).value_or(false));
  }
  bool IsConverted() {
    ordered::Cursors cursors(world.random());
    ordered::Objects objects(node.store(), {.random = world.random(), .cursors = cursors});
    return objects.layout().complete;
  }
  /// Requires: there are no keys.
  void RestartConversion() {
    Commit([](ordered::Objects& objects) {
      objects.kv().Put(ordered::LayoutRecord(), ordered::EncodeKeyLayout({}));
    });
  }
  void ConvertAlongWith(const std::string& command) {
    if (command == "WATCH") watching = true;  // converting its key would break it
    const kv::RecordTotals* const totals = kv::TotalsOf(node.store());
    const bool empty = totals != nullptr && totals->all().records == 1;
    if (!watching && !node.hold_proposals && ++commands_sent % conversion_period == 0 && !empty &&
        !IsConverted()) {
      // A string near the limit of a transaction needs a large one, which only the job has.
      ordered::Cursors cursors(world.random());
      ordered::Objects trial(node.store(), {.random = world.random(), .cursors = cursors});
      trial.ConvertKeys(1);
      if (trial.kv().Fits()) Commit([](ordered::Objects& objects) { objects.ConvertKeys(1); });
    }
    if (!watching && empty && IsConverted()) RestartConversion();
    if (command == "EXEC" || command == "DISCARD" || command == "UNWATCH") watching = false;
  }

  /// Begins a command; its reply is in `client.reply` once it is there.
  void Begin(Client& client, const OwnedWords& words) { BeginOn(commands, client, words); }
  /// `pipelined`: it tries a Pipeline first, as a connection does.
  void BeginOn(OrderedCommands& on, Client& client, const OwnedWords& words,
               bool pipelined = false) {
    client.context.command = FindCommand(words[0]);
    ASSERT_NE(client.context.command, nullptr) << words[0];
    client.context.deadline = world.Now() + Duration(5s);
    client.reply.reset();
    const std::vector<std::string_view> views(words.begin(), words.end());
    std::string out;
    node::WriteTicket ticket;
    if (on.Begin(client.context, views, out, ticket) == Step::kDone) {
      client.reply = out;
      return;
    }
    EXPECT_EQ(out, "");
    const Context& context = client.context;
    pipelined = pipelined && KindOf(context.keyspace->promise) == kKv &&
                context.operation.empty() && context.command->AcceptsWords(words.size()) &&
                OrderedCommands::MayPipeline(*context.command);
    auto run = pipelined ? RunAsPipeline(&on, context, words) : on.Run(context, words);
    client.scope.Spawn(Collect(std::move(run), &client.reply));
  }
  static runtime::Task<std::string> RunAsPipeline(OrderedCommands* on, Context context,
                                                  OwnedWords words) {
    const auto pipeline = std::make_shared<redis::Pipeline>();
    pipeline->context = context;
    pipeline->Add(*context.command, std::vector<std::string_view>(words.begin(), words.end()));
    co_await on->RunPipeline(pipeline);
    if (pipeline->done()) co_return std::move(pipeline->out());
    co_return co_await on->Run(std::move(context), std::move(words));
  }
  /// Sends all at once; their replies, as text.
  std::vector<std::string> Pipeline(Client& client, const std::vector<OwnedWords>& lines) {
    std::vector<Request> requests;
    for (const OwnedWords& words : lines) {
      client.context.command = FindCommand(words[0]);
      client.context.deadline = world.Now() + Duration(5s);
      if (!requests.empty()) {
        EXPECT_TRUE(commands.MayJoin(requests.front().context, *client.context.command));
      }
      requests.push_back({client.context, words});
    }
    std::optional<std::vector<std::string>> replies;
    node.hold_proposals = true;
    client.scope.Spawn(CollectAll(commands.RunTogether(std::move(requests)), &replies));
    world.executor().Settle();
    node.Release();
    world.executor().Settle();
    EXPECT_TRUE(replies.has_value());
    return replies.value_or(std::vector<std::string>());
  }
  static runtime::Task<void> CollectAll(runtime::Task<std::vector<std::string>> run,
                                        std::optional<std::vector<std::string>>* into) {
    *into = co_await std::move(run);
  }
  static runtime::Task<void> Collect(runtime::Task<std::string> run,
                                     std::optional<std::string>* into) {
    *into = co_await std::move(run);
  }
  std::string Raw(Client& client, const OwnedWords& words) {
    if (conversion_period != 0) ConvertAlongWith(words[0]);
    BeginOn(commands, client, words, /*pipelined=*/true);
    world.executor().Settle();
    EXPECT_TRUE(client.reply.has_value()) << words[0] << " has not answered";
    return client.reply.value_or("");
  }
  std::string Do(Client& client, std::string_view line) {
    return ReplyText::Of(Raw(client, Split(line)));
  }
  std::string Do(std::string_view line) { return Do(*self, line); }

  /// "command -> reply" lines, each as it must be; "..." ends what only begins so.
  void Expect(Client& with, std::string_view script) {
    std::istringstream lines{std::string(script)};
    std::string line;
    while (std::getline(lines, line)) {
      const std::size_t begin = line.find_first_not_of(' ');
      const std::size_t arrow = line.find(" -> ");
      if (begin == line.npos) continue;
      ASSERT_NE(arrow, line.npos) << line;
      std::string reply = Do(with, line.substr(begin, arrow - begin));
      std::string expected = line.substr(arrow + 4);
      if (expected.ends_with("...")) {
        expected.resize(expected.size() - 3);
        reply.resize(std::min(reply.size(), expected.size()));
      }
      EXPECT_EQ(reply, expected) << line;
    }
  }
  void Expect(std::string_view script) { Expect(*self, script); }

  /// What an etcd client puts.
  void PutAsEtcd(const std::string& key, const std::string& value) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(value);
    node.Apply(kv::EncodePut(put.SerializeAsString()));
  }

  int conversion_period = 0;
  int commands_sent = 0;
  bool watching = false;
  DatedWorld world;
  FakeNode node{world};
  LocalRegisters registers;
  bool replica_here = true;
  std::function<runtime::Task<std::string>(Context, OwnedWords)> pass_on;
  placement::ClusterMapPtr map = TwoKeyspaces();
  OrderedCommands commands{
      world,
      {[this](std::string_view) -> node::KvKeyspace* { return replica_here ? &node : nullptr; },
       [this](std::string_view) -> node::Registers* { return &registers; },
       [this](Context context, OwnedWords words) {
         return pass_on(std::move(context), std::move(words));
       }}};
  /// Another node's, whose replica is just as new.
  OrderedCommands elsewhere{world, {[this](std::string_view) { return &node; }, {}, {}}};
  std::unique_ptr<Client> self = Connect();
};

}  // namespace coterie::redis

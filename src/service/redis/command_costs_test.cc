// Counts the records and bytes that commands read and write, at two sizes of their keys.
#include "service/redis/testing/command_costs.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <ranges>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "model/kv/undo_list.h"
#include "model/redis/commands/counts.h"
#include "model/redis/commands/scripting.h"
#include "service/redis/testing/fixture.h"

namespace coterie::redis {
namespace {

using ordered::Objects;

std::vector<std::string> LinesOf(std::string_view commands) {
  std::vector<std::string> lines;
  for (const auto part : std::views::split(commands, ';')) {
    const std::string_view line(part);
    if (!line.empty()) lines.emplace_back(line.substr(line.find_first_not_of(" \n")));
  }
  return lines;
}

/// Also sees the reads that bypass a transaction's own counters.
class MeteredRecords final : public ordered::Records {
 public:
  explicit MeteredRecords(const kv::Store& store) : store_(store) {}

  Status VisitRange(std::string_view begin, std::string_view end, std::size_t max,
                    const Visit& visit) const override {
    return store_.VisitRange(begin, end, max, Metered(visit));
  }
  Status VisitBackwards(std::string_view begin, std::string_view end, std::size_t max,
                        const Visit& visit) const override {
    return store_.VisitBackwards(begin, end, max, Metered(visit));
  }
  Result<kv::Revision> LastChange(std::string_view record) const override {
    return store_.LastChange(record);
  }
  kv::Revision revision() const override { return store_.revision(); }
  bool redis_model() const override { return true; }
  const kv::RecordTotals* totals() const override { return store_.totals(); }

  mutable std::size_t records = 0, bytes = 0;

 private:
  Visit Metered(const Visit& visit) const {
    return [this, &visit](std::string_view record, std::string_view value, kv::Revision revision) {
      ++records;
      bytes += record.size() + value.size();
      return visit(record, value, revision);
    };
  }

  ordered::StoreRecords store_;
};

enum class RunMode : std::uint8_t { kGuarded, kInPlace, kLarge };
constexpr RunMode kRunModes[] = {RunMode::kGuarded, RunMode::kInPlace, RunMode::kLarge};

/// What earlier commands of a MULTI or a pipeline may have written.
constexpr std::string_view kEarlierWrites = R"(
    SET other 1; HSET h other 1; SADD s other; ZADD z 0 other; ZADD lex 0 0; RPUSH l other;
    RPUSH gaps other; XADD x 900000 f v; XACK x g 100001; ARSET a 99999 1; APPEND text v;)";

class CommandCosts : public OrderedTest, public testing::WithParamInterface<std::size_t> {
 protected:
  static constexpr std::size_t kFirst = 100'000;
  struct Cost {
    std::size_t records = 0, read_bytes = 0, written_bytes = 0, charged_bytes = 0, logged_bytes = 0;
    std::string reply;
  };

  void CreateKeys() {
    UseModel(KeyModel::kPacked);
    for (const auto& [head, each] :
         std::map<std::string, std::string>{{"MSET", "k{0} {0}"},
                                            {"HSET h", "{0} {0}"},
                                            {"HSETEX timed EX 99999 FIELDS 500", "{0} 1"},
                                            {"SADD s", "{0}"},
                                            {"SADD twin", "{0}"},
                                            {"ZADD z", "{0} {0}"},
                                            {"ZADD lex", "0 {0}"},
                                            {"ZADD window", "{0} {0}"},
                                            {"GEOADD geo", "1.{1:02} 1.{2:03} {0}"},
                                            {"RPUSH l", "{0:_<100}"},
                                            {"RPUSH gaps", "{0:_<100}"},
                                            {"RPUSH queue", "{0:_<100}"},
                                            {"ARMSET a", "{0} {0}"},
                                            {"PFADD sketch", "{0}"}}) {
      for (std::size_t i = 0; i < size_;) {
        std::string line = head;
        for (const std::size_t end = i + 500; i < end; ++i) {
          line += ' ' + fmt::format(fmt::runtime(each), kFirst + i, i % 100, i / 100);
        }
        Store(Split(line));
      }
    }
    Store({"SET", "text", std::string(100 * size_, 'x')});
    Store({"HSET", "long", "f", std::string(400 * size_, 'x'), "short", "v"});
    Store({"EVAL", "for i = 1, ARGV[1] do redis.call('XADD', 'x', 99999 + i, 'f', ARGV[2]) end",
           "0", std::to_string(size_), std::string(100, 'x')});
    Store({"FUNCTION", "LOAD",
           "#!lua name=costs\nredis.register_function{function_name='one', "
           "callback=function() return 1 end, flags={'no-writes'}}"});
    StoreAll(fmt::format(R"(
        SET n 5; SADD few 100001 @e none; EXPIRE timed 999999; LREM gaps 1 @v;
        LPUSH gaps mark mark v;
        RPUSH gaps mark v; LPOP queue @k; ZPOPMIN window @k; XGROUP CREATE x g 0;
        XREADGROUP GROUP g early COUNT 1 CLAIM 9 STREAMS x >;
        XREADGROUP GROUP g early COUNT {} STREAMS x >;
        XREADGROUP GROUP g late COUNT 20 STREAMS x >;)",
                         size_ - 31));
    const auto bulk = [this](const OwnedWords& words) {
      const std::string quoted = ReplyText::Of(Raw(*self, words));
      return quoted.substr(1, quoted.size() - 2);
    };
    variables_['d'] = bulk({"DUMP", "n"});
    variables_['s'] = bulk({"SCRIPT", "LOAD", "return 1"});
    for (const std::string& line : LinesOf("ZRANK z @m; ZRANK lex @m;"))
      Measure(RunMode::kGuarded, "", Expand(line));
  }

  void Store(const OwnedWords& words) {
    const std::string reply = Raw(*self, words);
    EXPECT_FALSE(reply.starts_with('-')) << words[0] << ": " << reply;
  }
  void StoreAll(std::string_view lines) {
    for (const std::string& line : LinesOf(lines)) Store(Expand(line));
  }
  OwnedWords Expand(std::string_view line) const {
    OwnedWords words = Split(line);
    for (std::string& word : words) {
      const std::size_t at = word.find('@');
      if (at != std::string::npos) word.replace(at, 2, variables_.at(word[at + 1]));
    }
    return words;
  }

  static std::string RunOn(Objects& objects, const OwnedWords& owned) {
    const std::vector<std::string_view> words(owned.begin(), owned.end());
    const Command& row = *FindCommand(words[0]);
    std::string out;
    Reply reply(out);
    if (row.AcceptsWords(words.size())) ordered::HandlerOf(row.id)({objects, row, words, reply});
    return out;
  }

  void Prepare(Objects& objects, RunMode mode, kv::UndoLists& undo) {
    objects.defers_removal = objects.chunks_values = true;
    objects.kv().may_grow = mode != RunMode::kLarge;
    objects.kv().may_clear = true;
    if (mode == RunMode::kLarge) {
      objects.kv().on_work = [] {};
      objects.snapshot_counts = counts_.Snapshot();
    } else if (mode == RunMode::kInPlace) {
      undo.Attach(node.store());
      EXPECT_TRUE(undo.Open(node.store(), 1, node.status().term));
      objects.kv().WriteInPlace(undo);
    }
  }

  static runtime::Task<void> CountRange(ordered::Counts* counts, ordered::KeyRange range,
                                        Instant until) {
    const Status counted = co_await counts->Count(std::move(range), until);
    EXPECT_TRUE(counted.has_value());
  }

  /// Runs a command after `earlier` ones, and commits none. Building the node's counts is free.
  Cost Measure(RunMode mode, std::string_view earlier, const OwnedWords& words) {
    const MeteredRecords records(node.store());
    kv::UndoLists undo;
    Objects objects(records, {.now_ms = world.wall_ms + 60'000,
                              .random = world.random(),
                              .cursors = cursors_,
                              .scripting = &scripting_,
                              .counts = mode == RunMode::kLarge ? nullptr : &counts_});
    Prepare(objects, mode, undo);
    for (const std::string& line : LinesOf(earlier)) RunOn(objects, Expand(line));
    const ordered::KvTransaction& kv = objects.kv();
    const std::size_t visited = kv.visited(), written = kv.bytes();
    records.records = records.bytes = 0;
    Cost cost{.reply = RunOn(objects, words)};
    cost.records = std::max(records.records, kv.visited() - visited);
    cost.read_bytes = records.bytes;
    cost.written_bytes = kv.bytes() - std::min(written, kv.bytes());
    cost.charged_bytes = kv.charged_bytes();
    if (kv.error()) cost.reply = "-" + kv.error()->message;
    if (mode == RunMode::kInPlace) cost.logged_bytes = undo.Close("").size();
    undo.Detach();
    if (!objects.uncounted) return cost;
    EXPECT_FALSE(counts_.searches.IsWantedIn(*objects.uncounted)) << words[0] << " searches a list";
    self->scope.Spawn(CountRange(&counts_, *objects.uncounted, world.Now() + Duration(5s)));
    world.executor().Settle();
    return Measure(mode, earlier, words);
  }

  static void ExpectWithin(const Cost& cost, const CostLimit& limit, std::size_t units,
                           const std::string& what) {
    EXPECT_FALSE(cost.reply.empty() || cost.reply.starts_with('-')) << what << ": " << cost.reply;
    EXPECT_TRUE(cost.records <= units * limit.records &&
                cost.read_bytes <= units * limit.read_bytes &&
                cost.written_bytes <= units * limit.written_bytes)
        << fmt::format("{}: reads {} records and {} bytes, and writes {} bytes", what, cost.records,
                       cost.read_bytes, cost.written_bytes);
  }

  void ExpectConstant(const CostLimit& limit, const std::string& line) {
    OwnedWords words = Expand(line);
    for (const RunMode mode : kRunModes) {
      const std::string what = fmt::format("{} in mode {}", line, static_cast<int>(mode));
      ExpectWithin(Measure(mode, "", words), limit, 1, what);
      ExpectWithin(Measure(mode, kEarlierWrites, words), limit, 1, what + " after writes");
    }
    const Command& row = *FindCommand(words[0]);
    if ((row.flags & kNoScript) != 0 || (row.flags & (kRead | kWrite)) == 0) return;
    words.insert(words.begin(), {"EVAL", "return redis.call(unpack(ARGV))", "0"});
    ExpectWithin(Measure(RunMode::kInPlace, kEarlierWrites, words), limit, 1,
                 line + " in a script");
  }

  /// A call must not cost more for the calls that its script has made before.
  void ExpectLinearLoop(const std::string& body) {
    const auto loop = [&body](int calls) {
      return OwnedWords{
          "EVAL", fmt::format("local r = redis.call for i = 1, {} do {} end return 1", calls, body),
          "0"};
    };
    for (const RunMode mode : kRunModes) {
      const Cost few = Measure(mode, "", loop(100)), many = Measure(mode, "", loop(400));
      const std::string what = fmt::format("{} in mode {}", body, static_cast<int>(mode));
      EXPECT_EQ(many.reply, ":1\r\n") << what;
      EXPECT_LE(many.records, 6 * few.records) << what;
      EXPECT_LE(many.charged_bytes, (6 * few.charged_bytes) + 100'000) << what;
    }
  }

  const std::size_t size_ = GetParam();

 private:
  std::map<char, std::string> variables_ = {{'m', std::to_string(kFirst + (size_ / 2))},
                                            {'e', std::to_string(kFirst + size_ - 3)},
                                            {'v', fmt::format("{:_<100}", kFirst + (size_ / 2))},
                                            {'i', std::to_string(size_ / 2)},
                                            {'k', std::to_string(size_ - 5)},
                                            {'t', "4000000000"},
                                            {'T', "4000000000000"}};
  ordered::Cursors cursors_{world.random()};
  ordered::Scripting scripting_{world, {}};
  ordered::Counts counts_{world, [this] { return &node.store(); }};
};

INSTANTIATE_TEST_SUITE_P(Elements, CommandCosts, testing::Values(3'000, 12'000),
                         testing::PrintToStringParamName());

// One test, because creating the keys takes most of the time.
TEST_P(CommandCosts, AreThoseThatRedisDocuments) {
  CreateKeys();
  for (const CostLimit& limit : kConstantCosts) {
    for (const std::string& line : LinesOf(limit.commands)) ExpectConstant(limit, line);
  }
  // A large transaction erases record by record, and does all its searches itself.
  for (const CostLimit& limit : kLinearCosts) {
    for (const std::string& line : LinesOf(limit.commands)) {
      const Cost cost = Measure(RunMode::kLarge, "", Expand(line));
      ExpectWithin(cost, limit, size_, line);
      EXPECT_GT(cost.read_bytes, size_) << line << " does not show that reads are counted";
    }
  }
  for (const std::string& line : LinesOf("FLUSHDB; FLUSHDB SYNC; FLUSHALL ASYNC;")) {
    ExpectWithin(Measure(RunMode::kLarge, "", Expand(line)), kConstantCosts[0], 1, line);
  }
  for (const std::string& line : LinesOf(R"(LPUSH l v; RPOP l; LSET l @i v; XADD x * f v; XDEL x @m;
                                           SETRANGE text @i v; APPEND text v; EXPIRE sketch 9;)")) {
    EXPECT_LT(Measure(RunMode::kInPlace, "", Expand(line)).logged_bytes, 500U) << line;
  }
  for (const std::string& body : LinesOf(R"(
           r('ZADD', 'z', i, i) r('ZRANK', 'z', 101500);
           r('ZADD', 'z', i, i) r('ZRANGE', 'z', 1500, 1500);
           r('SPOP', 's'); r('ZPOPMIN', 'z'); r('ZREMRANGEBYSCORE', 'z', 0, 100000 + i);
           r('ZREMRANGEBYRANK', 'z', 0, 0); r('LPOP', 'l', 5);
           r('RPUSH', 'gaps', i) r('LTRIM', 'gaps', 1, -1);
           r('XADD', 'x', 'MINID', 100000 + i, '*', 'f', 'v');
           r('XACK', 'x', 'g', 99999 + i) r('XPENDING', 'x', 'g', '-', '+', 1, 'early');)")) {
    ExpectLinearLoop(body);
  }
}

TEST(CommandCostTable, HasEveryCommandOnKeys) {
  // MOVE is a DUMP and a RESTORE in two keyspaces.
  std::set<CommandId> listed = {CommandId::kMove, CommandId::kFlushdb, CommandId::kFlushall};
  for (const auto table :
       {std::span<const CostLimit>(kConstantCosts), std::span<const CostLimit>(kLinearCosts)}) {
    for (const CostLimit& limit : table) {
      for (const std::string& line : LinesOf(limit.commands))
        listed.insert(FindCommand(Split(line)[0])->id);
    }
  }
  for (const Command& command : AllCommands()) {
    EXPECT_EQ(listed.contains(command.id), ordered::HandlerOf(command.id) != nullptr)
        << command.name;
  }
}

}  // namespace
}  // namespace coterie::redis

#include "door/redis/rdb_export.h"

#include <fmt/format.h>

#include <array>
#include <map>

#include "base/coding.h"
#include "clock/wall_interval.h"
#include "door/redis/connection.h"
#include "door/redis/connection_user.h"
#include "door/redis/door_state.h"
#include "keyspace/redis_database.h"
#include "model/redis/rdb/value.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"
#include "service/redis/snapshot_exports.h"

namespace coterie::door::redis {

using runtime::Task;

namespace {

namespace rdb = ::coterie::redis::rdb;

/// Errors are encoded replies.
template <class T>
using RdbResult = std::expected<T, std::string>;

std::unexpected<std::string> RdbRefusal(std::string_view text) {
  std::string out;
  Reply(out).Error(text);
  return std::unexpected(std::move(out));
}

class RdbFileWriter {
 public:
  RdbFileWriter(DoorState& door, Connection& connection, Context context)
      : door_(door), connection_(connection), context_(std::move(context)) {
    context_.map = door.directory.map();
    context_.protocol = 2;
    context_.transaction = nullptr;
    context_.blocked = nullptr;
    context_.no_touch = true;
    for (const auto& [name, one] : context_.map->keyspaces) {
      if (one.promise.redis_database != keyspace::kNoRedisDatabase &&
          KindOf(one.promise) != kNobody)
        databases_[one.promise.redis_database] = &one;
    }
    while (mark_.size() < kMarkBytes)
      mark_ += fmt::format("{:02x}", door.world.random().Next() % 256);
  }

  bool has_begun() const { return has_begun_; }

  /// Returns the end of the file.
  Task<RdbResult<std::string>> Run() {
    for (const auto& [number, one] : databases_) {
      if (connection_.user().MayReadAll(one->promise.name)) continue;
      co_return RdbRefusal(
          fmt::format("NOPERM SYNC needs read permission on all keys of database {}", number));
    }
    COT_CO_TRY(co_await AddFunctions());
    for (const auto& [number, one] : databases_) {
      if (connection_.sync.only_functions) break;
      context_.keyspace = one;
      selector_ = "\xfe\x80";  // the opcode, and the mark of a length in four bytes
      for (int shift = 24; shift >= 0; shift -= 8)
        selector_ += static_cast<char>(number >> static_cast<unsigned>(shift));
      Task<RdbResult<void>> adding =
          KindOf(one->promise) == kKv ? AddSnapshots() : AddScannedKeys();
      COT_CO_TRY(co_await std::move(adding));
    }
    unsent_ += '\xff';
    PutFixed64(unsent_, rdb::Crc64(unsent_, checksum_));
    co_return Head() + unsent_ + mark_;
  }

 private:
  static constexpr std::size_t kMarkBytes = 40;
  static constexpr std::size_t kSentBytes = 256U << 10;

  std::string Head() { return std::exchange(has_begun_, true) ? "" : "$EOF:" + mark_ + "\r\n"; }

  Task<RdbResult<void>> AddRecords(std::string_view records) {
    if (!records.empty()) unsent_ += std::exchange(selector_, {});
    unsent_ += records;
    if (unsent_.size() < kSentBytes) co_return RdbResult<void>();
    checksum_ = rdb::Crc64(unsent_, checksum_);
    const bool is_open = co_await connection_.SendAtOnce(Head() + std::exchange(unsent_, {}));
    if (!is_open) co_return RdbRefusal("ERR the client has gone");
    co_return RdbResult<void>();
  }

  Task<RdbResult<std::string>> Call(OwnedWords words, ShardId shard = {},
                                    std::string operation = "") {
    Context context = context_;
    context.command = FindCommand(words.front());
    context.deadline = door_.world.Now() + std::max<Duration>(door_.options.RequestTimeout(), 30s);
    context.shard = shard;
    context.operation = std::move(operation);
    const std::vector<std::string_view> views(words.begin(), words.end());
    Executor* const executor =
        door_.ExecutorOf(*context.command, KindOf(context.keyspace->promise), views);
    if (executor == nullptr) {
      co_return RdbRefusal(fmt::format("ERR database {} cannot be written as an RDB file",
                                       context.keyspace->promise.redis_database));
    }
    std::string reply;
    node::WriteTicket ticket;
    if (executor->Begin(context, views, reply, ticket) == Step::kSuspend)
      reply = co_await executor->Run(std::move(context), std::move(words));
    if (reply.starts_with('-')) co_return std::unexpected(std::move(reply));
    co_return reply;
  }

  /// Each database has libraries of its own, and a file has one set: that of the selected one.
  Task<RdbResult<void>> AddFunctions() {
    if (context_.keyspace == nullptr || KindOf(context_.keyspace->promise) != kKv ||
        !connection_.user().MayReadAll(context_.keyspace->promise.name)) {
      co_return RdbResult<void>();
    }
    OwnedWords dump = {"FUNCTION", "DUMP"};
    COT_CO_ASSIGN(const std::string reply, co_await Call(std::move(dump)));
    unsent_ += rdb::Open(BytesOf(reply)).value_or("");
    co_return RdbResult<void>();
  }

  Task<RdbResult<void>> AddSnapshots() {
    for (const placement::Shard& shard : context_.keyspace->shards) {
      for (ordered::ExportPage page{.id = door_.world.random().Next()};; ++page.number) {
        OwnedWords words = {"DBSIZE"};
        COT_CO_ASSIGN(const std::string reply,
                      co_await Call(std::move(words), shard.id, ordered::EncodeExportPage(page)));
        if (BytesOf(reply).empty()) break;
        COT_CO_TRY(co_await AddRecords(BytesOf(reply)));
      }
    }
    co_return RdbResult<void>();
  }

  /// For keyspaces without snapshots. As with SCAN, each key is whole, but of its own moment.
  Task<RdbResult<void>> AddScannedKeys() {
    for (std::string cursor = "0";;) {
      OwnedWords scan = {"SCAN", cursor, "COUNT", "200"};
      COT_CO_ASSIGN(const std::string reply, co_await Call(std::move(scan)));
      const std::vector<std::string_view> parts = ListOf(reply);
      if (parts.size() != 2) co_return RdbRefusal("ERR SCAN gave no page");
      for (const std::string_view key : ListOf(parts[1]))
        COT_CO_TRY(co_await AddKey(std::string(BytesOf(key))));
      cursor = BytesOf(parts[0]);
      if (cursor == "0") co_return RdbResult<void>();
    }
  }

  static std::vector<std::string_view> ListOf(std::string_view reply) {
    return ElementsOf(reply).value_or(std::vector<std::string_view>());
  }

  Task<RdbResult<void>> AddKey(std::string key) {
    const bool has_dump = door_.ExecutorOf(*FindCommand("DUMP"), KindOf(context_.keyspace->promise),
                                           std::array<std::string_view, 2>{"DUMP", key}) != nullptr;
    Task<RdbResult<std::string>> reading = has_dump ? DumpValue(key) : ReadValue(key);
    RdbResult<std::string> read = co_await std::move(reading);
    if (!read && read.error().starts_with("-WRONGTYPE")) {
      co_return RdbRefusal(
          fmt::format("ERR key '{}' of database {} has a type that cannot be put into an RDB file",
                      key.substr(0, 100), context_.keyspace->promise.redis_database));
    }
    COT_CO_ASSIGN(const std::string value, std::move(read));
    OwnedWords words = {"PTTL", key};
    COT_CO_ASSIGN(const std::string reply, co_await Call(std::move(words)));
    const std::int64_t left_ms = IntegerOf(reply).value_or(-2);
    if (value.empty() || left_ms < -1) co_return RdbResult<void>();  // it has gone
    const std::uint64_t now_ms = clock::MiddleMs(door_.world.DateNow());
    std::string record;
    ordered::AppendRdbRecord(
        key, value, left_ms < 0 ? 0 : now_ms + static_cast<std::uint64_t>(left_ms), record);
    co_return co_await AddRecords(record);
  }

  Task<RdbResult<std::string>> DumpValue(std::string key) {
    OwnedWords words = {"DUMP", std::move(key)};
    COT_CO_ASSIGN(const std::string reply, co_await Call(std::move(words)));
    co_return std::string(rdb::Open(BytesOf(reply)).value_or(""));
  }

  /// Leaderless and Paxos keyspaces have no DUMP.
  Task<RdbResult<std::string>> ReadValue(std::string key) {
    using Type = rdb::Value::Type;
    OwnedWords words = {"TYPE", key};
    COT_CO_ASSIGN(const std::string type, co_await Call(std::move(words)));
    rdb::Value value;
    words = {"GET", key};
    if (type == "+hash\r\n") {
      value.type = Type::kHash;
      words = {"HGETALL", key};
    } else if (type == "+set\r\n") {
      value.type = Type::kSet;
      words = {"SMEMBERS", key};
    } else if (type == "+zset\r\n") {
      value.type = Type::kSortedSet;
      words = {"ZRANGE", key, "0", "-1", "WITHSCORES"};
    } else if (type != "+string\r\n" && type != "+none\r\n") {
      co_return RdbRefusal(
          fmt::format("ERR database {} has a stream, which a keyspace that merges "
                      "writes cannot put into an RDB file",
                      context_.keyspace->promise.redis_database));
    }
    COT_CO_ASSIGN(const std::string reply, co_await Call(std::move(words)));
    if (reply.starts_with("$-1") || reply.starts_with("*0")) co_return std::string();
    if (value.type == Type::kString) value.string = BytesOf(reply);
    for (const std::string_view one : ListOf(reply)) value.elements.emplace_back(BytesOf(one));
    for (std::size_t i = 0; value.type == Type::kSortedSet && i + 1 < value.elements.size(); i += 2)
      value.scored.emplace_back(value.elements[i], ParseDouble(value.elements[i + 1]).value_or(0));
    co_return rdb::Encode(value);
  }

  DoorState& door_;
  Connection& connection_;
  Context context_;
  std::map<std::uint32_t, const placement::Keyspace*> databases_;
  std::string mark_;
  // The oldest version that has functions. Redis loads the newer types that it knows under it.
  std::string unsent_ = "REDIS0010";
  std::string selector_;  // precedes the database's first key
  std::uint64_t checksum_ = 0;
  bool has_begun_ = false;
};

}  // namespace

void RunReplconf(Connection& connection, Words words, Reply& reply) {
  if (words.size() % 2 == 0) return reply.Error("ERR syntax error");
  for (std::size_t i = 1; i < words.size(); i += 2) {
    if (IsWord(words[i], "capa")) {
      connection.sync.takes_mark = connection.sync.takes_mark || IsWord(words[i + 1], "eof");
    } else if (IsWord(words[i], "rdb-only")) {
      connection.sync.only_file = words[i + 1] == "1";
    } else if (IsWord(words[i], "rdb-filter-only") && IsWord(words[i + 1], "functions")) {
      connection.sync.only_functions = true;
    } else {
      return reply.Error("ERR REPLCONF serves only redis-cli --rdb; there are no Redis replicas");
    }
  }
  reply.Ok();
}

Task<std::string> SendRdbFile(DoorState* door, Context context) {
  Connection& connection = *door->connections.at(context.client);
  if (!connection.sync.takes_mark || !connection.sync.only_file) {
    co_return RdbRefusal(
        "ERR SYNC serves only redis-cli --rdb of Redis 6.2 or later; there are no "
        "Redis replicas")
        .error();
  }
  RdbFileWriter writer(*door, connection, std::move(context));
  RdbResult<std::string> rest = co_await writer.Run();
  if (rest) co_return std::move(*rest);
  if (!writer.has_begun()) co_return std::move(rest.error());
  door->world.log().Warn("redis", "the RDB file for client {} is incomplete: {}", connection.id,
                         rest.error().substr(1, rest.error().size() - 3));
  connection.Close();
  co_return std::string();
}

}  // namespace coterie::door::redis

#include "verify/protocols/redis.h"

#include <fmt/format.h>
#include <algorithm>
#include <set>
#include <utility>
#include "keyspace/leaderless.h"
#include "keyspace/traits.h"
#include "verify/protocols/redis_client.h"
#include "verify/protocols/scratch_keys.h"
#include "verify/workloads/levels.h"
#include "verify/workloads/registers.h"
#include "verify/workloads/sets.h"

namespace coterie::verify {
namespace {

/// How a data model is stored.
enum class RedisType : std::uint8_t {
  kRegister,
  kSiblingRegister,  ///< a read takes the greatest of the concurrent values
  kConditional,      ///< a register that even reads use only conditional commands for
  kPair,             ///< a register with a copy in a second key of the same shard
  kSet,
  kFieldSet,    ///< the fields of a hash
  kSiblingSet,  ///< the concurrent values of a string
  kCounter,
};

RedisCommand RedisReadCommand(RedisType type, const std::string& key) {
  using enum RedisType;
  if (type == kSiblingRegister || type == kSiblingSet) return {"COTERIE", "SIBLINGS", key};
  if (type == kConditional) return {"SET", key, "never", "IFEQ", "never", "GET"};
  if (type == kPair) return {"MGET", "{" + key + "}a", "{" + key + "}b"};
  if (type == kFieldSet) return {"HKEYS", key};
  return {type == kSet ? "SMEMBERS" : "GET", key};
}

RedisCommand RedisWriteCommand(RedisType type, const std::string& key, const check::Action& write) {
  using enum RedisType;
  const std::string value = std::to_string(write.value.value_or(0));
  if (write.f == "remove") return {type == kSet ? "SREM" : "HDEL", key, value};
  if (write.f == "cas" && write.values.empty()) return {"SET", key, value, "NX"};
  if (write.f == "cas") return {"SET", key, value, "IFEQ", std::to_string(write.values[0])};
  if (type == kConditional) return {"GETSET", key, value};
  if (type == kPair) return {"MSET", "{" + key + "}a", value, "{" + key + "}b", value};
  if (type == kSet) return {"SADD", key, value};
  if (type == kFieldSet) return {"HSET", key, value, "1"};
  // With the empty version vector as its context, the value replaces no other one.
  if (type == kSiblingSet) return {"COTERIE", "RESOLVE", key, "00", value};
  return {type == kCounter ? "INCRBY" : "SET", key, value};
}

/// Returns false if the reply has the wrong type.
bool StoreRedisWrite(RedisType type, const RedisReply& reply, check::Action& write) {
  using enum RedisReply::Kind;
  if (write.f == "cas") {
    write.position = reply.kind == kSimple ? 1 : 0;
    return reply.kind == kSimple || reply.kind == kNull;
  }
  if (type == RedisType::kConditional) {
    write.position = reply.kind == kNull ? 0 : StoredNumber(reply.text);
    return reply.kind == kBulk || reply.kind == kNull;
  }
  if (type == RedisType::kCounter || write.f == "remove") write.position = reply.integer;
  const bool counts =
      type == RedisType::kSet || type == RedisType::kFieldSet || type == RedisType::kCounter;
  return reply.kind == (counts ? kInteger : kSimple);
}

/// Whether any state explains the reply to a write. No element is added twice.
bool IsPossibleRedisReply(RedisType type, const RedisReply& reply, const check::Action& write) {
  if (reply.kind == RedisReply::Kind::kSimple) return reply.text == "OK";
  if (reply.kind != RedisReply::Kind::kInteger) return true;
  if (type == RedisType::kCounter) return reply.integer / write.value.value_or(1) % 4 > 0;
  return reply.integer == 1 || (reply.integer == 0 && write.f == "remove");
}

/// Returns false if the reply has the wrong type.
bool StoreRedisRead(RedisType type, const RedisReply& reply, check::Action& read) {
  using enum RedisType;
  if (type == kRegister || type == kConditional || type == kCounter) {
    if (reply.kind == RedisReply::Kind::kBulk) read.value = reply.number();
    return read.value || reply.kind == RedisReply::Kind::kNull;
  }
  // The reply to SIBLINGS is "context", the context, "values" and the values.
  const bool siblings = type == kSiblingRegister || type == kSiblingSet;
  if (siblings && reply.items.size() != 4) return false;
  const RedisReply& list = siblings ? reply.items[3] : reply;
  if (list.kind != RedisReply::Kind::kArray) return false;
  for (const RedisReply& element : list.items)
    read.values.push_back(element.kind == RedisReply::Kind::kNull ? 0 : element.number());
  if (type == kPair) {
    if (read.values.size() != 2) return false;
    if (read.values[0] != 0) read.value = read.values[0];
  } else if (type == kSiblingRegister && !read.values.empty()) {
    const auto [least, greatest] = std::ranges::minmax(read.values);
    read.value = least == check::kForeignValue ? least : greatest;
    read.values.clear();
  }
  return true;
}

class RedisTypeConnection final : public Connection {
 public:
  RedisTypeConnection(const Target& target, RedisType type, std::unique_ptr<RedisClient> client,
                      std::set<std::string>& written)
      : target_(target), type_(type), client_(std::move(client)), written_(written) {}

  Task<Status> Execute(check::Call* call) override {
    check::Action& action = call->actions[0];
    const std::string key = RedisKey(target_, action.key);
    const RedisCommand command =
        call->writes ? RedisWriteCommand(type_, key, action) : RedisReadCommand(type_, key);
    if (call->writes && !target_.keyspace) written_.insert(key);
    COT_CO_ASSIGN(const RedisReply reply, co_await client_->Call(command));
    if (!(call->writes ? StoreRedisWrite : StoreRedisRead)(type_, reply, action))
      co_return FailUnknown(ErrorCode::kMalformed,
                            fmt::format("the reply to {} has the wrong type", command[0]));
    if (call->writes && !IsPossibleRedisReply(type_, reply, action))
      call->wrong_reply = fmt::format("{} of {} in {} returned {:.40}.", command[0],
                                      action.value.value_or(0), action.key, reply.text);
    // If R > W, an increment does not read first, so its sum may lack acknowledged increments.
    if (type_ == RedisType::kCounter && target_.keyspace && target_.quorum_reads &&
        target_.keyspace->read > target_.keyspace->write)
      action.position.reset();
    co_return Ok();
  }

 private:
  const Target& target_;
  const RedisType type_;
  const std::unique_ptr<RedisClient> client_;
  std::set<std::string>& written_;
};

class RedisTypeDriver final : public Driver {
 public:
  RedisTypeDriver(const Target& target, RedisType type) : target_(target), type_(type) {}

  Task<Status> SetUp() override {
    return ProbeEndpoints(&target_, [this](std::size_t endpoint) { return Probe(endpoint); });
  }

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    COT_CO_ASSIGN(auto client, co_await RedisClient::Connect(&target_, endpoint));
    co_return std::make_unique<RedisTypeConnection>(target_, type_, std::move(client), written_);
  }

  Task<Status> TearDown() override { return DeleteRedisKeys(&target_, &written_); }

 private:
  /// The first endpoint must take a write, and all must serve a read.
  Task<Status> Probe(std::size_t endpoint) {
    COT_CO_ASSIGN(auto client, co_await RedisClient::Connect(&target_, endpoint));
    const RedisCommand remove{"DEL", RedisKey(target_, "probe")};
    if (endpoint == 0) COT_CO_TRY(co_await client->Call(remove));
    RedisTypeConnection connection(target_, type_, std::move(client), written_);
    check::Call read{.actions = {{.f = "read", .key = "probe"}}};
    COT_CO_TRY(co_await Supported(&connection, &read));
    if (endpoint != 0 || (type_ != RedisType::kSet && type_ != RedisType::kCounter)) co_return Ok();
    check::Call add{.actions = {{.f = "add", .key = "probe", .value = 1}}, .writes = true};
    co_return co_await Supported(&connection, &add);
  }

  /// A server that speaks the protocol, but not this command, does not have the data type.
  static Task<Status> Supported(Connection* connection, check::Call* call) {
    const Status done = co_await connection->Execute(call);
    if (!done &&
        (done.error().code == ErrorCode::kMalformed || done.error().message.starts_with("ERR ")))
      co_return Fail(ErrorCode::kUnimplemented, done.error().message);
    co_return done;
  }

  const Target& target_;
  const RedisType type_;
  std::set<std::string> written_;  // on another server; a scratch keyspace is dropped instead
};

bool ServesRedisStrings(const Subject& subject) {
  using enum keyspace::Partition;
  const keyspace::Partition partition = subject.promise.partition;
  return partition == kUsual || partition == kRange || partition == kBySlot;
}

bool ServesRedisSets(const Subject& subject) {
  return ServesRedisStrings(subject) &&
         keyspace::TraitsOf(subject.promise).model != keyspace::Model::kRegisters;
}

bool ServesRedisCounters(const Subject& subject) {
  return ServesRedisStrings(subject) && subject.promise.conflict != keyspace::Conflict::kLww &&
         subject.promise.conflict != keyspace::Conflict::kSiblings;
}

/// Elsewhere conditional commands are either refused or no different from other commands.
bool CoordinatesConditionalCommands(const Subject& subject) {
  return ServesRedisStrings(subject) && subject.promise.conflict == keyspace::Conflict::kLww &&
         keyspace::IsLeaderless(subject.promise);
}

/// Where keyspaces have transactions, those test atomicity. MGET cannot read siblings.
bool MergesRedisCommands(const Subject& subject) {
  return ServesRedisStrings(subject) && (subject.promise.conflict == keyspace::Conflict::kLww ||
                                         subject.promise.conflict == keyspace::Conflict::kCrdt);
}

keyspace::Conflict RedisConflictRule(const Target& target) {
  return target.keyspace ? target.keyspace->conflict : keyspace::Conflict::kNone;
}

Workload WithRedisService(const Target& target, Workload workload) {
  workload.clients = std::max(workload.clients, target.endpoints.size());
  if (RedisConflictRule(target) != keyspace::Conflict::kNone)
    workload.service = {Service::Need::kQuorum, Service::Need::kQuorum};
  return workload;
}

Workload RedisRegistersAs(RedisType type, const Target& target) {
  return WithRedisService(
      target, RegisterWorkload(std::make_unique<RedisTypeDriver>(target, type),
                               {.level = LevelOf(target), .writes_at_first = !target.keyspace}));
}

Workload RedisRegisters(const Target& target) {
  const bool siblings = RedisConflictRule(target) == keyspace::Conflict::kSiblings;
  return RedisRegistersAs(siblings ? RedisType::kSiblingRegister : RedisType::kRegister, target);
}

Workload RedisPairs(const Target& target) { return RedisRegistersAs(RedisType::kPair, target); }

Workload RedisConditionals(const Target& target) {
  Workload workload = RegisterWorkload(
      std::make_unique<RedisTypeDriver>(target, RedisType::kConditional),
      {.level = target.may_lose_writes ? LevelOf(target) : "linearizable", .cas = true});
  // These commands need a majority of the replicas, whatever quorums the keyspace declares.
  workload.service = {Service::Need::kNothingPromised, Service::Need::kNothingPromised};
  return workload;
}

SetOptions RedisSetOptions(const Target& target) {
  return {.level = target.quorum_reads ? std::string(kRegularLevel) : LevelOf(target),
          .removes = RedisConflictRule(target) != keyspace::Conflict::kSiblings,
          .writes_at_first = !target.keyspace};
}

Workload RedisSets(const Target& target) {
  RedisType type = RedisType::kSet;
  if (RedisConflictRule(target) == keyspace::Conflict::kLww) type = RedisType::kFieldSet;
  if (RedisConflictRule(target) == keyspace::Conflict::kSiblings) type = RedisType::kSiblingSet;
  auto driver = std::make_unique<RedisTypeDriver>(target, type);
  return WithRedisService(target, SetWorkload(std::move(driver), RedisSetOptions(target)));
}

Workload RedisCounters(const Target& target) {
  auto driver = std::make_unique<RedisTypeDriver>(target, RedisType::kCounter);
  return WithRedisService(target, CounterWorkload(std::move(driver), RedisSetOptions(target)));
}

}  // namespace

std::vector<WorkloadType> RedisWorkloads() {
  return {
      {.name = "redis-register",
       .summary = "GET and SET of single keys; detects stale reads, lost writes and divergence.",
       .door = "redis",
       .peer = "redis",
       .applies = ServesRedisStrings,
       .create = RedisRegisters},
      {.name = "redis-set",
       .summary = "Adds and removes members, hash fields or siblings; detects lost updates, stale "
                  "reads and divergence.",
       .door = "redis",
       .peer = "redis",
       .applies = ServesRedisSets,
       .create = RedisSets},
      {.name = "redis-counter",
       .summary =
           "INCRBY and GET; detects lost and repeated increments, stale reads and divergence.",
       .door = "redis",
       .peer = "redis",
       .applies = ServesRedisCounters,
       .create = RedisCounters},
      {.name = "redis-conditional",
       .summary = "GETSET, SET NX and SET IFEQ under last-writer-wins; detects results that are "
                  "not linearizable.",
       .door = "redis",
       .applies = CoordinatesConditionalCommands,
       .create = RedisConditionals},
      {.name = "redis-atomic",
       .summary = "MSET and MGET of two keys in one shard; detects a read of half a command.",
       .door = "redis",
       .applies = MergesRedisCommands,
       .create = RedisPairs},
  };
}

}  // namespace coterie::verify

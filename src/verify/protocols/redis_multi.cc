#include "verify/protocols/redis_multi.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>

#include "keyspace/data_model.h"
#include "keyspace/traits.h"
#include "verify/protocols/redis_client.h"
#include "verify/workloads/levels.h"
#include "verify/workloads/transactions.h"

namespace coterie::verify {
namespace {

bool IsListRead(const check::Action& action) { return action.f == "read"; }

/// Stores the result of an LRANGE or an RPUSH.
Status TakeListReply(const RedisReply& reply, check::Action* action) {
  using enum RedisReply::Kind;
  if (reply.kind == kError) return RedisFailure(reply.text);
  if (reply.kind != (IsListRead(*action) ? kArray : kInteger))
    return FailUnknown(ErrorCode::kMalformed, "The reply to a list command has the wrong type.");
  if (reply.kind == kInteger) action->position = reply.integer;
  for (const RedisReply& element : reply.items) action->values.push_back(element.number());
  return Ok();
}

class MultiConnection final : public Connection {
 public:
  MultiConnection(const Target& target, std::unique_ptr<RedisClient> client,
                  std::set<std::string>& written)
      : target_(target), client_(std::move(client)), written_(written) {}

  Task<Status> Execute(check::Call* call) override {
    std::span<check::Action> actions = call->actions;
    const bool aborts = actions.back().f == "abort";
    if (aborts) actions = actions.first(actions.size() - 1);
    // The reads before the first append can be made outside the transaction, under WATCH.
    const bool watches = call->writes && target_.level.level == keyspace::ReadLevel::kLinearizable;
    const auto reads = std::ranges::find_if_not(actions, IsListRead) - actions.begin();
    const std::size_t watched = watches ? static_cast<std::size_t>(reads) : 0;
    const Status begun = co_await Begin(actions.first(watched));
    if (!begun) co_return Fail(begun.error().code, begun.error().message);
    actions = actions.subspan(watched);

    std::vector<RedisCommand> commands;
    for (const check::Action& action : actions) commands.push_back(CommandOf(action));
    commands.push_back({aborts ? "DISCARD" : "EXEC"});
    const Result<std::vector<RedisReply>> replies = co_await client_->Pipeline(std::move(commands));
    if (aborts) {
      if (!replies) co_return Fail(replies.error().code, replies.error().message);
      call->rejected = replies->back().kind == RedisReply::Kind::kSimple;
      co_return Fail(ErrorCode::kCancelled, "The client discarded the transaction.");
    }
    if (!replies) co_return std::unexpected(replies.error());
    if (watched > 0 && replies->back().kind == RedisReply::Kind::kNull) {
      call->rejected = true;
      co_return Fail(ErrorCode::kContended, "A watched key changed.");
    }
    co_return TakeResults(*replies, actions);
  }

 private:
  /// It waits for the reply to MULTI, because after a refusal the commands would run one by one.
  Task<Status> Begin(std::span<check::Action> watched) {
    std::vector<RedisCommand> commands;
    if (!watched.empty()) commands.push_back({"WATCH"});
    for (const check::Action& read : watched) {
      commands.front().push_back(KeyOf(read));
      commands.push_back(CommandOf(read));
    }
    commands.push_back({"MULTI"});
    COT_CO_ASSIGN(const auto replies, co_await client_->Pipeline(std::move(commands)));
    for (const RedisReply& reply : replies) {
      if (reply.kind == RedisReply::Kind::kError) co_return RedisFailure(reply.text);
    }
    for (std::size_t i = 0; i < watched.size(); ++i)
      COT_CO_TRY(TakeListReply(replies[i + 1], &watched[i]));
    co_return Ok();
  }

  static Status TakeResults(const std::vector<RedisReply>& replies,
                            std::span<check::Action> actions) {
    const RedisReply& executed = replies.back();
    if (executed.kind == RedisReply::Kind::kError) {
      // After EXECABORT, the first error has the cause.
      Error error = RedisFailure(executed.text).error();
      const auto cause = std::ranges::find(replies, RedisReply::Kind::kError, &RedisReply::kind);
      error.code = RedisFailure(cause->text).error().code;
      error.message = cause->text;
      return std::unexpected(std::move(error));
    }
    if (executed.items.size() != actions.size())
      return FailUnknown(ErrorCode::kMalformed, "EXEC did not return a result for each command.");
    for (std::size_t i = 0; i < actions.size(); ++i) {
      const Status taken = TakeListReply(executed.items[i], &actions[i]);
      if (!taken) return FailUnknown(taken.error().code, taken.error().message);
    }
    return Ok();
  }

  /// In a keyspace that is sharded by slot, a transaction's keys need the same hash tag.
  std::string KeyOf(const check::Action& action) const {
    const bool tagged = target_.keyspace && keyspace::IsShardedRedis(*target_.keyspace);
    return RedisKey(target_, action.key) + (tagged ? "{lists}" : "");
  }

  RedisCommand CommandOf(const check::Action& action) {
    if (!action.value) return {"LRANGE", KeyOf(action), "0", "-1"};
    if (!target_.keyspace) written_.insert(KeyOf(action));
    return {"RPUSH", KeyOf(action), std::to_string(*action.value)};
  }

  const Target& target_;
  const std::unique_ptr<RedisClient> client_;
  std::set<std::string>& written_;
};

class MultiDriver final : public Driver {
 public:
  explicit MultiDriver(const Target& target) : target_(target) {}

  Task<Status> SetUp() override {
    for (std::size_t endpoint = 0; endpoint < target_.endpoints.size(); ++endpoint) {
      COT_CO_ASSIGN(const auto connection, co_await Connect(endpoint, 0));
      check::Call probe{.actions = {{.f = "read", .key = "probe"}}, .writes = endpoint == 0};
      if (probe.writes) probe.actions.push_back({.f = "append", .key = "probe", .value = 1});
      const Status served = co_await connection->Execute(&probe);
      if (served) continue;
      // A server that logs a client in, but replies like this, does not have transactions or lists.
      const ErrorCode code = served.error().code;
      co_return Fail(code == ErrorCode::kMalformed ? ErrorCode::kUnimplemented : code,
                     fmt::format("{} does not serve transactions on lists: {}",
                                 ToText(target_.endpoints[endpoint]), served.error().message));
    }
    co_return Ok();
  }

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    COT_CO_ASSIGN(auto client, co_await RedisClient::Connect(&target_, endpoint));
    co_return std::make_unique<MultiConnection>(target_, std::move(client), written_);
  }

  Task<Status> TearDown() override { return DeleteRedisKeys(&target_, &written_); }

 private:
  const Target& target_;
  std::set<std::string> written_;  // on another server; a scratch keyspace is dropped instead
};

std::string MultiLevel(const Target& target) {
  if (LevelOf(target) == kLossyLevel) return "atomic";
  // A weaker read level lets a replica serve a read-only transaction from an older state.
  if (target.level.level != keyspace::ReadLevel::kLinearizable) return "serializable";
  const bool ranges = target.keyspace && target.keyspace->partition == keyspace::Partition::kRange;
  return ranges && !target.strict ? "serializable+no-stale-reads" : "strict-serializable";
}

Workload NewMultiWorkload(const Target& target) {
  return TransactionWorkload(std::make_unique<MultiDriver>(target),
                             {.level = MultiLevel(target), .writes_at_first = !target.keyspace});
}

bool ServesMulti(const Subject& subject) {
  const keyspace::Model model = keyspace::TraitsOf(subject.promise).model;
  return model == keyspace::Model::kKv || model == keyspace::Model::kRanges;
}

}  // namespace

std::vector<WorkloadType> RedisMultiWorkloads() {
  return {{.name = "redis-multi",
           .summary = "MULTI and WATCH transactions append to lists and read them. It detects "
                      "lost, duplicated and stale elements, and G0 to G2.",
           .door = "redis",
           .peer = "redis",
           .applies = ServesMulti,
           .create = NewMultiWorkload}};
}

}  // namespace coterie::verify

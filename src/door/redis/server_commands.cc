#include <fmt/format.h>

#include <algorithm>

#include "clock/wall_interval.h"
#include "door/redis/door_state.h"
#include "door/redis/version.h"
#include "model/redis/reply/text.h"
#include "node/control/control.h"

namespace coterie::door::redis {
namespace {

std::string Number(auto n) { return fmt::format("{}", n); }

/// Slow operations of all doors, the newest first.
void SlowLog(runtime::SlowOperations& slow, Words words, Reply& reply) {
  const auto& kept = slow.kept();
  if (IsWord(words[1], "len")) return reply.Integer(static_cast<std::int64_t>(kept.size()));
  if (IsWord(words[1], "reset")) {
    slow.Forget();
    return reply.Ok();
  }
  const auto count = words.size() > 2 ? ParseInteger(words[2]) : 10;
  if (!count || *count < -1) return reply.Error("ERR count should be greater than or equal to -1");
  const std::size_t told =
      *count == -1 ? kept.size() : std::min(kept.size(), static_cast<std::size_t>(*count));
  reply.Array(told);
  for (std::size_t i = 0; i < told; ++i) {
    const runtime::SlowOperation& one = kept[kept.size() - 1 - i];
    reply.Array(6);
    reply.Integer(static_cast<std::int64_t>(one.id));
    reply.Integer(one.at_ms / 1000);
    reply.Integer(one.took.count() / 1000);
    reply.Array(one.words.size());
    for (const std::string& word : one.words) reply.Bulk(word);
    reply.Bulk(one.client);
    reply.Bulk("");  // the client's name
  }
}

/// Scripts and functions are of keyspaces, which answer for themselves where they have any:
/// elsewhere what is asked of all of them is answered.
void Scripts(Words words, Reply& reply) {
  if (IsWord(words[1], "flush")) {
    const bool fits =
        words.size() == 2 ||
        (words.size() == 3 && (IsWord(words[2], "async") || IsWord(words[2], "sync")));
    if (fits) return reply.Ok();
    return reply.Error(
        fmt::format("ERR {} FLUSH only supports SYNC|ASYNC option", ToUpper(words[0])));
  }
  if (IsWord(words[1], "kill")) return reply.Error("NOTBUSY No scripts in execution right now.");
  if (IsWord(words[1], "exists")) {
    reply.Array(words.size() - 2);
    for (std::size_t i = 2; i < words.size(); ++i) reply.Integer(0);
    return;
  }
  if (IsWord(words[1], "list")) return reply.Array(0);
  reply.Error(fmt::format("ERR {} {} is not served: {}", ToUpper(words[0]), ToUpper(words[1]),
                          IsWord(words[0], "script") ? "this keyspace runs no scripts"
                                                     : "only raft keyspaces run functions"));
}

void Time(DoorState& door, Reply& reply) {
  const std::int64_t us = clock::MiddleUs(door.world.DateNow());
  reply.Array(2);
  reply.Bulk(Number(us / 1000000));
  reply.Bulk(Number(us % 1000000));
}

}  // namespace

void RunServerCommand(DoorState& door, Words words, Reply& reply, CommandId id) {
  if (words.size() == 2 && IsWord(words[1], "help")) return RunHelp(RowOf(id), reply);
  switch (id) {
    case CommandId::kConfig:
      return RunConfig(door, words, reply);
    case CommandId::kInfo:
      return RunInfo(door, words, reply);
    case CommandId::kCommand:
      return RunCommandCommand(words, reply);
    case CommandId::kTime:
      return Time(door, reply);
    case CommandId::kMemory:
      return RunMemory(door, words, reply);
    case CommandId::kSlowlog:
      return SlowLog(door.world.slow(), words, reply);
    case CommandId::kLatency:
      return RunLatency(door, words, reply);
    case CommandId::kRole:
      return door.sentinel.RunRole(reply);
    case CommandId::kSentinel:
      return door.sentinel.Run(words, reply);
    case CommandId::kModule:
      if (IsWord(words[1], "list")) return reply.Array(0);
      return reply.Error("ERR Modules are not supported");
    case CommandId::kAcl:
      if (IsWord(words[1], "whoami")) return reply.Bulk("default");
      return reply.Error("ERR ACL is refused: this node has no users");
    case CommandId::kFunction:
    case CommandId::kScript:
      return Scripts(words, reply);
    case CommandId::kDebug:
      return RunDebug(words, reply);
    case CommandId::kLolwut:
      return reply.Verbatim(fmt::format("Redis ver. {}\n", kReportedVersion));
    default:
      return reply.Error(fmt::format("ERR {} is not served here", ToUpper(words[0])));
  }
}

}  // namespace coterie::door::redis

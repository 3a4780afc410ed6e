#include "door/redis/flush_all.h"

#include <fmt/format.h>

#include "door/redis/door_state.h"
#include "keyspace/redis_database.h"
#include "keyspace/redis_patterns.h"
#include "keyspace/reserved_names.h"

namespace coterie::door::redis {
namespace {

/// A number does not make a keyspace Redis's own: etcd, SQL and the HTTP API store data in numbered
/// keyspaces too. A `redis` that an earlier release has created may have the etcd model.
bool BelongsToRedis(const keyspace::Promise& promise) {
  return promise.redis_database != keyspace::kNoRedisDatabase && KindOf(promise) == kKv &&
         !keyspace::IsNonRedisName(promise.name) &&
         (keyspace::HoldsRedis(promise) || keyspace::IsDefaultRedisName(promise.name));
}

std::vector<const placement::Keyspace*> FlushedAlongWith(const placement::ClusterMap& map,
                                                         std::string_view selected) {
  std::vector<const placement::Keyspace*> others;
  for (const auto& [name, other] : map.keyspaces) {
    if (name != selected && BelongsToRedis(other.promise)) others.push_back(&other);
  }
  return others;
}

}  // namespace

std::string_view FlushRefusal(const placement::ClusterMap& map, std::string_view keyspace,
                              CommandId command, bool atomic) {
  if (command != CommandId::kFlushdb && command != CommandId::kFlushall) return "";
  if (keyspace::IsNonRedisName(keyspace))
    return "ERR this database cannot be flushed: it stores the data of etcd or of Coterie itself";
  if (atomic && command == CommandId::kFlushall && !FlushedAlongWith(map, keyspace).empty())
    return "ERR FLUSHALL of several databases is not allowed in MULTI or a script; use FLUSHDB";
  return "";
}

std::vector<const placement::Keyspace*> OtherFlushedDatabases(const Context& context) {
  if (context.command->id != CommandId::kFlushall) return {};
  return FlushedAlongWith(*context.map, context.keyspace->promise.name);
}

runtime::Task<std::string> FlushDatabases(DoorState* door, Context context, OwnedWords words) {
  const std::vector<const placement::Keyspace*> others = OtherFlushedDatabases(context);
  std::string out;
  for (const placement::Keyspace* const other : others) {
    if (door->connections.at(context.client)->user().MayWriteAll(other->promise.name)) continue;
    Reply(out).Error(
        fmt::format("NOPERM FLUSHALL needs write permission on all keys of database {}",
                    other->promise.redis_database));
    co_return out;
  }
  const bool has_cells = (KindOf(context.keyspace->promise) & kCells) != 0;
  Executor* const selected = has_cells ? static_cast<Executor*>(door->cells.get()) : &door->ordered;
  out = co_await selected->Run(context, words);
  if (out.starts_with('-')) co_return out;
  for (const placement::Keyspace* const other : others) {
    context.keyspace = other;
    context.deadline = door->world.Now() + door->options.RequestTimeout();
    door->tracking.InvalidateAll(other->promise.name);
    const std::string reply = co_await door->ordered.Run(context, words);
    if (!reply.starts_with('-')) continue;
    out.clear();
    Reply(out).Error(fmt::format(
        "ERR FLUSHALL emptied some databases, and then failed in database {} (outcome unknown)",
        other->promise.redis_database));
    break;
  }
  co_return out;
}

}  // namespace coterie::door::redis

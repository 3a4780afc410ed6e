#include "door/redis/new_databases.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "door/redis/door_state.h"
#include "keyspace/data_model.h"
#include "model/redis/reply/text.h"
#include "node/control/needed_keyspace.h"
#include "service/redis/other_database.h"

namespace coterie::door::redis {
namespace {

using runtime::Task;

constexpr std::int64_t kDefaultDatabases = 16;

/// Succeeds also if another node has created the database, or an operator has taken the name.
Task<Status> CreateDatabase(DoorState* door, std::uint32_t database, Instant deadline) {
  node::Control& control = door->directory.control();
  keyspace::Promise promise;
  promise.name = keyspace::DefaultKeyspaceOf(database);
  promise.partition = keyspace::Partition::kBySlot;
  const Status created = co_await node::MakeNeededKeyspace(&door->world.executor(), &control,
                                                           std::move(promise), deadline, database);
  if (created || created.error().code != ErrorCode::kPromiseContradiction) co_return created;
  // A keyspace of another name has the number, in a map that this node may not have yet.
  COT_CO_TRY(co_await control.Newest(deadline));
  co_return control.map()->FindDatabase(database) != nullptr ? Ok() : created;
}

/// Returns the error reply, or "" if the database exists now.
Task<std::string> ProvideDatabase(DoorState* door, Connection* client, std::uint32_t database,
                                  Instant deadline) {
  const std::string name = keyspace::DefaultKeyspaceOf(database);
  const bool allowed = client->user().MayWriteSome(name);
  Status status = Ok();
  if (allowed) {
    status = co_await CreateDatabase(door, database, deadline);
  } else {
    status = co_await door->directory.control().Newest(deadline);
  }
  std::string out;
  if (door->directory.map()->FindDatabase(database) != nullptr) co_return out;
  if (!status) {
    // The client's command has not run, even if the keyspace appears later.
    status.error().outcome = Outcome::kNotApplied;
    Reply(out).Error(status.error());
    // Commands that were pipelined behind a SELECT must not run on the previous database.
    if (client->last_command->id == CommandId::kSelect) client->CloseAfterReply();
    co_return out;
  }
  Reply(out).Error(fmt::format("ERR DB index is out of range: database {} does not exist, and {}",
                               database,
                               allowed ? fmt::format("another keyspace has its name '{}'", name)
                                       : fmt::format("creating it needs write permission on "
                                                     "keyspace '{}'",
                                                     name)));
  co_return out;
}

}  // namespace

std::optional<std::uint32_t> DatabaseToCreate(const placement::ClusterMap& map,
                                              const Command& command, Words words) {
  const auto named = command.id == CommandId::kSelect ? ParseInteger(words[1])
                                                      : ordered::TargetDatabase(command, words);
  if (!named || *named < 1 || *named >= kDefaultDatabases) return std::nullopt;
  const auto database = static_cast<std::uint32_t>(*named);
  if (map.FindDatabase(database) != nullptr) return std::nullopt;
  return database;
}

Task<std::string> RunOnNewDatabase(DoorState* door, Context context, OwnedWords words) {
  Connection* const client = door->connections.at(context.client);
  const std::vector<std::string_view> views(words.begin(), words.end());
  std::string out;
  if (const auto database = DatabaseToCreate(*door->directory.map(), *context.command, views)) {
    out = co_await ProvideDatabase(door, client, *database, context.deadline);
    if (!out.empty()) co_return out;
  }
  Reply reply(out, context.protocol);
  if (context.command->id == CommandId::kSelect) {
    RunDoorCommand(*door, *client, views, reply);
    co_return out;
  }
  // The number may have gone to another keyspace than the one that was authorized.
  if (const std::string why = client->user().Recheck(*context.command, views); !why.empty()) {
    reply.Error(why);
    co_return out;
  }
  const std::string source = context.keyspace->promise.name;
  context.map = door->directory.map();
  context.keyspace = context.map->Find(source);
  if (context.keyspace == nullptr) {
    reply.Error(Error{ErrorCode::kNoKeyspace, Outcome::kNotApplied, source});
    co_return out;
  }
  out = co_await door->ordered.Run(std::move(context), std::move(words));
  co_return out;
}

}  // namespace coterie::door::redis

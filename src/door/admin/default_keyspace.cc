#include "door/admin/default_keyspace.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "access/rights.h"
#include "client/json.h"
#include "door/admin/other_nodes.h"
#include "keyspace/alteration.h"
#include "keyspace/data_model.h"
#include "keyspace/redis_database.h"
#include "keyspace/traits.h"
#include "node/control/alter_keyspace.h"
#include "node/control/apply_alter.h"
#include "node/kind/key_commands.h"
#include "node/node.h"
#include "placement/plan.h"

namespace coterie::door::admin {
namespace {

using keyspace::DefaultKeyspaceOf;
using keyspace::kNoRedisDatabase;
using runtime::Task;

constexpr Duration kMapConfirmTimeout = 3s;
constexpr Duration kMapConfirmPoll = 20ms;
/// A node reports the map of its first reactor, which the others receive a moment later.
constexpr Duration kReactorMapDelay = 100ms;
/// Not a part of the request's deadline, which may be what has failed.
constexpr Duration kGiveBackTimeout = 5s;

/// The message for a number that its default keyspace keeps. `reason` continues the first sentence.
std::string DatabaseInUse(std::uint32_t number, std::string_view reason) {
  return fmt::format(
      "Redis database {0} belongs to keyspace '{1}'{2}. Free it first with `coterie keyspace alter "
      "{1} --redis-database none`.",
      number, DefaultKeyspaceOf(number), reason);
}

/// A linearizable read. Error kPromiseContradiction: the default keyspace has keys.
Task<Status> CheckDefaultIsEmpty(const Call* call, std::uint32_t number) {
  const std::string name = DefaultKeyspaceOf(number);
  node::KeyCommands* const commands =
      call->parts.doors == nullptr ? nullptr : KeyCommandsOf(*call->parts.doors);
  if (commands == nullptr)
    co_return Fail(ErrorCode::kPromiseContradiction, DatabaseInUse(number, ""));
  std::string cursor = "0";
  while (call->Now() < call->deadline) {
    node::KeyCommands::Asked scan{.keyspace = name, .words = {"SCAN", cursor}};
    COT_CO_ASSIGN(const auto reply, co_await commands->RunIn(nullptr, std::move(scan)));
    COT_CO_ASSIGN(const cli::Json page, cli::Json::Parse(reply.value_or("")));
    if (!page[1].items().empty()) {
      co_return Fail(ErrorCode::kPromiseContradiction, DatabaseInUse(number, ", which has keys"));
    }
    cursor = page[0].Text();
    if (cursor == "0") co_return Ok();
  }
  co_return Fail(ErrorCode::kTimedOut,
                 fmt::format("Could not check whether keyspace '{}' is empty.", name));
}

/// False also if the node does not respond.
Task<bool> HasMapVersion(const Call* call, std::string name, std::uint64_t version,
                         Instant deadline) {
  net::HttpRequest request;
  request.method = "GET";
  request.path = "/status";
  const auto response =
      co_await CallOtherNode(call, name, std::move(request), deadline - call->Now());
  if (!response) co_return false;
  const Result<cli::Json> status = cli::Json::Parse(response->body);
  co_return status && (*status)["node"].Text() ==
                          name&& std::cmp_greater_equal((*status)["map_version"].Int(), version);
}

/// Waits until every node has this node's map. Error kTimedOut (not applied).
Task<Status> AwaitMapOnAllNodes(const Call* call, std::uint32_t number) {
  const placement::ClusterMapPtr map = call->parts.control->map();
  const Instant give_up = std::min(call->deadline, call->Now() + kMapConfirmTimeout);
  for (const auto& [id, info] : map->nodes) {
    while (id != call->parts.directory->self()) {
      const bool confirmed = co_await HasMapVersion(call, info.name, map->version, give_up);
      if (confirmed) break;
      co_await runtime::Sleep(call->node.world().executor(), kMapConfirmPoll);
      if (call->Now() < give_up) continue;
      co_return Fail(
          ErrorCode::kTimedOut,
          DatabaseInUse(
              number,
              fmt::format(", and node '{}' did not confirm that it has stopped writing there",
                          info.name)));
    }
  }
  co_await runtime::Sleep(call->node.world().executor(), kReactorMapDelay);
  co_return Ok();
}

/// Proposes the change whatever this node's map says, which may lack one of unknown outcome. One of
/// `from` and `to` is kNoRedisDatabase.
Task<Status> RenumberDefault(Call* call, std::uint32_t from, std::uint32_t to, Instant deadline) {
  keyspace::Promise before, after;
  before.redis_database = from;
  after.redis_database = to;
  return call->node.operators().Set({DefaultKeyspaceOf(std::min(from, to)), node::kPromiseSetting},
                                    node::AlterationText(before, after), deadline);
}

/// Returns the number to its default keyspace, and fails with `cause`.
Task<Status> GiveBackAndFail(Call* call, std::uint32_t number, Error cause) {
  const Status returned =
      co_await RenumberDefault(call, kNoRedisDatabase, number, call->Now() + kGiveBackTimeout);
  if (returned) co_return std::unexpected(std::move(cause));
  co_return FailUnknown(
      cause.code,
      fmt::format("{} Keyspace '{}' keeps its keys, but may have no Redis database "
                  "now (see `coterie keyspace list`): {}",
                  cause.message, DefaultKeyspaceOf(number), Describe(returned.error())));
}

/// Checks that the default keyspace has its number in the newest map, and no keys.
Task<Status> CheckDefaultIsUnused(Call* call, std::uint32_t number) {
  COT_CO_TRY(co_await call->parts.control->Newest(call->deadline));
  if (!MayTakeFromDefault(*call, number)) {
    co_return Fail(ErrorCode::kStaleEpoch,
                   fmt::format("The owner of Redis database {} has just changed.", number));
  }
  co_return co_await CheckDefaultIsEmpty(call, number);
}

/// Leaves the number free. A node that has the map without the number closes the connections to it,
/// so the check that follows sees the writes that were acknowledged since the first one.
Task<Status> ReleaseDatabase(Call* call, std::uint32_t number) {
  COT_CO_TRY(co_await CheckDefaultIsUnused(call, number));
  Status status = co_await RenumberDefault(call, number, kNoRedisDatabase, call->deadline);
  if (!status && status.error().outcome == Outcome::kNotApplied) co_return status;
  if (status) status = co_await AwaitMapOnAllNodes(call, number);
  if (status) status = co_await CheckDefaultIsEmpty(call, number);
  if (status) co_return Ok();
  co_return co_await GiveBackAndFail(call, number, std::move(status.error()));
}

/// Never drops the keyspace: nothing stops a client that selected it by name from writing to it.
Task<Status> AdoptDefault(Call* call, keyspace::Promise promise) {
  const keyspace::Promise before = call->parts.control->map()->Find(promise.name)->promise;
  COT_CO_TRY(co_await CheckDefaultIsUnused(call, promise.redis_database));
  // Scripts that are older than the Redis model declare a plain Raft keyspace.
  if (keyspace::ConvertsToRedis(promise, before)) promise.partition = before.partition;
  if (!keyspace::Altered(before, promise)) {
    co_return Fail(
        ErrorCode::kKeyspaceExists,
        fmt::format("The default keyspace '{0}' is empty, but cannot be changed to these "
                    "settings. Drop it first with `coterie keyspace drop {0} --yes`.",
                    promise.name));
  }
  co_return co_await node::AlterKeyspace(call->parts.control, &call->node.operators(),
                                         std::move(promise), call->deadline);
}

}  // namespace

bool MayTakeFromDefault(const Call& call, std::uint32_t redis_database) {
  const placement::ClusterMapPtr map = call.parts.control->map();
  const placement::Keyspace* const owner = map->FindDatabase(redis_database);
  const access::Rights* const rights = call.rights();
  return owner != nullptr && owner->promise.name == DefaultKeyspaceOf(redis_database) &&
         (redis_database == 0 || keyspace::HoldsRedis(owner->promise)) &&
         keyspace::TraitsOf(owner->promise).model == keyspace::Model::kKv &&
         !keyspace::TraitsOf(owner->promise).appointed &&
         (rights == nullptr || rights->AllowsAll(access::kAdmin, owner->promise.name));
}

Task<Status> CreateWithDefaultDatabase(Call* call, keyspace::Promise promise) {
  const std::string name = promise.name;
  const std::uint32_t number = promise.redis_database;
  if (name == DefaultKeyspaceOf(number)) co_return co_await AdoptDefault(call, std::move(promise));
  // These refusals come first, since releasing the number closes its clients' connections.
  const placement::ClusterMapPtr before = call->parts.control->map();
  if (before->Find(name) != nullptr) co_return Fail(ErrorCode::kKeyspaceExists, name);
  COT_CO_TRY(placement::Place(*before, promise, ShardId(before->next_shard)));
  COT_CO_TRY(co_await ReleaseDatabase(call, number));
  Status created = co_await call->parts.control->CreateKeyspace(std::move(promise), call->deadline);
  if (!created) co_return co_await GiveBackAndFail(call, number, std::move(created.error()));
  // To the control group 0 means the lowest free number, and another request may have been faster.
  const placement::ClusterMapPtr after = call->parts.control->map();
  const placement::Keyspace* const found = after->Find(name);
  if (found == nullptr || found->promise.redis_database == number) co_return Ok();
  co_return FailUnknown(ErrorCode::kPromiseContradiction,
                        fmt::format("Keyspace '{}' was created with Redis database {}: a "
                                    "concurrent request took database 0.",
                                    name, found->promise.redis_database));
}

Task<Status> AlterToDefaultDatabase(Call* call, keyspace::Promise to) {
  const std::uint32_t number = to.redis_database;
  COT_CO_TRY(co_await ReleaseDatabase(call, number));
  Status altered = co_await node::AlterKeyspace(call->parts.control, &call->node.operators(),
                                                std::move(to), call->deadline);
  if (altered) co_return Ok();
  co_return co_await GiveBackAndFail(call, number, std::move(altered.error()));
}

}  // namespace coterie::door::admin

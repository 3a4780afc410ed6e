#include "door/admin/declarations.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>
#include <vector>

#include "base/feature.h"
#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "door/admin/default_keyspace.h"
#include "keyspace/alteration.h"
#include "keyspace/data_model.h"
#include "keyspace/files.h"
#include "keyspace/placement_rules.h"
#include "keyspace/redis_database.h"
#include "keyspace/traits.h"
#include "model/redis/keys/key_record.h"
#include "node/control/alter_keyspace.h"
#include "node/control/default_replicas.h"
#include "node/kind/replica.h"
#include "node/node.h"
#include "node/route/directory.h"
#include "node/route/kv_reactor.h"
#include "node/settings/read_default.h"
#include "placement/confinement.h"

namespace coterie::door::admin {

using placement::ClusterMapPtr;
using placement::Keyspace;
using runtime::Task;

namespace {

/// KeyspaceJson, with "read_level" if one was set.
json::Object DeclaredJson(const Call& call, const placement::ClusterMap& map,
                          const Keyspace& keyspace) {
  json::Object out = KeyspaceJson(map, keyspace, call.BordersOf(keyspace.promise.name));
  const auto read = node::ReadDefaultOf(*call.node.operators().policy(), keyspace.promise.name);
  return read ? out.Add("read_level", ToText(*read)) : out;
}

/// `level` as CheckedReadLevel answers it.
Task<Status> SetReadLevel(Call* call, std::string name, std::string level) {
  return call->node.operators().Set({std::move(name), node::kReadLevelSetting}, std::move(level),
                                    call->deadline);
}

/// Whether all keys of this replica are in the layout of the Redis model.
Task<Result<bool>> IsConverted(const node::KvClient* replica) {
  COT_CO_ASSIGN(const node::KvStatus status, replica->status());
  if (!status.redis_model) co_return false;
  etcdserverpb::RangeRequest request;
  request.set_key(coterie::redis::ordered::LayoutRecord());
  COT_CO_ASSIGN(const auto cursor,
                co_await replica->OpenRange(std::move(request), {.unmeasured = true}));
  for (;;) {
    COT_CO_ASSIGN(const auto part, co_await cursor->NextPart());
    if (!part) co_return false;
    etcdserverpb::RangeResponse response;
    if (!response.ParseFromString(*part) || response.kvs().empty()) continue;
    const auto layout = coterie::redis::ordered::DecodeKeyLayout(response.kvs(0).value());
    co_return layout && layout->complete;
  }
}

}  // namespace

AsyncResponse GetKeyspace(Call* call) {
  const ClusterMapPtr map = call->parts.control->map();
  const Keyspace* const keyspace = map->Find(call->name());
  if (keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, call->name());
  json::Object out = DeclaredJson(*call, *map, *keyspace);
  // Only keyspaces of one shard are ever converted.
  if (call->parts.directory != nullptr && keyspace::HoldsRedis(keyspace->promise) &&
      keyspace->shards.size() == 1) {
    const auto read = [](const node::KvClient& here) { return IsConverted(&here); };
    const Result<bool> converted = co_await node::RunAtKvReplica<bool>(
        &call->node.world(), call->parts.directory, call->name(), call->Now() + 250ms, read);
    if (converted) out.Add("converting", !*converted);
  }
  co_return JsonReply(out);
}

AsyncResponse CreateKeyspace(Call* call) {
  const bool one_node = call->parts.control->map()->nodes.size() == 1;
  keyspace::Promise defaults;
  if (one_node) defaults.replicas = 1;
  defaults.default_replicas = one_node;
  Result<Declaration> declared = ParseDeclaration(call->request.body, std::move(defaults));
  if (!declared) co_return Refuse(declared.error());
  if (one_node && declared->promise.replicas == 1 &&
      declared->promise.ack == keyspace::Ack::kQuorum &&
      keyspace::TraitsOf(declared->promise).appointed) {
    declared->promise.ack = keyspace::Ack::kAsync;  // there is no second replica to wait for
  }
  // A restore repeats the number of replicas of the files' metadata, which no user has chosen.
  if (declared->promise.name == keyspace::kFilesKeyspace &&
      declared->promise.replicas == node::DefaultReplicasOf(*call->parts.control->map())) {
    declared->promise.default_replicas = true;
  }
  if (call->Query("default_replicas") == "1") declared->promise.default_replicas = true;
  if (!node::CanFollowCluster(declared->promise)) declared->promise.default_replicas = false;
  if (declared->promise.name.empty()) {
    co_return Fail(ErrorCode::kInvalidArgument, "'name' is missing.");
  }
  // To the control keyspace 0 is "any": who names it and cannot have it is told so here.
  const ClusterMapPtr before = call->parts.control->map();
  const Keyspace* const owner = before->FindDatabase(declared->promise.redis_database);
  const bool takes_default =
      declared->names_database && MayTakeFromDefault(*call, declared->promise.redis_database);
  if (declared->names_database && owner != nullptr && !takes_default) {
    co_return Fail(ErrorCode::kPromiseContradiction,
                   fmt::format("redis database {} conflicts with keyspace '{}', which has it.",
                               declared->promise.redis_database, owner->promise.name));
  }
  // Refused here, a contradiction costs no round of agreement.
  Result<keyspace::Promise> promise = keyspace::Complete(std::move(declared->promise));
  if (!promise) co_return Refuse(promise.error());
  const auto level = node::CheckedReadLevel(*promise, declared->read_level.value_or(""));
  if (!level) co_return Refuse(level.error());
  const std::string name = promise->name;
  if (takes_default) {
    COT_CO_TRY(co_await CreateWithDefaultDatabase(call, std::move(*promise)));
  } else {
    COT_CO_TRY(co_await call->parts.control->CreateKeyspace(std::move(*promise), call->deadline));
  }
  if (!level->empty()) {
    const Status told = co_await SetReadLevel(call, name, *level);
    if (!told) {
      co_return Refuse({told.error().code, Outcome::kUnknown,
                        fmt::format("'{}' is made, and its read level is the usual one: {}", name,
                                    told.error().message)});
    }
  }
  const ClusterMapPtr map = call->parts.control->map();
  const Keyspace* const keyspace = map->Find(name);
  // It may have been dropped since by somebody else.
  if (keyspace == nullptr) co_return JsonReply({{"name", name}});
  co_return JsonReply(DeclaredJson(*call, *map, *keyspace));
}

AsyncResponse AlterKeyspace(Call* call) {
  const std::string& name = call->name();
  const ClusterMapPtr known = call->parts.control->map();
  if (known->Find(name) == nullptr) co_return Fail(ErrorCode::kNoKeyspace, name);
  const keyspace::Promise before = known->Find(name)->promise;
  Result<Declaration> declared = ParseDeclaration(call->request.body, before);
  if (!declared) co_return Refuse(declared.error());
  if (declared->promise.name != name) {
    co_return Fail(ErrorCode::kInvalidArgument, "A keyspace keeps its name.");
  }
  // An operator who names a number says that the keyspace is a Redis database. A restore does not.
  bool& closed = declared->promise.closed_to_redis_patterns;
  if (declared->names_database && declared->promise.redis_database != keyspace::kNoRedisDatabase)
    closed = false;
  if (call->Query("redis_patterns") == "0")
    closed = HasFeature(known->active_version, Feature::kClosedToRedisPatterns);
  const auto to = keyspace::Altered(before, std::move(declared->promise));
  if (!to) co_return Refuse(to.error());
  const auto level = node::CheckedReadLevel(*to, declared->read_level.value_or(""));
  if (!level) co_return Refuse(level.error());
  if (name != keyspace::DefaultKeyspaceOf(to->redis_database) &&
      MayTakeFromDefault(*call, to->redis_database)) {
    COT_CO_TRY(co_await AlterToDefaultDatabase(call, *to));
  } else if (*to != before) {
    COT_CO_TRY(co_await node::AlterKeyspace(call->parts.control, &call->node.operators(), *to,
                                            call->deadline));
  }
  if (declared->read_level) {
    const Status told = co_await SetReadLevel(call, name, *level);
    if (!told && *to == before) co_return Refuse(told.error());
    if (!told) {
      co_return Refuse({told.error().code, Outcome::kUnknown,
                        fmt::format("Keyspace '{}' was changed, except its read level: {}", name,
                                    told.error().message)});
    }
  }
  const ClusterMapPtr map = call->parts.control->map();
  const Keyspace* const keyspace = map->Find(name);
  if (keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, name);
  const json::Array notes = json::ArrayOf(keyspace::NotesOnAlteration(before, *to));
  co_return JsonReply(DeclaredJson(*call, *map, *keyspace).Add("notes", notes));
}

AsyncResponse TransferLeader(Call* call) {
  const std::string& name = call->name();
  auto texts = ParseTexts(call->request.body);
  if (!texts) co_return Refuse(texts.error());
  const ClusterMapPtr map = call->parts.control->map();
  const Keyspace* const keyspace = map->Find(name);
  if (keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, name);
  const std::string wanted = (*texts)["node"];
  const auto node =
      std::ranges::find_if(map->nodes, [&](const auto& one) { return one.second.name == wanted; });
  if (node == map->nodes.end()) co_return Fail(ErrorCode::kNoNode, wanted);
  if (keyspace::TraitsOf(keyspace->promise).model != keyspace::Model::kKv ||
      keyspace->shards.size() > 1) {
    co_return Fail(ErrorCode::kUnimplemented,
                   fmt::format("'{}' has no leader that could be chosen: raft keyspaces of one "
                               "shard and primary ones have.",
                               name));
  }
  if (!placement::MayLead(*map, keyspace->promise.placement, keyspace->shards.front(),
                          node->first)) {
    co_return Fail(ErrorCode::kBadTransferee,
                   fmt::format("Keyspace '{}' has leaders-in {}, and {} is not a replica there.",
                               name, keyspace->promise.placement.leaders_in, wanted));
  }
  runtime::World* const world = &call->node.world();
  const auto status = co_await node::KvStatusOf(world, call->parts.directory, name, call->deadline);
  if (!status || !status->leading) co_return Fail(ErrorCode::kNotLeader, name);
  // Where leaders are appointed another one would be, after a pause.
  const std::vector<NodeId>& in_sync = keyspace->shards.front().leadership.in_sync;
  if (!in_sync.empty() && std::ranges::find(in_sync, node->first) == in_sync.end()) {
    co_return Fail(ErrorCode::kBadTransferee, fmt::format("{} is not in sync", wanted));
  }
  if (node->first != status->self) {
    const auto transfer = [to = node->first,
                           deadline = call->deadline](const node::KvClient& here) {
      return here.TransferLeadership(to, deadline);
    };
    COT_CO_TRY(co_await node::RunAtKvReplica<void>(world, call->parts.directory, name,
                                                   call->deadline, transfer));
  }
  co_return JsonReply({{"keyspace", name}, {"leader", wanted}});
}

}  // namespace coterie::door::admin

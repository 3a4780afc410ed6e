#include "door/admin/declarations.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "door/admin/cluster_json.h"
#include "door/admin/reply.h"
#include "keyspace/alteration.h"
#include "keyspace/redis_database.h"
#include "keyspace/traits.h"
#include "node/control/alter_keyspace.h"
#include "node/kind/kv_keyspace.h"
#include "node/kind/replica.h"
#include "node/node.h"
#include "node/route/directory.h"
#include "node/settings/read_default.h"

namespace coterie::door::admin {

using placement::ClusterMapPtr;
using placement::Keyspace;
using runtime::Task;

std::string DeclaredJson(const Declarer& by, const placement::ClusterMap& map,
                         const Keyspace& keyspace) {
  std::string json = KeyspaceJson(map, keyspace);
  const auto read = node::ReadDefaultOf(*by.node->operators().policy(), keyspace.promise.name);
  if (!read) return json;
  json.pop_back();
  return fmt::format(R"({},"read_level":"{}"}})", json, ToText(*read));
}

namespace {
/// `level` as CheckedReadLevel answers it.
Task<Status> SetReadLevel(Declarer by, std::string name, std::string level) {
  return by.node->operators().Set({std::move(name), node::kReadLevelSetting}, std::move(level),
                                  by.deadline);
}

/// Error kUnimplemented if the cluster's version does not allow Redis databases to change or to be
/// absent. It waits briefly, since the nodes of a new cluster have yet to report their versions.
Task<Status> AwaitOptionalRedisDatabases(Declarer by) {
  const Instant give_up = std::min(by.deadline, by.node->world().Now() + std::chrono::seconds(3));
  while (by.control->map()->active_version < keyspace::kOptionalRedisDatabaseSince) {
    const bool notified = co_await by.control->changed().WaitUntil(give_up);
    if (!notified) {
      co_return Fail(ErrorCode::kUnimplemented,
                     "Changing or omitting a Redis database number needs cluster version 10. "
                     "`coterie status` names the nodes to upgrade.");
    }
  }
  co_return Ok();
}
}  // namespace

Task<net::HttpResponse> DeclareKeyspace(Declarer by, std::string body) {
  const bool one_node = by.control->map()->nodes.size() == 1;
  keyspace::Promise defaults;
  if (one_node) defaults.replicas = 1;
  Result<Declaration> declared = ParseDeclaration(body, std::move(defaults));
  if (!declared) co_return Refuse(declared.error());
  if (one_node && declared->promise.replicas == 1 &&
      declared->promise.ack == keyspace::Ack::kQuorum &&
      keyspace::TraitsOf(declared->promise).appointed) {
    declared->promise.ack = keyspace::Ack::kAsync;  // there is no second replica to wait for
  }
  if (declared->promise.name.empty()) {
    co_return Refuse(ErrorCode::kInvalidArgument, "'name' is missing.");
  }
  // To the control keyspace 0 is "any": who names it and cannot have it is told so here.
  const ClusterMapPtr before = by.control->map();
  const Keyspace* const owner = before->FindDatabase(declared->promise.redis_database);
  if (declared->names_database && owner != nullptr) {
    co_return Refuse(ErrorCode::kPromiseContradiction,
                     fmt::format("redis database {} conflicts with keyspace '{}', which has it.",
                                 declared->promise.redis_database, owner->promise.name));
  }
  // Refused here, a contradiction costs no round of agreement.
  Result<keyspace::Promise> promise = keyspace::Complete(std::move(declared->promise));
  if (!promise) co_return Refuse(promise.error());
  const auto level = node::CheckedReadLevel(*promise, declared->read_level.value_or(""));
  if (!level) co_return Refuse(level.error());
  if (promise->redis_database == keyspace::kNoRedisDatabase) {
    const Status allowed = co_await AwaitOptionalRedisDatabases(by);
    if (!allowed) co_return Refuse(allowed.error());
  }
  const std::string name = promise->name;
  const Status created = co_await by.control->CreateKeyspace(std::move(*promise), by.deadline);
  if (!created) co_return Refuse(created.error());
  if (!level->empty()) {
    const Status told = co_await SetReadLevel(by, name, *level);
    if (!told) {
      co_return Refuse({told.error().code, Outcome::kUnknown,
                        fmt::format("'{}' is made, and its read level is the usual one: {}", name,
                                    told.error().message)});
    }
  }
  const ClusterMapPtr map = by.control->map();
  const Keyspace* const keyspace = map->Find(name);
  // It may have been dropped since by somebody else.
  if (keyspace == nullptr) co_return JsonReply(fmt::format("{{\"name\":{}}}\n", Quote(name)));
  co_return JsonReply(DeclaredJson(by, *map, *keyspace) + "\n");
}

Task<net::HttpResponse> DeclareAnew(Declarer by, std::string name, std::string body) {
  const ClusterMapPtr known = by.control->map();
  if (known->Find(name) == nullptr) co_return Refuse(ErrorCode::kNoKeyspace, std::move(name));
  const keyspace::Promise before = known->Find(name)->promise;
  Result<Declaration> declared = ParseDeclaration(body, before);
  if (!declared) co_return Refuse(declared.error());
  if (declared->promise.name != name) {
    co_return Refuse(ErrorCode::kInvalidArgument, "A keyspace keeps its name.");
  }
  const auto to = keyspace::Altered(before, std::move(declared->promise));
  if (!to) co_return Refuse(to.error());
  const auto level = node::CheckedReadLevel(*to, declared->read_level.value_or(""));
  if (!level) co_return Refuse(level.error());
  if (to->redis_database != before.redis_database) {
    const Status allowed = co_await AwaitOptionalRedisDatabases(by);
    if (!allowed) co_return Refuse(allowed.error());
  }
  if (*to != before) {
    const Status altered =
        co_await node::AlterKeyspace(by.control, &by.node->operators(), *to, by.deadline);
    if (!altered) co_return Refuse(altered.error());
  }
  if (declared->read_level) {
    const Status told = co_await SetReadLevel(by, name, *level);
    if (!told && *to == before) co_return Refuse(told.error());
    if (!told) {
      co_return Refuse({told.error().code, Outcome::kUnknown,
                        fmt::format("Keyspace '{}' was changed, except its read level: {}",
                                    name, told.error().message)});
    }
  }
  const ClusterMapPtr map = by.control->map();
  const Keyspace* const keyspace = map->Find(name);
  if (keyspace == nullptr) co_return Refuse(ErrorCode::kNoKeyspace, std::move(name));
  std::string notes;
  for (const std::string& note : keyspace::NotesOnAlteration(before, *to)) {
    notes += (notes.empty() ? "" : ",") + Quote(note);
  }
  std::string json = DeclaredJson(by, *map, *keyspace);
  json.pop_back();
  co_return JsonReply(fmt::format("{},\"notes\":[{}]}}\n", json, notes));
}

Task<net::HttpResponse> HandOver(Declarer by, std::string name, std::string body) {
  auto texts = ParseTexts(body);
  if (!texts) co_return Refuse(texts.error());
  const ClusterMapPtr map = by.control->map();
  const Keyspace* const keyspace = map->Find(name);
  if (keyspace == nullptr) co_return Refuse(ErrorCode::kNoKeyspace, std::move(name));
  const std::string wanted = (*texts)["node"];
  const auto node =
      std::ranges::find_if(map->nodes, [&](const auto& one) { return one.second.name == wanted; });
  if (node == map->nodes.end()) co_return Refuse(ErrorCode::kNoNode, wanted);
  if (keyspace::TraitsOf(keyspace->promise).model != keyspace::Model::kKv) {
    co_return Refuse(ErrorCode::kUnimplemented,
                     fmt::format("'{}' has no leader that could be chosen: raft keyspaces of one "
                                 "shard and primary ones have.",
                                 name));
  }
  node::KvKeyspace* const here = by.directory == nullptr ? nullptr : by.directory->kv(name);
  if (here == nullptr || !here->replica().status().leading) {
    co_return Refuse(ErrorCode::kNotLeader, std::move(name));
  }
  // Where leaders are appointed another one would be, after a pause.
  const std::vector<NodeId>& in_sync = keyspace->shards.front().leadership.in_sync;
  if (!in_sync.empty() && std::ranges::find(in_sync, node->first) == in_sync.end()) {
    co_return Refuse(ErrorCode::kBadTransferee, fmt::format("{} is not in sync", wanted));
  }
  if (node->first != here->replica().status().self) {
    const Status done = co_await here->replica().TransferLeadership(node->first, by.deadline);
    if (!done) co_return Refuse(done.error());
  }
  co_return JsonReply(
      fmt::format("{{\"keyspace\":{},\"leader\":{}}}\n", Quote(name), Quote(wanted)));
}

}  // namespace coterie::door::admin

// A node that cannot open its stores has no transport, and perhaps no cluster map. It connects as a
// guest, as a joining node does, and a running node decides for it.

#include <cerrno>
#include <system_error>
#include <utility>

#include "base/varint_reader.h"
#include "node/control/state.h"
#include "node/host/identity.h"
#include "node/host/join.h"
#include "node/host/peer_keys.h"
#include "node/repair/rebuilder.h"
#include "runtime/sync.h"
#include "security/credentials.h"
#include "storage/engine_home.h"

namespace coterie::node {

using runtime::Task;

namespace {

/// The other nodes may be starting too.
constexpr Duration kApprovalTimeout = 20s;
constexpr Duration kApprovalRetryInterval = 500ms;

bool MeansDamage(const Error& error) {
  return error.code == ErrorCode::kCorruptState || error.code == ErrorCode::kCorruptLog ||
         error.message.contains(std::generic_category().message(EIO));
}

Task<Result<placement::ClusterMap>> ReadStoredMap(runtime::World* world, const NodeConfig* config) {
  ControlState state(world->executor(), config->version);
  storage::DirectoryHome home(*world, state.EngineFactory(), config->data_dir + "/shards/0");
  COT_CO_ASSIGN(const auto engine, co_await home.OpenCurrent());
  COT_CO_TRY(state.Load(*engine));
  co_return *state.map();
}

Task<std::vector<runtime::Address>> AddressesOfOthers(runtime::World* world,
                                                      const NodeConfig* config, NodeId self) {
  std::vector<runtime::Address> addresses = config->join;
  for (const MemberConfig& member : config->members) {
    if (member.id != self) addresses.push_back(member.peer);
  }
  auto map = co_await ReadStoredMap(world, config);
  if (!map || map->version == 0) map = co_await ReadBook(world->disk(), config->data_dir);
  if (!map) co_return addresses;
  for (const auto& [id, info] : map->nodes) {
    const auto member = MemberOf(info);
    if (member && id != self) addresses.push_back(member->peer);
  }
  co_return addresses;
}

Task<Status> PlanRebuildAsGuest(runtime::World* world, NodeConfig config, Stores stores) {
  runtime::Disk& disk = world->disk();
  COT_CO_ASSIGN(const auto lock, co_await disk.Lock(config.data_dir + "/lock"));
  COT_CO_ASSIGN(const auto identity, co_await ReadIdentity(disk, config.data_dir, config.cluster,
                                                           config.id, config.name));
  if (!identity) co_return Fail(ErrorCode::kNotFound, "the node has no identity");
  const auto others = co_await AddressesOfOthers(world, &config, identity->node);
  if (others.empty()) co_return Fail(ErrorCode::kTooFewReplicas, "no other node is known");
  if (!config.security.certs.empty()) {
    COT_CO_ASSIGN(config.credentials, co_await security::Credentials::Load(world, config.security,
                                                                           security::Role::kNode));
  }
  std::unique_ptr<PeerKeys> keys;
  if (HasFeature(config.version, Feature::kNodeKeys)) {
    auto stored = co_await ReadStoredMap(world, &config);
    placement::ClusterMapPtr map;
    if (stored && stored->version != 0 && !stores.contains("shards/0")) {
      map = std::make_shared<const placement::ClusterMap>(std::move(*stored));
    }
    COT_CO_ASSIGN(keys, co_await PeerKeys::Open(world, config.data_dir, identity->node, map));
  }
  std::string request;
  PutVarint(request, identity->cluster_id);
  PutVarint(request, identity->node.value);
  PutList(request, stores, [&](const std::string& store) { PutLengthPrefixed(request, store); });
  const Instant give_up = world->Now() + kApprovalTimeout;
  std::string loss;
  for (std::size_t i = 0;; ++i) {
    const runtime::Address& to = others[i % others.size()];
    const auto approved = co_await runtime::WithDeadline(
        world->executor(), AskAsGuest(world, to, &config, Method::kRebuild, request, keys.get()),
        world->Now() + kRequestTimeout);
    if (approved && *approved) {
      loss = **approved;
      break;
    }
    const Error why = approved ? approved->error() : Error{ErrorCode::kTimedOut};
    if (why.code == ErrorCode::kTooFewReplicas || world->Now() >= give_up) {
      co_return std::unexpected(why);
    }
    co_await runtime::Sleep(world->executor(), kApprovalRetryInterval);
  }
  COT_CO_TRY(co_await CheckRebuildPlan(world, config.data_dir, stores));
  co_return co_await WriteRebuildPlan(world, config.data_dir, std::move(stores), std::move(loss));
}

}  // namespace

Task<bool> PlanRebuildAfterFailedStart(runtime::World* world, NodeConfig config, Error error) {
  Stores stores = StoresNamedIn(error.message, config.data_dir);
  if (!config.rebuild_damaged || stores.empty() || !MeansDamage(error)) co_return false;
  world->log().Error("node", "stored data is damaged: {}", error.message);
  const Status planned = co_await PlanRebuildAsGuest(world, std::move(config), std::move(stores));
  if (planned) co_return true;
  const Error& why = planned.error();
  world->log().Error("node", "not rebuilt: {}", why.message.empty() ? Describe(why) : why.message);
  co_return false;
}

}  // namespace coterie::node

#include "node/quota/quota_keeper.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "keyspace/quota.h"
#include "node/host/peer_types.h"
#include "node/settings/full.h"
#include "runtime/at_once.h"

namespace coterie::node {

using placement::Keyspace;
using placement::Shard;
using runtime::Task;

namespace {
constexpr Duration kLook = 1s;
constexpr Duration kTellWithin = 1s;
constexpr Duration kPatience = 5s;
constexpr std::size_t kQuotaRequestsAtOnce = 32;
// In a large cluster, the control leader pauses this long for each node that it has asked.
constexpr Duration kPausePerNode = 20ms;

std::vector<NodeId> NodesToAsk(const placement::ClusterMap& map, std::string_view name) {
  std::set<NodeId> nodes;
  if (!map.large) {
    for (const auto& [node, info] : map.nodes) nodes.insert(node);
  } else if (const Keyspace* const keyspace = map.Find(name)) {
    for (const Shard& shard : keyspace->shards) {
      for (const placement::ShardReplica& replica : shard.replicas) nodes.insert(replica.node);
    }
  }
  return {nodes.begin(), nodes.end()};
}

Task<void> AddHeldBy(const QuotaKeeper::Host* host, NodeId node, std::string keyspace,
                     HeldByShard* all) {
  if (node == host->self || !host->peers.connected(node)) co_return;
  const Instant deadline = host->world.Now() + kTellWithin;
  const auto answer =
      co_await host->peers.Call(node, Method::kQuotaUse, std::move(keyspace), deadline);
  const auto held = answer ? DecodeHeld(*answer) : std::nullopt;
  if (!held) co_return;
  for (const auto& [shard, use] : *held) {
    QuotaUse& most = (*all)[shard];
    most = {.bytes = std::max(most.bytes, use.bytes), .keys = std::max(most.keys, use.keys)};
  }
}
}  // namespace

std::string EncodeHeld(const HeldByShard& held) {
  std::string out;
  for (const auto& [shard, use] : held) {
    PutVarint(out, shard.value);
    PutVarint(out, use.bytes);
    PutVarint(out, use.keys);
  }
  return out;
}

std::optional<HeldByShard> DecodeHeld(std::string_view in) {
  HeldByShard held;
  while (!in.empty()) {
    const auto shard = GetVarint(in);
    const auto bytes = shard ? GetVarint(in) : std::nullopt;
    const auto keys = bytes ? GetVarint(in) : std::nullopt;
    if (!keys) return std::nullopt;
    held[ShardId(*shard)] = {.bytes = *bytes, .keys = *keys};
  }
  return held;
}

QuotaKeeper::QuotaKeeper(Host host)
    : host_(std::move(host)),
      told_(host_.world.metrics().AddSource([this](MetricSamples& out) { Tell(out); })) {
  host_.peers.OnCall(Method::kQuotaUse, [this](NodeId, std::string keyspace, Instant) {
    return OnAsked(std::move(keyspace));
  });
  scope_.Spawn(FollowPolicy());
  scope_.Spawn(JudgeLoop());
}

Task<void> QuotaKeeper::FollowPolicy() {
  for (;;) {
    const PolicyPtr policy = host_.operators.policy();
    Admission::Bounds bounds;
    const placement::ClusterMapPtr map = host_.control.map();
    for (const auto& [name, keyspace] : map->keyspaces) {
      const Quota quota = QuotaOf(*policy, name);
      const Admission::Bound bound{.full = IsFull(*policy, name),
                                   .writes_per_second = quota.writes_per_second,
                                   .counted = quota.bytes != 0 || quota.keys != 0};
      if (bound != Admission::Bound()) bounds.emplace(name, bound);
    }
    host_.admission.Set(std::move(bounds));
    co_await host_.operators.changed().Wait();
  }
}

Task<void> QuotaKeeper::JudgeLoop() {
  for (;;) {
    std::vector<std::string> names = ToJudge();
    if (names.empty() && uses_.empty()) {
      co_await host_.operators.changed().Wait();
      continue;
    }
    if (host_.control.leader().node != host_.self) names.clear();
    std::erase_if(uses_, [&](const auto& one) {
      if (std::ranges::binary_search(names, one.first)) return false;
      host_.found(one.first, std::nullopt);
      return true;
    });
    std::int64_t asked = 0;
    for (std::string& name : names) {
      if (host_.control.map()->large) asked += std::ssize(NodesToAsk(*host_.control.map(), name));
      co_await Judge(std::move(name));
    }
    co_await runtime::Sleep(host_.world.executor(), std::max(kLook, asked * kPausePerNode));
  }
}

std::vector<std::string> QuotaKeeper::ToJudge() const {
  std::vector<std::string> names;
  const PolicyPtr policy = host_.operators.policy();
  const placement::ClusterMapPtr map = host_.control.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    const Quota quota = QuotaOf(*policy, name);
    const bool judged = quota.bytes != 0 || quota.keys != 0 || IsFull(*policy, name);
    if (judged && keyspace::BoundableOf(keyspace.promise).added_up) names.push_back(name);
  }
  return names;
}

Task<Result<std::string>> QuotaKeeper::OnAsked(std::string keyspace) {
  co_return EncodeHeld(HeldHere(keyspace));
}

HeldByShard QuotaKeeper::HeldHere(std::string_view name) const {
  HeldByShard held;
  const placement::ClusterMapPtr map = host_.control.map();
  const Keyspace* const keyspace = map->Find(name);
  if (keyspace == nullptr) return held;
  for (const Shard& shard : keyspace->shards) {
    if (const auto use = host_.held(*keyspace, shard)) held[shard.id] = *use;
  }
  return held;
}

Task<HeldByShard> QuotaKeeper::HeldByAll(std::string keyspace) {
  HeldByShard all = HeldHere(keyspace);
  const placement::ClusterMapPtr map = host_.control.map();
  const std::vector<NodeId> nodes = NodesToAsk(*map, keyspace);
  const auto ask = [&](std::size_t i) { return AddHeldBy(&host_, nodes[i], keyspace, &all); };
  co_await runtime::ForEachAtOnce(&host_.world.executor(), nodes.size(),
                                  map->large ? kQuotaRequestsAtOnce : 1, &ask);
  co_return all;
}

Task<void> QuotaKeeper::Judge(std::string name) {
  const HeldByShard held = co_await HeldByAll(name);
  const placement::ClusterMapPtr map = host_.control.map();
  const Keyspace* const keyspace = map->Find(name);
  if (keyspace == nullptr) co_return;
  QuotaUse sum;
  bool all = true;
  for (const Shard& shard : keyspace->shards) {
    const auto found = held.find(shard.id);
    all = all && found != held.end();
    if (found == held.end()) continue;
    sum.bytes += found->second.bytes;
    sum.keys += found->second.keys;
  }
  if (all) {
    uses_[name] = sum;
    host_.found(name, sum);
  }
  const PolicyPtr policy = host_.operators.policy();
  const Quota quota = QuotaOf(*policy, name);
  const bool was_full = IsFull(*policy, name);
  const bool full =
      IsFull(quota.bytes, sum.bytes, was_full) || IsFull(quota.keys, sum.keys, was_full);
  const bool bounded = quota.bytes != 0 || quota.keys != 0;
  // Who has not told may hold the rest; without a quota that does not matter.
  if (full == was_full || (!full && bounded && !all)) co_return;
  const Instant deadline = host_.world.Now() + kPatience;
  const Status said =
      co_await host_.operators.Set({name, std::string(kFullSetting)}, full ? "yes" : "", deadline);
  if (!said) host_.world.log().Info("quota", "{}: {}", name, Describe(said.error()));
}

void QuotaKeeper::Tell(MetricSamples& out) const {
  const PolicyPtr policy = host_.operators.policy();
  for (const auto& [name, use] : uses_) {
    const Quota quota = QuotaOf(*policy, name);
    for (const QuotaSetting& setting : QuotaSettings()) {
      const double used = UsedOf(quota, use, setting);
      if (used > 0) out.Add(Metric::kQuotaUsed, used, {name, setting.name});
    }
  }
}

}  // namespace coterie::node

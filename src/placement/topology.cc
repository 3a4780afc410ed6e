#include "placement/topology.h"

#include <map>
#include <set>
#include <utility>

#include "keyspace/pbft.h"
#include "keyspace/placement_rules.h"
#include "keyspace/sites.h"
#include "keyspace/traits.h"
#include "placement/confinement.h"
#include "placement/data_centers.h"
#include "placement/dead_nodes.h"
#include "placement/mutants.h"

namespace coterie::placement {
namespace {

bool SpreadsOverDataCenters(const keyspace::Promise& promise, std::uint32_t version) {
  const keyspace::Traits& traits = keyspace::TraitsOf(promise);
  if (traits.agreement == keyspace::Agreement::kLog && !traits.appointed) return version >= 11;
  // Sites and named data centers fix the number of replicas in each.
  return version >= 12 && !keyspace::HasSites(promise) && promise.data_centers.empty();
}

}  // namespace

Topology::Topology(const ClusterMap& map) : map_(map) {
  std::map<std::string_view, std::size_t> data_centers;
  std::map<std::string_view, std::size_t> domains;
  std::map<std::pair<std::size_t, std::size_t>, std::size_t> groups;
  for (const auto& [id, info] : map.nodes) {
    const std::size_t index = nodes_.size();
    const auto [named, is_new] = data_centers.try_emplace(DataCenterOf(info), data_centers.size());
    if (is_new) data_centers_.push_back({.name = named->first});
    const std::size_t data_center = named->second;
    if (!info.draining) ++data_centers_[data_center].open_nodes;
    // A node without a named domain is a domain of its own.
    const std::size_t domain = info.failure_domain.empty()
                                   ? index
                                   : domains.try_emplace(info.failure_domain, index).first->second;
    const std::size_t group =
        groups.try_emplace({data_center, domain}, groups.size()).first->second;
    nodes_.push_back({id, index, data_center, domain, group, !info.draining, info.dead});
    any_dead_ = any_dead_ || info.dead;
    indexes_.emplace(id, index);
  }
  groups_ = groups.size();
}

// Place runs in the control state machine, so its results may change only with the format version.
ShardRules::ShardRules(const Topology& topology, const keyspace::Promise& promise,
                       const keyspace::Placement& placement)
    : topology_(topology),
      promise_(promise),
      placement_(placement),
      spreads_(topology.data_centers().size() > 1 &&
               SpreadsOverDataCenters(promise, topology.map().active_version) &&
               !COT_PLANNER_MUTANT(kIgnoreDataCenters)),
      needs_domains_(keyspace::TraitsOf(promise).counts_domains || keyspace::IsByzantine(promise)) {
}

bool ShardRules::Permits(NodeId node) const {
  if (placement_.confined_to.empty() && placement_.non_voters.empty()) return true;
  if (COT_PLANNER_MUTANT(kPermitAnyNode)) return true;
  const Topology::Node* const found = topology_.Find(node);
  return found != nullptr &&
         keyspace::MayVote(placement_, topology_.data_centers()[found->data_center].name);
}

bool ShardRules::Allows(std::span<const NodeId> others, NodeId node) const {
  return Permits(node) && DataCenterHasRoom(topology_.map(), promise_, others, node);
}

std::uint32_t ShardRules::CostOf(std::span<const NodeId> others, NodeId node,
                                 std::size_t data_center) const {
  std::uint32_t voters = 0;
  for (const NodeId id : others) {
    const Topology::Node* const other = topology_.Find(id);
    if (id != node && other != nullptr && other->data_center == data_center) ++voters;
  }
  if (COT_PLANNER_MUTANT(kIgnoreLeadersIn)) return voters;
  return DataCenterCost(placement_, topology_.data_centers()[data_center].name, voters);
}

Crowding ShardRules::CrowdingOf(std::span<const NodeId> others, NodeId node) const {
  const Topology::Node* const self = topology_.Find(node);
  if (self == nullptr) return {};
  Crowding crowding{.dead = self->dead && LeavesDeadNodes(promise_),
                    .data_center = spreads_ ? CostOf(others, node, self->data_center) : 0};
  // Where data centers count, racks of the same name in two of them are different racks.
  const bool by_group = spreads_ || !promise_.data_centers.empty();
  for (const NodeId id : others) {
    const Topology::Node* const other = topology_.Find(id);
    if (id == node || other == nullptr) continue;
    if (by_group ? other->group == self->group : other->domain == self->domain) ++crowding.domain;
  }
  if (needs_domains_) crowding.quorum_domain = crowding.domain;
  return crowding;
}

bool ShardRules::IsIdeal(std::span<const NodeId> others, NodeId node) const {
  const Crowding crowding = CrowdingOf(others, node);
  if (crowding.dead || crowding.domain > 0 || !Allows(others, node)) return false;
  for (std::size_t i = 0; spreads_ && i < topology_.data_centers().size(); ++i) {
    const Topology::DataCenter& other = topology_.data_centers()[i];
    if (other.open_nodes > 0 && keyspace::MayVote(placement_, other.name) &&
        CostOf(others, node, i) < crowding.data_center) {
      return false;
    }
  }
  return true;
}

std::size_t ShardRules::CountNodes() const {
  std::size_t count = 0;
  for (const Topology::DataCenter& data_center : topology_.data_centers()) {
    if (keyspace::MayVote(placement_, data_center.name)) count += data_center.open_nodes;
  }
  return count;
}

std::size_t ShardRules::CountDomains() const {
  std::set<std::size_t> domains;
  for (const Topology::Node& node : topology_.nodes()) {
    if (node.open && Permits(node.id))
      domains.insert(spreads_ && needs_domains_ ? node.group : node.domain);
  }
  return domains.size();
}

}  // namespace coterie::placement

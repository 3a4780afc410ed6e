#include "door/redis/sentinel.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "door/redis/door_state.h"
#include "model/redis/reply/text.h"

namespace coterie::door::redis {
namespace {

constexpr Duration kMonitorInterval = 250ms;
/// Peers exchange pings every 200 ms.
constexpr Duration kPeerSilenceMax = 2s;
/// Longer than an ordinary election, during which commands only wait.
constexpr Duration kCutOffAfter = 3s;
constexpr Duration kDisconnectSubscribersAfter = 15s;
constexpr Duration kHelloInterval = 1s;

/// "?" and 0 are what Redis reports for an unknown master.
runtime::Address RedisAddressOrUnknown(const placement::ClusterMap& map, NodeId id) {
  return RedisAddressOf(map, id).value_or(runtime::Address{"?", 0});
}

std::vector<NodeId> RedisNodesExcept(const placement::ClusterMap& map, NodeId except) {
  std::vector<NodeId> nodes;
  for (const auto& [id, info] : map.nodes) {
    if (id != except && RedisAddressOf(map, id)) nodes.push_back(id);
  }
  return nodes;
}

}  // namespace

std::optional<runtime::Address> RedisAddressOf(const placement::ClusterMap& map, NodeId id) {
  const auto node = map.nodes.find(id);
  if (node == map.nodes.end()) return std::nullopt;
  const auto listens = node->second.addresses.find("redis");
  if (listens == node->second.addresses.end()) return std::nullopt;
  Result<runtime::Address> address = runtime::ParseAddress(listens->second);
  return address ? std::optional(std::move(*address)) : std::nullopt;
}

bool Sentinel::Reaches(NodeId node) const {
  if (node == door_.directory.self()) return true;
  if (door_.options.transport == nullptr) return false;
  const auto peer = door_.options.transport->StatusOf(node);
  return peer && peer->connected && peer->HeardWithin(kPeerSilenceMax);
}

NodeId Sentinel::ChooseMaster(NodeId leader) const {
  const placement::ClusterMapPtr map = door_.directory.map();
  if (RedisAddressOf(*map, leader)) return leader;
  for (const NodeId node : RedisNodesExcept(*map, leader)) {
    if (Reaches(node)) return node;
  }
  return {};
}

runtime::Task<void> Sentinel::Monitor() {
  leader_seen_ = door_.world.Now();
  for (;; co_await runtime::Sleep(door_.world.executor(), kMonitorInterval)) {
    const NodeId leader = door_.options.leader();
    if (Reaches(leader)) {
      leader_seen_ = door_.world.Now();
      cut_off_ = false;
      if (std::exchange(missing_messages_, false)) DisconnectSubscribers();
      SwitchMaster(ChooseMaster(leader));
    } else if (!cut_off_ && door_.world.Now() - leader_seen_ >= kCutOffAfter) {
      cut_off_ = true;
      if (InUse()) DisconnectClients();
    } else if (!missing_messages_ &&
               door_.world.Now() - leader_seen_ >= kDisconnectSubscribersAfter) {
      missing_messages_ = true;
      DisconnectSubscribers();
    }
  }
}

void Sentinel::SwitchMaster(NodeId next) {
  if (next == NodeId() || next == master_) return;
  const NodeId before = std::exchange(master_, next);
  if (!InUse()) return;
  const placement::ClusterMapPtr map = door_.directory.map();
  const runtime::Address from = RedisAddressOrUnknown(*map, before);
  const runtime::Address to = RedisAddressOrUnknown(*map, next);
  door_.publisher.Deliver("+switch-master", fmt::format("{} {} {} {} {}", kMasterName, from.host,
                                                        from.port, to.host, to.port));
  AnnounceUse();
}

// Most clients ask for the master only when they connect, so Redis Sentinel also closes the
// connections of a former master. Leaderless keyspaces go on without a majority.
void Sentinel::DisconnectClients() {
  for (const auto& [id, client] : door_.connections) {
    if (client->away()) continue;
    const placement::ClusterMapPtr map = door_.directory.map();
    const placement::Keyspace* const keyspace = client->keyspace_name.empty()
                                                    ? map->FindDatabase(client->database)
                                                    : map->Find(client->keyspace_name);
    if (keyspace == nullptr || (KindOf(keyspace->promise) & kCells) == 0) client->Drain();
  }
}

// With Redis, a subscriber that misses messages has lost its connection, and clients rely on that
// sign. Those that reconnect to this node get it again when the partition ends.
void Sentinel::DisconnectSubscribers() {
  for (const auto& [id, client] : door_.connections) {
    if (client->subscribed()) client->Drain();
  }
}

bool Sentinel::InUse() const { return asked_ || door_.publisher.sentinel_hello_seen(); }

void Sentinel::AnnounceUse() {
  asked_ = true;
  if (door_.world.Now() < next_hello_) return;
  next_hello_ = door_.world.Now() + kHelloInterval;
  door_.publisher.Publish(kHelloChannel, kMasterName);
}

void Sentinel::Describe(NodeId node, Role role, Reply& reply) const {
  const placement::ClusterMapPtr map = door_.directory.map();
  const runtime::Address address = RedisAddressOrUnknown(*map, node);
  const std::string run_id = fmt::format("{:040x}", node.value);
  const std::string kind = role == Role::kMaster    ? "master"
                           : role == Role::kReplica ? "slave"
                                                    : "sentinel";
  const bool down = !Reaches(node) || (cut_off_ && role != Role::kSentinel);
  std::vector<std::pair<std::string_view, std::string>> fields = {
      {"name", role == Role::kMaster    ? std::string(kMasterName)
               : role == Role::kReplica ? runtime::ToText(address)
                                        : run_id},
      {"ip", address.host},
      {"port", std::to_string(address.port)},
      {"runid", run_id},
      {"flags", down ? "s_down," + kind + ",disconnected" : kind}};
  if (role != Role::kSentinel) fields.emplace_back("role-reported", kind);
  if (role == Role::kMaster) {
    const std::string others = std::to_string(RedisNodesExcept(*map, node).size());
    fields.emplace_back("num-slaves", others);
    fields.emplace_back("num-other-sentinels", others);
    fields.emplace_back("quorum", std::to_string(map->nodes.size() / 2 + 1));
  } else if (role == Role::kReplica) {
    const runtime::Address master = RedisAddressOrUnknown(*map, master_);
    fields.emplace_back("master-link-status", down ? "err" : "ok");
    fields.emplace_back("master-host", master.host);
    fields.emplace_back("master-port", std::to_string(master.port));
  }
  reply.Map(fields.size());
  for (const auto& [name, value] : fields) {
    reply.Bulk(name);
    reply.Bulk(value);
  }
}

void Sentinel::DescribeOthers(NodeId except, Role role, Reply& reply) const {
  const std::vector<NodeId> nodes = RedisNodesExcept(*door_.directory.map(), except);
  reply.Array(nodes.size());
  for (const NodeId node : nodes) Describe(node, role, reply);
}

void Sentinel::Run(Words words, Reply& reply) {
  const auto is = [&](std::string_view name) { return IsWord(words[1], name); };
  const NodeId self = door_.directory.self();
  if (is("myid")) return reply.Bulk(fmt::format("{:040x}", self.value));
  AnnounceUse();
  const auto master = RedisAddressOf(*door_.directory.map(), master_);
  if (is("masters")) {
    reply.Array(master ? 1 : 0);
    if (master) Describe(master_, Role::kMaster, reply);
    return;
  }
  const bool known = master && words[2] == kMasterName;
  if (is("get-master-addr-by-name")) {
    // A client that gets no address asks the next node.
    if (!known || cut_off_) return reply.NullArray();
    reply.Array(2);
    reply.Bulk(master->host);
    return reply.Bulk(std::to_string(master->port));
  }
  if (!known) return reply.Error("ERR No such master with that name");
  if (is("master")) return Describe(master_, Role::kMaster, reply);
  if (is("sentinels")) return DescribeOthers(self, Role::kSentinel, reply);
  if (is("replicas") || is("slaves")) return DescribeOthers(master_, Role::kReplica, reply);
  if (cut_off_) return reply.Error("NOQUORUM This node does not reach a majority of the cluster");
  reply.Simple("OK This node reaches a majority of the cluster");  // CKQUORUM
}

void Sentinel::RunRole(Reply& reply) const {
  if (!cut_off_) {
    reply.Array(3);
    reply.Bulk("master");
    reply.Integer(0);
    return reply.Array(0);
  }
  reply.Array(5);
  reply.Bulk("slave");
  reply.Bulk("?");
  reply.Integer(0);
  reply.Bulk("connect");
  reply.Integer(-1);
}

std::string Sentinel::InfoLines() const {
  if (!cut_off_) return "role:master\r\n";
  return fmt::format(
      "role:slave\r\nmaster_host:?\r\nmaster_port:0\r\nmaster_link_status:down\r\n"
      "master_link_down_since_seconds:{}\r\n",
      std::chrono::duration_cast<std::chrono::seconds>(door_.world.Now() - leader_seen_).count());
}

}  // namespace coterie::door::redis

#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "door/admin/placement_json.h"
#include "json/writer.h"
#include "node/host/failure_detector.h"
#include "node/kind/appointed.h"
#include "node/kind/cells.h"
#include "placement/cluster_map.h"
#include "service/backup/data_status.h"

namespace coterie::door::admin {

/// A JSON object whose members are texts. Error kInvalidArgument, which names what is not.
Result<std::map<std::string, std::string, std::less<>>> ParseTexts(std::string_view body);
/// The same for a body that may be larger than usual.
Result<std::map<std::string, std::string, std::less<>>> ParseTexts(std::string_view body,
                                                                   std::size_t bytes_max);

// What the cluster's map and its keyspaces look like as JSON. Pure.

/// {"replicas":3,"read":1,"write":1,"conflict":"crdt","durability":"quorum-fsync"}; R and W of a
/// raft or paxos keyspace are its majority. Of a primary one also "ack", "copies", "on_timeout".
json::Object PromiseJson(const keyspace::Promise& promise);
/// {"version":7,"keyspaces":[...]}, without borders.
json::Object KeyspacesJson(const placement::ClusterMap& map);
json::Object KeyspaceJson(const placement::ClusterMap& map, const placement::Keyspace& keyspace,
                          Borders borders);

/// {"etcd":"127.0.0.1:2379",...,"doors":{"etcd":"127.0.0.1:2379",...}}. Older clients read the
/// first listeners outside of "doors"; `closed` is the value of those that are not open.
json::Object ListenersJson(const placement::DoorAddresses& addresses, const json::Value& closed);
/// {"version":7,"nodes":[...]}, each with what is believed about its health, if anything is. `data`
/// says what draining nodes hold.
json::Object NodesJson(const placement::ClusterMap& map,
                       const std::vector<node::NodeHealth>& health, Instant now,
                       const std::vector<node::KeyspaceStatus>& data = {});
/// An element of "data" in /status.
json::Object DataStatusJson(const node::DataStatus& data);
/// [{"node":"n3","id":3,"state":"suspected","since_ms":4200,"by":"n1",...}]
json::Array HealthJson(const placement::ClusterMap& map,
                       const std::vector<node::NodeHealth>& health, Instant now);

/// Every active replica's digest; of those that did not answer, that.
json::Object DigestJson(const placement::ClusterMap& map, const placement::Keyspace& keyspace,
                        const std::vector<node::ShardDigest>& digests);
json::Object ConflictsJson(std::string_view node, const placement::Keyspace& keyspace,
                           const node::Cells::Conflicts& conflicts);

json::Object LostJson(std::string_view node, std::string_view keyspace,
                      const node::LostWrites& lost);

}  // namespace coterie::door::admin

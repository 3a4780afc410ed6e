#pragma once

#include <memory>
#include <string>

#include "base/status.h"
#include "node/host/config.h"
#include "node/host/peer_types.h"
#include "placement/cluster_map.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::node {

class PeerKeys;

/// A joining node sends its data center as the address of a listener with this name.
inline constexpr char kJoinDataCenterEntry[] = "data_center";
/// In the same way, a joining node says that it has an encryption key.
inline constexpr char kJoinEncryptsEntry[] = "encrypts";

/// This node as `config` describes it, for the cluster map. The id is `config`'s, or 0.
placement::NodeInfo SelfInfo(const NodeConfig& config);
/// A member as the configuration names it, for the first cluster map.
placement::NodeInfo InfoOf(const MemberConfig& member);
/// The inverse, as far as the transport needs it; nullopt if the peer address cannot be read.
std::optional<MemberConfig> MemberOf(const placement::NodeInfo& info);

/// In the data directory of a machine that is to join: the secret that lets it.
inline constexpr char kJoinTokenFile[] = "/join_token";
inline constexpr std::size_t kJoinTokenBytesMax = 256;

/// Whether only a join token keeps other machines out of a cluster that has users: authentication
/// is enabled, and this node's peer port takes connections without a node's certificate.
inline bool AuthenticationNeedsJoinToken(const NodeConfig& config, bool authentication_enabled) {
  const security::Config& security = config.security;
  return authentication_enabled &&
         (security.certs.empty() || security.tls != security::Demand::kRequired);
}

/// What a new node was told: who it is, and whom it may speak with until its own log tells.
struct Joined {
  NodeId id;
  std::uint64_t cluster_id = 0;
  placement::ClusterMap map;
  std::string vouchers{};  ///< for its key (peer_keys.h)
};

/// Asks the nodes at `config.join`, one after the other and again, until one of them has taken this
/// machine into the cluster. The same data directory is always given the same id, also when a crash
/// cuts the conversation short. Errors: kWrongCluster, kPermissionDenied (its join token),
/// kInvalidArgument (the name or address is another node's, or the cluster is full), kOldFormat,
/// kIo, kDiskFull.
runtime::Task<Result<Joined>> JoinCluster(runtime::World* world, const NodeConfig* config,
                                          std::string public_key);

/// The one question of a machine that is no node yet, to the node at `to` of the cluster that
/// `config` names. Errors: as security::Connect; kConnectionClosed, kMalformed, and what was
/// answered. With `keys` it is a node, and both sides prove which; then also kNodeKeyRefused.
runtime::Task<Result<std::string>> AskAsGuest(runtime::World* world, runtime::Address to,
                                              const NodeConfig* config, Method method,
                                              std::string body, PeerKeys* keys = nullptr);

/// A number drawn once for this data directory, durably, in `<data_dir>/<file>`; never 0.
runtime::Task<Result<std::uint64_t>> DrawnToken(runtime::World* world, std::string data_dir,
                                                std::string file);

/// What a guest names a cluster by, who does not know its id: a checksum of its name; never 0.
std::uint64_t NameIdOf(std::string_view cluster);

/// The same map kept in `<data_dir>/book`, for a start before the log has brought a newer one.
runtime::Task<Status> WriteBook(runtime::Disk& disk, std::string data_dir,
                                placement::ClusterMap map, std::string file = "book");
/// An empty map if there is none. Error kCorruptState.
runtime::Task<Result<placement::ClusterMap>> ReadBook(runtime::Disk& disk, std::string data_dir,
                                                      std::string file = "book");

}  // namespace coterie::node

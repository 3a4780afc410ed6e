#pragma once

// Each node has an Ed25519 key, whose private half never leaves its data directory. The cluster map
// has the public halves. There is no shared secret, so a removed node knows nothing that is still
// of use, and a node that was down has missed no rotation.

#include <atomic>
#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "coterie/peer.pb.h"
#include "placement/cluster_map.h"
#include "runtime/scope.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "security/signing.h"

namespace coterie::node {

/// A node can verify a newer one that is at most this many admissions away from those it knows.
inline constexpr int kVouchersMax = 64;

/// Reads `<data_dir>/node-key`, or creates it durably. Errors: kCorruptState, kIo, kDiskFull.
runtime::Task<Result<security::SigningKey>> LoadNodeKey(runtime::World* world,
                                                        std::string data_dir);
/// Stores what PeerKeys::VouchFor has returned on the node that admitted this one.
runtime::Task<Status> WriteVouchers(runtime::Disk* disk, std::string data_dir,
                                    std::string vouchers);

/// This node's key, and what it knows of the keys of the others. It keeps a copy of those in
/// `<data_dir>/peer-keys`, so that it still has them when its control store is rebuilt.
class PeerKeys {
 public:
  /// Becomes true when a connection must end. Any reactor may read it.
  using Revoked = std::shared_ptr<const std::atomic<bool>>;

  /// `world` outlives the result. `map`: that of an intact control store, or null. Errors: as
  /// LoadNodeKey; kCorruptState also if the copy of the keys is damaged and there is no `map`.
  static runtime::Task<Result<std::unique_ptr<PeerKeys>>> Open(runtime::World* world,
                                                               std::string data_dir, NodeId self,
                                                               placement::ClusterMapPtr map);
  /// Has no vouchers and no map yet.
  PeerKeys(runtime::World& world, std::string data_dir, NodeId self, security::SigningKey key);

  const std::string& public_key() const { return key_.public_key(); }
  /// Takes the members and their keys from `map`, unless it has seen a newer one.
  void Follow(placement::ClusterMapPtr map);

  std::string NewNonce(std::size_t bytes) const;
  peer::Proof Prove(std::string_view transcript) const;
  /// The vouchers of a node that this one has admitted.
  std::string VouchFor(NodeId node, const std::string& public_key) const;

  /// Whether the holder of the claim's key may speak as its node. It ignores the signature. A claim
  /// without a key stands for a peer that has proved nothing, and one without a node for any
  /// member. Errors: kNodeKeyRefused, kRemovedNode.
  Status Check(const peer::Proof& claim) const;
  /// Whether the map has this key for this node. If not, a later map may contradict Check.
  bool IsConfirmed(const peer::Proof& claim) const;
  /// Reports when a later map contradicts the claim or, with `ends_at_removal`, removes its node.
  Revoked Watch(peer::Proof claim, bool ends_at_removal);

 private:
  struct Watched {
    peer::Proof claim;
    bool ends_at_removal = false;
    std::weak_ptr<std::atomic<bool>> revoked;
  };

  /// nullptr: no member. Empty: a member that has not announced its key yet.
  const std::string* KeyOf(NodeId node) const;
  bool IsVouchedFor(const peer::Proof& claim) const;
  void RevokeContradicted();
  runtime::Task<void> StoreLoop();

  runtime::World& world_;
  const std::string data_dir_;
  const NodeId self_;
  const security::SigningKey key_;
  std::string vouchers_;
  placement::ClusterMapPtr map_;  // never null
  // A Raft group may need a removed node until it has left. The transport refuses it after that.
  std::map<NodeId, std::string> removed_;
  std::vector<Watched> watched_;
  bool unstored_ = false;
  runtime::Scope storing_;  // last: its task uses everything above
};

}  // namespace coterie::node

#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "node/control/control.h"
#include "node/host/failure_detector.h"
#include "node/host/shard_locator.h"
#include "node/kind/kind.h"
#include "node/kind/lanes.h"
#include "placement/cluster_map.h"

namespace coterie::node {

/// A keyspace as one client sees it.
struct View {
  placement::ClusterMapPtr map;
  /// As in `map`, but with the client's own R and W. Null: there is none.
  std::shared_ptr<const placement::Keyspace> keyspace;
  std::uint32_t read = 0;  ///< chosen by the client; 0: as declared
  std::uint32_t write = 0;
};

/// Where keyspaces are, seen from this node, and how they are read and written here. Doors ask it
/// by name, and never for how a keyspace is replicated. Single reactor.
class Directory {
 public:
  /// All outlive it; no kind is added any more. `detector` null: replicas are as good as each
  /// other. `lanes` null: this node has no others, or they are not this one's to ask.
  /// `locator` null: this node has one reactor.
  Directory(NodeId self, Control& control, const Kinds& kinds,
            const FailureDetector* detector = nullptr, const Lanes* lanes = nullptr,
            ShardLocator* locator = nullptr)
      : self_(self),
        control_(control),
        kinds_(kinds),
        detector_(detector),
        cells_(kinds.cells()),
        lanes_(lanes),
        locator_(locator) {}

  NodeId self() const { return self_; }
  Control& control() const { return control_; }
  placement::ClusterMapPtr map() const { return control_.map(); }
  /// Notified after every new map.
  runtime::Notification& changed() const { return control_.changed(); }
  /// In the newest map.
  View Find(std::string_view keyspace, std::uint32_t read = 0, std::uint32_t write = 0) const;

  /// As Kinds::Local. For this module; front ends use ShardClient and KvClient.
  template <class T>
  T* Local(T* (Kind::*find)(ShardId), ShardId shard) const {
    return kinds_.Local(find, shard);
  }
  /// This node's replica of a keyspace that holds kv; null: it has none.
  KvKeyspace* kv(std::string_view keyspace) const;
  /// What this node knows to be lost of the keyspace with its primaries. Errors: kNoKeyspace,
  /// kUnimplemented (its kind has none), kIo.
  runtime::Task<Result<LostWrites>> Lost(std::string name) const;
  /// Null: the keyspace has none.
  Registers* registers(std::string_view keyspace) const { return kinds_.registers(keyspace); }
  /// Of all keyspaces partitioned by range; null: this node serves no such.
  Ranges* ranges() const { return kinds_.ranges(); }
  /// Of all keyspaces that hold cells; null: this node serves no such.
  Cells* cells() const { return cells_; }

  /// Whether requests about the shard may run here.
  bool Serves(const placement::Keyspace& keyspace, const placement::Shard& shard) const;
  /// Whether this node serves it, on this reactor or another.
  bool IsOpen(const placement::Keyspace& keyspace, const placement::Shard& shard) const;
  /// Null: this node has one reactor.
  ShardLocator* locator() const { return locator_; }
  /// The reactor that has this node's replica of a shard of any model, or would have it.
  std::size_t ReactorOf(ShardId shard) const;
  /// Whether another lane has the leaderless shard: calls to this node's own id reach it.
  bool IsBeside(ShardId shard) const { return lanes_ != nullptr && lanes_->LaneOf(shard) != 0; }
  /// Active replicas elsewhere, the best to ask first. This node itself is among them if another
  /// lane has the shard.
  std::vector<NodeId> Others(const placement::Shard& shard) const;

 private:
  const NodeId self_;
  Control& control_;
  const Kinds& kinds_;
  const FailureDetector* const detector_;
  Cells* const cells_;
  const Lanes* const lanes_;
  ShardLocator* const locator_;
};

}  // namespace coterie::node

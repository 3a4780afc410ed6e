#pragma once

#include <cstddef>
#include <vector>

namespace coterie::runtime {
class Lane;
}

namespace coterie::node {

class AccessControl;
class Control;
class Kind;
class PeerEndpoint;
class Peers;
class RaftGroups;
class ShardClient;
class ShardLanes;
class ShardLocator;
class StreamKeyspaces;
class Transactions;

/// The parts that every reactor of a node has. Any reactor may read these pointers and post to
/// `lane`; the other pointers may be followed only on the reactor that they describe.
struct Reactor {
  runtime::Lane* lane = nullptr;
  /// False: the node once had more reactors, and this one now shares the first one's thread. It
  /// gets no new shards or clients.
  bool active = true;
  ShardLocator* locator = nullptr;
  PeerEndpoint* endpoint = nullptr;
  Control* control = nullptr;
  RaftGroups* groups = nullptr;
  Kind* ordered = nullptr;  ///< `groups`, for modules that know only the interface
  Peers* peers = nullptr;   ///< `endpoint`, and the node's leaderless shards by its own ID
  const ShardLanes* cell_lanes = nullptr;
  ShardClient* shards = nullptr;
  Transactions* transactions = nullptr;
  StreamKeyspaces* streams = nullptr;
  AccessControl* access = nullptr;
};

/// By index. It is complete before the node serves anybody, and constant from then on. The first
/// reactor has the control group, and the active ones come before the others.
using Reactors = std::vector<Reactor>;

inline std::size_t CountActive(const Reactors& reactors) {
  std::size_t count = 0;
  while (count < reactors.size() && reactors[count].active) ++count;
  return count;
}

/// Reactor indexes fit in one byte of a call's ID and of a transaction's number.
inline constexpr std::size_t kReactorIndexes = 256;

}  // namespace coterie::node

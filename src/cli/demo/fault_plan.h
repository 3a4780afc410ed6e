#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace coterie::cli {

/// One direction of one link, by node names.
struct Link {
  std::string from;
  std::string to;
  friend bool operator==(const Link&, const Link&) = default;
};

/// The links that a partition cuts, both ways between every two groups. "n1,n2|n3" names all nodes
/// in groups; "n3" or "n2,n3" is that group against the rest. Error kInvalidArgument, naming the
/// mistake.
Result<std::vector<Link>> PartitionLinks(std::string_view text,
                                         const std::vector<std::string>& nodes);

/// The links that leave each node connected to a majority, and no two nodes to the same one: its
/// nearest neighbors in the circular order of `nodes`. Error kInvalidArgument: fewer than 4 nodes.
Result<std::vector<Link>> RingLinks(const std::vector<std::string>& nodes);

/// The links between two halves of all nodes but the first, which still reaches both. Error
/// kInvalidArgument: fewer than 3 nodes.
Result<std::vector<Link>> BridgeLinks(const std::vector<std::string>& nodes);

/// The links between groups of which none is a majority. Error kInvalidArgument: only one node.
Result<std::vector<Link>> MinorityLinks(const std::vector<std::string>& nodes);

}  // namespace coterie::cli

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"

namespace coterie::node {

/// One node's report on the data that a keyspace stores outside its shards. The form is the same
/// for every data model, so that status, doctor and drains need to know none.
struct DataStatus {
  struct Damage {
    std::uint64_t degraded = 0;  ///< items that lack a copy, including the unreadable ones
    std::uint64_t unreadable = 0;
    std::uint64_t repair_bytes = 0;
  };
  struct Disk {
    std::string path;
    std::uint64_t used_bytes = 0;
    std::uint64_t free_bytes = 0;
    std::uint64_t total_bytes = 0;
    std::string problem;  ///< why it takes no data; "": it does
  };
  /// Copies on a draining node that wait for the same thing.
  struct DrainStep {
    NodeId node;
    std::uint64_t copies = 0;
    std::string waits_for;
  };

  std::string keyspace;
  std::string unit;       ///< what the items are, in the plural
  std::string copy_unit;  ///< and their copies
  std::string hint;       ///< how to find the damaged items
  /// False: the counts may be older than a change, and are no evidence of health.
  bool current = false;
  std::vector<NodeId> counted_nodes{};  ///< those whose copies were taken to exist
  std::uint64_t total = 0;
  std::optional<int> can_lose{};       ///< more of those nodes; nullopt: nothing depends on them
  Damage cluster{};                    ///< which every node reports
  Damage local{};                      ///< further damage, which only this node sees
  std::uint64_t damaged_copies = 0;    ///< on this node
  std::vector<std::string> pending{};  ///< other work, for people
  std::vector<Disk> disks{};           ///< of this node
  std::vector<DrainStep> drains{};
};

}  // namespace coterie::node

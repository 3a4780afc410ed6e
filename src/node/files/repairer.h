#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/files/metadata.h"

namespace coterie::files {

/// What a pass over all chunks has found.
struct ChunkCensus {
  struct Disk {
    std::uint64_t fragments = 0;
    std::uint64_t bytes = 0;
  };
  std::vector<Disk> disks;                ///< of this node
  std::map<NodeId, std::uint64_t> bytes;  ///< of each node that has a fragment
  std::set<NodeId> draining;              ///< when the pass began
  // Of the chunks in this node's care.
  std::uint64_t degraded = 0;
  std::uint64_t unreadable = 0;
};

/// Compares this node's files with the rows of all chunks. It removes the files that no row lists,
/// scrubs the others, rebuilds what is lost or corrupt, and moves fragments to emptier nodes.
class Repairer {
 public:
  explicit Repairer(Service& service);

  Task<FileStatus> RunPass();
  /// Whether a draining node may still have fragments.
  bool Needs(NodeId node) const {
    return !last_.draining.contains(node) || last_.bytes.contains(node);
  }

 private:
  struct Job {
    std::uint32_t index = 0;
    NodeId target;
    bool moves = false;  ///< the fragment is intact
  };
  void WatchNodes();
  bool IsLost(NodeId node) const;
  bool IsInCare(const Chunk& chunk) const;
  std::optional<Job> Plan(const Chunk& chunk, const Fragment* damaged,
                          const std::vector<NodeId>& refused) const;
  std::optional<Job> PlanMove(const Chunk& chunk, const std::vector<NodeId>& candidates) const;
  Task<FileStatus> VisitPartition(unsigned partition);
  Task<FileStatus> VisitChunk(const txn::Item* row, chunks::Store::Listing* files);
  /// `marked`: a read has failed on this node's fragment.
  Task<FileStatus> Tend(std::string id, bool scrub, bool marked);
  Task<void> Throttle(std::uint64_t bytes);
  void CollectMetrics(MetricSamples& out) const;

  Service& service_;
  std::map<NodeId, Instant> silent_since_;
  std::uint64_t scrubbed_until_ms_;
  std::uint64_t pass_began_ms_ = 0;
  std::map<NodeId, std::uint64_t> loads_;  // of the last pass, and this node's moves since
  bool changed_ = false;                   // in this pass
  ChunkCensus last_;
  ChunkCensus current_;
  const std::shared_ptr<const Metrics::Source> metrics_;
};

}  // namespace coterie::files

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "node/files/service.h"

namespace coterie::files {

/// Raises replicated chunks to the number of failures that their bucket's redundancy survives. It
/// only changes their rows; the repairer then writes the replicas that they lack. One node at a
/// time runs it, but it is safe if several do.
class Converter {
 public:
  struct Progress {
    std::uint64_t created_ms = 0;  ///< tells a bucket from an earlier one of that name
    std::uint32_t parity = 0;
    std::uint64_t checked_ms = 0;  ///< when its objects were last compared with it; 0: that is due
    bool raised = false;  ///< the check is due to a change, and not to a restart or a long interval
    std::uint64_t unconverted = 0;  ///< weaker chunks that are erasure-coded, or lack nodes
  };
  explicit Converter(Service& service) : service_(service) {}

  /// Takes the buckets that this node is to look after, and the least parity of any chunk.
  void Observe(const std::vector<Bucket>& buckets, std::uint32_t parity_min);
  /// Checks the buckets that are due and whose Progress::raised equals `raised`. Calls `on_changed`
  /// after each one in which it changed a chunk, before it records the bucket as checked.
  Task<FileStatus> RunPass(bool raised, std::function<void()> on_changed);
  /// By name.
  const std::map<std::string, Progress>& buckets() const { return buckets_; }

 private:
  Service& service_;
  std::map<std::string, Progress> buckets_;
};

}  // namespace coterie::files

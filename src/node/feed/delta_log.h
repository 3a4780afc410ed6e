#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "node/control/codec.h"

namespace coterie::node {

/// The encoded deltas between the versions of the control state that this node has given to map
/// followers. Each is computed once, however many followers get it.
class DeltaLog {
 public:
  struct Limits {
    std::size_t deltas_max = 1024;
    std::size_t bytes_max = 8u << 20;
    /// A larger delta is not kept, so followers take the whole state, which is sent in parts.
    std::size_t message_bytes_max = 1u << 20;
  };

  explicit DeltaLog(Limits limits) : limits_(limits) {}

  /// Appends the delta that leads to `next`, unless that is not newer than newest().
  void Advance(std::shared_ptr<const ControlData> next);
  /// Null before the first Advance.
  const std::shared_ptr<const ControlData>& newest() const { return newest_; }
  /// Whether `version` is the newest, or deltas lead from it to the newest.
  bool Covers(std::uint64_t version) const;
  /// The deltas that follow `version`, as many as fit into a message. Empty: there are none.
  std::vector<std::string> After(std::uint64_t version) const;

 private:
  struct Entry {
    std::uint64_t from;
    std::string delta;
  };
  std::deque<Entry>::const_iterator Find(std::uint64_t version) const;

  const Limits limits_;
  std::shared_ptr<const ControlData> newest_;
  std::deque<Entry> entries_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::node

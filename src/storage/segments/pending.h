#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/buffer.h"
#include "storage/engine.h"
#include "storage/segments/format.h"

namespace coterie::storage::segments {

/// A file is not removed while its Segment exists.
struct Segment {
  std::uint64_t size = 0;  ///< the end of its last value
};
using SegmentSet = std::map<std::uint64_t, std::shared_ptr<Segment>>;

/// A value is its head, followed by `rest` or by the bytes of `extent`. The extent replaces `rest`
/// once that is durable, so that a view which is held for long keeps no large value in memory.
struct Value {
  std::string head;
  Buffer rest;
  Extent extent;
  std::shared_ptr<Segment> segment;
};

/// The net effect of consecutive batches that the inner engine does not have yet: ranges are
/// deleted, and then values are put.
class PendingChanges {
 public:
  using Values = std::map<std::string, std::shared_ptr<Value>, std::less<>>;
  /// Disjoint; from the beginning of each to its end.
  using Ranges = std::map<std::string, std::string, std::less<>>;

  void Put(std::string key, std::string head, Buffer rest);
  void DeleteRange(std::string begin, std::string end);

  const Values& values() const { return values_; }
  /// The deleted range that contains `key`, or null. A value of this object overrides it.
  const Ranges::value_type* DeletionOf(std::string_view key) const;
  /// Requires: no value has a `rest`.
  Batch ToBatch() const;

  std::size_t records() const { return values_.size() + deleted_.size(); }
  /// An upper estimate of the memory that it keeps alive.
  std::size_t bytes() const { return bytes_; }

 private:
  Values values_;
  Ranges deleted_;
  std::size_t bytes_ = 0;
};

/// What a reader needs besides the inner engine's state of the same moment.
struct Overlay {
  /// The newer one is first. Either may be null.
  std::array<std::shared_ptr<const PendingChanges>, 2> layers;
  std::shared_ptr<const SegmentSet> segments;
};

}  // namespace coterie::storage::segments

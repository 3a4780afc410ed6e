#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>

#include "base/finger_map.h"
#include "clock/hybrid.h"
#include "coterie/txn.pb.h"

namespace coterie::ranges {

/// When keys were last read, and by which transaction: nobody may write earlier any more. Bounded:
/// what is forgotten counts as read by everybody.
class TimestampCache {
 public:
  using HybridTime = clock::HybridTime;

  /// At most about twice so many marks are kept.
  explicit TimestampCache(std::size_t marks_max = 4096) : marks_max_(marks_max) {}

  /// Every key counts as read at `low`, and nothing else is known.
  void Reset(HybridTime low);
  void Add(const txn::Span& span, HybridTime at, const txn::Id& reader);
  /// When anybody but `writer` has read the key last.
  HybridTime LastRead(std::string_view key, const txn::Id& writer) const;

 private:
  struct Mark {
    HybridTime at;
    std::uint64_t reader = 0;
    HybridTime others;  // when anybody else has read there last
    void Add(HybridTime read_at, std::uint64_t by);
    friend bool operator==(const Mark&, const Mark&) = default;
  };
  /// By where they begin; each holds until the next.
  using Marks = FingerMap<Mark>;
  /// Marks of single keys, by the key's hash. Keys that collide share one, which only moves their
  /// writers to a later time.
  using KeyMarks = std::unordered_map<std::size_t, Mark>;
  static Marks::iterator SplitAt(Marks& marks, const std::string& key);
  static Mark Find(const Marks& marks, std::string_view key);

  const std::size_t marks_max_;
  HybridTime low_;
  Marks newer_, older_;
  KeyMarks newer_keys_, older_keys_;
  HybridTime newest_in_newer_, newest_in_older_;
};

}  // namespace coterie::ranges

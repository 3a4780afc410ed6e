#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "model/kv/layout.h"

namespace coterie::kv {

/// A cache of ranges of key records that hold no live key. Deleted keys stay in the Engine until
/// they are compacted and purged; the first scan that passes a run of them records it here, and
/// later scans seek past it. It never changes a result.
///
/// Bounds are KeyPrefix or AfterVersions of a key, or the end of the key space; ends are exclusive.
class DeadRanges {
 public:
  static constexpr std::size_t kBytesMax = 4u << 20;
  /// A run of fewer deleted keys is cheaper to step over than to remember.
  static constexpr std::size_t kKeysMin = 16;

  struct Range {
    std::string begin;
    std::string end;
  };

  /// No key in `range` is live at revision `since` or any later one.
  void Add(Range range, Revision since);
  /// Must be called when a key that is not live is put.
  void Revive(std::string_view key);
  void Clear();

  /// The first, or the last, range that overlaps [begin, end) and holds at `revision`.
  std::optional<Range> First(std::string_view begin, std::string_view end, Revision revision);
  std::optional<Range> Last(std::string_view begin, std::string_view end, Revision revision);

 private:
  struct Entry {
    std::string end;
    Revision since = 0;
    bool used = false;  // by a scan, since the last eviction
  };
  using Map = std::map<std::string, Entry, std::less<>>;

  static std::size_t BytesOf(const Map::value_type& entry);
  void Insert(std::string begin, Entry entry);
  Map::iterator Erase(Map::iterator at);
  void EvictIfFull();

  Map ranges_;  // by begin; disjoint
  std::size_t bytes_ = 0;
};

/// Guides one forward scan of [begin, end) past known dead ranges, and records those that it finds.
class DeadRangeScan {
 public:
  /// `end` must outlive the scan.
  DeadRangeScan(DeadRanges& ranges, std::string_view begin, std::string_view end,
                Revision revision);

  /// Whether the scan has reached a known range at `position`.
  bool Reached(std::string_view position) const { return next_ && position >= next_->begin; }
  /// The first position from `position` on that is in no known range.
  std::string Skip(std::string_view position);
  /// The scan passed a key that is deleted at its revision.
  void PassDead() { ++keys_; }
  /// The scan met a key that is live, or was changed after its revision.
  void PassLive(std::string_view prefix);
  /// The position after the last key given to PassLive.
  const std::string& after_live() const { return run_begin_; }
  /// The scan has looked at everything before `position`.
  void EndRun(std::string_view position);
  /// The scan has looked at everything.
  void End();

 private:
  DeadRanges& ranges_;
  const std::string_view end_;
  const Revision revision_;
  std::optional<DeadRanges::Range> next_;
  std::string run_begin_;
  std::size_t keys_ = 0;  // in the current run; a known range counts as half of kKeysMin
};

/// The same for a scan from `end` back to `begin`.
class ReverseDeadRangeScan {
 public:
  /// `begin` must outlive the scan. With `learns` false it records nothing.
  ReverseDeadRangeScan(DeadRanges& ranges, std::string_view begin, std::string_view end,
                       Revision revision, bool learns);

  bool Reached(std::string_view record) const { return next_ && record < next_->end; }
  /// Returns the position before which the scan goes on, given that it has come to `position`.
  std::string Skip(std::string_view position);
  void PassDead() { ++keys_; }
  void PassLive(std::string_view prefix);
  /// The scan has looked at everything from `position` on.
  void EndRun(std::string_view position);

 private:
  DeadRanges& ranges_;
  const std::string_view begin_;
  const Revision revision_;
  const bool learns_;
  std::optional<DeadRanges::Range> next_;
  std::string run_end_;
  std::size_t keys_ = 0;
};

}  // namespace coterie::kv

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/datum.h"

namespace coterie::sql {

/// The build side of a hash join: rows of equal width, found by an encoded key. They are encoded
/// into a few blocks, so a row needs no allocation of its own, and a small integer takes 5 bytes.
/// Requires: bytes() stays below 512 MiB.
class JoinTable {
 public:
  using Key = std::optional<std::string_view>;  ///< nullopt: it equals none
  /// Names a row until Clear.
  using RowId = std::uint32_t;
  static constexpr RowId kNone = UINT32_MAX;

  /// The rows with one key that are still to be visited, in the order in which they were added.
  struct Matches {
    RowId next = kNone;
    RowId last = kNone;
    [[nodiscard]] bool empty() const { return next == kNone; }
  };

  /// `width`: the number of `places` in all calls. `unique`: of the rows with one key, only the
  /// first is added.
  JoinTable(std::size_t width, bool unique) : width_(width), unique_(unique) {}

  /// Takes the row's values at those places. Those that are shared (Datum::sharers) stay so.
  void Add(Row& row, std::span<const int> places, Key key);
  void Clear() { *this = JoinTable(width_, unique_); }

  [[nodiscard]] Matches Find(std::string_view key) const;
  /// Has the processor load where that integer key (JoinKeyEncoder) will be looked for.
  void Prefetch(std::int64_t key) const;
  /// Requires: they are not empty.
  RowId Pop(Matches& matches) const;
  /// All rows in the order in which they were added; kNone: there are no more.
  [[nodiscard]] RowId First() const { return blocks_.empty() ? kNone : 0; }
  [[nodiscard]] RowId After(RowId id) const;

  /// Copies its values to those places.
  void Load(RowId id, std::span<const int> places, Row& row) const;
  /// Valid until the next Add.
  [[nodiscard]] Key KeyOf(RowId id) const;

  /// Requires: it is not marked.
  void Mark(RowId id);
  [[nodiscard]] bool IsMarked(RowId id) const;
  /// Whether no row is left that has a key and is not marked.
  [[nodiscard]] bool is_all_marked() const { return unmarked_ == 0; }

  [[nodiscard]] bool empty() const { return blocks_.empty(); }
  /// Its memory, without the long texts and arrays that it shares.
  [[nodiscard]] std::size_t bytes() const {
    return block_bytes_ + slots_.size() * sizeof(Slot) + shared_.size() * sizeof(Datum);
  }

 private:
  /// The rows with one key form a ring, so that the last one leads to the first.
  struct Slot {
    std::uint32_t hash = 0;
    RowId last = kNone;
  };

  [[nodiscard]] const char* At(RowId id) const;
  char* At(RowId id);
  /// The slot of the key, or the empty one where it belongs. Requires: some slot is empty.
  [[nodiscard]] std::size_t SlotOf(std::string_view key, std::uint32_t hash) const;
  void Grow();
  void AppendValueTo(std::string& block, Datum& value);

  std::size_t width_;
  bool unique_;
  std::vector<std::string> blocks_;  // growing one array would move all of it in one turn
  std::size_t block_bytes_ = 0;
  std::vector<Datum> shared_;  // values that are not encoded
  std::vector<Slot> slots_;    // open addressing; none, or a power of two of them
  std::size_t used_slots_ = 0;
  std::size_t unmarked_ = 0;
};

}  // namespace coterie::sql

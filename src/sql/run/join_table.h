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

/// The build side of a hash join: rows of equal width, numbered as they are added, and found by an
/// encoded key. Rows and keys lie in a few arrays, so a row needs no allocation of its own.
class JoinTable {
 public:
  static constexpr std::uint32_t kNone = UINT32_MAX;
  /// The memory that a row takes beside its values and its key.
  static constexpr std::size_t kRowOverheadBytes = 32;

  explicit JoinTable(std::size_t width) : width_(width) {}

  /// Moves `width` values in. A row without a key is never found.
  void Add(std::span<Datum> values, std::optional<std::string_view> key);
  void Clear();

  /// The first row with that key, and the next one after `row`, in the order of their numbers.
  [[nodiscard]] std::uint32_t First(std::string_view key) const;
  [[nodiscard]] std::uint32_t Next(std::uint32_t row) const { return rows_[row].next; }

  [[nodiscard]] std::uint32_t size() const { return static_cast<std::uint32_t>(rows_.size()); }
  [[nodiscard]] std::span<const Datum> ValuesOf(std::uint32_t row) const;
  [[nodiscard]] std::optional<std::string_view> KeyOf(std::uint32_t row) const;

 private:
  struct Entry {
    std::uint32_t key_begin = kNone;  // in keys_; rows with equal keys share the bytes
    std::uint32_t key_bytes = 0;
    std::uint32_t next = kNone;
    std::uint32_t last = kNone;  // of the rows with its key; set in the first one
  };
  struct Slot {
    std::uint32_t hash = 0;
    std::uint32_t first = kNone;
  };

  /// The slot of the key, or the empty one where it belongs. Requires: some slot is empty.
  [[nodiscard]] std::size_t SlotOf(std::string_view key, std::uint32_t hash) const;
  void Grow();

  std::size_t width_;
  std::vector<Row> blocks_;  // of values; growing one array would move all of them in one turn
  std::vector<Entry> rows_;
  std::string keys_;
  std::vector<Slot> slots_;  // open addressing; none, or a power of two of them
  std::size_t used_slots_ = 0;
};

}  // namespace coterie::sql

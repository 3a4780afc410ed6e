#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::sql {

/// Numbers byte strings from 0, in the order in which they are added. It is an open-addressing hash
/// table whose keys share one buffer, so a key costs no allocation.
class KeyIndex {
 public:
  static constexpr std::size_t kAbsent = SIZE_MAX;
  /// The memory that a key takes beside its bytes, about.
  static constexpr std::size_t kBytesPerKey = 32;

  std::size_t size() const { return ends_.size(); }
  /// Its number, or kAbsent.
  std::size_t Find(std::string_view key) const;
  /// Returns its number. Requires: it is absent, and there are fewer than 2^31 keys.
  std::size_t Add(std::string_view key);
  void Clear() { *this = KeyIndex(); }

 private:
  struct Slot {
    std::uint32_t hash = 0;
    std::uint32_t ordinal = 0;  // the key's number + 1; 0: the slot is free
  };
  void Insert(Slot slot);

  std::vector<Slot> slots_;  // a power of two, at most half of them used
  std::string bytes_;
  std::vector<std::size_t> ends_;  // of each key in bytes_
};

}  // namespace coterie::sql

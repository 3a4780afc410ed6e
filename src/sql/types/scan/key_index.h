#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::sql {

/// Numbers byte strings from 0, in the order in which they are added. It is an open-addressing hash
/// table. A short key is in its slot, so it costs one cache miss; the others share one buffer.
class KeyIndex {
 public:
  static constexpr std::size_t kAbsent = SIZE_MAX;
  /// The memory that a key takes beside its bytes, about.
  static constexpr std::size_t kBytesPerKey = 32;

  std::size_t size() const { return size_; }
  /// Its number, or kAbsent.
  std::size_t Find(std::string_view key) const;
  /// Returns its number. Requires: it is absent, and there are fewer than 2^31 keys.
  std::size_t Add(std::string_view key);
  void Clear() { *this = KeyIndex(); }

 private:
  struct Slot {
    std::uint64_t word = 0;  // a short key, or where a long one is in bytes_
    std::uint32_t hash = 0;
    std::uint32_t ordinal = 0;  // the key's number + 1; 0: the slot is free
  };
  void Insert(Slot slot);

  std::vector<Slot> slots_;  // a power of two, at most three quarters of them used
  std::string bytes_;        // each long key behind its size
  std::size_t size_ = 0;
};

}  // namespace coterie::sql

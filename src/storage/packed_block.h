#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::storage {

/// Adjacent records of an Engine in memory, in key order. The prefix that all their keys share is
/// stored once. It never includes the last Engine::kVersionBytes of a key.
class PackedBlock : public std::enable_shared_from_this<PackedBlock> {
 public:
  std::size_t size() const { return slots_.size(); }
  std::string_view prefix() const { return prefix_; }
  /// The key of record `i`, without prefix().
  std::string_view suffix(std::size_t i) const {
    return {heap_.data() + slots_[i].offset, static_cast<std::size_t>(slots_[i].suffix_bytes)};
  }
  std::string_view value(std::size_t i) const {
    const Slot slot = slots_[i];
    return {heap_.data() + slot.offset + slot.suffix_bytes,
            static_cast<std::size_t>(slot.value_bytes)};
  }
  /// Whether the keys of records `i` and `i - 1` differ only in their versions. False for record 0,
  /// although a key's versions may continue from the previous block.
  bool repeats_key(std::size_t i) const { return slots_[i].repeats_key != 0; }
  std::string key(std::size_t i) const { return std::string(prefix_).append(suffix(i)); }
  /// The index of the first record whose whole key is at least `key`, or size().
  std::size_t LowerBound(std::string_view key) const;

  /// Keeps the block alive and unchanged: later writes change a copy. Call it on the reactor. Any
  /// thread may read and release the result. The cache may stop counting its memory.
  std::shared_ptr<const PackedBlock> Pin() const {
    pinned_ = true;
    return shared_from_this();
  }
  std::size_t memory_bytes() const {
    return sizeof(*this) + prefix_.capacity() + heap_.capacity() +
           (slots_.capacity() * sizeof(Slot));
  }

 private:
  friend class BlockEditor;

  struct Slot {
    std::uint64_t offset : 18;
    std::uint64_t value_bytes : 17;
    std::uint64_t suffix_bytes : 12;
    std::uint64_t repeats_key : 1;
    std::uint64_t head : 16;  // the suffix's first bytes, so that a search seldom reads the heap
  };

  std::vector<Slot> slots_;
  std::vector<char> heap_;  // each record's suffix and value; a new record is appended
  std::string prefix_;
  std::size_t dead_bytes_ = 0;  // of the heap
  mutable bool pinned_ = false;
};

}  // namespace coterie::storage

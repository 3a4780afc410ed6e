#pragma once

#include <bit>
#include <cstdint>
#include <map>
#include <memory_resource>
#include <optional>
#include <string_view>

#include "base/coding.h"
#include "model/events/layout.h"
#include "storage/engine.h"

namespace coterie::events {

/// As Rows, for the `i` records. Each event has one, so these are compared as numbers and allocated
/// together.
class IdRows {
 public:
  /// `engine` outlives it.
  explicit IdRows(const storage::Engine& engine) : engine_(engine) {}

  /// The revision of the stream's newest event with that ID.
  Result<std::optional<std::uint64_t>> Find(std::uint64_t slot, std::string_view id) const {
    const auto changed = changed_.find(KeyOf(slot, id));
    if (changed != changed_.end()) return changed->second;
    COT_ASSIGN(const auto value, engine_.Get(layout::IdKey(slot, id)));
    if (!value) return std::nullopt;
    return layout::NumberIn(*value);
  }
  /// nullopt deletes the record.
  void Set(std::uint64_t slot, std::string_view id, std::optional<std::uint64_t> revision) {
    auto* const copy = static_cast<char*>(memory_.allocate(id.size(), 1));
    id.copy(copy, id.size());
    changed_[KeyOf(slot, {copy, id.size()})] = revision;
  }

  /// In the order of their keys, which saves the engine a sort.
  void AddTo(storage::Batch& batch) const {
    for (const auto& [key, revision] : changed_) {
      if (revision) {
        batch.Put(layout::IdKey(key.slot, key.id), layout::Number(*revision));
      } else {
        batch.Delete(layout::IdKey(key.slot, key.id));
      }
    }
  }

 private:
  struct Key {
    std::uint64_t slot;
    std::uint64_t head;  // the first bytes of `id`, big-endian
    std::string_view id;

    bool operator<(const Key& other) const {
      if (slot != other.slot) return slot < other.slot;
      return head != other.head ? head < other.head : id < other.id;
    }
  };
  static Key KeyOf(std::uint64_t slot, std::string_view id) {
    const bool has_head = id.size() >= sizeof(std::uint64_t);
    // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): has_head checks the size.
    return {slot, has_head ? std::byteswap(LoadFixed64(id.data())) : 0, id};
  }

  const storage::Engine& engine_;
  std::pmr::monotonic_buffer_resource memory_;
  std::pmr::map<Key, std::optional<std::uint64_t>> changed_{&memory_};
};

}  // namespace coterie::events

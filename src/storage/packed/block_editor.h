#pragma once

#include <cstddef>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string_view>

#include "base/knob.h"
#include "storage/packed_block.h"

namespace coterie::storage {

/// The size at which a load ends a block, as BlockEditor::WholeBytes counts.
inline constexpr Knob kPackedBlockBytes("storage.packed_block_bytes", 32U << 10, 96);

/// Builds and changes PackedBlocks. A change replaces a block that has another holder by a copy.
class BlockEditor {
 public:
  using BlockPtr = std::shared_ptr<PackedBlock>;
  struct Part {
    const PackedBlock& block;
    std::size_t begin = 0;
    std::size_t end = block.size();
  };

  /// Whether a block can hold such a record.
  static bool Fits(std::string_view key, std::string_view value);
  /// The size of the records with their whole keys. Blocks are bounded by it, because a new key
  /// can take their prefix away.
  static std::size_t WholeBytes(const PackedBlock& block);

  /// A draft collects records that fit, in ascending or descending order.
  static void AddToDraft(PackedBlock& draft, std::string_view key, std::string_view value);
  /// Returns its records as a block, and empties it.
  static BlockPtr FinishDraft(PackedBlock& draft, bool descending);
  /// Copies ascending parts into one block.
  static BlockPtr Join(std::initializer_list<Part> parts) { return Pack(parts, std::nullopt, 0); }

  /// Requires: the record fits.
  static void Put(BlockPtr& block, std::string_view key, std::string_view value);
  static void Delete(BlockPtr& block, std::string_view key);
  static void Erase(BlockPtr& block, std::size_t begin, std::size_t end);

 private:
  /// With `new_key`, the block has a prefix that suits it, and room for it and some more records.
  static BlockPtr Pack(std::initializer_list<Part> parts, std::optional<std::string_view> new_key,
                       std::size_t new_value_bytes);
  static bool IsShared(const BlockPtr& block) { return block->pinned_ || block.use_count() > 1; }
  static PackedBlock::Slot SlotAt(const PackedBlock& block, std::size_t offset,
                                  std::size_t suffix_bytes, std::size_t value_bytes);
  static PackedBlock::Slot AppendToHeap(PackedBlock& block, std::string_view suffix,
                                        std::string_view value);
  static void UpdateRepeatsKey(PackedBlock& block, std::size_t i);
};

}  // namespace coterie::storage

#include "storage/packed/block_editor.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/assert.h"
#include "storage/engine.h"

namespace coterie::storage {
namespace {

// The widths of a slot's fields. A block has at most two records beyond its usual size.
constexpr std::size_t kSlotOffsetMask = (1U << 18) - 1;
constexpr std::size_t kSlotValueMask = (1U << 17) - 1;
constexpr std::size_t kSlotSuffixMask = (1U << 12) - 1;
constexpr Knob kPackedValueBytesMax("storage.packed_value_bytes", 64U << 10, 200);

std::uint16_t HeadOfSuffix(std::string_view suffix) {
  const unsigned first = suffix.empty() ? 0 : static_cast<std::uint8_t>(suffix[0]);
  const unsigned second = suffix.size() < 2 ? 0 : static_cast<std::uint8_t>(suffix[1]);
  return static_cast<std::uint16_t>((first << 8) | second);
}

std::size_t BytesBeforeVersion(std::size_t key_bytes) {
  return key_bytes - std::min(key_bytes, Engine::kVersionBytes);
}

std::string_view KeyWithoutVersion(std::string_view key) {
  return key.substr(0, BytesBeforeVersion(key.size()));
}

bool BlockHasKeyAt(const PackedBlock& block, std::size_t i, std::string_view key) {
  return i < block.size() && key.starts_with(block.prefix()) &&
         key.substr(block.prefix().size()) == block.suffix(i);
}

void ShortenToCommonPrefix(std::optional<std::string>& prefix, std::string_view key) {
  if (!prefix) prefix = key;
  prefix->erase(std::ranges::mismatch(*prefix, key).in1, prefix->end());
}

}  // namespace

std::size_t PackedBlock::LowerBound(std::string_view key) const {
  const int order = key.substr(0, prefix_.size()).compare(prefix_);
  if (order != 0) return order < 0 ? 0 : size();
  key.remove_prefix(prefix_.size());
  const std::uint16_t head = HeadOfSuffix(key);
  // Scattered lookups would otherwise wait for memory at each step of both searches in turn.
  constexpr std::size_t kPrefetchedMax = 16;
  for (std::size_t i = 0; i < size(); i += (size() / kPrefetchedMax) + 1)
    __builtin_prefetch(&slots_[i]);
  const auto same_head = std::ranges::equal_range(
      slots_, head, {}, [](Slot slot) { return static_cast<std::uint16_t>(slot.head); });
  if (same_head.size() <= kPrefetchedMax) {
    for (const Slot slot : same_head) __builtin_prefetch(heap_.data() + slot.offset);
  }
  const auto found = std::ranges::partition_point(same_head, [&](Slot slot) {
    return std::string_view(heap_.data() + slot.offset, slot.suffix_bytes) < key;
  });
  return static_cast<std::size_t>(found - slots_.begin());
}

bool BlockEditor::Fits(std::string_view key, std::string_view value) {
  return key.size() <= kSlotSuffixMask && value.size() <= kPackedValueBytesMax.value();
}

std::size_t BlockEditor::WholeBytes(const PackedBlock& block) {
  return block.heap_.size() - block.dead_bytes_ + (block.size() * block.prefix_.size());
}

PackedBlock::Slot BlockEditor::SlotAt(const PackedBlock& block, std::size_t offset,
                                      std::size_t suffix_bytes, std::size_t value_bytes) {
  COT_ASSERT(offset <= kSlotOffsetMask);
  return {.offset = offset & kSlotOffsetMask,
          .value_bytes = value_bytes & kSlotValueMask,
          .suffix_bytes = suffix_bytes & kSlotSuffixMask,
          .repeats_key = 0,
          .head = HeadOfSuffix({block.heap_.data() + offset, suffix_bytes})};
}

PackedBlock::Slot BlockEditor::AppendToHeap(PackedBlock& block, std::string_view suffix,
                                            std::string_view value) {
  const std::size_t offset = block.heap_.size();
  block.heap_.insert(block.heap_.end(), suffix.begin(), suffix.end());
  block.heap_.insert(block.heap_.end(), value.begin(), value.end());
  return SlotAt(block, offset, suffix.size(), value.size());
}

void BlockEditor::UpdateRepeatsKey(PackedBlock& block, std::size_t i) {
  if (i >= block.size()) return;
  block.slots_[i].repeats_key =
      i > 0 && KeyWithoutVersion(block.suffix(i - 1)) == KeyWithoutVersion(block.suffix(i));
}

void BlockEditor::AddToDraft(PackedBlock& draft, std::string_view key, std::string_view value) {
  draft.slots_.push_back(AppendToHeap(draft, key, value));
}

BlockEditor::BlockPtr BlockEditor::FinishDraft(PackedBlock& draft, bool descending) {
  if (descending) std::ranges::reverse(draft.slots_);
  BlockPtr block = Join({{.block = draft}});
  draft.slots_.clear();
  draft.heap_.clear();
  return block;
}

BlockEditor::BlockPtr BlockEditor::Pack(std::initializer_list<Part> parts,
                                        std::optional<std::string_view> new_key,
                                        std::size_t new_value_bytes) {
  std::optional<std::string> common(new_key);
  std::size_t shortest_key = new_key ? new_key->size() : SIZE_MAX;
  std::size_t records = 0;
  std::size_t bytes = 0;
  for (const auto& [from, begin, end] : parts) {
    if (begin == end) continue;
    ShortenToCommonPrefix(common, from.key(begin));
    ShortenToCommonPrefix(common, from.key(end - 1));
    records += end - begin;
    for (std::size_t i = begin; i < end; ++i) {
      const std::size_t key_bytes = from.prefix_.size() + from.suffix(i).size();
      shortest_key = std::min(shortest_key, key_bytes);
      bytes += key_bytes + from.value(i).size();
    }
  }
  auto block = std::make_shared<PackedBlock>();
  if (common) block->prefix_ = common->substr(0, BytesBeforeVersion(shortest_key));
  const std::size_t stripped = block->prefix_.size();
  bytes -= records * stripped;
  block->slots_.reserve(records + (new_key ? 1 + (records / 8) : 0));
  block->heap_.reserve(bytes + (new_key ? new_key->size() + new_value_bytes + (bytes / 8) : 0));
  block->heap_.resize(bytes);
  char* out = block->heap_.data();
  for (const auto& [from, begin, end] : parts) {
    // The new prefix is either shorter or longer than the part's.
    const std::size_t shared = std::min(stripped, from.prefix_.size());
    const std::string_view restored = from.prefix().substr(shared);
    for (std::size_t i = begin; i < end; ++i) {
      const std::string_view rest = from.suffix(i).substr(stripped - shared);
      const std::size_t value_bytes = from.value(i).size();
      const auto offset = static_cast<std::size_t>(out - block->heap_.data());
      out = std::copy_n(restored.begin(), restored.size(), out);
      out = std::copy_n(rest.begin(), rest.size() + value_bytes, out);
      block->slots_.push_back(SlotAt(*block, offset, restored.size() + rest.size(), value_bytes));
      UpdateRepeatsKey(*block, block->size() - 1);
    }
  }
  return block;
}

void BlockEditor::Put(BlockPtr& block, std::string_view key, std::string_view value) {
  const std::size_t i = block->LowerBound(key);
  if (BlockHasKeyAt(*block, i, key)) Erase(block, i, i + 1);
  if (IsShared(block) || !KeyWithoutVersion(key).starts_with(block->prefix_) ||
      block->size() == block->slots_.capacity() ||
      block->heap_.size() + key.size() + value.size() > block->heap_.capacity()) {
    block = Pack({{.block = *block}}, key, value.size());
  }
  block->slots_.insert(block->slots_.begin() + static_cast<std::ptrdiff_t>(i),
                       AppendToHeap(*block, key.substr(block->prefix_.size()), value));
  UpdateRepeatsKey(*block, i);
  UpdateRepeatsKey(*block, i + 1);
}

void BlockEditor::Delete(BlockPtr& block, std::string_view key) {
  const std::size_t i = block->LowerBound(key);
  if (BlockHasKeyAt(*block, i, key)) Erase(block, i, i + 1);
}

void BlockEditor::Erase(BlockPtr& block, std::size_t begin, std::size_t end) {
  if (begin == end) return;
  std::size_t dead = block->dead_bytes_;
  for (std::size_t i = begin; i < end; ++i)
    dead += block->suffix(i).size() + block->value(i).size();
  if (IsShared(block) || dead > block->heap_.size() / 3) {
    block = Join({{.block = *block, .end = begin}, {.block = *block, .begin = end}});
    return;
  }
  block->dead_bytes_ = dead;
  block->slots_.erase(block->slots_.begin() + static_cast<std::ptrdiff_t>(begin),
                      block->slots_.begin() + static_cast<std::ptrdiff_t>(end));
  UpdateRepeatsKey(*block, begin);
}

}  // namespace coterie::storage

#include "storage/packed/block_map.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "storage/packed/block_editor.h"
#include "storage/packed/mutant.h"

namespace coterie::storage {
namespace {

bool IsSmallBlock(const CachedBlock& block) {
  return BlockEditor::WholeBytes(*block.records) < kPackedBlockBytes.value() / 4;
}

}  // namespace

BlockMap::BlockMap(std::shared_ptr<PackedMemory> memory, std::string lower, std::string upper)
    : memory_(std::move(memory)), lower_(std::move(lower)), upper_(std::move(upper)) {}

BlockMap::KeyHead BlockMap::HeadOfKey(std::string_view key) {
  std::array<char, sizeof(KeyHead)> bytes{};
  key.copy(bytes.data(), bytes.size());
  KeyHead head{};
  for (std::size_t i = 0; i < head.size(); ++i)
    head[i] = std::byteswap(LoadFixed64(bytes.data() + (i * sizeof(std::uint64_t))));
  return head;
}

BlockMap::Hint* BlockMap::HintFor(std::string_view key) {
  const auto after = std::ranges::upper_bound(hints_, HeadOfKey(key), {}, &Hint::head);
  return after == hints_.begin() ? nullptr : &*std::prev(after);
}

void BlockMap::RebuildHints() {
  hints_.clear();
  hints_.reserve(blocks_.size());
  for (auto place = blocks_.begin(); place != blocks_.end(); ++place) {
    const KeyHead head = HeadOfKey(place->first);
    if (hints_.empty() || hints_.back().head != head)
      hints_.push_back({.head = head, .place = place});
  }
  tree_hits_ = 0;
  has_new_blocks_ = false;
}

BlockMap::Place BlockMap::Locate(std::string_view position, ReadDirection direction) {
  const auto contains = [&](Place place) {
    return KeyInterval{.lower = place->first, .upper = place->second.upper}.Contains(position,
                                                                                     direction);
  };
  if (last_found_ != blocks_.end() && contains(last_found_)) return last_found_;
  const Hint* const hint = HintFor(position);
  if (hint != nullptr && hint->place != blocks_.end() && contains(hint->place))
    return last_found_ = hint->place;
  auto place = direction == ReadDirection::kForward ? blocks_.upper_bound(position)
                                                    : blocks_.lower_bound(position);
  if (place == blocks_.begin()) return blocks_.end();
  --place;
  if (!contains(place)) return blocks_.end();
  if (has_new_blocks_ && ++tree_hits_ > blocks_.size()) RebuildHints();
  return last_found_ = place;
}

BlockMap::Place BlockMap::FirstEndingAfter(std::string_view key) {
  const auto next = blocks_.upper_bound(key);
  return next != blocks_.begin() && std::prev(next)->second.upper > key ? std::prev(next) : next;
}

CachedBlock* BlockMap::Find(std::string_view position, ReadDirection direction) {
  const auto place = Locate(position, direction);
  return place == blocks_.end() ? nullptr : &place->second;
}

KeyInterval BlockMap::GapAt(std::string_view position, ReadDirection direction) const {
  const auto next = direction == ReadDirection::kForward ? blocks_.upper_bound(position)
                                                         : blocks_.lower_bound(position);
  KeyInterval gap = space();
  if (next != blocks_.begin()) gap.lower = std::prev(next)->second.upper;
  if (next != blocks_.end()) gap.upper = next->first;
  return gap;
}

KeyInterval BlockMap::LoadableFrom(std::string_view position, ReadDirection direction) {
  if (!space().Contains(position, direction) || Find(position, direction) != nullptr) return {};
  const bool forward = direction == ReadDirection::kForward;
  KeyInterval keys = GapAt(position, direction);
  (forward ? keys.lower : keys.upper) = position;
  for (const std::shared_ptr<Fence>& fence : fences_) {
    if (fence->done || COT_PACKED_MUTANT(kLoadsDuringIngestion)) continue;
    if (fence->upper <= keys.lower || fence->lower >= keys.upper) continue;
    (forward ? keys.upper : keys.lower) = forward ? fence->lower : fence->upper;
    if (keys.lower >= keys.upper) return {};
  }
  return keys;
}

bool BlockMap::IsFenced(KeyInterval keys) const {
  return std::ranges::any_of(fences_, [keys](const std::shared_ptr<Fence>& fence) {
    return !fence->done && fence->lower < keys.upper && keys.lower < fence->upper;
  });
}

BlockMap::Place BlockMap::Emplace(std::string lower, std::string upper,
                                  std::shared_ptr<PackedBlock> records) {
  const auto [place, is_new] = blocks_.try_emplace(std::move(lower));
  COT_ASSERT(is_new && place->first < upper);
  has_new_blocks_ = true;
  place->second = {
      .map = this, .lower = place->first, .upper = std::move(upper), .records = std::move(records)};
  return place;
}

BlockMap::Place BlockMap::Erase(Place place) {
  if (last_found_ == place) last_found_ = blocks_.end();
  if (hints_.capacity() > 2 * blocks_.size()) {
    hints_ = std::vector<Hint>();
    has_new_blocks_ = true;
  }
  if (Hint* const hint = HintFor(place->first); hint != nullptr && hint->place == place)
    hint->place = blocks_.end();
  memory_->Remove(place->second);
  return blocks_.erase(place);
}

void BlockMap::DropOverlapping(KeyInterval keys) {
  auto place = FirstEndingAfter(keys.lower);
  while (place != blocks_.end() && place->first < keys.upper) place = Erase(place);
}

void BlockMap::Clear() {
  while (!blocks_.empty()) Erase(blocks_.begin());
}

bool BlockMap::Add(std::string lower, std::string upper, std::shared_ptr<PackedBlock> records) {
  const auto place = Emplace(std::move(lower), std::move(upper), std::move(records));
  memory_->AddLoaded(place->second);
  const bool admitted = !place->second.on_probation;
  JoinWithNeighboursIfSmall(place);
  memory_->Trim();
  return admitted;
}

void BlockMap::Follow(const Batch& batch) {
  if (blocks_.empty()) return;
  for (const Batch::Change& change : batch.changes()) {
    if (change.kind == Batch::Kind::kDeleteRange) {
      DeleteRange(change.key, change.value);
    } else if (space().Contains(change.key)) {
      FollowKey(change);
    }
  }
  memory_->Trim();
}

void BlockMap::FollowKey(const Batch::Change& change) {
  const auto place = Locate(change.key, ReadDirection::kForward);
  if (place == blocks_.end()) return;
  CachedBlock& block = place->second;
  if (change.kind == Batch::Kind::kDelete) {
    if (!COT_PACKED_MUTANT(kIgnoresDeletion)) BlockEditor::Delete(block.records, change.key);
    memory_->Recharge(block);
    if (IsSmallBlock(block)) JoinWithNeighboursIfSmall(place);
  } else if (change.kind == Batch::Kind::kPut && BlockEditor::Fits(change.key, change.value)) {
    if (!COT_PACKED_MUTANT(kIgnoresPut)) BlockEditor::Put(block.records, change.key, change.value);
    memory_->Recharge(block);
    SplitIfLarge(place, change.key);
  } else if (!COT_PACKED_MUTANT(kIgnoresLargePut)) {
    Erase(place);
  }
}

// An emptied block stays, since it spares readers the Engine's deleted entries.
void BlockMap::DeleteRange(std::string_view begin, std::string_view end) {
  if (begin >= end) return;
  for (auto place = FirstEndingAfter(begin); place != blocks_.end() && place->first < end;) {
    CachedBlock& block = place->second;
    BlockEditor::Erase(block.records, block.records->LowerBound(begin),
                       block.records->LowerBound(end));
    memory_->Recharge(block);
    place = std::next(JoinWithPreviousIfSmall(place));
    if (COT_PACKED_MUTANT(kRangeDeletionEndsWithBlock)) break;
  }
}

void BlockMap::SplitIfLarge(Place place, std::string_view written) {
  CachedBlock& left = place->second;
  const PackedBlock& whole = *left.records;
  if (whole.size() < 2 || BlockEditor::WholeBytes(whole) <= kPackedBlockBytes.value() * 3 / 2)
    return;
  const std::size_t middle = whole.size() / 2;
  // The lowest possible border leaves a key's prefix in the block of its first version.
  const std::string border = whole.key(middle - 1) + '\0';
  const auto right = Emplace(border, std::exchange(left.upper, border),
                             BlockEditor::Join({{.block = whole, .begin = middle}}));
  left.records = BlockEditor::Join({{.block = whole, .end = middle}});
  memory_->Recharge(left);
  memory_->AddSplitOff(right->second, left);
  // Otherwise appended rows and old versions would displace the blocks that are read.
  if (!memory_->HasRoom()) memory_->PutOnProbation(written < border ? right->second : left);
  SplitIfLarge(place, written);
  SplitIfLarge(right, written);
}

BlockMap::Place BlockMap::JoinWithPreviousIfSmall(Place place) {
  if (place == blocks_.begin() || place == blocks_.end()) return place;
  const auto previous = std::prev(place);
  CachedBlock& left = previous->second;
  CachedBlock& right = place->second;
  if (left.upper != right.lower && !COT_PACKED_MUTANT(kJoinsAcrossGap)) return place;
  const std::size_t bytes =
      BlockEditor::WholeBytes(*left.records) + BlockEditor::WholeBytes(*right.records);
  if ((!IsSmallBlock(left) && !IsSmallBlock(right)) || left.on_probation != right.on_probation ||
      bytes > kPackedBlockBytes.value() * 5 / 4) {
    return place;
  }
  if (right.records->size() > 0) {
    left.records = BlockEditor::Join({{.block = *left.records}, {.block = *right.records}});
  }
  left.upper = std::move(right.upper);
  memory_->Recharge(left);
  if (right.used_at > left.used_at) memory_->Touch(left);
  Erase(place);
  return previous;
}

void BlockMap::JoinWithNeighboursIfSmall(Place place) {
  JoinWithPreviousIfSmall(std::next(JoinWithPreviousIfSmall(place)));
}

std::shared_ptr<BlockMap::Fence> BlockMap::FenceOff(const SortedRecords& records) {
  std::erase_if(fences_, [](const std::shared_ptr<Fence>& fence) { return fence->done; });
  std::shared_ptr<Fence> fence;
  auto next = blocks_.begin();
  records.for_each([&](std::string_view key, std::optional<std::string_view> /*value*/) {
    if (!space().Contains(key)) return;
    if (fence == nullptr) {
      fence = fences_.emplace_back(std::make_shared<Fence>());
      fence->lower = key;
    }
    fence->upper = key;
    if (next == blocks_.end() || key < next->first || COT_PACKED_MUTANT(kIgnoresIngestion)) return;
    next = FirstEndingAfter(key);
    if (next != blocks_.end() && next->first <= key) next = Erase(next);
  });
  if (fence != nullptr) fence->upper.push_back('\0');
  return fence;
}

}  // namespace coterie::storage

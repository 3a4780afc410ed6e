#include "storage/packed/loader.h"

#include <utility>

#include "storage/nonblocking_read.h"
#include "storage/packed/block_editor.h"
#include "storage/packed/hints.h"
#include "storage/packed/mutant.h"
#include "storage/skip_count.h"
#include "storage/skip_limit.h"
#include "storage/uncached_scan.h"

namespace coterie::storage {
namespace {

// A load reads more than was asked for, and any number of deleted entries may lie there.
constexpr std::size_t kLoadSkipsInARowMax = 256;
constexpr std::size_t kLoadSkipsMax = 4096;

// Costs, in steps of the Engine.
constexpr std::size_t kStepsOfSeek = 32;
/// Enough to load the places where writes cluster, such as the end of a table.
constexpr std::int64_t kCreditForMissOfWrite = 8;
constexpr std::size_t kLoadedBytesOfStep = 512;
/// A block on probation is seldom read again, and an obstacle stays, so such loads must be rare.
constexpr std::size_t kUselessLoadFactor = 16;

}  // namespace

BlockLoader::Loaded BlockLoader::Load(std::string_view position, ReadDirection direction,
                                      KeyInterval bounds, std::size_t records_max) {
  KeyInterval keys = blocks_.LoadableFrom(position, direction);
  keys = {.lower = std::max(keys.lower, bounds.lower), .upper = std::min(keys.upper, bounds.upper)};
  if (keys.lower >= keys.upper) return {};
  // In an attempt of its own, a miss starts a fetch but does not void the request's attempt.
  return ReadAttempts().Run([&] { return ReadBlock(keys, direction, records_max); });
}

void BlockLoader::Open(KeyInterval keys, ReadDirection direction) {
  if (at_ != nullptr && direction == direction_ && keys.lower == lower_ && keys.upper == upper_)
    return;
  lower_ = keys.lower;
  upper_ = keys.upper;
  direction_ = direction;
  const SkipLimit limit(kLoadSkipsInARowMax);
  at_ = stored_.Iterate(lower_, upper_);
  direction == ReadDirection::kForward ? at_->SeekToFirst() : at_->SeekToLast();
}

BlockLoader::Loaded BlockLoader::ReadBlock(KeyInterval keys, ReadDirection direction,
                                           std::size_t records_max) {
  const bool forward = direction == ReadDirection::kForward;
  const UncachedScan uncached;
  SkipCount skipped;
  Open(keys, direction);
  Loaded loaded;
  while (at_->Valid() && loaded.bytes < kPackedBlockBytes.value() && draft_.size() < records_max &&
         skipped.entries() < kLoadSkipsMax) {
    const std::string_view key = at_->key();
    const std::string_view value = at_->value();
    loaded.bytes += key.size() + value.size();
    if (!BlockEditor::Fits(key, value)) break;
    BlockEditor::AddToDraft(draft_, key, value);
    forward ? at_->Next() : at_->Prev();
  }
  loaded.work =
      (2 * kStepsOfSeek) + draft_.size() + skipped.entries() + (loaded.bytes / kLoadedBytesOfStep);
  loaded.reached_end =
      !at_->Valid() && (at_->status().has_value() || COT_PACKED_MUTANT(kReadErrorIsEnd));
  if (!loaded.reached_end && draft_.size() == 0) {
    loaded.obstructed = at_->Valid() || SkipLimit::Reached(at_->status());
    at_.reset();
    return loaded;
  }
  std::string lower = lower_;
  std::string upper = upper_;
  // The lowest possible border leaves a key's prefix in the block of its first version.
  if (!loaded.reached_end && forward) {
    upper = lower_ = draft_.key(draft_.size() - 1) + '\0';
  } else if (!loaded.reached_end) {
    lower = upper_ = at_->Valid() ? std::string(at_->key()) + '\0' : draft_.key(draft_.size() - 1);
  }
  if (!at_->Valid()) at_.reset();
  loaded.admitted =
      blocks_.Add(std::move(lower), std::move(upper), BlockEditor::FinishDraft(draft_, !forward));
  return loaded;
}

// While loads displace nothing, a hit may cost as much as a miss: its seek and its credit.
// Otherwise a table would load ever more slowly as its misses become rare.
void LoadCredit::OnLookupHit(const PackedMemory& memory) {
  if (LookupsForWrites::Active()) return;
  Earn(memory.HasRoom() ? 2 * static_cast<std::int64_t>(kStepsOfSeek) : kForHit);
}

bool LoadCredit::OnMiss(const Engine& stored, BlockMap& blocks, std::string_view position,
                        ReadDirection direction, KeyInterval reader_bounds) {
  Earn(LookupsForWrites::Active() ? kCreditForMissOfWrite : std::int64_t{kStepsOfSeek});
  if (steps_ <= 0) return false;
  BlockLoader loader(stored, blocks);
  const BlockLoader::Loaded ahead = loader.Load(position, direction, blocks.space());
  Spend(ahead);
  // The obstacle may lie beyond the reader's bounds, as for the poll of an empty queue.
  if (ahead.obstructed) Spend(loader.Load(position, direction, reader_bounds));
  // Otherwise lookups in the opposite order would load one record each.
  if (ahead.reached_end && ahead.bytes < kPackedBlockBytes.value() / 2) {
    const bool forward = direction == ReadDirection::kForward;
    Spend(loader.Load(position, forward ? ReadDirection::kBackward : ReadDirection::kForward,
                      blocks.space()));
  }
  return true;
}

void LoadCredit::Spend(const BlockLoader::Loaded& loaded) {
  const bool useful = loaded.admitted && !loaded.obstructed;
  steps_ -= static_cast<std::int64_t>(loaded.work * (useful ? 1 : kUselessLoadFactor));
}

}  // namespace coterie::storage

#include "storage/packed/iterator.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "storage/skip_limit.h"

namespace coterie::storage {
namespace {

// The steps after which a reader counts as a scan.
constexpr Knob kScanSteps("storage.packed_scan_steps", 32);
constexpr Knob kScanStepsIfFull("storage.packed_scan_steps_if_full", 128);
constexpr Knob kScanStepsAfterBlock("storage.packed_scan_steps_after_block", 8);
/// A wide row counts as several steps, since it would take as much more of the block cache.
constexpr std::size_t kValueBytesOfStep = 256;
constexpr std::size_t kLoadBackoffDoublingsMax = 5;

}  // namespace

PackedIterator::PackedIterator(PackedSource& source, std::string lower, std::string upper)
    : source_(source),
      lower_(std::move(lower)),
      upper_(std::move(upper)),
      skip_limit_(SkipLimit::Current()) {
  source_.iterators.push_back(this);
}

PackedIterator::~PackedIterator() {
  if (detached_ == nullptr) std::erase(source_.iterators, this);
}

void PackedIterator::Detach() {
  loader_.reset();
  detached_ = IterateStored({.lower = lower_, .upper = upper_});
  std::erase(source_.iterators, this);
}

std::unique_ptr<Iterator> PackedIterator::IterateStored(KeyInterval keys) const {
  const SkipLimit limit(skip_limit_);
  return source_.stored.Iterate(std::string(keys.lower), std::string(keys.upper));
}

// Both copy the key, which may be a view of the current record.
void PackedIterator::Seek(std::string_view key) {
  position_ = std::max<std::string_view>(key, lower_);
  SeekTo(position_, ReadDirection::kForward);
}

void PackedIterator::SeekForPrev(std::string_view key) {
  position_.assign(key).push_back('\0');
  SeekTo(std::min<std::string_view>(position_, upper_), ReadDirection::kBackward);
}

void PackedIterator::SeekTo(std::string_view position, ReadDirection direction) {
  if (block_ != nullptr && piece_.Contains(position, direction)) {
    source_.credit.OnHit();
    if (!SeekInBlock(position, direction)) LeavePiece(direction);
    return;
  }
  // A miss or damage is final, as in the Engine's own iterators.
  if (SkipLimit::Reached(status_)) status_ = Ok();
  steps_ = 0;
  load_after_ = (source_.blocks.memory().HasRoom() ? kScanSteps : kScanStepsIfFull).value();
  Settle(position, direction);
}

void PackedIterator::Settle(std::string_view position, ReadDirection direction) {
  const bool forward = direction == ReadDirection::kForward;
  in_gap_ = nullptr;
  block_.reset();
  while (status_ && (forward ? position < upper_ : position > lower_)) {
    if (CachedBlock* const block = FindOrLoad(position, direction)) {
      EnterBlock(*block);
      if (SeekInBlock(position, direction)) return;
      block_.reset();
    } else if (SeekInGap(position, direction)) {
      return;
    }
    position = position_ = forward ? piece_.upper : piece_.lower;
  }
}

void PackedIterator::LeavePiece(ReadDirection direction) {
  position_ = direction == ReadDirection::kForward ? piece_.upper : piece_.lower;
  Settle(position_, direction);
}

CachedBlock* PackedIterator::FindOrLoad(std::string_view position, ReadDirection direction) {
  if (detached_ != nullptr) return nullptr;
  BlockMap& blocks = source_.blocks;
  if (CachedBlock* const block = blocks.Find(position, direction)) {
    source_.credit.OnHit();
    return block;
  }
  if (steps_ < load_after_) {
    const bool tried = source_.credit.OnMiss(source_.stored, blocks, position, direction,
                                             {.lower = lower_, .upper = upper_});
    return tried ? blocks.Find(position, direction) : nullptr;
  }
  if (loader_ == nullptr) loader_ = std::make_unique<BlockLoader>(source_.stored, blocks);
  if (blocks.memory().HasRoom()) {
    loader_->Load(position, direction, blocks.space());
  } else {
    // Probably only this scan will read the block, so it gets no more than it has used so far.
    loader_->Load(position, direction, {.lower = lower_, .upper = upper_},
                  std::max(steps_, kScanStepsIfFull.value()));
  }
  CachedBlock* const block = blocks.Find(position, direction);
  if (block == nullptr) {
    load_after_ =
        steps_ + (kScanSteps.value() << std::min(failed_loads_++, kLoadBackoffDoublingsMax));
  }
  return block;
}

void PackedIterator::SetPiece(KeyInterval keys) {
  piece_ = {.lower = lower_, .upper = upper_};
  if (keys.lower > lower_) piece_.lower = piece_lower_ = keys.lower;
  if (keys.upper < upper_) piece_.upper = piece_upper_ = keys.upper;
}

void PackedIterator::EnterBlock(CachedBlock& block) {
  source_.blocks.memory().Touch(block);
  SetPiece({.lower = block.lower, .upper = block.upper});
  block_ = block.records;
  begin_ = block.lower < lower_ ? block_->LowerBound(lower_) : 0;
  end_ = block.upper > upper_ ? block_->LowerBound(upper_) : block_->size();
  key_at_ = SIZE_MAX;
  load_after_ = kScanStepsAfterBlock.value();
}

bool PackedIterator::SeekInBlock(std::string_view position, ReadDirection direction) {
  source_.blocks.memory().CountReads(1);
  if (direction == ReadDirection::kForward) {
    at_ = position == piece_.lower ? begin_ : block_->LowerBound(position);
    return at_ < end_;
  }
  at_ = position == piece_.upper ? end_ : block_->LowerBound(position);
  return at_-- > begin_;
}

bool PackedIterator::SeekInGap(std::string_view position, ReadDirection direction) {
  const BlockMap& blocks = source_.blocks;
  SetPiece(detached_ != nullptr ? blocks.space() : blocks.GapAt(position, direction));
  if (detached_ == nullptr && (piece_.lower != gap_lower_ || piece_.upper != gap_upper_)) {
    gap_.reset();  // first, so that the Engine can reuse it
    gap_ = IterateStored(piece_);
    gap_lower_ = piece_.lower;
    gap_upper_ = piece_.upper;
  }
  Iterator& stored = detached_ != nullptr ? *detached_ : *gap_;
  if (direction == ReadDirection::kForward) {
    stored.Seek(position);
  } else if (position == piece_.upper) {
    stored.SeekToLast();
  } else {
    stored.SeekForPrev(position);
    if (stored.Valid() && stored.key() == position) stored.Prev();
  }
  if (!stored.Valid()) {
    status_ = stored.status();
    return false;
  }
  in_gap_ = &stored;
  return true;
}

void PackedIterator::StepInGap(ReadDirection direction) {
  COT_ASSERT(in_gap_ != nullptr);
  const bool forward = direction == ReadDirection::kForward;
  steps_ += std::min(in_gap_->value().size() / kValueBytesOfStep, kScanStepsAfterBlock.value());
  if (steps_ >= load_after_ && detached_ == nullptr) {
    position_ = in_gap_->key();
    if (forward) position_.push_back('\0');
    return Settle(position_, direction);
  }
  forward ? in_gap_->Next() : in_gap_->Prev();
  if (in_gap_->Valid()) return;
  status_ = in_gap_->status();
  LeavePiece(direction);
}

void PackedIterator::Next() {
  ++steps_;
  if (block_ == nullptr) return StepInGap(ReadDirection::kForward);
  if (++at_ == end_) return LeavePiece(ReadDirection::kForward);
  source_.blocks.memory().CountReads(1);
}

void PackedIterator::Prev() {
  ++steps_;
  if (block_ == nullptr) return StepInGap(ReadDirection::kBackward);
  if (at_-- == begin_) return LeavePiece(ReadDirection::kBackward);
  source_.blocks.memory().CountReads(1);
}

std::string_view PackedIterator::key() const {
  COT_ASSERT(Valid());
  if (block_ == nullptr) return in_gap_->key();
  if (key_at_ == at_) return key_;
  const std::string_view prefix = block_->prefix();
  const std::string_view suffix = block_->suffix(at_);
  if (key_.size() != prefix.size() + suffix.size()) key_.resize(prefix.size() + suffix.size());
  if (std::exchange(key_at_, at_) == SIZE_MAX) prefix.copy(key_.data(), prefix.size());
  suffix.copy(key_.data() + prefix.size(), suffix.size());
  return key_;
}

std::string_view PackedIterator::value() const {
  COT_ASSERT(Valid());
  return block_ == nullptr ? in_gap_->value() : block_->value(at_);
}

PackedRecords PackedIterator::packed() const {
  if (block_ == nullptr) return {};
  return {.block = block_.get(), .begin = begin_, .at = at_, .end = end_};
}

void PackedIterator::MoveInBlock(std::size_t index) {
  COT_ASSERT(block_ != nullptr && begin_ <= index && index < end_);
  const std::size_t distance = std::max(index, at_) - std::min(index, at_);
  steps_ += distance;
  source_.blocks.memory().CountReads(distance);
  at_ = index;
}

}  // namespace coterie::storage

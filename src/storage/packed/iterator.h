#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "storage/engine.h"
#include "storage/packed/block_map.h"
#include "storage/packed/loader.h"

namespace coterie::storage {

class PackedIterator;

/// What the readers of one Engine share.
struct PackedSource {
  const Engine& stored;
  BlockMap blocks;
  LoadCredit credit{};
  std::vector<PackedIterator*> iterators{};  ///< those that are not detached
};

/// Reads its bounds in pieces: cached blocks, and the Engine in the gaps between them.
class PackedIterator final : public Iterator {
 public:
  /// Requires: the bounds are within the cached space, and not fenced.
  PackedIterator(PackedSource& source, std::string lower, std::string upper);
  PackedIterator(const PackedIterator&) = delete;
  PackedIterator& operator=(const PackedIterator&) = delete;
  ~PackedIterator() override;

  /// The Engine is about to change. Further pieces come from an iterator of its present state.
  void Detach();

  bool Valid() const override { return block_ != nullptr || in_gap_ != nullptr; }
  void Seek(std::string_view key) override;
  void SeekForPrev(std::string_view key) override;
  void SeekToFirst() override { SeekTo(lower_, ReadDirection::kForward); }
  void SeekToLast() override { SeekTo(upper_, ReadDirection::kBackward); }
  void Next() override;
  void Prev() override;
  std::string_view key() const override;
  std::string_view value() const override;
  PackedRecords packed() const override;
  void MoveInBlock(std::size_t index) override;
  Status status() const override { return status_; }

 private:
  void SeekTo(std::string_view position, ReadDirection direction);
  /// Moves to the first record that a reader at `position` comes to.
  void Settle(std::string_view position, ReadDirection direction);
  void LeavePiece(ReadDirection direction);
  CachedBlock* FindOrLoad(std::string_view position, ReadDirection direction);
  void SetPiece(KeyInterval keys);
  void EnterBlock(CachedBlock& block);
  /// Both return false if the piece has no record in that direction.
  bool SeekInBlock(std::string_view position, ReadDirection direction);
  bool SeekInGap(std::string_view position, ReadDirection direction);
  void StepInGap(ReadDirection direction);
  std::unique_ptr<Iterator> IterateStored(KeyInterval keys) const;

  PackedSource& source_;
  const std::string lower_;
  const std::string upper_;
  const std::size_t skip_limit_;
  Status status_ = Ok();
  std::string position_;

  KeyInterval piece_;  // refers to the bounds above, or to the copies below
  std::string piece_lower_;
  std::string piece_upper_;

  std::shared_ptr<const PackedBlock> block_;  // null: the piece is none
  std::size_t begin_ = 0;
  std::size_t at_ = 0;
  std::size_t end_ = 0;
  mutable std::string key_;
  mutable std::size_t key_at_ = SIZE_MAX;  // the record of this block that `key_` belongs to

  Iterator* in_gap_ = nullptr;  // `gap_` or `detached_`, while that has the current record
  std::unique_ptr<Iterator> gap_;
  std::string gap_lower_;
  std::string gap_upper_;
  std::unique_ptr<Iterator> detached_;

  std::unique_ptr<BlockLoader> loader_;
  std::size_t steps_ = 0;       // since the last seek to another piece
  std::size_t load_after_ = 0;  // so many steps make it a scan, which loads the blocks ahead
  std::size_t failed_loads_ = 0;
};

}  // namespace coterie::storage

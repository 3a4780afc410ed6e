#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "base/knob.h"
#include "base/status.h"
#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "model/ranges/layout.h"
#include "storage/engine.h"
#include "storage/packed_block.h"
#include "storage/skip_count.h"

namespace coterie::ranges {

/// Which versions count for a read.
struct ReadTimes {
  clock::HybridTime at;  ///< it sees the newest version that is not later
  /// A version after `at` is a conflict if it is not later than `upto`, and its intent was written
  /// by `seen`.
  clock::HybridTime upto;
  clock::HybridTime seen;
};

/// Each key of a span that has any version, from one side on, with what a read sees of it. It must
/// not live across a suspension.
class VersionWalk {
 public:
  using HybridTime = clock::HybridTime;

  struct Found {
    HybridTime time{};  ///< of the version that the read sees; 0: there is none
    bool has_value = false;
    std::string_view value{};
    bool has_later = false;  ///< versions after the read's time
    HybridTime conflict{};   ///< the time of one; if it is not 0, the rest is unknown
    std::size_t steps = 0;  ///< the versions that were looked at. A large one counts several times.
  };

  VersionWalk(const storage::Engine& engine, ReadTimes times, bool reverse)
      : engine_(engine), times_(times), reverse_(reverse) {}

  /// Moves to the first key of a span that is not empty.
  void Open(const txn::Span& span);
  void Next();
  /// Releases the iterator, which the engine can then use again.
  void Close();
  bool Valid() const { return valid_; }
  /// Errors: kCorruptState, kIo.
  Status status() const;

  const Found& found() const { return found_; }
  /// Valid until the next call.
  std::string_view key() const { return KeyOf(prefix_); }
  /// The key as its records begin, which saves decoding it.
  const std::string& prefix() const { return prefix_; }
  /// The same of the key at which Next was last called; "": it was not since Open.
  const std::string& previous() const { return previous_; }
  /// The engine's own deletion markers on the way to this key, or to the end.
  std::size_t markers() const { return markers_before_; }

  /// The cached block of the current key, if any.
  const storage::PackedBlock* block() const { return at_->packed().block; }
  /// The fast path of a forward scan. It moves on through the current cached block, if any, and
  /// calls `visit(value, key)` for each key with a value, until that returns false. `key()` gives
  /// the key. It stops before a later version, many older ones, or `dead_max` deleted keys in a
  /// row, and then stands at the last visited key. Returns how many deleted keys it has passed. The
  /// values stay valid until it moves again. Requires: the current key has a value.
  template <class Visit>
  std::size_t VisitBlock(std::size_t dead_max, Visit visit) {
    const storage::PackedRecords records = reverse_ ? storage::PackedRecords() : at_->packed();
    if (records.block == nullptr) return 0;
    const storage::PackedBlock& block = *records.block;
    const HybridTime at = times_.at;
    std::size_t last = records.at, older = 0, dead = 0, passed = 0;
    for (std::size_t n = last + 1; n < records.end; ++n) {
      constexpr std::size_t kRecordsAhead = 12;
      if (n + kRecordsAhead < records.end)
        __builtin_prefetch(block.value(n + kRecordsAhead).data());
      if (block.repeats_key(n)) {
        if (++older > kStepsBeforeSeek.value()) break;
        continue;
      }
      older = 0;
      if (TimeOf(block.suffix(n)) > at) break;
      std::string_view value = block.value(n);
      if (value.starts_with(layout::kPlainValue)) [[likely]] {
        value.remove_prefix(1);
      } else {
        const auto version = layout::ParseVersion(value);
        if (!version || (version->removed && ++dead >= dead_max)) break;
        if (version->removed) continue;
        value = version->value;
      }
      last = n;
      passed += dead;
      dead = 0;
      if (!visit(value, [&] { return KeyIn(block, n); })) break;
    }
    if (last == records.at) return 0;
    at_->MoveInBlock(last);
    NoteRecord();
    Settle();
    return passed;
  }

 private:
  /// Over older versions: a seek looks into every file.
  static constexpr Knob kStepsBeforeSeek{"ranges.steps_before_seek", 8};

  static HybridTime TimeOf(std::string_view record) {
    return HybridTime(
        ~std::byteswap(LoadFixed64(&record[record.size() - storage::Engine::kVersionBytes])));
  }
  std::string_view KeyOf(std::string_view prefix) const;
  std::string_view KeyIn(const storage::PackedBlock& block, std::size_t index);

  void NoteRecord();
  void Step(bool back);
  void Seek(std::string_view record, bool back = false);
  bool IsAtSameKey() const;
  /// Requires: the iterator is at a key's newest version, or in reverse at its oldest.
  void Settle();
  void ReadFromNewest();
  void ReadFromOldest();
  void TakeVersion(std::string_view bytes);

  const storage::Engine& engine_;
  const ReadTimes times_;
  const bool reverse_;
  storage::SkipCount skipped_;
  std::unique_ptr<storage::Iterator> at_;
  std::string_view record_;  // the iterator's key; "": it is not valid
  std::size_t markers_of_move_ = 0;
  std::size_t markers_before_ = 0;
  std::string prefix_;
  std::string previous_;
  std::string last_;  // the prefix of the last key that the span can have, if that is known
  std::string copy_;  // of the version, in reverse
  mutable std::string scratch_;
  Found found_;
  bool valid_ = false;
  bool sound_ = true;
  bool turned_ = false;  // in reverse: the iterator has moved forward within this key
};

}  // namespace coterie::ranges

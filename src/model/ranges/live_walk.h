#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"
#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "model/ranges/dead_spans.h"
#include "model/ranges/removals.h"
#include "model/ranges/version_walk.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// The keys of a span that have a value for a read, from one side on. It reads only the gaps
/// between dead spans, and adds those that it finds. It must not live across a suspension.
class LiveWalk {
 public:
  using HybridTime = clock::HybridTime;

  struct Options {
    ReadTimes times;
    bool reverse = false;
    Removals* removals = nullptr;  ///< null: range tombstones hide nothing
    std::size_t work_max = 0;      ///< it ends early after about so many steps without a result
  };
  /// It stands before the first key. What the arguments refer to outlives it.
  LiveWalk(const storage::Engine& engine, DeadSpans& dead, txn::Span span, const Options& options)
      : engine_(engine),
        dead_(dead),
        options_(options),
        versions_(engine, options.times, options.reverse),
        rest_(std::move(span)) {}

  /// False: it has ended, so see status, conflict and Reached. Without an error or conflict it has
  /// passed a part of the span by then.
  bool Next();
  /// Valid until the next call.
  std::string_view key() const { return versions_.key(); }
  std::string_view value() const { return versions_.found().value; }
  const storage::PackedBlock* block() const { return versions_.block(); }
  /// As VersionWalk::VisitBlock.
  template <class Visit>
  void VisitBlock(Visit visit) {
    if (options_.removals != nullptr) return;
    const std::size_t dead = versions_.VisitBlock(kDeadRecordsMin.value(), visit);
    skipped_ += dead;
    work_ += dead;
  }

  /// Errors: kCorruptState, kIo.
  const Status& status() const { return status_; }
  /// The time of a version or tombstone that the read can neither see nor ignore; 0: none.
  HybridTime conflict() const { return conflict_; }
  /// The begin of the rest of the span, or in reverse its end. It also holds after an error.
  std::string Reached() const;
  std::size_t work() const { return work_; }
  /// The keys without a value, and the engine's deletion markers, that it has stepped over.
  std::size_t skipped() const { return skipped_; }
  /// Whether it has passed a later version, or hidden versions without reading them.
  bool passed_changes() const { return passed_changes_; }

 private:
  /// Dead keys in a row, within one gap.
  struct Stretch {
    bool open = false;
    std::string start;  // a key's prefix; "": it starts with the gap
    bool includes_start = false;
    HybridTime since;
    std::size_t records = 0;
  };

  const std::string& Front(const txn::Span& span) const {
    return options_.reverse ? span.end() : span.begin();
  }
  const std::string& Back(const txn::Span& span) const {
    return options_.reverse ? span.begin() : span.end();
  }
  /// The bounds on both sides of a key, in the direction of the walk. Behind "" is the gap's front.
  std::string Before(std::string_view prefix) const;
  std::string Behind(std::string_view prefix) const;
  void AdvanceTo(const std::string& bound);
  void Remember(std::string from, std::string to, HybridTime since, std::size_t records);

  /// False: the walk has ended.
  Result<bool> OpenGap();
  Status Verify(DeadSpans::Dead dead);
  Status SkipHidden();
  void CloseGap();
  /// Whether the current key is a result.
  bool Examine();
  /// Counts the markers before the current key. True: they are worth a dead span by themselves.
  bool PassMarkers();
  void StartStretch(const std::string& start, bool includes_start);
  /// Ends the stretch. True: it is to be remembered.
  bool EndStretch();
  void RememberStretch(std::string to);

  const storage::Engine& engine_;
  DeadSpans& dead_;
  const Options options_;
  VersionWalk versions_;
  txn::Span rest_;  // from the front of the current gap on
  txn::Span gap_;
  bool done_ = false;         // nothing is left of the span
  bool after_dead_ = false;   // only dead keys have come since a dead span
  bool before_dead_ = false;  // the gap ends at one
  bool passed_changes_ = false;
  Stretch stretch_;
  Status status_;
  HybridTime conflict_;
  std::size_t work_ = 0;
  std::size_t skipped_ = 0;
};

}  // namespace coterie::ranges

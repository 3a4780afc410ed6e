#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "model/ranges/dead_spans.h"
#include "model/ranges/intent_summary.h"
#include "model/ranges/quiet_spans.h"
#include "model/ranges/read_ahead.h"
#include "model/ranges/span_intents.h"
#include "model/ranges/tombstones.h"
#include "model/ranges/version_cache.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// What an Engine has on single keys. Most are asked for several times in a row, by who locks,
/// judges and applies a write; few have intents, and seldom a whole span is removed. So all that is
/// kept at hand. Single reactor.
class Lookups {
 public:
  using Version = NewestVersion;

  /// Whether a flush only deletes, and all its conditions hold in any shard that has no version
  /// later than `newest`. Then the versions of its keys need not be read.
  static bool IsBlindDeletion(const txn::Write& write, std::uint64_t newest);

  /// While it lives, lookups of a request's keys are answered by a ReadAhead. The Engine is not
  /// written to meanwhile, and there is one at a time.
  class Batched {
   public:
    /// `newest`: the shard has no later version.
    Batched(Lookups& lookups, const txn::Request& request, std::uint64_t newest = UINT64_MAX);
    Batched(const Batched&) = delete;
    Batched& operator=(const Batched&) = delete;
    ~Batched() { lookups_.ahead_ = nullptr; }

   private:
    Lookups& lookups_;
    ReadAhead records_;
  };

  /// `intents_max`: of the keys that are remembered; beyond, the Engine is asked.
  explicit Lookups(std::shared_ptr<kv::KeyCacheMemory> memory, std::size_t intents_max = 20'000)
      : intents_max_(intents_max), versions_(std::move(memory)) {}

  /// Begins anew with the state of `engine`, which outlives its use here. Errors: its.
  Status Load(const storage::Engine& engine);
  /// `batch` is written to the Engine, or to the one that it is a RunView of.
  void Follow(const storage::Batch& batch);
  /// The Engine no longer shows the intents of a run; if `committed`, it shows them as versions.
  /// Error: the Engine's.
  Status OnRunConcluded(bool committed);
  /// Versions or intents within `span` were ingested into the Engine (ingestion.cc).
  void OnIngested(const txn::Span& span, bool has_intents);
  /// Finds out where intents are, unless that is known, or they are too many. Error: the Engine's.
  Status FindIntents();

  /// Valid until the next call. Errors: kCorruptState, kIo.
  Result<const Version*> Newest(std::string_view key);
  Result<std::optional<txn::Intent>> IntentOn(const std::string& key) const;
  /// The same in `arena`; null: there is none.
  Result<const txn::Intent*> IntentOn(const std::string& key, google::protobuf::Arena& arena) const;
  /// False: there is none in the span.
  bool MayHaveIntents(const txn::Span& span) const;
  /// The first key of the span that has one; "": none has. Error: the Engine's.
  Result<std::string> FirstIntentIn(const txn::Span& span) const;
  Result<std::string> LastIntentIn(const txn::Span& span) const;
  /// Shows `visit` the intents of a span in key order, until it returns false for one. Returns the
  /// key of that one, or "" at the end. Errors: kCorruptState, kIo.
  using IntentVisitor = std::function<bool(std::string_view key, const txn::Intent& intent)>;
  Result<std::string> VisitIntents(const txn::Span& span, const IntentVisitor& visit) const;
  /// A step of FindIntents that is cheap enough to be taken often. Error: the Engine's.
  Status SkipResolved();
  const RangeTombstones& tombstones() const { return tombstones_; }
  const SpanIntents& span_intents() const { return span_intents_; }
  QuietSpans& quiet_spans() { return quiet_spans_; }
  DeadSpans& dead_spans() { return dead_spans_; }

 private:
  /// As its own record says.
  Result<const Version*> NewestRecord(std::string_view key);
  /// Leaves the key's prefix in `prefix_`.
  storage::PackedRecords PeekNewest(std::string_view key);
  void Drop(std::string_view begin, std::string_view end);

  /// Keeps only the gaps before the first and behind the last.
  void ForgetIntents();
  bool MayHaveIntent(std::string_view key) const;
  /// The encoded intent, which may be in `buffer`; null: there is none.
  Result<const std::string*> IntentRecord(const std::string& key,
                                          std::optional<std::string>& buffer) const;
  void RemoveGaps(const storage::Batch& batch);

  const std::size_t intents_max_;
  const storage::Engine* engine_ = nullptr;
  const ReadAhead* ahead_ = nullptr;
  std::string prefix_;
  VersionCache versions_;  // of keys that are in no packed block
  Version last_;           // that was asked for last
  Version removed_;        // the same, of one that went with a span
  const Version absent_;
  RangeTombstones tombstones_;
  SpanIntents span_intents_;
  QuietSpans quiet_spans_;  // like versions_, it must hear of every new version
  DeadSpans dead_spans_;
  std::set<std::string, std::less<>> intents_;  // their keys
  bool knows_intents_ = false;
  bool too_many_intents_ = false;  // and none was removed since, so a search would be in vain
  mutable IntentSummary summary_;  // unless it knows them
};

}  // namespace coterie::ranges

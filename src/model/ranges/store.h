#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "model/ranges/ingestion.h"
#include "model/ranges/lookups.h"
#include "model/ranges/right_side.h"
#include "model/ranges/run_view.h"
#include "model/ranges/write_tracker.h"
#include "model/state_machine.h"
#include "storage/packed_cache.h"
#include "txn/key_list.h"

namespace coterie::ranges {

using clock::HybridTime;

struct ConvertedFile;
class VersionSweep;

/// Who coordinates a transaction and says nothing for so long counts as dead, by the clock of the
/// log that would have its record.
inline constexpr std::uint64_t kLifetimeMs = 3000;
/// The same of a transaction that streams its writes: it has to outlive elections.
inline constexpr std::uint64_t kStreamLifetimeMs = 10'000;
/// So long what was replaced or removed can still be read, unless a shard is told otherwise.
inline constexpr std::uint64_t kHistoryMs = 10 * 60 * 1000;

/// There from the first command on.
inline constexpr std::string_view kMetaRecord = "m";
/// A shard that a split makes begins with a state, as if a snapshot up to here had been installed.
inline constexpr LogIndex kSplitIndex{1};
inline constexpr Term kSplitTerm{1};

/// A version that came to be.
struct Written {
  HybridTime at;
  std::string key;
  friend auto operator<=>(const Written&, const Written&) = default;
};

struct Answer final : model::StateMachine::Answer {
  explicit Answer(txn::Reply said) : reply(std::move(said)) {}
  txn::Reply reply;
};

/// What one range shard holds: every key's versions by the time they were written at, the intents
/// of transactions under way, and the records that decide what becomes of them. Commands are
/// txn::Requests with the time of the leader that took them. Single reactor.
class Store final : public model::StateMachine {
 public:
  /// One turn looks at about so many records at most. Until its log says otherwise it has the keys
  /// in [begin, end); `end` "": all from `begin` on.
  explicit Store(std::size_t records_max = 2000, std::string begin = {}, std::string end = {},
                 std::shared_ptr<kv::KeyCacheMemory> key_cache = nullptr)
      : records_max_(records_max),
        first_begin_(std::move(begin)),
        first_end_(std::move(end)),
        lookups_(std::move(key_cache)) {}

  /// From the next Load on, it caches its versions there. Null: it does not.
  void CacheBlocksIn(std::shared_ptr<storage::PackedMemory> memory) {
    packed_memory_ = std::move(memory);
  }

  // StateMachine
  Status Load(storage::Engine& engine) override;
  LogIndex applied() const override { return LogIndex(meta_.index()); }
  bool watched() const override { return false; }
  bool waiting() const override;
  bool Adds(std::string_view command) const override;
  Result<std::vector<std::unique_ptr<model::StateMachine::Answer>>> Apply(
      std::span<const Command> commands, LogIndex upto, Term upto_term) override;

  /// One page of what is in a span: at most 1000 items or 256 KiB. DONE; BLOCKED by intents at its
  /// beginning; LATER: something newer than `at` is there that was written by `seen`; CHANGED: `at`
  /// is before the history. Requires: `at` and `seen` are set. Errors: kCorruptState, kIo.
  Result<txn::Reply> Read(const txn::Read& read) const;
  /// The entries of Read.list that begin within its span. Error: kMalformed.
  static Result<std::vector<txn::ListEntry>> EntriesOf(const txn::Read& read);
  /// Read, of a list: DONE or CHANGED. `ordinary` reads an entry that has more than settled
  /// versions.
  using EntryReader = std::function<Result<txn::Reply>(const txn::Read&)>;
  Result<txn::Reply> ReadList(const txn::Read& read, std::span<const txn::ListEntry> entries,
                              const EntryReader& ordinary) const;
  Result<txn::Reply> ReadList(const txn::Read& read) const;
  /// Lowers the size of the pages of reads with txn::kOnlyValues.
  void LimitScanPages(std::size_t bytes) { scan_page_bytes_ = bytes; }
  /// As Read: DONE, BLOCKED, or CHANGED.
  Result<txn::Reply> Refresh(const txn::Refresh& refresh) const;
  /// Also the one that a span intent stands for. Errors of both: kCorruptState, kIo.
  Result<std::optional<txn::Intent>> IntentOn(const std::string& key) const;
  /// The first key of the span that has an intent; "": none has.
  Result<std::string> FirstIntentIn(const txn::Span& span) const {
    return lookups_.FirstIntentIn(span);
  }
  /// The pending runs, and the committed ones that this replica has not converted.
  const auto& runs() const { return meta_.runs(); }
  /// As Lookups::VisitIntents.
  Result<std::string> VisitIntents(const txn::Span& span,
                                   const Lookups::IntentVisitor& visit) const {
    return lookups_.VisitIntents(span, visit);
  }
  /// A page of the keys in the span on which a transaction has intents, whose number is
  /// `written_from` or higher. If that is 0, the page ends with the first key in a run.
  Result<txn::Reply> ListIntents(const txn::Id& id, const txn::Span& span,
                                 std::uint64_t written_from = 0) const;
  /// What a key holds, whoever may have an intent there, and since when.
  Result<txn::Item> Newest(const std::string& key) const;
  /// Its `since` alone.
  Result<std::uint64_t> LastWritten(const std::string& key) const;
  /// Answers a read of a single key that has no intent and no version after `at`. False: it is
  /// another read, and `reply` is unchanged.
  Result<bool> ReadOne(const txn::Span& span, std::uint64_t at, txn::Reply& reply) const;
  /// Whether a key has had a value ever since; it may have been another.
  Result<bool> HasStayed(const std::string& key, HybridTime since) const;
  /// Makes the lookups of a request's keys cheaper while the result lives.
  Lookups::Batched Batched(const txn::Request& request) const {
    return {lookups_, request, meta_.newest()};
  }
  /// What applying it would answer, as things stand: DONE, BLOCKED, LATER or CHANGED.
  Result<txn::Reply> Judge(const txn::Write& write, std::uint64_t at) const;

  /// The latest time at which anything was written here.
  HybridTime newest() const { return HybridTime(meta_.newest()); }
  /// The latest time that the log knows of: of a write, or of a leader's clock.
  HybridTime latest() const { return HybridTime(std::max(meta_.newest(), meta_.now())); }
  /// What is before it can be read no more.
  HybridTime history_begin() const;
  /// How long what is replaced is kept, as Keep said.
  std::uint64_t history_ms() const {
    return meta_.history_ms() == 0 ? kHistoryMs : meta_.history_ms();
  }
  /// Removes what nobody can read any more; false: there is nothing left to do until a command
  /// comes. Errors: kCorruptState, kIo, kDiskFull.
  Result<bool> PurgeSome(std::size_t records_max);
  /// What PurgeSome has removed so far.
  struct Purged {
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;  ///< of versions
  };
  Purged purged() const { return purged_; }
  /// An estimate of the records that PurgeSome has still to remove, from the engine's sizes.
  std::uint64_t PurgeBacklog() const;
  /// The time at which the oldest garbage arose; nullopt: there is none. PurgeSome removes it once
  /// the log's clock is a history later. Errors: kCorruptState, kIo.
  Result<std::optional<HybridTime>> OldestGarbage() const;

  // Committed runs (conversion.cc).

  /// Turns some of their records into versions, which changes no result. Returns how many it has
  /// read; 0: there is nothing to do until a command comes. Errors: kCorruptState, kIo, kDiskFull.
  Result<std::size_t> ConvertSome(std::size_t records_max);
  /// The same, but it collects the versions over several calls and ingests them once they have
  /// `file_bytes`. Commands wait for that file, and so does this call, which returns 0 meanwhile.
  Result<std::size_t> ConvertByFile(std::size_t records_max, std::size_t file_bytes);
  /// Whether ConvertByFile holds such versions, or has begun to ingest them.
  bool has_converted_file() const { return converted_ != nullptr || ingests_conversion(); }
  bool ingests_conversion() const { return ingesting_ && ingesting_->converts; }
  /// Drops those versions, so that commands no longer wait. Their part of the run is converted
  /// again, as after a crash. Requires: not storage::IsAddingFile. Errors: as ConvertSome.
  Status AbandonConvertedFile();
  struct Unconverted {
    std::size_t runs = 0;
    std::uint64_t records = 0;      ///< an estimate
    HybridTime oldest{UINT64_MAX};  ///< of their commits
    std::uint64_t next_bytes = 0;   ///< of the run that is converted next
  };
  Unconverted unconverted() const;
  /// True once each time that runs of so many bytes have been converted or removed. Those that
  /// have left garbage do not count, since its purge reclaims their space too.
  bool TakeEndedRuns(std::uint64_t bytes_min);

  // Where it begins and ends (bounds.cc).

  const std::string& begin() const { return meta_.begin(); }
  const std::string& end() const { return meta_.end(); }
  bool Has(std::string_view key) const { return key >= begin() && (end().empty() || key < end()); }
  /// Another shard takes in what it has: nothing of it changes any more.
  bool frozen() const { return meta_.frozen(); }
  /// The version of the cluster map that its bounds are from.
  std::uint64_t map() const { return meta_.map(); }
  /// Keys and values of all versions and streamed intents, about.
  std::uint64_t bytes() const;
  std::uint64_t records_max() const { return records_max_; }

  /// Makes the Engine for what a split cuts off, empty. Null: it is there already, and whole, or
  /// nobody here wants it.
  using NewEngine = std::function<Result<std::unique_ptr<storage::Engine>>(const txn::Split&)>;
  struct Neighbours {
    NewEngine new_engine;
    /// Adds what the node keeps beside the first state of a split's right side.
    std::function<void(const txn::Split&, storage::Batch&)> complete;
    /// Called after a Split, a Freeze or the last page of a merge has been applied.
    std::function<void(const txn::Request& command)> moved;
  };
  void SetNeighbours(Neighbours neighbours) { neighbours_ = std::move(neighbours); }
  /// The last handover of locks that was applied since Load (Gate::HandOver). Only in memory: a
  /// replica that has missed it knows of no locks, which is safe.
  struct Handover {
    LogIndex index;
    txn::Request command;
  };
  const std::optional<Handover>& handover() const { return handover_; }
  /// The handover that belongs to the split `command`, which has just been applied.
  std::optional<txn::Request> TakeHandoverOf(const txn::Request& command);
  /// False also if the split is from an outdated cluster map: its shard may be merged away by now.
  bool CanSplit(const txn::Split& split) const {
    return !frozen() && Has(split.at()) && split.map() >= map();
  }
  /// Copies what `split` will cut off, for one turn. True: the split will have nothing to copy.
  /// It does nothing while another split is being applied.
  Result<bool> PrepareSplit(const txn::Split& split);
  /// How far that has come, as bytes() counts.
  std::uint64_t split_bytes() const { return right_ ? right_->bytes() : 0; }
  /// What a frozen store has behind the record `after`; nullopt: it is not frozen, or not yet here.
  Result<std::optional<txn::Absorb>> PageBehind(const std::string& after) const;

  /// A walk over what it holds, in several turns, to the key in the middle.
  struct Survey {
    std::string next{};                                          ///< the record to go on at
    std::uint64_t bytes = 0;                                     ///< before it
    std::uint64_t apart = 0;                                     ///< bytes between marks, at least
    std::vector<std::pair<std::uint64_t, std::string>> marks{};  ///< keys, so many bytes apart
    std::string next_intent{};                                   ///< as `next`
  };
  /// True: the walk is at its end.
  Result<bool> GoOn(Survey& walk) const;
  /// The key that about half of the bytes are before; "": there is none but the first.
  static std::string MiddleOf(const Survey& walk);

  /// Is told what is written, once it can be read.
  class Follower {
   public:
    virtual ~Follower() = default;
    virtual void OnWritten(const Written& written) = 0;
    /// Instead of OnWritten for each of its keys.
    virtual void OnRunCommitted(const txn::Run& run) = 0;
    /// As it is stored: its key is layout::KeyOfIntent(record).
    virtual void OnIntent(std::string_view record, std::string_view value) = 0;
    /// There may be more than was told: a snapshot came, or another shard's keys.
    virtual void OnReplaced() = 0;
  };
  /// Null: nobody is.
  void SetFollower(Follower* follower) { follower_ = follower; }
  /// Its RunView. Requires: Load.
  const storage::Engine& engine() const { return *engine_; }
  const RangeTombstones& tombstones() const { return lookups_.tombstones(); }
  const SpanIntents& span_intents() const { return lookups_.span_intents(); }

  /// Called for each key that an intent is taken from, once that is done.
  void OnReleased(std::function<void(const std::string& key)> released) {
    released_ = std::move(released);
  }
  /// Called instead when any number of intents have gone at once.
  void OnConcluded(std::function<void()> concluded) { concluded_ = std::move(concluded); }
  /// Called with the reply to an Ingest command as soon as that is certain, which is before its
  /// records can be read. The term and the command's clock identify it.
  using Accepted = std::function<void(Term term, std::uint64_t clock, txn::Reply reply)>;
  void OnIngestAccepted(Accepted accepted) { accepted_ = std::move(accepted); }

 private:
  /// Read, without the reader's own intents, which are added to `own`.
  using OwnIntents = std::vector<std::pair<std::string, txn::Intent>>;
  Result<txn::Reply> ReadVersions(const txn::Read& read, OwnIntents* own) const;

  // span_deletions.cc
  /// The span intent that covers the key; null: none.
  Result<const txn::DeleteSpan*> SpanIntentOn(const std::string& key) const;
  /// Refresh, of a CLAIM.
  Result<txn::Reply> Claim(const txn::Refresh& claim) const;
  /// Shortens `span` to as far as it has looked.
  Result<txn::Reply> ClaimAgainstIntents(const txn::Refresh& claim, txn::Span& span) const;

  using Answers = std::vector<std::unique_ptr<model::StateMachine::Answer>>;
  /// The first of `commands`, which changes its bounds and needs several turns, perhaps.
  Result<Answers> ApplySplit(const Command& command, const txn::Request& request);
  /// As ApplySplit, of an Ingest (ingestion.cc). FinishIngest goes on with it while `ingesting_`.
  Result<Answers> ApplyIngest(const Command& command, const txn::Request& request);
  void StartIngest(PendingIngest pending);
  Result<Answers> FinishIngest();
  /// Requires: not `ingesting_`, which holds the next meta.
  Status Write(storage::Batch batch, txn::ShardMeta meta);
  /// Tells the caches, the follower and the waiters, once the outcome of the runs is written.
  Status AnnounceRuns(const std::vector<txn::Run>& concluded);
  /// Adds to `batch` what a record of garbage is about, and to `seen` what it had to look at. The
  /// bytes that go.
  Result<std::uint64_t> PurgeVersions(const std::string& key, HybridTime at,
                                      std::string_view garbage, storage::Batch& batch,
                                      std::size_t& seen);
  /// The same of a garbage record that lists its keys.
  Status PurgeListed(HybridTime at, std::string_view list, VersionSweep& sweep,
                     std::size_t& seen) const;
  /// The same of the oldest range tombstone: first what it hides, then itself. False: there is none
  /// that is old enough.
  Result<bool> PurgeTombstone(std::size_t records_max);
  /// The records of the versions that the oldest range tombstone may still hide; nullopt: there is
  /// none that is old enough.
  std::optional<std::pair<std::string, std::string>> UnsweptRecords() const;
  /// `bytes`: of the versions that `batch` deletes, beside those of `sweep`.
  Status WritePurge(storage::Batch batch, const VersionSweep& sweep, std::uint64_t bytes);

  const std::size_t records_max_;
  const std::string first_begin_;
  const std::string first_end_;
  std::size_t scan_page_bytes_ = SIZE_MAX;
  std::shared_ptr<storage::PackedMemory> packed_memory_;
  std::unique_ptr<storage::Engine> packed_;  // what `stored_` points to, if there is that memory
  storage::Engine* stored_ = nullptr;        // for writes, and for copies of the state
  RunView view_;
  const storage::Engine* engine_ = nullptr;  // view_, once it is attached: for all other reads
  mutable Lookups lookups_;                  // of it
  mutable WriteTracker tracker_;             // a read starts it
  std::string purge_from_;                   // no garbage is before this record
  std::string swept_upto_;  // the oldest range tombstone hides nothing before this record
  Purged purged_;
  std::uint64_t ended_run_bytes_ = 0;
  // Hashes of keys that were removed, and had nothing older left when that was purged.
  std::unordered_set<std::size_t> searched_;
  txn::ShardMeta meta_;
  std::unique_ptr<RightSide> right_;  // null: no split is being prepared
  bool applies_split_ = false;        // the next command waits for `right_`
  std::optional<PendingIngest> ingesting_;
  std::shared_ptr<ConvertedFile> converted_;  // null: none is being collected
  bool only_ingested_ = false;                // since the engine was last flushed for an Ingest
  std::optional<Handover> handover_;
  Neighbours neighbours_;
  std::function<void(const std::string&)> released_;
  std::function<void()> concluded_;
  Accepted accepted_;
  Follower* follower_ = nullptr;
};

}  // namespace coterie::ranges

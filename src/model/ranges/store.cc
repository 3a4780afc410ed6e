#include "model/ranges/store.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "model/ranges/applier.h"
#include "model/ranges/layout.h"
#include "model/ranges/runs.h"
#include "model/ranges/version_sweep.h"
#include "storage/nonblocking_read.h"
#include "storage/packed/hints.h"
#include "txn/range_removal.h"
#include "txn/routes.h"

namespace coterie::ranges {

namespace {
constexpr std::size_t kSearchedMax = 10'000;
// Each one slows reads down, so beyond these, commands wait for some of the conversion.
constexpr Knob kUnconvertedRunsMax("ranges.unconverted_runs", 8);
// Passing a version that a range deletion will cover is so much cheaper than deleting it.
constexpr std::size_t kSweptForOneDeleted = 16;
}  // namespace

Status Store::Load(storage::Engine& engine) {
  stored_ = &engine;
  if (packed_memory_ != nullptr) {
    packed_ =
        storage::WithPackedCache(engine, packed_memory_, kv::layout::SpaceBegin(kv::layout::kKeys),
                                 kv::layout::SpaceEnd(kv::layout::kKeys));
    stored_ = packed_.get();
  }
  view_.Attach(*stored_, meta_);
  engine_ = &view_;
  right_.reset();  // it was a copy of another engine
  applies_split_ = false;
  ingesting_.reset();
  converted_.reset();
  only_ingested_ = false;
  handover_.reset();
  tracker_.Reset();
  meta_.Clear();
  COT_ASSIGN(const auto bytes, engine.Get(std::string(1, layout::kMeta)));
  if (bytes && !meta_.ParseFromString(*bytes)) {
    return Fail(ErrorCode::kCorruptState, "ranges: meta record");
  }
  if (!bytes) {
    meta_.set_begin(first_begin_);
    meta_.set_end(first_end_);
  }
  if (follower_ != nullptr) follower_->OnReplaced();
  purge_from_ = layout::kGarbage;
  swept_upto_.clear();
  searched_.clear();
  return lookups_.Load(*engine_);
}

bool Store::Adds(std::string_view command) const {
  txn::Request request;
  if (!request.ParseFromArray(command.data(), static_cast<int>(command.size()))) return true;
  if (request.has_ingest()) return true;
  if (!request.has_write()) return false;  // what ends a transaction makes room
  if (request.write().reclaims()) return false;
  for (const txn::Mutation& mutation : request.write().mutations()) {
    if (!mutation.removed()) return true;
  }
  return false;
}

HybridTime Store::history_begin() const { return HistoryBegin(meta_); }

Result<txn::Reply> Store::Judge(const txn::Write& write, std::uint64_t at) const {
  COT_ASSERT(engine_ != nullptr);
  txn::ShardMeta meta = meta_;
  return Applier(*engine_, lookups_, meta).Judge(write, at);
}

namespace {
/// The versions of a dropped table stay for the history period, and their blocks would keep those
/// of live tables on probation. A transaction's deletion may have live keys in its span.
void EvictIfDropped(storage::Engine& packed, const storage::Batch::Change& change) {
  if (change.kind != storage::Batch::Kind::kPut || !change.value.empty()) return;
  if (const auto tombstone = layout::ParseTombstone(change.key)) {
    storage::EvictPacked(packed, kv::layout::KeyPrefix(tombstone->begin),
                         layout::VersionsEnd(tombstone->end));
  }
}
}  // namespace

Status Store::Write(storage::Batch batch, txn::ShardMeta meta) {
  COT_ASSERT(!ingesting_);
  only_ingested_ = false;
  batch.Put(std::string(1, layout::kMeta), meta.SerializeAsString());
  if (right_) COT_TRY(right_->Follow(batch));
  lookups_.Follow(batch);
  tracker_.Follow(batch, meta_, meta);
  for (const storage::Batch::Change& change : batch.changes()) {
    const bool garbage = change.key[0] == layout::kGarbage;
    if (garbage && change.kind == storage::Batch::Kind::kPut && change.key < purge_from_)
      purge_from_ = change.key;
    // A deletion that is resolved late may be older than the tombstone that is being swept.
    if (change.key[0] == layout::kTombstones) swept_upto_.clear();
    if (packed_ != nullptr) EvictIfDropped(*packed_, change);
    if (follower_ == nullptr || change.kind != storage::Batch::Kind::kPut) continue;
    if (layout::KeyOfIntent(change.key)) follower_->OnIntent(change.key, change.value);
  }
  if (Status written = stored_->Write(std::move(batch)); !written) {
    (void)lookups_.Load(*engine_);  // the past can still be read here, as it is
    return written;
  }
  const bool moved = meta.end() != meta_.end();
  meta_ = std::move(meta);
  if (!moved) return Ok();
  searched_.clear();
  swept_upto_.clear();
  // Runs have come or gone with the keys, which the batch does not show.
  return meta_.last_run() == 0 ? Ok() : lookups_.Load(*engine_);
}

Status Store::AnnounceRuns(const std::vector<txn::Run>& concluded) {
  if (concluded.empty()) return Ok();
  for (const txn::Run& run : concluded) {
    if (IsCommitted(run)) lookups_.dead_spans().OnRunCommitted(*stored_, run);
  }
  COT_TRY(lookups_.OnRunConcluded(std::ranges::any_of(concluded, IsCommitted)));
  for (const txn::Run& run : concluded) {
    if (!IsCommitted(run)) ended_run_bytes_ += run.bytes();
    if (follower_ != nullptr && IsCommitted(run)) follower_->OnRunCommitted(run);
  }
  if (concluded_) concluded_();
  return Ok();
}

Result<std::vector<std::unique_ptr<model::StateMachine::Answer>>> Store::Apply(
    std::span<const Command> commands, LogIndex upto, Term upto_term) {
  const storage::LookupsForWrites for_writes;
  COT_ASSERT(engine_ != nullptr && applied() <= upto);
  if (ingesting_) {
    COT_ASSIGN(Answers finished, FinishIngest());
    if (ingesting_ || !finished.empty()) return finished;
  }
  if (unconverted().runs > kUnconvertedRunsMax.value()) COT_TRY(ConvertSome(records_max_));
  Answers answers;
  answers.reserve(commands.size());
  const std::pair last(upto, upto_term);
  txn::ShardMeta meta = meta_;
  std::vector<Written> written;
  Applier applier(*engine_, lookups_, meta, follower_ == nullptr ? nullptr : &written);
  google::protobuf::Arena arena;
  txn::Request& request = *google::protobuf::Arena::CreateMessage<txn::Request>(&arena);
  // A heartbeat touches only its transaction's record, so it may be replayed over ingested files.
  bool needs_no_flush = only_ingested_;
  for (const Command& command : commands) {
    const auto size = static_cast<int>(command.payload.size());
    if (!request.ParseFromArray(command.payload.data(), size)) {
      return Fail(ErrorCode::kCorruptState, "ranges: command");
    }
    if (request.has_split() || request.has_ingest()) {
      if (!answers.empty()) break;
      return request.has_split() ? ApplySplit(command, request) : ApplyIngest(command, request);
    }
    // It goes by what is in the engine, and so do those behind it.
    const bool removes_span = txn::RemovedBy(request.write()).has_value();
    if (removes_span && !answers.empty()) break;
    needs_no_flush = needs_no_flush && request.has_beat();
    upto = command.index;
    upto_term = command.term;
    COT_ASSIGN(txn::Reply reply, applier.Run(request));
    answers.push_back(command.answer_wanted ? std::make_unique<ranges::Answer>(std::move(reply))
                                            : nullptr);
    if (request.has_many()) handover_ = Handover{command.index, request};
    // What it has taken in is in the engine only after this batch.
    const bool alone = request.has_absorb() || request.has_freeze() || removes_span ||
                       applier.changed_span_intents();
    if (applier.work() >= records_max_ || alone || !applier.concluded().empty()) break;
  }
  if (answers.size() == commands.size()) std::tie(upto, upto_term) = last;
  meta.set_index(upto.value);
  meta.set_term(upto_term.value);
  const bool moved = meta.frozen() != frozen() || meta.end() != end();
  COT_TRY(Write(std::move(applier.batch()), std::move(meta)));
  only_ingested_ = needs_no_flush;
  COT_TRY(AnnounceRuns(applier.concluded()));
  if (applier.changed_span_intents() && concluded_) concluded_();
  if (moved && neighbours_.moved) neighbours_.moved(request);
  if (follower_ != nullptr) {
    for (const Written& one : written) follower_->OnWritten(one);
    if (moved) follower_->OnReplaced();
  }
  if (released_) {
    for (const std::string& key : applier.released()) released_(key);
  }
  return answers;
}

// A key's versions before the one that made them needless go with it, and that one, too, if it only
// says that there is nothing.
Result<std::uint64_t> Store::PurgeVersions(const std::string& key, HybridTime at,
                                           std::string_view garbage, storage::Batch& batch,
                                           std::size_t& seen) {
  const std::string own = layout::VersionKey(key, at);
  const auto needless = layout::ParseNeedless(garbage);
  if (needless) {
    if (needless->before != HybridTime()) batch.Delete(layout::VersionKey(key, needless->before));
    if (!needless->itself) return needless->bytes;
    batch.Delete(own);
    // Older ones that lost their garbage in a merge must not come to light now. Once is enough: of
    // keys that are removed over and over much lies in the engine's way.
    if (searched_.size() >= kSearchedMax) searched_.clear();
    if (!searched_.insert(std::hash<std::string>()(key)).second) return needless->bytes;
  }
  std::uint64_t removed = 0;
  const auto versions =
      stored_->Iterate(own, kv::layout::AfterVersions(kv::layout::KeyPrefix(key)));
  versions->SeekToFirst();
  if (versions->Valid() && versions->key() == own) {
    const auto version = layout::ParseVersion(versions->value());
    if (!version) return Fail(ErrorCode::kCorruptState, "ranges: version");
    if (version->removed && !needless) {
      removed += own.size() + versions->value().size();
      batch.Delete(own);
    }
    versions->Next();
  }
  // As a rule there is one: each later one has its own record of garbage.
  const std::string deleted = needless ? layout::VersionKey(key, needless->before) : std::string();
  for (; versions->Valid(); versions->Next(), ++seen) {
    removed += versions->key().size() + versions->value().size();
    if (versions->key() != deleted) batch.Delete(std::string(versions->key()));
  }
  COT_TRY(versions->status());
  return needless ? needless->bytes : removed;
}

Status Store::PurgeListed(HybridTime at, std::string_view list, VersionSweep& sweep,
                          std::size_t& seen) const {
  auto keys = layout::ParseKeyList(list);
  if (!keys) return Fail(ErrorCode::kCorruptState, "ranges: garbage record");
  std::erase_if(*keys, [this](const std::string& key) { return !Has(key); });
  seen += keys->size();
  return sweep.DeleteReplaced(*stored_, *keys, at);
}

Status Store::WritePurge(storage::Batch batch, const VersionSweep& sweep, std::uint64_t bytes) {
  bytes += sweep.bytes();
  purged_.records += batch.changes().size() + sweep.writes_saved();
  purged_.bytes += bytes;
  txn::ShardMeta meta = meta_;
  meta.set_bytes(meta.bytes() - std::min(meta.bytes(), bytes));
  return Write(std::move(batch), std::move(meta));
}

std::optional<std::pair<std::string, std::string>> Store::UnsweptRecords() const {
  const RangeTombstones::One* const oldest = tombstones().Oldest();
  if (oldest == nullptr || oldest->at >= history_begin()) return std::nullopt;
  const std::string from = kv::layout::KeyPrefix(std::max(oldest->begin, begin()));
  const std::string last = layout::VersionsEnd(txn::FirstEnd(oldest->end, end()));
  return std::pair(std::min(std::max(from, swept_upto_), last), last);
}

std::uint64_t Store::PurgeBacklog() const {
  constexpr std::uint64_t kGarbageRecordBytes = 16;  // compressed; each stands for two deletions
  constexpr std::uint64_t kVersionBytes = 64;
  const std::string end = layout::GarbageKey(history_begin(), '\0', {});
  std::uint64_t records = 0;
  if (purge_from_ < end)
    records = engine_->ApproximateBytes(purge_from_, end) / kGarbageRecordBytes;
  if (const auto unswept = UnsweptRecords()) {
    records += engine_->ApproximateBytes(unswept->first, unswept->second) / kVersionBytes;
  }
  return records;
}

Result<std::optional<HybridTime>> Store::OldestGarbage() const {
  std::optional<HybridTime> oldest;
  if (const RangeTombstones::One* const tombstone = tombstones().Oldest()) oldest = tombstone->at;
  const auto at = engine_->Iterate(purge_from_, kv::layout::SpaceEnd(layout::kGarbage));
  at->SeekToFirst();
  COT_TRY(at->status());
  if (!at->Valid()) return oldest;
  const auto garbage = layout::ParseGarbage(at->key());
  if (!garbage) return Fail(ErrorCode::kCorruptState, "ranges: garbage record");
  return std::min(garbage->at, oldest.value_or(garbage->at));
}

Result<bool> Store::PurgeTombstone(std::size_t records_max) {
  const auto unswept = UnsweptRecords();
  if (!unswept) return false;
  const RangeTombstones::One* const oldest = tombstones().Oldest();
  storage::Batch batch;
  VersionSweep sweep(batch);
  std::size_t seen = 0;
  const auto at = stored_->Iterate(unswept->first, unswept->second);
  for (at->SeekToFirst(); at->Valid(); at->Next(), ++seen) {
    if (seen / (sweep.in_long_stretch() ? kSweptForOneDeleted : 1) >= records_max) break;
    const auto version = kv::layout::ParseKeyRecord(at->key());
    if (!version) return Fail(ErrorCode::kCorruptState, "ranges: version");
    const bool hidden = HybridTime(static_cast<std::uint64_t>(version->revision)) <= oldest->upto;
    hidden ? sweep.Delete(*at) : sweep.EndStretch();
  }
  COT_TRY(at->status());
  sweep.EndStretch();
  if (at->Valid()) {
    swept_upto_ = at->key();
  } else {
    swept_upto_.clear();
    batch.Delete(layout::TombstoneKey(*oldest));
  }
  COT_TRY(WritePurge(std::move(batch), sweep, 0));
  return true;
}

Result<bool> Store::PurgeSome(std::size_t records_max) {
  COT_ASSERT(engine_ != nullptr && records_max > 0);
  // Another shard's garbage comes before the versions that it is about.
  if (frozen() || meta_.pages() > 0 || ingesting_) return false;
  // Garbage that is due may be about these versions, which would come back if converted later.
  if (unconverted().oldest < history_begin()) {
    COT_TRY(ConvertSome(records_max));
    return true;
  }
  COT_TRY(lookups_.SkipResolved());
  storage::Batch batch;
  VersionSweep sweep(batch);
  std::uint64_t removed = 0;  // bytes
  std::size_t seen = 0;
  // What was removed already lies in the engine's way for a while.
  const std::string end = layout::GarbageKey(history_begin(), '\0', {});
  if (purge_from_ >= end) {
    COT_TRY(lookups_.FindIntents());
    return PurgeTombstone(records_max);
  }
  // A cache miss drops the batch, and with it what the searches so far have found.
  struct Searches {
    decltype(searched_)& done;
    ~Searches() {
      if (storage::CacheMissed()) done.clear();
    }
  } const searches{searched_};
  const auto at = engine_->Iterate(purge_from_, end);
  for (at->SeekToFirst(); at->Valid() && seen < records_max; at->Next(), ++seen) {
    const auto garbage = layout::ParseGarbage(at->key());
    if (!garbage) return Fail(ErrorCode::kCorruptState, "ranges: garbage record");
    std::string key(garbage->key);
    if (garbage->space == layout::kRecords) {
      COT_ASSIGN(const auto bytes, engine_->Get(key));
      txn::Record record;
      if (bytes && !record.ParseFromString(*bytes)) {
        return Fail(ErrorCode::kCorruptState, "ranges: record");
      }
      // One that still beats is looked at again, a history later.
      const bool lives = HybridTime(record.alive()) >= history_begin();
      if (lives) batch.Put(layout::GarbageKey(HybridTime(meta_.now()), garbage->space, key), "");
      // What is committed, or may be, is told to whoever still finds an intent of it.
      const bool ended = record.state() == txn::PENDING || record.state() == txn::ABORTED;
      if (bytes && !lives && ended) batch.Delete(std::move(key));
      batch.Delete(std::string(at->key()));
      continue;
    }
    if (garbage->space == layout::kKeyList) {
      COT_TRY(PurgeListed(garbage->at, at->value(), sweep, seen));
    } else if (Has(key)) {  // else a split took all of it away
      COT_ASSIGN(const std::uint64_t bytes,
                 PurgeVersions(key, garbage->at, at->value(), batch, seen));
      removed += bytes;
    }
    batch.Delete(std::string(at->key()));
  }
  COT_TRY(at->status());
  const bool more = at->Valid();
  purge_from_ = more ? std::string(at->key()) : end;
  if (!batch.empty()) COT_TRY(WritePurge(std::move(batch), sweep, removed));
  // In the same step: under load there would always be new garbage before a tombstone's turn.
  return more ? Result<bool>(true) : PurgeTombstone(records_max);
}

}  // namespace coterie::ranges

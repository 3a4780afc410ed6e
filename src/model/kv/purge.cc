#include <xxhash.h>

#include <algorithm>

#include "base/assert.h"
#include "model/kv/event_reader.h"
#include "model/kv/history.h"
#include "model/kv/mutants.h"
#include "model/kv/state.h"
#include "model/kv/store.h"
#include "model/kv/version_iterator.h"

namespace coterie::kv {
namespace {

std::unexpected<Error> Corrupt(const char* what) { return Fail(ErrorCode::kCorruptState, what); }

/// History up to this revision is garbage. A restart goes back to the last checkpoint.
Revision PurgeableRevision(const StoreState& state) {
  Revision upto = state.meta.compacted;
  // The cursor says which events are left, so a late hold must not move it back.
  if (state.keeps_history())
    upto = std::min(upto, std::max(state.held_after, state.purge.next.revision));
  if (!state.redis_model() || COT_KV_MUTANT(kPurgeEarly)) return upto;
  return std::min(upto, state.checkpointed.revision);
}

/// The same for version lists. The client view of an event needs the state before it.
Revision PurgeableStamp(const StoreState& state, Revision purgeable) {
  return state.keeps_history() ? std::min(purgeable, state.meta.compacted - 1) : purgeable;
}

// Walks the event log up to the compacted revision and deletes what each event made garbage: the
// version it replaced, and itself if it was a deletion. Nothing is searched for: an event names its
// predecessor. Events before the compacted revision go too; those of that revision stay, for
// watchers that start there. After the switch to the Redis model, version lists name the garbage.
Result<bool> PurgeEvents(StoreState& state, Revision compacted, std::size_t records_max) {
  layout::PurgeCursor cursor = state.purge;  // a cache miss must leave it as it was
  if (cursor.finished >= compacted) return false;
  storage::Batch batch;
  std::size_t seen = 0;
  std::uint64_t versions = 0;
  std::size_t deletions = 0;
  std::string first_deleted;
  EventReader at(*state.engine, cursor.next, compacted + 1);
  for (; at.Valid() && seen < records_max; at.Next(), ++seen) {
    const auto [revision, sub] = at.position();
    if (revision < compacted && at.is_last_of_record()) batch.Delete(std::string(at.record()));
    cursor.next = {revision, sub + 1};
    if (state.redis_model() && revision > state.redis.since) continue;
    const layout::ParsedEvent& event = at.event();
    if (event.prev_mod != 0) batch.Delete(layout::KeyRecord(event.key, event.prev_mod));
    if (event.prev_mod != 0) ++versions;
    if (!event.put && (deletions++ == 0 || event.key < first_deleted)) first_deleted = event.key;
    if (!event.put) batch.Delete(layout::KeyRecord(event.key, revision));
  }
  COT_TRY(at.status());
  if (deletions >= DeadRanges::kKeysMin) COT_TRY(RecordDeletedRun(state, first_deleted));
  const bool more = at.Valid();
  if (!more) cursor = {.next = {std::max<Revision>(compacted, 0), 0}, .finished = compacted};
  batch.Put(layout::PurgeRecord(), layout::EncodePurge(cursor));
  COT_TRY(state.engine->Write(std::move(batch)));
  state.purge = cursor;
  state.purged_changes += seen;
  state.purged_bytes += versions * state.recent_put_bytes / StoreState::kRecentPuts;
  return more;
}

}  // namespace

Status RecordDeletedRun(StoreState& state, std::string_view from) {
  History history(state);
  History::Stop stop{.records_max = History::Stop::kRecordsMin, .next = {}};
  return history.ScanSome(
      layout::KeyPrefix(from), layout::SpaceEnd(layout::kKeys), state.meta.revision,
      [](const VersionView&) { return false; }, stop);
}

// A tombstone may go only after all older versions of its key, so events go before version lists.
Result<bool> Store::PurgeSome(std::size_t records_max) {
  COT_ASSERT(state_->engine != nullptr);
  COT_ASSERT(records_max > 0);
  if (state_->redis_model() && !state_->redis.counted) {
    COT_TRY(CountSome(*state_, 4 * records_max));
    return true;
  }
  if (state_->ingesting()) return false;
  const Revision upto = std::min(PurgeableRevision(*state_), OldestPin(*state_));
  COT_ASSIGN(const bool more, PurgeEvents(*state_, upto, records_max));
  if (more) return true;
  return PurgeVersionLists(*state_, PurgeableStamp(*state_, upto), records_max);
}

Store::PurgeProgress Store::purge_progress() const {
  const layout::PurgeCursor& cursor = state_->purge;
  const Revision compacted = PurgeableRevision(*state_);
  Revision left = cursor.finished >= compacted ? 0 : compacted + 1 - cursor.next.revision;
  const VersionLists& lists = state_->lists;
  if (lists.first_stamp <= PurgeableStamp(*state_, compacted)) {
    left += static_cast<Revision>(lists.end - lists.first);
  }
  return {.next = cursor.next.revision,
          .backlog = static_cast<std::uint64_t>(std::max<Revision>(left, 0)),
          .changes = state_->purged_changes,
          .bytes = state_->purged_bytes};
}

std::uint64_t Store::written_bytes() const { return state_->written_bytes; }

// The versions that a reader at or after the compacted revision can see, oldest reader included, up
// to `revision`; so what PurgeSome has or has not deleted yet does not count.
Result<Store::HashAt> Store::HashKv(Revision revision) const {
  HashProgress progress;
  progress.revision = revision;
  for (;;) {
    COT_ASSIGN(const auto hash, HashKv(progress, 1u << 20));
    if (hash) return *hash;
  }
}

// Between steps only a position is kept, no iterator: writes after `revision` are not looked at,
// and another engine with the same history may have come.
Result<std::optional<Store::HashAt>> Store::HashKv(HashProgress& progress,
                                                   std::size_t records_max) const {
  COT_ASSERT(state_->engine != nullptr);
  COT_ASSERT(records_max > 0);
  const Revision compacted = state_->meta.compacted;
  if (progress.revision <= 0) progress.revision = state_->meta.revision;
  if (compacted != progress.compacted) {
    progress = {
        .revision = progress.revision, .compacted = compacted, .hash = 0, .next = {}, .done = {}};
  }
  const Revision revision = progress.revision;
  if (revision > state_->meta.revision) {
    return Fail(ErrorCode::kFutureRevision, std::to_string(state_->meta.revision));
  }
  if (revision < compacted) return Fail(ErrorCode::kCompacted, std::to_string(compacted));
  std::uint64_t& hash = progress.hash;
  std::string& done = progress.done;
  const std::string from =
      progress.next.empty() ? layout::SpaceBegin(layout::kKeys) : progress.next;
  const auto at = IterateVersions(*state_, from, layout::SpaceEnd(layout::kKeys));
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    if (records_max-- == 0) {
      progress.next = at->key();
      return std::nullopt;
    }
    const auto record = layout::ParseKeyRecord(at->key());
    const auto version =
        record ? layout::ParseVersion(record->revision, at->value()) : std::nullopt;
    if (!version) return Corrupt("kv: key record");
    if (record->revision > revision || record->prefix == done) continue;
    if (record->revision <= compacted) {
      done = record->prefix;
      if (!version->head.live()) continue;
    }
    hash = XXH3_64bits_withSeed(at->key().data(), at->key().size(), hash);
    hash = XXH3_64bits_withSeed(at->value().data(), at->value().size(), hash);
  }
  COT_TRY(at->status());
  // Of no record, too, there is a hash: etcd's is never 0, which clients take for none.
  if (hash == 0) hash = XXH3_64bits(nullptr, 0);
  const auto folded = static_cast<std::uint32_t>(hash ^ hash >> 32);
  return std::optional(HashAt{folded, revision, compacted});
}

}  // namespace coterie::kv

// A range from its last key on.
#include <optional>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "model/kv/erasing_import.h"
#include "model/kv/range_reader.h"
#include "model/kv/resident_reads.h"
#include "model/kv/state.h"
#include "model/kv/version_iterator.h"

namespace coterie::kv {
namespace {

// So many versions of a key are stepped over before a seek is cheaper.
constexpr int kStepsBeforeSeek = 6;
constexpr std::size_t kLaterKeysMax = 256;  // each costs a seek

/// Of a key, whose oldest record `at` is on: the newest at or before `revision`.
struct Found {
  std::string prefix;
  std::optional<Revision> revision;  ///< nullopt: there is none
  std::string value;
};

std::unexpected<Error> Corrupt(std::string_view record) {
  return Fail(ErrorCode::kCorruptState, "kv record " + Hex(record));
}

/// Moves `at` to the last record of the key before.
Result<Found> TakeKey(storage::Iterator& at, Revision revision) {
  Found found;
  for (int steps = 0; at.Valid(); ++steps) {
    const auto record = layout::ParseKeyRecord(at.key());
    if (!record) return Corrupt(at.key());
    if (found.prefix.empty()) found.prefix = record->prefix;
    if (record->prefix != found.prefix) return found;
    if (record->revision > revision) break;
    found.revision = record->revision;
    found.value = at.value();
    if (steps < kStepsBeforeSeek) {
      at.Prev();
      continue;
    }
    std::string newest = found.prefix;
    PutBigEndian64(newest, ~static_cast<std::uint64_t>(revision));
    at.Seek(newest);
    const auto first = at.Valid() ? layout::ParseKeyRecord(at.key()) : std::nullopt;
    if (!first || first->prefix != found.prefix) return Corrupt(newest);
    found.revision = first->revision;
    found.value = at.value();
    break;
  }
  at.SeekForPrev(found.prefix);
  return found;
}

void ScanLiveBackwards(const ResidentTable& table, Revision revision, std::string_view key,
                       std::string_view end, const Store::Visit& visit, std::string* stopped_at) {
  std::size_t later_keys = 0;
  VisitLiveBackwards(table, key, end, [&](const ResidentRecord& record) {
    const ResidentVersion* const version = record.At(revision);
    if (version != nullptr && version->live())
      return visit(record.key(), version->value(), version->mod());
    if (stopped_at == nullptr || ++later_keys < kLaterKeysMax) return true;
    *stopped_at = record.key();
    return false;
  });
}

}  // namespace

Status RangeReader::VisitBackwards(const Store& store, std::string_view key,
                                   std::string_view range_end, const Store::Visit& visit) {
  return ScanBackwards(*store.state_, store.revision(), key, range_end, visit);
}

Status ScanBackwards(StoreState& state, Revision revision, std::string_view key,
                     std::string_view range_end, const Store::Visit& visit,
                     std::string* stopped_at) {
  COT_TRY(CheckNotErased(state, revision));
  COT_ASSERT(state.engine != nullptr);
  if (state.redis_model() && state.table->AllLiveAt(revision)) {
    ScanLiveBackwards(*state.table, revision, key, EndOfLive(range_end), visit, stopped_at);
    return Ok();
  }
  const std::string begin = layout::KeyPrefix(key);
  const std::string end = layout::KeyRangeEnd(range_end);
  if (begin >= end) return Ok();
  const auto at = IterateVersions(state, begin, end, revision);
  std::string scratch;
  std::size_t later_keys = 0;
  // TakeKey ignores the puts of an unfinished command, which are about to become visible.
  const bool learns = revision == state.meta.revision && !state.unfinished &&
                      state.staged.phase != StagedTxn::kCommitting;
  ReverseDeadRangeScan dead(DeadRangesAt(state, revision), begin, end, revision, learns);
  std::string position = dead.Skip(end);
  if (position > begin) position == end ? at->SeekToLast() : at->SeekForPrev(position);
  while (position > begin && at->Valid()) {
    if (dead.Reached(at->key())) {
      const auto record = layout::ParseKeyRecord(at->key());
      if (!record) return Corrupt(at->key());
      position = dead.Skip(layout::AfterVersions(record->prefix));
      if (position > begin) at->SeekForPrev(position);
      continue;
    }
    COT_ASSIGN(const Found found, TakeKey(*at, revision));
    if (!found.revision) {
      if (stopped_at == nullptr || ++later_keys < kLaterKeysMax || !at->Valid()) continue;
      const auto passed = layout::UserKey(found.prefix, scratch);
      if (!passed) return Corrupt(found.prefix);
      *stopped_at = *passed;
      return Ok();
    }
    const auto parsed = layout::ParseVersion(*found.revision, found.value);
    const auto user_key = layout::UserKey(found.prefix, scratch);
    if (!parsed || !user_key) return Corrupt(found.prefix);
    const bool live = parsed->head.live();
    live ? dead.PassLive(found.prefix) : dead.PassDead();
    if (live && !visit(*user_key, parsed->value, *found.revision)) return Ok();
  }
  COT_TRY(at->status());
  dead.EndRun(begin);
  return Ok();
}

}  // namespace coterie::kv

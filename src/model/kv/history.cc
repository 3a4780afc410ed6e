#include "model/kv/history.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "model/kv/client_view.h"
#include "model/kv/erasing_import.h"
#include "model/kv/state.h"
#include "model/kv/version_iterator.h"
#include "storage/nonblocking_read.h"

namespace coterie::kv {
namespace {

// So many records are stepped over before a seek is cheaper.
constexpr int kStepsBeforeSeek = 6;
// The purged versions of a key that was put so often may be a long run of the Engine's tombstones.
constexpr std::int64_t kVersionsBeforeSeek = 64;

std::unexpected<Error> Corrupt(std::string_view record) {
  return Fail(ErrorCode::kCorruptState, "kv record " + Hex(record));
}

/// Seeks to the first record from `position` on that is in no known dead range. False: there is
/// none before `end`.
bool SeekPastDead(Cursor& cursor, DeadRangeScan& dead, std::string_view position,
                  std::string_view end) {
  std::string skipped;
  if (dead.Reached(position)) position = skipped = dead.Skip(position);
  if (position >= end) return false;
  cursor.Seek(position);
  return true;
}

/// The least key that has records from `bound` on; "" for either end of the key space.
std::string FirstKeyFrom(std::string_view bound) {
  std::string key = layout::KeyOfBound(bound);
  if (!key.empty() && bound == layout::AfterVersions(layout::KeyPrefix(key))) key.push_back('\0');
  return key;
}

}  // namespace

History::History(StoreState& state, Pending* pending)
    : state_(state), engine_(*state.engine), cache_(state.cache), pending_(pending) {}

void History::ShowClientView(bool on) { client_view_ = on && state_.redis_model(); }

Cursor History::NewCursor(const std::string& begin, const std::string& end,
                          std::optional<Revision> revision) const {
  return {IterateVersions(state_, begin, end, revision), pending_, end};
}

Cursor& History::KeysCursor() {
  if (!keys_) {
    keys_ = std::make_unique<Cursor>(NewCursor(layout::SpaceBegin(layout::kKeys),
                                               layout::SpaceEnd(layout::kKeys), std::nullopt));
  }
  return *keys_;
}

Result<Head> History::Newest(std::string_view key) {
  if (const KeyCache::Row* known = cache_.Find(key)) return known->head;
  if (cache_.has_all()) return Head{};
  // What the pending batch changed is in the cache until it is written.
  COT_ASSIGN(const auto found, engine_.FirstVersion(layout::KeyPrefix(key)));
  if (!found) {
    cache_.Follow(key, Head{}, {});  // who asks for what is not there often asks again
    return Head{};
  }
  const auto record = layout::ParseKeyRecord(found->key);
  if (!record) return Corrupt(found->key);
  const auto parsed = layout::ParseVersion(record->revision, found->value);
  if (!parsed) return Corrupt(found->key);
  cache_.Set(key, parsed->head, parsed->value);
  return parsed->head;
}

Result<Head> History::At(std::string_view key, Revision revision) {
  COT_TRY(CheckNotErased(state_, revision));
  if (state_.redis_model()) {
    COT_ASSIGN(const auto resident, FindVersion(state_, key, revision, /*with_value=*/false));
    if (resident) return *resident == nullptr ? Head() : (*resident)->head();
  } else {
    COT_ASSIGN(const Head newest, Newest(key));
    if (newest.mod <= revision) return newest;
  }
  return StoredAt(key, revision);
}

Result<Head> History::StoredAt(std::string_view key, Revision revision) {
  const std::string prefix = layout::KeyPrefix(key);
  Cursor cursor = NewCursor(prefix, layout::AfterVersions(prefix), revision);
  cursor.Seek(layout::KeyRecord(key, revision));
  COT_TRY(cursor.status());
  if (!cursor.Valid()) return Head{};
  const auto record = layout::ParseKeyRecord(cursor.key());
  const auto parsed =
      record ? layout::ParseVersion(record->revision, cursor.value()) : std::nullopt;
  if (!parsed) return Corrupt(cursor.key());
  return parsed->head;
}

Result<std::optional<History::Version>> History::VersionAt(std::string_view key,
                                                           Revision revision) {
  const ResidentRecord* const row = state_.redis_model() ? state_.table->Find(key) : nullptr;
  const ResidentVersion* const resident = row != nullptr ? row->At(revision) : nullptr;
  if (resident != nullptr && resident->mod() == revision && resident->has_value()) {
    return Version{.head = resident->head(), .value = std::string(resident->value())};
  }
  std::string record = layout::KeyRecord(key, revision);
  std::optional<std::string> bytes;
  const storage::Batch::Change* change = pending_ != nullptr ? pending_->Find(record) : nullptr;
  if (change != nullptr) {
    if (change->kind == storage::Batch::Kind::kPut) bytes = change->value;
  } else {
    COT_ASSIGN(bytes, engine_.Get(record));
  }
  if (!bytes && state_.forms.MayBeUnversioned(revision)) {
    record = UnversionedRecord(key);
    COT_ASSIGN(bytes, engine_.Get(record));
  }
  if (!bytes) return std::optional<Version>();
  const auto parsed = ParseStoredVersion(record, *bytes);
  if (!parsed) return Corrupt(record);
  const Head head = parsed->head;
  if (head.mod != revision) return std::optional<Version>();
  bytes->erase(0, bytes->size() - parsed->value.size());
  return Version{head, std::move(*bytes)};
}

Status History::ScanOne(std::string_view key, Revision revision, const Visit& visit) {
  COT_TRY(CheckNotErased(state_, revision));
  if (state_.redis_model()) {
    COT_ASSIGN(const auto resident, FindVersion(state_, key, revision, /*with_value=*/true));
    if (!resident) return ScanVersionsOf(key, revision, visit);
    const ResidentVersion* const version = *resident;
    if (version != nullptr && version->live()) visit({key, version->head(), version->value()});
    return Ok();
  }
  const KeyCache::Row* row = cache_.Find(key);
  COT_ASSIGN(const Head head, row != nullptr ? Result<Head>(row->head) : Newest(key));
  if (head.mod <= revision) {
    if (!head.live()) return Ok();
    if (row == nullptr) row = cache_.Find(key);
    if (row != nullptr && row->has_value()) {
      visit({key, head, row->value()});
      return Ok();
    }
    COT_ASSIGN(const auto version, VersionAt(key, head.mod));
    if (!version) return Corrupt(layout::KeyRecord(key, head.mod));
    cache_.Set(key, head, version->value);
    visit({key, head, version->value});
    return Ok();
  }
  return ScanVersionsOf(key, revision, visit);
}

Status History::ScanVersionsOf(std::string_view key, Revision revision, const Visit& visit) {
  const std::string prefix = layout::KeyPrefix(key);
  return ScanRecords(prefix, layout::AfterVersions(prefix), revision, visit);
}

Status History::Scan(std::string_view key, std::string_view range_end, Revision revision,
                     const Visit& visit) {
  if (range_end.empty() && !client_view_) return ScanOne(key, revision, visit);
  if (range_end.empty()) {
    return Translated(revision, visit,
                      [&](const Visit& translate) { return ScanOne(key, revision, translate); });
  }
  if (!client_view_ && state_.redis_model() && state_.table->AllLiveAt(revision)) {
    ScanLive(key, EndOfLive(range_end), revision, visit, nullptr);
    return Ok();
  }
  Stop never{.records_max = std::numeric_limits<std::size_t>::max(), .next = {}};
  return Scan(key, range_end, revision, visit, never);
}

Status History::Scan(std::string_view key, std::string_view range_end, Revision revision,
                     const Visit& visit, Stop& stop) {
  const std::string begin = stop.next.empty() ? layout::KeyPrefix(key) : std::move(stop.next);
  const std::string end = layout::KeyRangeEnd(range_end);
  stop.next.clear();
  if (begin >= end) return Ok();
  return ScanView(begin, end, revision, visit, stop);
}

Status History::Translated(Revision revision, const Visit& visit,
                           const std::function<Status(const Visit&)>& scan) {
  COT_ASSIGN(ClientView view, ClientView::Open(state_, pending_, revision));
  Status read = Ok();
  COT_TRY(scan([&](const VersionView& version) {
    const auto value = view.ValueOf(version.key, version.value);
    if (!value) read = std::unexpected(value.error());
    return value && (!*value || visit({version.key, version.head, **value}));
  }));
  return read;
}

// The client view skips the reserved records with one seek, as they may be most of the store.
Status History::ScanView(const std::string& begin, const std::string& end, Revision revision,
                         const Visit& visit, Stop& stop) {
  if (!client_view_ || revision < state_.redis.since) {
    return ScanRecords(begin, end, revision, visit, &stop);
  }
  const auto hidden = redis::ordered::WithPrefix(std::string(redis::ordered::kReservedPrefix));
  const std::string front_end = std::min(end, layout::KeyPrefix(hidden.begin));
  const std::string back_begin = std::max(begin, layout::KeyPrefix(hidden.end));
  return Translated(revision, visit, [&](const Visit& translate) -> Status {
    const std::uint64_t before = scanned_;
    if (begin < front_end) {
      COT_TRY(ScanRecords(begin, front_end, revision, translate, &stop));
    }
    if (!stop.next.empty() || back_begin >= end) return Ok();
    const bool visited = scanned_ != before;
    Status read = ScanRecords(back_begin, end, revision, translate, &stop);
    if (!read && visited && stop.next.empty()) stop.next = back_begin;
    return read;
  });
}

Status History::ScanRecords(const std::string& begin, const std::string& end, Revision revision,
                            const Visit& visit, Stop* stop) {
  COT_ASSERT(revision >= 0);
  if (stop != nullptr) stop->next.clear();
  COT_TRY(CheckNotErased(state_, revision));
  const bool resident = state_.redis_model() && state_.table->CompleteAt(revision);
  if (resident && state_.table->AllLiveAt(revision)) {
    ScanLive(FirstKeyFrom(begin), FirstKeyFrom(end), revision, visit, stop);
    return Ok();
  }
  if (pending_ != nullptr && !resident)
    return ScanCursor(KeysCursor(), begin, end, revision, visit, stop);
  Cursor cursor = NewCursor(begin, end, revision);
  return ScanCursor(cursor, begin, end, revision, visit, stop);
}

void History::ScanLive(std::string_view begin, std::string_view end, Revision revision,
                       const Visit& visit, Stop* stop) {
  VisitLive(*state_.table, begin, end, [&](const ResidentRecord& record) {
    ++scanned_;
    if (stop != nullptr && stop->records_max-- == 0) {
      stop->next = layout::KeyPrefix(record.key());
      return false;
    }
    const ResidentVersion* const version = record.At(revision);
    if (version == nullptr || !version->live()) return true;
    state_.resident_memory().Touch(record.key().size() + version->value().size());
    if (visit({record.key(), version->head(), version->value()})) return true;
    if (stop != nullptr) stop->next = layout::AfterVersions(layout::KeyPrefix(record.key()));
    return false;
  });
}

// One forward scan. Of each key's records, newest first: those after `revision` are stepped over,
// the next one counts, the rest is stepped over; a long run is left with a seek. So are the ranges
// known to hold only deleted keys.
Status History::ScanCursor(Cursor& cursor, const std::string& begin, const std::string& end,
                           Revision revision, const Visit& visit, Stop* stop) {
  std::string done;     // the prefix of the key already decided
  std::string scratch;  // an unescaped key
  int steps = 0;
  DeadRangeScan dead(DeadRangesAt(state_, revision), begin, end, revision);
  bool more = SeekPastDead(cursor, dead, begin, end);
  while (more && cursor.Valid() && cursor.key() < end) {
    if (dead.Reached(cursor.key())) {
      more = SeekPastDead(cursor, dead, cursor.key(), end);
      continue;
    }
    const auto record = layout::ParseKeyRecord(cursor.key());
    if (!record) return Corrupt(cursor.key());
    ++scanned_;
    if (stop != nullptr && stop->records_max-- == 0) {
      stop->next = record->prefix == done ? layout::AfterVersions(done) : cursor.key();
      dead.EndRun(record->prefix);
      return Ok();
    }
    if (record->prefix == done) {
      if (++steps <= kStepsBeforeSeek) {
        cursor.Next();
      } else {
        cursor.Seek(layout::AfterVersions(done));
      }
      continue;
    }
    if (record->revision > revision) {
      dead.PassLive(record->prefix);
      if (++steps <= kStepsBeforeSeek) {
        cursor.Next();
        continue;
      }
      std::string target(record->prefix);
      PutBigEndian64(target, ~static_cast<std::uint64_t>(revision));
      cursor.Seek(target);
      steps = 0;
      continue;
    }
    const auto parsed = layout::ParseVersion(record->revision, cursor.value());
    const auto user_key = layout::UserKey(record->prefix, scratch);
    if (!parsed || !user_key) return Corrupt(cursor.key());
    const bool live = parsed->head.live();
    live ? dead.PassLive(record->prefix) : dead.PassDead();
    if (live && !visit({*user_key, parsed->head, parsed->value})) {
      if (stop != nullptr) stop->next = layout::AfterVersions(record->prefix);
      return Ok();
    }
    done = record->prefix;
    steps = 0;
    // Next would make the Engine step over its own tombstones of purged records.
    if (live && dead.Reached(dead.after_live())) {
      more = SeekPastDead(cursor, dead, dead.after_live(), end);
    } else if (live && parsed->head.version > kVersionsBeforeSeek) {
      cursor.Seek(layout::AfterVersions(done));
    } else {
      cursor.Next();
    }
  }
  if (Status read = cursor.status(); !read) {
    if (stop != nullptr && !done.empty()) stop->next = layout::AfterVersions(done);
    return read;
  }
  dead.End();
  return Ok();
}

Status History::ScanSome(const std::string& begin, const std::string& end, Revision revision,
                         const Visit& visit, Stop& stop) {
  COT_ASSERT(pending_ == nullptr);
  if (begin >= end) return Ok();
  const bool missed_before = storage::CacheMissed();
  Status scanned = ScanView(begin, end, revision, visit, stop);
  // Keys that were visited must not be visited again: the step ends at a cache miss. So a step that
  // fails for a miss has visited nothing, and can be repeated.
  if (scanned || stop.next.empty() || missed_before || !storage::CacheMissed()) return scanned;
  storage::ReadAttempts::Current()->ForgiveMiss();
  return Ok();
}

std::string AttachmentsEnd(std::int64_t lease) {
  // -1 is the id with the greatest bit pattern.
  if (lease == -1) return layout::SpaceEnd(layout::kAttachments);
  return layout::AttachmentPrefix(static_cast<std::int64_t>(static_cast<std::uint64_t>(lease) + 1));
}

Status History::ScanAttachments(std::int64_t lease, std::string_view from,
                                const std::function<bool(std::string_view)>& visit) {
  const std::string prefix = layout::AttachmentPrefix(lease);
  Cursor cursor(engine_.Iterate(prefix, AttachmentsEnd(lease)), pending_, AttachmentsEnd(lease));
  for (cursor.Seek(layout::AttachmentRecord(lease, from)); cursor.Valid(); cursor.Next()) {
    if (!visit(cursor.key().substr(prefix.size()))) break;
  }
  return cursor.status();
}

}  // namespace coterie::kv

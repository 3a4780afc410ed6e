#include "model/kv/writer.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "model/kv/event_reader.h"
#include "model/redis/keys/setting_prefix.h"

namespace coterie::kv {

Head Writer::BeginPut(std::string_view key, std::string_view value, const Head& old,
                      std::int64_t lease) {
  if (!old.live()) state_.dead.Revive(key);
  ++state_.applied_puts;
  return {.mod = next(),
          .create = old.live() ? old.create : next(),
          .version = old.version + 1,
          .lease = lease,
          .value_bytes = value.size()};
}

void Writer::Put(ResidentRecord& record, std::string_view value, const Head& old) {
  const Head head = BeginPut(record.key(), value, old, 0);
  Record(record.key(), old, head, value);
  StoreResident(record, old, head, value);
}

void Writer::Delete(ResidentRecord& record, const Head& old) {
  if (!old.live()) {
    DeleteAbsent(record.key());
    return state_.table->Release(record);
  }
  NoteDeletion(record.key());
  Record(record.key(), old, Head{.mod = next()}, {});
  StoreResident(record, old, Head{.mod = next()}, {});
}

void Writer::DeleteAbsent(std::string_view key) {
  NoteDeletion(key);
  state_.hub.Wake(key);  // a blocked Redis client may have missed an element
}

void Writer::Put(std::string_view key, std::string_view value, const Head& old,
                 std::int64_t lease) {
  if (state_.redis_model()) return Put(state_.table->FindOrAdd(key), value, old);
  const Head head = BeginPut(key, value, old, lease);
  const std::int64_t old_lease = old.live() ? old.lease : 0;
  if (old_lease != lease) {
    if (old_lease != 0) pending_.Delete(layout::AttachmentRecord(old_lease, key));
    if (lease != 0) pending_.Put(layout::AttachmentRecord(lease, key), std::string());
  }
  StoreVersion(key, head, value);
  Record(key, old, head, value);
}

void Writer::Delete(std::string_view key, const Head& old) {
  COT_ASSERT(old.live());
  if (state_.redis_model()) return Delete(state_.table->FindOrAdd(key), old);
  if (old.lease != 0) pending_.Delete(layout::AttachmentRecord(old.lease, key));
  StoreVersion(key, Head{.mod = next()}, {});
  Record(key, old, Head{.mod = next()}, {});
}

void Writer::ForceRevision() {
  if (changes_ > 0) return;
  changes_ = 1;
  forced_revision_ = true;
}

// Elements, scores and deadlines are most of what is deleted, and WATCH does not ask for them.
void Writer::NoteDeletion(std::string_view key) {
  if (!state_.redis_model()) return;
  const char section = SectionOf(key);
  if (section != 'e' && section != 's' && section != 'd') state_.deletions.Note(key, next());
}

void Writer::StoreVersion(std::string_view key, const Head& head, std::string_view value) {
  pending_.Put(layout::KeyRecord(key, head.mod), layout::EncodeVersion(head, value));
  client_here_ ? state_.cache.Set(key, head, value) : state_.cache.Follow(key, head, value);
}

void Writer::StoreResident(ResidentRecord& record, const Head& old, const Head& head,
                           std::string_view value) {
  const std::string_view key = record.key();
  const auto bytes_of = [key](const Head& version) {
    return version.live() ? static_cast<std::int64_t>(key.size() + version.value_bytes) : 0;
  };
  state_.redis.unfinished.Add(key, {.records = (head.live() ? 1 : 0) - (old.live() ? 1 : 0),
                                    .bytes = bytes_of(head) - bytes_of(old)});
  if (write_back_) {
    return state_.table->Change(record, old, head, value, StorePins(state_, /*current=*/!absorbs_));
  }
  versions_.Write(key, head, value, old.live() ? old.mod : 0);
  state_.table->ChangeStored(record, head, value);
}

void Writer::Record(std::string_view key, const Head& old, const Head& head,
                    std::string_view value) {
  COT_ASSERT(old.mod < head.mod);
  const Revision prev_mod = old.live() ? old.mod : 0;
  if (state_.keeps_history() && events_together_) {
    event_.clear();
    layout::AppendEvent(event_, head.live(), head.mod, prev_mod, key);
    PutLengthPrefixed(events_of_revision_, event_);
  } else if (state_.keeps_history()) {
    pending_.Put(layout::EventRecord(head.mod, changes_),
                 layout::EncodeEvent(head.live(), head.mod, prev_mod, key));
  }
  ++changes_;
  ++changed_;
  if (key.starts_with(redis::ordered::kSettingPrefix)) state_.settings_revision = head.mod;
  const std::size_t bytes = key.size() + value.size();
  state_.written_bytes += bytes;
  if (head.live())
    state_.recent_put_bytes += bytes - (state_.recent_put_bytes / StoreState::kRecentPuts);
  if (!state_.hub.recording() || resumed_at_) return;
  events_.push_back({.revision = head.mod,
                     .put = head.live(),
                     .prev_mod = prev_mod,
                     .head = head,
                     .key = std::string(key),
                     .value = std::string(value)});
}

void Writer::GrantLease(std::int64_t id, std::int64_t ttl_seconds, LogIndex index) {
  const layout::Lease lease{ttl_seconds, index};
  pending_.Put(layout::LeaseRecord(id), layout::EncodeLease(lease));
  state_.leases.Grant(id, lease);
}

void Writer::RevokeLease(std::int64_t id) {
  pending_.Delete(layout::LeaseRecord(id));
  state_.leases.Revoke(id);
}

void Writer::DetachAll(std::int64_t id) {
  pending_.DeleteRange(layout::AttachmentPrefix(id), AttachmentsEnd(id));
  ends_batch_ = true;
}

void Writer::Import(std::string_view key, const Head& head, std::string_view value) {
  COT_ASSERT(head.live() && (state_.import.id != 0 || state_.redis_model()));
  if (state_.redis_model()) {
    const auto bytes = static_cast<std::int64_t>(key.size() + value.size());
    state_.redis.unfinished.Add(key, {.records = 1, .bytes = bytes});
  }
  state_.dead.Revive(key);
  if (head.lease != 0) pending_.Put(layout::AttachmentRecord(head.lease, key), std::string());
  pending_.Put(layout::KeyRecord(key, head.mod), layout::EncodeVersion(head, value));
}

void Writer::EraseAll(Revision revision) {
  for (const char space : {layout::kAttachments, layout::kEvents, layout::kKeys, layout::kLeases})
    pending_.DeleteRange(layout::SpaceBegin(space), layout::SpaceEnd(space));
  RestartHistory(revision);
  ends_batch_ = true;
  ends_reads_ = true;
}

void Writer::RestartHistory(Revision revision) {
  COT_ASSERT(changes_ == 0);
  resumed_at_ = state_.meta.revision;
  state_.meta.revision = std::max(state_.meta.revision, revision);
  state_.meta.compacted = state_.settings_revision = state_.meta.revision;
  state_.cache.Clear();
  ReplaceTable(state_, state_.meta.revision, /*none_stored=*/false);
  state_.pages.Clear();
  state_.dead.Clear();
}

void Writer::EndImport(Revision revision, LogIndex index) {
  ends_reads_ = state_.meta.revision > 1;  // it began with EraseAll
  RestartHistory(revision);
  state_.redis.totals.Add(std::exchange(state_.redis.unfinished, {}));
  std::vector<std::int64_t> leases;
  for (const auto& [id, lease] : state_.leases.all()) leases.push_back(id);
  for (const std::int64_t id : leases) state_.leases.Renew(id, index);
}

void Writer::NoteImport() {
  pending_.Put(layout::ImportRecord(), EncodeImportState(state_.import));
  ends_batch_ = true;
}

void Writer::EndCommand() {
  if (!events_of_revision_.empty()) {
    pending_.Put(layout::EventRecord(next(), kTogether), std::exchange(events_of_revision_, {}));
  }
  if (std::exchange(changes_, 0) == 0) return;
  ++state_.meta.revision;
  if (state_.redis_model()) state_.redis.totals.Add(std::exchange(state_.redis.unfinished, {}));
  if (!state_.keeps_history()) state_.meta.compacted = state_.meta.revision;
}

std::uint32_t Writer::Pause() {
  COT_ASSERT(!events_together_);
  std::erase_if(events_, [this](const RecentEvent& event) { return event.revision == next(); });
  return std::exchange(changes_, 0);
}

void Writer::Resume(std::uint32_t changes) {
  COT_ASSERT(changes_ == 0 && changed_ == 0);
  changes_ = changes;
  resumed_at_ = state_.meta.revision;
}

Status Writer::Commit(LogIndex index, Term term) {
  COT_ASSERT(changes_ == 0);
  COT_ASSERT(index >= state_.meta.index);
  state_.meta.index = index;
  state_.meta.term = term;
  versions_.EndList();
  if (!write_back_) {
    pending_.Put(layout::MetaRecord(), layout::EncodeMeta(state_.meta));
    if (state_.redis_model()) {
      pending_.Put(std::string(kRedisMetaRecord), EncodeRedisMeta(state_.redis));
    }
  }
  if (!pending_.empty()) COT_TRY(state_.engine->Write(pending_.Take()));
  if (!write_back_) state_.checkpointed = state_.meta;
  if (cleared_) COT_TRY(CheckpointCleared(state_));
  // Readers notice the load, as they do after a snapshot from another replica.
  if (ends_reads_) COT_TRY(state_.leases.Load(*state_.engine));
  state_.redis_model() ? TrimTable(state_) : state_.cache.Trim();
  if (resumed_at_ && *resumed_at_ < state_.meta.revision) {
    state_.hub.OnLoad(*resumed_at_, state_.meta.revision);
  } else if (!events_.empty()) {
    state_.hub.Publish(std::move(events_), state_.meta.revision);
  }
  if (forced_revision_) state_.hub.WakeAll();  // some watch only to learn of any revision
  return Ok();
}

}  // namespace coterie::kv

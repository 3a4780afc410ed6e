#include "model/kv/writer.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "model/kv/event_reader.h"

namespace coterie::kv {

void Writer::Put(std::string_view key, std::string_view value, const Head& old,
                 std::int64_t lease) {
  const Head head{.mod = next(),
                  .create = old.live() ? old.create : next(),
                  .version = old.version + 1,
                  .lease = lease};
  if (!old.live()) state_.dead.Revive(key);
  const std::int64_t old_lease = old.live() ? old.lease : 0;
  if (old_lease != lease) {
    if (old_lease != 0) pending_.Delete(layout::AttachmentRecord(old_lease, key));
    if (lease != 0) pending_.Put(layout::AttachmentRecord(lease, key), std::string());
  }
  pending_.Put(layout::KeyRecord(key, head.mod), layout::EncodeVersion(head, value));
  Record(key, old, head, value);
}

void Writer::Delete(std::string_view key, const Head& old) {
  COT_ASSERT(old.live());
  if (old.lease != 0) pending_.Delete(layout::AttachmentRecord(old.lease, key));
  pending_.Put(layout::KeyRecord(key, next()), layout::EncodeTombstone());
  Record(key, old, Head{.mod = next()}, {});
}

void Writer::Record(std::string_view key, const Head& old, const Head& head,
                    std::string_view value) {
  COT_ASSERT(old.mod < head.mod);
  const Revision prev_mod = old.live() ? old.mod : 0;
  if (events_together_) {
    event_.clear();
    layout::AppendEvent(event_, head.live(), head.mod, prev_mod, key);
    PutLengthPrefixed(events_of_revision_, event_);
  } else {
    pending_.Put(layout::EventRecord(head.mod, changes_),
                 layout::EncodeEvent(head.live(), head.mod, prev_mod, key));
  }
  ++changes_;
  ++changed_;
  const std::size_t bytes = key.size() + value.size();
  state_.written_bytes += bytes;
  if (head.live())
    state_.recent_put_bytes += bytes - (state_.recent_put_bytes / StoreState::kRecentPuts);
  if (client_here_) {
    state_.cache.Set(key, head, value);
  } else {
    state_.cache.Follow(key, head, value);
  }
  if (!state_.hub.watched() || resumed_at_) return;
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
  COT_ASSERT(head.live() && head.mod > state_.meta.revision);
  state_.dead.Revive(key);
  if (head.lease != 0) pending_.Put(layout::AttachmentRecord(head.lease, key), std::string());
  pending_.Put(layout::KeyRecord(key, head.mod), layout::EncodeVersion(head, value));
}

void Writer::EndImport(Revision revision, LogIndex index) {
  COT_ASSERT(changes_ == 0);
  resumed_at_ = state_.meta.revision;
  state_.meta.revision = std::max(state_.meta.revision, revision);
  state_.meta.compacted = state_.meta.revision;
  state_.cache.Clear();
  state_.pages.Clear();
  state_.dead.Clear();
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
  if (changes_ > 0) ++state_.meta.revision;
  changes_ = 0;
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
  pending_.Put(layout::MetaRecord(), layout::EncodeMeta(state_.meta));
  COT_TRY(state_.engine->Write(pending_.Take()));
  state_.cache.Trim();
  if (resumed_at_ && *resumed_at_ < state_.meta.revision) {
    state_.hub.OnLoad(*resumed_at_, state_.meta.revision);
  } else if (!events_.empty()) {
    state_.hub.Publish(std::move(events_), state_.meta.revision);
  }
  return Ok();
}

}  // namespace coterie::kv

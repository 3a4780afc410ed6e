// What there is of a stream, and how that goes.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/prefix_end.h"
#include "model/events/applier.h"
#include "model/events/chain.h"
#include "model/events/layout.h"
#include "model/events/mutants.h"

namespace coterie::events {

namespace {
constexpr int kPrefixesMax = 100;
}

Result<Applier::Kept*> Applier::StreamOf(const std::string& name) {
  const auto found = streams_.find(name);
  if (found != streams_.end()) return &found->second;
  COT_ASSIGN(auto record, rows_.Read<StreamRecord>(layout::NameKey(layout::kStreams, name)));
  Kept& kept = streams_[name];
  if (record) kept.record = std::move(*record);
  return &kept;
}

/// From now on it is written down.
void Applier::GiveSlot(Kept& stream) {
  stream.changed = true;
  if (stream.record.slot() != 0) return;
  shard_.set_slots(shard_.slots() + 1);
  stream.record.set_slot(shard_.slots());
}

void Applier::Bound(const std::string& name, Kept& stream) {
  StreamRecord& record = stream.record;
  const std::uint64_t next = record.next();
  const std::uint64_t count = record.limits().max_count();
  std::uint64_t first = std::max(record.first(), std::min(record.limits().truncate_before(), next));
  if (count > 0) first = std::max(first, next - std::min(next, count));
  if (record.deleted()) first = next;
  if (first == record.first()) return;
  stream.changed = true;
  record.set_first(first);
  rows_.Put(layout::NameKey(layout::kTrimmed, name), "");
}

Result<Reply> Applier::Run(const Trim& trim) {
  COT_ASSIGN(Kept* const stream, StreamOf(trim.stream()));
  StreamRecord& record = stream->record;
  Reply reply;
  if (record.slot() == 0) return reply;
  record.set_first(std::max(record.first(), std::min(trim.before(), record.next())));
  const std::uint64_t end = std::min(record.first(), record.removed() + kRemovedMax);
  for (std::uint64_t number = record.removed(); number < end; ++number) {
    COT_TRY(Remove(record.slot(), number));
  }
  record.set_removed(std::max(record.removed(), end));
  stream->changed = true;
  std::string trimmed = layout::NameKey(layout::kTrimmed, trim.stream());
  reply.set_more(record.removed() < record.first());
  if (reply.more()) {
    rows_.Put(std::move(trimmed), "");
  } else {
    rows_.Delete(std::move(trimmed));
  }
  return reply;
}

/// Only where no stream has begun: whoever shreds one is to be rid of all that it ever had.
Result<Reply> Applier::Run(const Encrypt& encrypt) {
  const auto& known = shard_.encryption().prefixes();
  const auto covers = [&](const std::string& one) { return encrypt.prefix().starts_with(one); };
  if (std::ranges::any_of(known, covers)) return Reply();
  if (known.size() == kPrefixesMax) {
    return Refused(ErrorCode::kTooLarge, fmt::format("{} prefixes are encrypted.", kPrefixesMax));
  }
  const std::string prefix = layout::NameKey(layout::kStreams, encrypt.prefix());
  const auto at = engine_.Iterate(prefix, PrefixEnd(prefix));
  at->SeekToFirst();
  COT_TRY(at->status());
  if (at->Valid()) {
    return Refused(ErrorCode::kInvalidArgument,
                   fmt::format("'{}' is there already: streams are encrypted before they begin.",
                               at->key().substr(1)));
  }
  Encryption& encryption = *shard_.mutable_encryption();
  if (encryption.salt().empty()) encryption.set_salt(encrypt.salt());
  encryption.add_prefixes(encrypt.prefix());
  shard_.set_slots(shard_.slots() + 1);  // it is empty no more, to backups
  return Reply();
}

/// What stays of an event is its place in the order, and its part of the chain.
Status Applier::Remove(std::uint64_t slot, std::uint64_t number) {
  std::string place = layout::PlaceKey(slot, number);
  COT_ASSIGN(const auto position, engine_.Get(place));
  if (!position) return Ok();
  std::string key = layout::EventKey(layout::NumberIn(*position));
  COT_ASSIGN(auto record, rows_.Read<EventRecord>(key));
  Event event;
  if (!record || !event.ParseFromString(record->event())) {
    return Fail(ErrorCode::kCorruptState, "events: a place without its event");
  }
  rows_.Delete(std::move(place));
  ++removed_events_;
  // An id may have been used again, and is the later event's then.
  std::string id = layout::IdKey(slot, event.id());
  COT_ASSIGN(const auto owner, rows_.Get(id));
  if (owner && layout::NumberIn(*owner) == number) rows_.Delete(std::move(id));
  for (int i = 0; i + 1 < record->places_size(); i += 2) {
    rows_.Delete(layout::PlaceKey(record->places(i), record->places(i + 1)));
  }
  record->set_digest(DigestOf(record->event()));
  record->clear_event();
  record->clear_places();
  rows_.Put(std::move(key), record->SerializeAsString());
  return Ok();
}

}  // namespace coterie::events

// What there is of a stream, and how that goes.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/prefix_end.h"
#include "model/events/applier.h"
#include "model/events/chain.h"
#include "model/events/finder.h"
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
  Finder finder(engine_);
  for (std::uint64_t number = record.removed(); number < end;) {
    COT_ASSIGN(const auto run, finder.PlacesFrom(record.slot(), number));
    const std::size_t count = std::min<std::size_t>(run.size(), end - number);
    if (count > 0) COT_TRY(Remove(record.slot(), run, count));
    number += std::max<std::size_t>(count, 1);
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

// A stream loses its oldest events first, and a run has events of one stream. So each `r` record of
// the run, in an index too, loses its first entries.
Status Applier::Remove(std::uint64_t slot, std::span<const Place> run, std::size_t count) {
  LastRemoved removed;
  for (std::size_t i = 0; i < count; ++i) {
    if (i > 0 && run[i].pack == run[i - 1].pack) continue;
    COT_TRY(RemoveFromPack(slot, run[i], run[count - 1].position, removed));
  }
  Finder finder(engine_);
  for (const auto& [owner, number] : removed) {
    std::span<const Place> rest;
    if (count < run.size()) {
      COT_ASSIGN(rest, finder.PlacesFrom(owner, number));
      if (rest.empty()) return Fail(ErrorCode::kCorruptState, "events: an event without its place");
      rest = rest.subspan(1);
    }
    std::string key = layout::PlaceKey(owner, number + rest.size());
    if (rest.empty() || COT_EVENTS_MUTANT(kDropWholeRun)) {
      rows_.Delete(std::move(key));
    } else {
      rows_.Put(std::move(key), EncodePlaces(rest));
    }
  }
  return Ok();
}

/// Rewrites the pack of `first` without the events from there to the position `last`.
Status Applier::RemoveFromPack(std::uint64_t slot, Place first, std::uint64_t last,
                               LastRemoved& removed) {
  std::string key = layout::EventKey(first.pack);
  COT_ASSIGN(const auto value, rows_.Get(key));
  if (!value) return Fail(ErrorCode::kCorruptState, "events: a place without its event");
  std::vector<std::string_view> records;
  COT_TRY(DecodePack(first.pack, *value, records));
  if (COT_EVENTS_MUTANT(kRemoveWholePack)) last = first.pack;
  PackBuilder pack;
  EventRecord record;
  std::uint64_t position = first.pack - records.size();
  for (const std::string_view bytes : records) {
    ++position;
    if (!record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      return Fail(ErrorCode::kCorruptState, "events: event");
    }
    if (position >= first.position && position <= last) COT_TRY(RemoveEvent(slot, record, removed));
    pack.Add(record);
  }
  rows_.Put(std::move(key), pack.Take());
  return Ok();
}

/// What stays of an event is its place in the order, and its part of the chain.
Status Applier::RemoveEvent(std::uint64_t slot, EventRecord& record, LastRemoved& removed) {
  Event event;
  if (record.event().empty() || !event.ParseFromString(record.event())) {
    return Fail(ErrorCode::kCorruptState, "events: a place without its event");
  }
  ++removed_events_;
  // An id may have been used again, and is the later event's then.
  COT_ASSIGN(const auto owner, ids_.Find(slot, event.id()));
  if (owner == event.revision()) ids_.Set(slot, event.id(), std::nullopt);
  removed[slot] = event.revision();
  for (int i = 0; i + 1 < record.places_size(); i += 2)
    removed[record.places(i)] = record.places(i + 1);
  record.set_digest(DigestOf(record.event()));
  record.clear_event();
  record.clear_places();
  return Ok();
}

}  // namespace coterie::events

// Events forward and backward, of one stream or of all; by time; and whether they are what they
// were.
#include <algorithm>

#include "model/events/chain.h"
#include "model/events/finder.h"
#include "model/events/layout.h"
#include "model/events/mutants.h"
#include "model/events/store.h"

namespace coterie::events {

namespace {

std::unexpected<Error> Corrupt(const char* what) { return Fail(ErrorCode::kCorruptState, what); }

template <class Message>
bool Parse(std::string_view bytes, Message& out) {
  return out.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

/// What one answer may have.
class Page {
 public:
  Page(const Read& read, Reply& reply)
      : count_(std::clamp(read.count(), 1u, kReadMax)), reply_(reply) {}
  bool IsFull() const {
    return looked_ == kReadMax || reply_.found_size() == static_cast<int>(count_) ||
           bytes_ >= kReadBytesMax;
  }
  void Look() { ++looked_; }
  void Add(Event event, std::uint64_t number) {
    bytes_ += event.data().size() + event.metadata().size();
    Found& found = *reply_.add_found();
    *found.mutable_event() = std::move(event);
    found.set_number(number);
  }

 private:
  const std::uint32_t count_;
  Reply& reply_;
  std::uint32_t looked_ = 0;
  std::size_t bytes_ = 0;
};

/// The `e` records, for Walk.
struct AllEvents {
  using Entry = std::string_view;
  static constexpr auto kDecode = DecodePack;
  static std::string KeyOf(std::uint64_t position) { return layout::EventKey(position); }
  std::uint64_t next;  ///< behind the last entry
};

/// The `r` records of a stream or an index, for Walk.
struct StreamPlaces {
  using Entry = Place;
  static constexpr auto kDecode = DecodePlaces;
  std::string KeyOf(std::uint64_t number) const { return layout::PlaceKey(slot, number); }
  std::uint64_t slot;
  std::uint64_t next;
};

/// Runs over the entries [begin, end) one way or the other, as long as there is room in the page;
/// says where to go on.
template <class Records, class Take>
Status Walk(const storage::Engine& engine, const Records& records, std::uint64_t begin,
            std::uint64_t end, bool backward, Page& page, Reply& reply, const Take& take) {
  if (begin >= end) return Ok();
  // The record with the last entry may have a later key.
  const std::uint64_t bound =
      COT_EVENTS_MUTANT(kEndAtKey) ? end : std::min(end - 1 + kRunMax, records.next);
  const auto at = engine.Iterate(records.KeyOf(begin), records.KeyOf(bound));
  if (!backward) {
    at->SeekToFirst();
  } else if (bound == end) {
    at->SeekToLast();
  } else {
    at->Seek(records.KeyOf(end - 1));
    COT_TRY(at->status());
    if (!at->Valid()) at->SeekToLast();
  }
  std::vector<typename Records::Entry> entries;
  for (; at->Valid(); backward ? at->Prev() : at->Next()) {
    const std::uint64_t last = layout::NumberIn(at->key());
    COT_TRY(Records::kDecode(last, at->value(), entries));
    const std::uint64_t first = last + 1 - entries.size();
    const std::uint64_t low = std::max(first, begin);
    const std::uint64_t high = std::min(last + 1, end);
    for (std::uint64_t i = 0; low + i < high; ++i) {
      if (page.IsFull()) {
        reply.set_more(true);
        return Ok();
      }
      const std::uint64_t number = backward ? high - 1 - i : low + i;
      page.Look();
      COT_TRY(take(number, entries[number - first]));
      reply.set_next(backward ? number - std::min<std::uint64_t>(number, 1) : number + 1);
    }
    if (backward ? low == begin : high == end) break;
  }
  return at->status();
}

}  // namespace

Result<Reply> Store::ReadAll(const events::Read& read) const {
  COT_ASSIGN(const Matcher matcher, Matcher::Of(read.filter()));
  Reply reply;
  Page page(read, reply);
  const std::uint64_t last =
      read.upto() == 0 ? shard_.last() : std::min(read.upto(), shard_.last());
  const std::uint64_t from =
      read.backward() ? std::min(read.from(), last) : std::max<std::uint64_t>(read.from(), 1);
  const std::uint64_t begin = read.backward() ? 1 : from;
  const std::uint64_t end = std::max(begin, (read.backward() ? from : last) + 1);
  reply.set_next(from);
  EventRecord record;
  COT_TRY(Walk(*engine_, AllEvents{shard_.last() + 1}, begin, end, read.backward(), page, reply,
               [&](std::uint64_t position, std::string_view value) -> Status {
                 Event event;
                 if (!Parse(value, record) || !Parse(record.event(), event)) {
                   return Corrupt("events: event");
                 }
                 const bool there = !record.event().empty();
                 if (there && matcher.Takes(event)) page.Add(std::move(event), position);
                 return Ok();
               }));
  return reply;
}

Result<Reply> Store::ReadStream(const events::Read& read) const {
  COT_ASSIGN(const StreamRecord stream, StreamOf(read.stream()));
  Reply reply;
  if (stream.slot() == 0) return reply;
  StreamState& state = *reply.mutable_state();
  state.set_name(read.stream());
  state.set_first(stream.first());
  state.set_next(stream.next());
  state.set_deleted(stream.deleted());
  state.set_tombstone(stream.tombstone());
  *state.mutable_limits() = stream.limits();
  if (stream.tombstone()) return reply;
  Page page(read, reply);
  const std::uint64_t first = COT_EVENTS_MUTANT(kKeepRemoved) ? stream.removed() : stream.first();
  std::uint64_t end = stream.next();
  if (read.upto() != 0) {
    COT_ASSIGN(end, LastNumberUpto(stream, read.upto()));
  }
  std::uint64_t begin = first;
  if (read.backward()) {
    end = std::min(end, std::min(read.from(), end) + 1);
  } else {
    begin = std::max(first, read.from());
  }
  if (read.from_snapshot()) {
    COT_ASSIGN(const auto bytes, engine_->Get(layout::NameKey(layout::kSnapshots, read.stream())));
    if (bytes && !Parse(*bytes, *reply.mutable_snapshot())) return Corrupt("events: snapshot");
    if (bytes) begin = std::max(begin, reply.snapshot().revision() + 1);
  }
  reply.set_next(read.backward() ? read.from() : begin);
  Finder finder(*engine_);
  const StreamPlaces places{stream.slot(), stream.next()};
  COT_TRY(Walk(*engine_, places, begin, end, read.backward(), page, reply,
               [&](std::uint64_t number, Place place) -> Status {
                 COT_ASSIGN(auto event, finder.EventAt(place));
                 if (event) page.Add(std::move(*event), number);
                 return Ok();
               }));
  return reply;
}

Result<Reply> Store::LastOfEach(const ReadLast& read) const {
  Reply reply;
  Finder finder(*engine_);
  for (int i = 0; i < read.streams_size(); ++i) {
    COT_ASSIGN(const StreamRecord stream, StreamOf(read.streams(i)));
    StreamState& state = *reply.add_streams();
    state.set_next(stream.next());
    state.set_tombstone(stream.tombstone());
    if (stream.first() == stream.next()) continue;
    COT_ASSIGN(const auto places, finder.PlacesFrom(stream.slot(), stream.next() - 1));
    if (places.empty()) continue;  // of an index
    COT_ASSIGN(auto event, finder.EventAt(places.front()));
    if (!event) continue;
    Found& found = *reply.add_found();
    *found.mutable_event() = std::move(*event);
    found.set_number(static_cast<std::uint64_t>(i));
  }
  return reply;
}

/// Of what a stream has, behind the last that was there when all ended at `position`.
Result<std::uint64_t> Store::LastNumberUpto(const StreamRecord& stream,
                                            std::uint64_t position) const {
  std::uint64_t low = stream.first();
  std::uint64_t high = stream.next();
  const auto at =
      engine_->Iterate(layout::PlaceKey(stream.slot(), low), layout::PlaceKey(stream.slot(), high));
  std::vector<Place> run;
  while (low < high) {
    const std::uint64_t middle = low + (high - low) / 2;
    at->Seek(layout::PlaceKey(stream.slot(), middle));
    COT_TRY(at->status());
    if (at->Valid()) COT_TRY(DecodePlaces(layout::NumberIn(at->key()), at->value(), run));
    if (!at->Valid() || run.front().position > position) {
      high = middle;
      continue;
    }
    const auto later = static_cast<std::uint64_t>(
        run.end() - std::ranges::upper_bound(run, position, {}, &Place::position));
    low = std::max(low, layout::NumberIn(at->key()) + 1 - later);
    if (later > 0) break;
  }
  return low;
}

/// Of the first event of that time or later, or of the one to come.
Result<std::uint64_t> Store::PositionAtTime(std::uint64_t at_ms) const {
  std::uint64_t low = 1;
  std::uint64_t high = shard_.last() + 1;
  Finder finder(*engine_);
  while (low < high) {
    const std::uint64_t middle = low + (high - low) / 2;
    COT_ASSIGN(const EventRecord* const record, finder.RecordAt({.position = middle}));
    if (record->at_ms() < at_ms) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

Result<Reply> Store::VerifyFrom(const Verify& verify) const {
  Reply reply;
  std::string chain = verify.chain();
  std::uint64_t done = verify.after();
  const auto at = engine_->Iterate(layout::EventKey(done + 1), layout::EventKey(shard_.last() + 1));
  at->SeekToFirst();
  const auto broken = [&done] {
    Reply found;
    found.set_broken(done + 1);
    return found;
  };
  std::vector<std::string_view> records;
  EventRecord record;
  for (std::uint32_t looked = 0; at->Valid() && looked < kReadMax;) {
    const std::uint64_t last = layout::NumberIn(at->key());
    const bool follows =
        DecodePack(last, at->value(), records) && last > done && last - done <= records.size();
    // Only the first record may begin earlier: a reader could be given entries that are skipped
    // here.
    if (!follows || (looked > 0 && last - done != records.size())) return broken();
    for (; done < last && looked < kReadMax; ++done, ++looked) {
      if (!Parse(records[records.size() - (last - done)], record)) return broken();
      chain = ChainOf(chain, record.event().empty() ? record.digest() : DigestOf(record.event()));
      if (chain != record.chain()) return broken();
    }
    if (done == last) at->Next();
  }
  COT_TRY(at->status());
  reply.set_more(at->Valid());
  const bool whole = done == shard_.last() && chain == shard_.chain();
  if (!reply.more() && !whole) reply.set_broken(done + 1);
  reply.set_next(done);
  reply.set_chain(std::move(chain));
  return reply;
}

}  // namespace coterie::events

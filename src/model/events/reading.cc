// Events forward and backward, of one stream or of all; by time; and whether they are what they
// were.
#include <algorithm>

#include "model/events/chain.h"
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

/// Runs over [begin, end) one way or the other, as long as there is room in the page; says where to
/// go on.
template <class Take>
Status Walk(storage::Iterator& at, bool backward, std::uint64_t from, Page& page, Reply& reply,
            const Take& take) {
  reply.set_next(from);
  backward ? at.SeekToLast() : at.SeekToFirst();
  for (; at.Valid() && !page.IsFull(); backward ? at.Prev() : at.Next()) {
    const std::uint64_t number = layout::NumberIn(at.key());
    page.Look();
    COT_TRY(take(number, at.value()));
    reply.set_next(backward ? number - std::min<std::uint64_t>(number, 1) : number + 1);
  }
  reply.set_more(at.Valid());
  return at.status();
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
  const auto at = engine_->Iterate(layout::EventKey(begin), layout::EventKey(end));
  COT_TRY(Walk(*at, read.backward(), from, page, reply,
               [&](std::uint64_t position, std::string_view value) -> Status {
                 EventRecord record;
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
  end = std::max(begin, end);
  const auto at = engine_->Iterate(layout::PlaceKey(stream.slot(), begin),
                                   layout::PlaceKey(stream.slot(), end));
  const std::uint64_t from = read.backward() ? read.from() : begin;
  COT_TRY(Walk(*at, read.backward(), from, page, reply,
               [&](std::uint64_t number, std::string_view place) -> Status {
                 COT_ASSIGN(auto event, EventAt(layout::NumberIn(place)));
                 if (event) page.Add(std::move(*event), number);
                 return Ok();
               }));
  return reply;
}

Result<Reply> Store::LastOfEach(const ReadLast& read) const {
  Reply reply;
  for (int i = 0; i < read.streams_size(); ++i) {
    COT_ASSIGN(const StreamRecord stream, StreamOf(read.streams(i)));
    StreamState& state = *reply.add_streams();
    state.set_next(stream.next());
    state.set_tombstone(stream.tombstone());
    if (stream.first() == stream.next()) continue;
    COT_ASSIGN(const auto place, engine_->Get(layout::PlaceKey(stream.slot(), stream.next() - 1)));
    if (!place) continue;  // of an index
    COT_ASSIGN(auto event, EventAt(layout::NumberIn(*place)));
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
  while (low < high) {
    const std::uint64_t middle = low + (high - low) / 2;
    at->Seek(layout::PlaceKey(stream.slot(), middle));
    COT_TRY(at->status());
    if (at->Valid() && layout::NumberIn(at->value()) <= position) {
      low = layout::NumberIn(at->key()) + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

Result<std::optional<Event>> Store::EventAt(std::uint64_t position) const {
  COT_ASSIGN(const auto bytes, engine_->Get(layout::EventKey(position)));
  EventRecord record;
  std::optional<Event> event;
  if (!bytes || !record.ParseFromString(*bytes)) return Corrupt("events: event");
  if (record.event().empty()) return event;
  if (!event.emplace().ParseFromString(record.event())) return Corrupt("events: event");
  return event;
}

/// Of the first event of that time or later, or of the one to come.
Result<std::uint64_t> Store::PositionAtTime(std::uint64_t at_ms) const {
  std::uint64_t low = 1;
  std::uint64_t high = shard_.last() + 1;
  while (low < high) {
    const std::uint64_t middle = low + (high - low) / 2;
    COT_ASSIGN(const auto bytes, engine_->Get(layout::EventKey(middle)));
    EventRecord record;
    if (!bytes || !record.ParseFromString(*bytes)) return Corrupt("events: event");
    if (record.at_ms() < at_ms) {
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
  for (std::uint32_t looked = 0; at->Valid() && looked < kReadMax; at->Next(), ++looked) {
    EventRecord record;
    const bool read = Parse(at->value(), record);
    const std::string digest = record.event().empty() ? record.digest() : DigestOf(record.event());
    chain = ChainOf(chain, digest);
    if (!read || layout::NumberIn(at->key()) != done + 1 || chain != record.chain()) {
      reply.set_broken(done + 1);
      return reply;
    }
    ++done;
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

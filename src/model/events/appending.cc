// Appends: every stream is looked at before anything is changed.
#include <algorithm>
#include <utility>

#include "model/events/applier.h"
#include "model/events/chain.h"
#include "model/events/layout.h"
#include "model/events/mutants.h"
#include "model/events/sealing.h"

namespace coterie::events {

namespace {
constexpr std::int64_t kSomeOfIt = -1;
constexpr std::size_t kRecordOverheadBytes = 80;  // about what a pack adds to an event

Conflict ConflictOf(const std::string& name, const StreamRecord& stream, std::int64_t expected) {
  Conflict conflict;
  conflict.set_stream(name);
  conflict.set_expected(expected);
  conflict.set_current(static_cast<std::int64_t>(stream.next()) - 1);
  conflict.set_deleted(stream.deleted());
  conflict.set_tombstone(stream.tombstone());
  return conflict;
}

/// The fields that all events of a write share.
Event EventOf(const Write& write, const Append& append, std::uint64_t at_ms) {
  Event event;
  event.set_stream(write.stream());
  event.set_at_ms(at_ms);
  event.set_door(append.door());
  event.set_user(append.user());
  event.set_sealed(write.sealed());
  return event;
}

/// Uses up `given`, except for its correlation.
void MoveInto(Event& event, NewEvent& given) {
  event.mutable_id()->swap(*given.mutable_id());
  event.mutable_type()->swap(*given.mutable_type());
  event.set_json(given.json());
  event.mutable_data()->swap(*given.mutable_data());
  event.clear_metadata();
  if (!given.metadata().empty()) event.mutable_metadata()->swap(*given.mutable_metadata());
}
}  // namespace

bool IsAsExpected(const StreamRecord& stream, std::int64_t expected) {
  const bool exists = stream.next() > 0 && !stream.deleted();
  if (stream.tombstone()) return false;
  if (expected == kAnything || COT_EVENTS_MUTANT(kTakeAnyRevision)) return true;
  if (expected == kNoStream) return !exists;
  if (expected == kAStream) return exists;
  return static_cast<std::int64_t>(stream.next()) == expected + 1;
}

std::string_view CategoryOf(std::string_view stream) {
  const std::size_t dash = stream.find('-');
  if (dash == std::string_view::npos || stream.starts_with('$')) return {};
  return stream.substr(0, dash);
}

// Who names a revision, and has it, writes something new: so the usual append looks for no ids.
Result<std::optional<std::int64_t>> Applier::FindRepeated(const StreamRecord& stream,
                                                          const Write& write) {
  const std::int64_t expected = write.expected();
  const bool loose = expected == kAnything || expected == kAStream;
  if (stream.next() == 0 || (!loose && IsAsExpected(stream, expected))) return std::nullopt;
  if (COT_EVENTS_MUTANT(kStoreRepeated) && loose) return std::nullopt;
  std::optional<std::int64_t> at;
  for (int i = 0; i < write.events_size(); ++i) {
    COT_ASSIGN(const auto found, ids_.Find(stream.slot(), write.events(i).id()));
    const std::int64_t number = found ? static_cast<std::int64_t>(*found) : std::int64_t{-1};
    if (i == 0) {
      const bool kept = number >= static_cast<std::int64_t>(stream.first());
      const bool as_then =
          loose || number == expected + 1 ||
          (expected == kNoStream && number == static_cast<std::int64_t>(stream.born()));
      if (!kept || !as_then) return std::nullopt;
      at = number;
    } else if (number != *at + i) {
      return kSomeOfIt;
    }
  }
  return at;
}

// The run may not be in the engine yet, so this cannot seek. The first read finds it, unless the
// client repeats only a part of an append.
Result<std::uint64_t> Applier::PositionOf(std::uint64_t slot, std::uint64_t revision) const {
  for (std::uint64_t ahead = 0; ahead < kRunMax; ++ahead) {
    COT_ASSIGN(const auto value, rows_.Get(layout::PlaceKey(slot, revision + ahead)));
    if (!value) continue;
    std::vector<Place> run;
    COT_TRY(DecodePlaces(revision + ahead, *value, run));
    if (ahead >= run.size()) break;
    return run[run.size() - 1 - (COT_EVENTS_MUTANT(kRepeatRunEnd) ? 0 : ahead)].position;
  }
  return Fail(ErrorCode::kCorruptState, "events: an id without its event");
}

/// The answer that was given then.
Result<Reply> Applier::Repeated(const Append& append, const std::vector<std::int64_t>& at) {
  Reply reply;
  for (int i = 0; i < append.writes_size(); ++i) {
    const Write& write = append.writes(i);
    const auto last =
        static_cast<std::uint64_t>(at[static_cast<std::size_t>(i)] + write.events_size() - 1);
    COT_ASSIGN(const Kept* stream, StreamOf(write.stream()));
    COT_ASSIGN(const std::uint64_t position, PositionOf(stream->record.slot(), last));
    reply.add_revisions(last);
    reply.set_position(position);
  }
  return reply;
}

// The events may be gone, so the reply has neither revisions nor a position.
Result<std::optional<Reply>> Applier::AdvanceProducer(const Append& append) {
  if (append.producer() == 0) return std::nullopt;
  std::string key = layout::NameKey(layout::kProducers, layout::Number(append.producer()));
  COT_ASSIGN(const auto stored, rows_.Get(key));
  const std::uint64_t next = stored ? layout::NumberIn(*stored) : 0;
  std::uint64_t end = append.sequence();
  for (const Write& write : append.writes()) end += static_cast<std::uint64_t>(write.events_size());
  if (append.sequence() >= next) {
    rows_.Put(std::move(key), layout::Number(end));
    return std::nullopt;
  }
  Reply reply;
  if (end > next) reply.mutable_conflict()->set_stream(append.writes(0).stream());
  return reply;
}

Result<std::optional<Reply>> Applier::FindUnsealed(const Append& append) {
  if (COT_EVENTS_MUTANT(kTakeUnsealed)) return std::nullopt;
  return AskToSeal(shard_, append, [this](const std::string& name) -> Result<StreamRecord> {
    COT_ASSIGN(const Kept* stream, StreamOf(name));
    return stream->record;
  });
}

/// One of an earlier revision than that which is kept is as good as taken.
Result<Reply> Applier::KeepSnapshot(Append& snapshot, std::uint64_t at_ms) {
  COT_ASSIGN(auto unsealed, FindUnsealed(snapshot));
  if (unsealed) return std::move(*unsealed);
  Write& write = *snapshot.mutable_writes(0);
  COT_ASSIGN(const Kept* stream, StreamOf(write.stream()));
  const StreamRecord& record = stream->record;
  const auto revision = static_cast<std::uint64_t>(write.expected());
  Reply reply;
  if (record.deleted() || revision < record.born() || revision >= record.next()) {
    *reply.mutable_conflict() = ConflictOf(write.stream(), record, write.expected());
    return reply;
  }
  reply.add_revisions(revision);
  std::string key = layout::NameKey(layout::kSnapshots, write.stream());
  COT_ASSIGN(const auto kept, rows_.Read<Event>(key));
  if (kept && kept->revision() > revision) return reply;
  Event event = EventOf(write, snapshot, at_ms);
  MoveInto(event, *write.mutable_events(0));
  event.set_revision(revision);
  rows_.Put(std::move(key), event.SerializeAsString());
  return reply;
}

Result<Reply> Applier::Run(Append& append, std::uint64_t at_ms) {
  COT_ASSIGN(auto unsealed, FindUnsealed(append));
  if (unsealed) return std::move(*unsealed);
  Reply reply;
  std::vector<std::int64_t> repeated;
  for (const Write& write : append.writes()) {
    COT_ASSIGN(const Kept* stream, StreamOf(write.stream()));
    COT_ASSIGN(const auto at, FindRepeated(stream->record, write));
    if (at && *at != kSomeOfIt) {
      repeated.push_back(*at);
    } else if (at || !IsAsExpected(stream->record, write.expected())) {
      if (COT_EVENTS_MUTANT(kApplyPart) && append.writes_size() > 1) continue;
      *reply.mutable_conflict() = ConflictOf(write.stream(), stream->record, write.expected());
      return reply;
    }
  }
  if (!repeated.empty()) {
    // All was written together, or some of it was by somebody else.
    if (std::ssize(repeated) == append.writes_size()) return Repeated(append, repeated);
    const Write& write = append.writes(0);
    COT_ASSIGN(const Kept* stream, StreamOf(write.stream()));
    *reply.mutable_conflict() = ConflictOf(write.stream(), stream->record, write.expected());
    return reply;
  }
  for (const Check& check : append.checks()) {
    COT_ASSIGN(const Kept* stream, StreamOf(check.stream()));
    if (IsAsExpected(stream->record, check.expected())) continue;
    *reply.mutable_conflict() = ConflictOf(check.stream(), stream->record, check.expected());
    return reply;
  }
  COT_ASSIGN(auto of_repeated, AdvanceProducer(append));
  if (of_repeated) return std::move(*of_repeated);
  shard_.set_newest_ms(std::max(shard_.newest_ms(), at_ms));
  const auto run_events = static_cast<int>(std::clamp(append.run_events(), 1u, kRunMax));
  for (Write& write : *append.mutable_writes()) {
    for (int begin = 0; begin < write.events_size(); begin += run_events) {
      COT_TRY(AddRun(write, begin, std::min(begin + run_events, write.events_size()), append));
    }
    COT_TRY(Rule(write));
    COT_ASSIGN(Kept* const stream, StreamOf(write.stream()));
    Bound(write.stream(), *stream);
    reply.add_revisions(stream->record.next() - 1);
  }
  reply.set_position(shard_.last());
  return reply;
}

Status Applier::AddRun(Write& write, int begin, int end, const Append& append) {
  const std::string& name = write.stream();
  COT_ASSIGN(Kept* const stream, StreamOf(name));
  GiveSlot(*stream);
  StreamRecord& record = stream->record;
  if (record.deleted()) {
    record.set_deleted(false);
    if (COT_EVENTS_MUTANT(kReuseRevisions)) record.set_next(0);
    record.set_born(record.next());
  }
  if (COT_EVENTS_MUTANT(kSkipPositions) && shard_.last() % 7 == 6)
    shard_.set_last(shard_.last() + 1);
  const std::string_view category = CategoryOf(name);
  LastIndex of_category{kOfCategory};
  LastIndex of_type{kOfType};
  LastIndex of_correlation{kOfCorrelation};
  Event event = EventOf(write, append, shard_.newest_ms());
  EventRecord stored;
  stored.set_at_ms(event.at_ms());
  PackBuilder pack;
  for (int i = begin; i < end; ++i) {
    NewEvent& given = *write.mutable_events(i);
    const std::uint64_t position = shard_.last() + 1;
    shard_.set_last(position);
    MoveInto(event, given);
    event.set_position(position);
    event.set_revision(AddPlace(*stream));
    ids_.Set(record.slot(), event.id(), event.revision());

    event.SerializeToString(stored.mutable_event());
    if (COT_EVENTS_MUTANT(kUnchained) && position % 5 == 0) shard_.clear_chain();
    ExtendChain(*shard_.mutable_chain(), stored.event());
    stored.set_chain(shard_.chain());

    stored.clear_places();
    if (!category.empty()) COT_TRY(AddToIndex(of_category, category, stored));
    const bool forgets = COT_EVENTS_MUTANT(kForgetIndex) && position % 5 == 0;
    if (!event.type().starts_with('$') && !forgets)
      COT_TRY(AddToIndex(of_type, event.type(), stored));
    if (!given.correlation().empty()) {
      COT_TRY(AddToIndex(of_correlation, given.correlation(), stored));
    }
    if (!pack.empty() && pack.bytes() + stored.event().size() > append.pack_bytes()) {
      EndPack(pack, position - 1);
    }
    if (pack.empty() && i + 1 < end) {
      // The other events are probably of about this size.
      const std::size_t each = stored.event().size() + kRecordOverheadBytes;
      pack.Reserve(std::min(each * static_cast<std::size_t>(end - i),
                            append.pack_bytes() + kRecordOverheadBytes));
    }
    pack.Add(stored);
  }
  EndPack(pack, shard_.last());
  EndRun();
  return Ok();
}

std::uint64_t Applier::AddPlace(Kept& stream) {
  if (stream.run.empty()) in_run_.push_back(&stream);
  stream.run.push_back({.position = shard_.last()});
  const std::uint64_t number = stream.record.next();
  stream.record.set_next(number + 1);
  return number;
}

Status Applier::AddToIndex(LastIndex& index, std::string_view name, EventRecord& record) {
  if (index.kept == nullptr || std::string_view(index.name).substr(index.prefix.size()) != name) {
    COT_ASSIGN(index.kept, StreamOf(index.name.assign(index.prefix).append(name)));
    GiveSlot(*index.kept);
  }
  record.add_places(index.kept->record.slot());
  record.add_places(AddPlace(*index.kept));
  return Ok();
}

void Applier::EndPack(PackBuilder& pack, std::uint64_t last) {
  batch_.Put(layout::EventKey(last), pack.Take());
  packs_.push_back(last);
}

void Applier::EndRun() {
  for (Kept* const stream : in_run_) {
    for (Place& place : stream->run) place.pack = *std::ranges::lower_bound(packs_, place.position);
    rows_.Put(layout::PlaceKey(stream->record.slot(), stream->record.next() - 1),
              EncodePlaces(stream->run));
    stream->run.clear();
  }
  in_run_.clear();
  packs_.clear();
}

/// What a write to "$$name" means for `name`.
Status Applier::Rule(const Write& write) {
  if (!write.has_limits() && write.removal() == Write::NOTHING) return Ok();
  const std::string name = write.stream().substr(kAbout.size());
  COT_ASSIGN(Kept* const stream, StreamOf(name));
  GiveSlot(*stream);
  if (write.has_limits()) {
    *stream->record.mutable_limits() = write.limits();
    std::string aging = layout::NameKey(layout::kAging, name);
    if (write.limits().max_age_ms() > 0) {
      rows_.Put(std::move(aging), "");
    } else {
      rows_.Delete(std::move(aging));
    }
  }
  if (write.removal() != Write::NOTHING) {
    stream->record.set_deleted(true);
    if (!COT_EVENTS_MUTANT(kKeepSnapshot)) rows_.Delete(layout::NameKey(layout::kSnapshots, name));
    if (write.removal() == Write::TOMBSTONE) stream->record.set_tombstone(true);
  }
  Bound(name, *stream);
  return Ok();
}

}  // namespace coterie::events

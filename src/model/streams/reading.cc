// Batches, from the tail or the engine, and where in them a time is.
#include <algorithm>

#include "model/streams/compression.h"
#include "model/streams/layout.h"
#include "model/streams/once.h"
#include "model/streams/records.h"
#include "model/streams/relay_producer.h"
#include "model/streams/store.h"
#include "storage/nonblocking_read.h"
#include "storage/read_ahead.h"

namespace coterie::streams {

using layout::SlotKey;

namespace {

std::unexpected<Error> Corrupt(const char* what) { return Fail(ErrorCode::kCorruptState, what); }

/// The batch that an iterator over the heads of kBatches is at, checked. If it has a rest, the
/// engine verifies that when it is read.
Result<BatchHead> HeadAt(const storage::Iterator& at) {
  const std::size_t rest = at.rest_size();
  const auto head = ReadHeadOfPart(at.value(), rest);
  if (!head || head->bytes != at.value().size() + rest || head->base != layout::PlaceOf(at.key()) ||
      (rest == 0 && !HasRightSum(at.value()))) {
    return Corrupt("streams: a batch is damaged");
  }
  return *head;
}

/// The first record of `batch` from `start` on that is of `time_ms` or later. A compressed batch
/// that is too large to inflate on the reactor gives its start.
Reply FirstIn(std::string_view batch, const BatchHead& head, std::int64_t time_ms,
              std::int64_t start) {
  Reply reply;
  reply.set_offset(std::max(head.base, start));
  reply.set_time_ms(head.stamped() || head.first_ms < time_ms ? head.newest_ms : head.first_ms);
  if (head.stamped()) return reply;
  constexpr std::size_t kSearchedBytesMax = 8u << 20;
  const auto plain = Decompressed(batch, kSearchedBytesMax);
  if (!plain) return reply;
  RecordReader records(*plain);
  while (const auto record = records.Next()) {
    const std::int64_t at_ms = head.TimeAt(record->time_delta);
    if (at_ms < time_ms || head.base + record->offset_delta < start) continue;
    reply.set_offset(head.base + record->offset_delta);
    reply.set_time_ms(at_ms);
    return reply;
  }
  reply.set_offset(-1);
  return reply;
}

/// A consumer that gets so much at once is working through a backlog.
constexpr std::size_t kBacklogReadBytesMin = 64u << 10;

/// Has the batches that a read from `next` will return fetched while this response is sent. `at` is
/// at the first of them, or just before it.
void ReadBatchesAhead(storage::Iterator& at, std::int64_t next, std::size_t bytes_max) {
  storage::StartReadAhead([&] {
    if (layout::PlaceOf(at.key()) < next) at.Next();
    for (std::size_t bytes = 0; at.Valid() && at.rest_size() > 0; at.Next()) {
      const std::size_t size = at.value().size() + at.rest_size();
      if ((bytes > 0 && bytes + size > bytes_max) || !at.ReadRest()) return;
      bytes += size;
    }
  });
}

}  // namespace

Result<Reply> Store::ReadFrom(const Partition& which, const Fetch& fetch) const {
  BufferChain batches;
  COT_ASSIGN(Reply reply, ReadFrom(which, fetch, batches));
  if (!batches.empty()) reply.set_batches(std::move(batches).ToString());
  return reply;
}

Result<Reply> Store::ReadFrom(const Partition& which, const Fetch& fetch,
                              BufferChain& batches) const {
  static const PartitionRecord kNothing;
  const PartitionRecord* const found = FindPartition(which);
  const PartitionRecord& partition = found == nullptr ? kNothing : *found;
  Reply reply;
  const std::int64_t from = fetch.nearest()
                                ? std::clamp(fetch.offset(), partition.start(), partition.end())
                                : fetch.offset();
  if (from < partition.start() || from > partition.end())
    reply = Refused(ErrorCode::kOffsetOutOfRange);
  reply.set_start(partition.start());
  reply.set_stable(StableOf(partition));
  reply.set_end(partition.end());
  const std::int64_t end = fetch.committed_only() ? reply.stable() : partition.end();
  if (reply.error() != 0 || from >= end) return reply;
  const std::size_t bytes_max = std::min<std::size_t>(fetch.bytes(), kReadBytesMax);
  std::int64_t next = from;
  if (!tail_.Read(partition.slot(), from, end, bytes_max, batches, next)) {
    COT_ASSIGN(next, ReadBatches(partition, from, end, bytes_max, batches));
  }
  if (fetch.committed_only()) COT_TRY(AddAborted(partition, from, next, reply));
  return reply;
}

Result<std::int64_t> Store::ReadBatches(const PartitionRecord& partition, std::int64_t from,
                                        std::int64_t end, std::size_t bytes_max,
                                        BufferChain& out) const {
  const auto at =
      engine_->IterateHeads(SlotKey(layout::kBatches, partition.slot(), partition.first()),
                            SlotKey(layout::kBatches, partition.slot(), end));
  const std::string key = SlotKey(layout::kBatches, partition.slot(), from);
  // A consumer usually continues at the start of a batch, and a backward seek costs much more. A
  // queue asks for the one batch around a record.
  const bool continues = bytes_max > 0;
  if (continues) at->Seek(key);
  if (!continues || !at->Valid() || at->key() != key) {
    at->SeekForPrev(key);
    if (!at->Valid()) at->Seek(key);
  }
  std::int64_t next = from;
  std::size_t bytes = 0;
  for (; at->Valid(); at->Next()) {
    if (bytes > 0 && bytes + at->value().size() + at->rest_size() > bytes_max) break;
    COT_ASSIGN(const BatchHead head, HeadAt(*at));
    if (head.next() <= from) continue;
    // After a miss it goes on, so that all its batches are fetched together.
    const Result<Buffer> rest = at->ReadRest();
    if (!storage::CacheMissed()) {
      if (!rest) return std::unexpected(rest.error());
      out.Append(at->value());
      out.Append(*rest);
    }
    next = head.next();
    bytes += head.bytes;
    if (bytes >= bytes_max) break;  // the next is not read for its size
  }
  if (storage::CacheMissed()) return storage::CacheMiss();
  COT_TRY(at->status());
  if (continues && bytes >= kBacklogReadBytesMin && at->Valid())
    ReadBatchesAhead(*at, next, bytes_max);
  return next;
}

// Those whose records are among what is read. None that ended later began before what was stable
// when it ended.
Status Store::AddAborted(const PartitionRecord& partition, std::int64_t from, std::int64_t end,
                         Reply& reply) const {
  const auto at = engine_->Iterate(SlotKey(layout::kAborted, partition.slot(), from),
                                   SlotKey(layout::kAborted, partition.slot() + 1));
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    Aborted aborted;
    if (!aborted.ParseFromArray(at->value().data(), static_cast<int>(at->value().size()))) {
      return Corrupt("streams: aborted transaction");
    }
    const bool last = aborted.stable() >= end;
    if (aborted.first() < end) *reply.add_aborted() = std::move(aborted);
    if (last) break;
  }
  std::ranges::sort(*reply.mutable_aborted(), {}, &Aborted::first);
  return at->status();
}

Result<std::optional<std::pair<std::int64_t, Mark>>> Store::LastMark(
    const PartitionRecord& partition, const std::function<bool(const Mark&)>& before) const {
  std::optional<std::pair<std::int64_t, Mark>> last;
  const std::uint64_t slot = partition.slot();
  const auto at =
      engine_->Iterate(SlotKey(layout::kMarks, slot), SlotKey(layout::kMarks, slot + 1));
  std::int64_t from = partition.first();
  std::int64_t end = partition.end();
  // First the first one: mostly there is none.
  for (std::int64_t middle = from; from < end; middle = from + (end - from) / 2) {
    at->Seek(SlotKey(layout::kMarks, slot, middle));
    COT_TRY(at->status());
    const std::int64_t offset = at->Valid() ? layout::PlaceOf(at->key()) : end;
    Mark mark;
    const bool read = offset >= end ||
                      mark.ParseFromArray(at->value().data(), static_cast<int>(at->value().size()));
    if (!read) return Corrupt("streams: mark");
    if (offset >= end || !before(mark)) {
      end = middle;
      continue;
    }
    last.emplace(offset, std::move(mark));
    from = offset + 1;
  }
  return last;
}

// Times need not grow with offsets, and what had the newest may be gone: all may have to be read.
Result<Reply> Store::Find(const Partition& which, const FindTime& find) const {
  Reply none;
  none.set_offset(-1);
  none.set_time_ms(-1);
  const PartitionRecord* const partition = FindPartition(which);
  if (partition == nullptr || partition->newest_ms() < find.time_ms()) return none;
  COT_ASSIGN(const auto mark, LastMark(*partition, [&](const Mark& one) {
               return one.newest_ms() < find.time_ms();
             }));
  const std::int64_t from = std::max(find.from(), mark ? mark->first : partition->first());
  const auto at = engine_->IterateHeads(SlotKey(layout::kBatches, partition->slot(), from),
                                        SlotKey(layout::kBatches, partition->slot() + 1));
  std::size_t bytes = 0;
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    if (bytes >= kReadBytesMax) {
      none.set_offset(layout::PlaceOf(at->key()));
      none.set_more(true);
      return none;
    }
    bytes += at->value().size() + at->rest_size();
    COT_ASSIGN(const BatchHead head, HeadAt(*at));
    const bool late = head.newest_ms >= find.time_ms() && head.next() > partition->start();
    if (!late || head.control()) continue;
    COT_ASSIGN(const Buffer rest, at->ReadRest());
    const std::string batch = std::string(at->value()).append(rest.view());
    Reply found = FirstIn(batch, head, find.time_ms(), partition->start());
    if (found.offset() >= 0) return found;
  }
  COT_TRY(at->status());
  return none;
}

Result<std::int64_t> Store::OffsetToKeep(const PartitionRecord& partition, std::uint64_t since_ms,
                                         std::uint64_t bytes) const {
  if (partition.appended_ms() < since_ms) return partition.end();
  COT_ASSIGN(const auto mark, LastMark(partition, [&](const Mark& one) {
               return one.appended_ms() < since_ms || partition.written() - one.written() >= bytes;
             }));
  const std::int64_t offset = mark ? std::max(mark->first, partition.start()) : partition.start();
  // After a pause in the appends, the next mark is much younger than the batches before it.
  COT_ASSIGN(const auto span, MarkedSpanAt(*engine_, partition.slot(), offset));
  const bool all_old = span && span->end && span->mark.appended_ms() + kMsBetweenMarks <= since_ms;
  return all_old ? *span->end : offset;
}

Result<bool> Store::IsSilent(const Partition& which, std::int64_t producer,
                             std::uint64_t before_ms) const {
  const PartitionRecord* const partition = FindPartition(which);
  if (partition == nullptr) return false;
  COT_ASSIGN(const auto bytes,
             engine_->Get(SlotKey(layout::kProducers, partition->slot(), producer)));
  ProducerRecord known;
  if (bytes && !known.ParseFromString(*bytes)) return Corrupt("streams: producer");
  return bytes && known.seen_ms() < before_ms;
}

Result<std::vector<std::pair<std::int64_t, ProducerRecord>>> Store::Producers(
    const PartitionRecord& partition, std::int64_t from, std::size_t count) const {
  std::vector<std::pair<std::int64_t, ProducerRecord>> producers;
  if (from < 0 || from >= kOnceProducers) return producers;
  const auto at = engine_->Iterate(SlotKey(layout::kProducers, partition.slot(), from),
                                   SlotKey(layout::kProducers, partition.slot(), kOnceProducers));
  for (at->SeekToFirst(); at->Valid() && producers.size() < count; at->Next()) {
    ProducerRecord producer;
    if (!producer.ParseFromArray(at->value().data(), static_cast<int>(at->value().size()))) {
      return Corrupt("streams: producer");
    }
    producers.emplace_back(layout::PlaceOf(at->key()), std::move(producer));
  }
  COT_TRY(at->status());
  return producers;
}

Result<std::vector<std::int64_t>> Store::SilentProducers(const PartitionRecord& partition,
                                                         std::uint64_t before_ms,
                                                         std::int64_t& after) const {
  constexpr int kLookedAtMax = 1000;
  std::vector<std::int64_t> silent;
  const auto at = engine_->Iterate(SlotKey(layout::kProducers, partition.slot(), after + 1),
                                   SlotKey(layout::kProducers, partition.slot() + 1));
  int seen = 0;
  for (at->SeekToFirst(); at->Valid() && seen < kLookedAtMax; at->Next(), ++seen) {
    ProducerRecord producer;
    if (!producer.ParseFromArray(at->value().data(), static_cast<int>(at->value().size()))) {
      return Corrupt("streams: producer");
    }
    after = layout::PlaceOf(at->key());
    if (producer.seen_ms() < before_ms && !IsRelayProducer(after)) silent.push_back(after);
  }
  COT_TRY(at->status());
  if (!at->Valid()) after = -1;
  return silent;
}

}  // namespace coterie::streams

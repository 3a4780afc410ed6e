// Commands about one partition.
#include <fmt/format.h>

#include <algorithm>

#include "base/knob.h"
#include "model/streams/applier.h"
#include "model/streams/layout.h"
#include "model/streams/mutants.h"
#include "model/streams/producers.h"
#include "model/streams/records.h"

namespace coterie::streams {

using layout::SlotKey;

namespace {
constexpr Knob kSharedBatchBytesMin("stream_shared_batch_bytes", 4096, storage::kHeadBytes);
}  // namespace

std::int64_t StableOf(const PartitionRecord& partition) {
  if (partition.open().empty() || COT_STREAMS_MUTANT(kReadOpen)) return partition.end();
  return std::max(partition.start(), partition.open(0).first());
}

Result<std::optional<MarkedSpan>> MarkedSpanAt(const storage::Engine& engine, std::uint64_t slot,
                                               std::int64_t offset) {
  std::optional<MarkedSpan> span;
  const auto at = engine.Iterate(SlotKey(layout::kMarks, slot), SlotKey(layout::kMarks, slot + 1));
  at->SeekForPrev(SlotKey(layout::kMarks, slot, offset));
  if (at->Valid()) {
    span = MarkedSpan{.begin = layout::PlaceOf(at->key())};
    if (!span->mark.ParseFromArray(at->value().data(), static_cast<int>(at->value().size())))
      return Fail(ErrorCode::kCorruptState, "streams: mark");
    at->Next();
    if (at->Valid()) span->end = layout::PlaceOf(at->key());
  }
  COT_TRY(at->status());
  return span;
}

PartitionRecord& Applier::PartitionOf(const std::string& name) {
  const auto [found, made] = state_.partitions.try_emplace(name);
  if (made) {
    state_.shard.set_next_slot(state_.shard.next_slot() + 1);
    found->second.set_slot(state_.shard.next_slot());
  }
  return found->second;
}

std::int64_t Applier::Add(const std::string& name, PartitionRecord& partition, const Buffer& batch,
                          const BatchHead& head, Term term, std::uint64_t at_ms) {
  const std::uint64_t slot = partition.slot();
  const std::int64_t base = partition.end();
  partition.set_appended_ms(std::max(partition.appended_ms(), at_ms));
  const bool marks = partition.written() - partition.marked() >= kBytesBetweenMarks ||
                     partition.appended_ms() - partition.marked_ms() >= kMsBetweenMarks;
  if (marks) {
    Mark mark;
    mark.set_written(partition.written());
    mark.set_newest_ms(partition.newest_ms());
    mark.set_appended_ms(partition.appended_ms());
    Put(SlotKey(layout::kMarks, slot, base), mark);
    partition.set_marked(partition.written());
    partition.set_marked_ms(partition.appended_ms());
  }
  partition.set_end(base + head.last_delta + 1);
  partition.set_written(partition.written() + batch.size());
  partition.set_newest_ms(std::max(partition.newest_ms(), head.newest_ms));
  tail_.Add(slot, base, partition.end(), EpochOf(term), batch);
  // The log's bytes are shared, so only a copy of the head gets the offset.
  static_assert(kBatchHeadBytes <= storage::kHeadBytes);
  const bool shared = batch.size() >= kSharedBatchBytesMin.value();
  std::string placed(batch.data(), shared ? storage::kHeadBytes : batch.size());
  PlaceBatch(placed, base, EpochOf(term));
  if (shared) rests_.push_back({batch_.changes().size(), batch.Slice(placed.size())});
  batch_.Put(SlotKey(layout::kBatches, slot, base), std::move(placed));
  changed_.insert(name);
  return base;
}

Result<Reply> Applier::Run(const AppendCommand& append, const Buffer& batch, Term term) {
  const std::string& name = append.partition;
  const std::uint64_t at_ms = append.at_ms;
  const auto head = ReadHead(append.batch);
  if (!head || head->bytes != append.batch.size()) return Refused(ErrorCode::kBadBatch);
  PartitionRecord& partition = PartitionOf(name);
  Reply reply;
  reply.set_start(partition.start());
  if (head->producer < 0) {
    reply.set_offset(Add(name, partition, batch, *head, term, at_ms));
    return reply;
  }
  const std::string key = SlotKey(layout::kProducers, partition.slot(), head->producer);
  COT_ASSIGN(std::optional<ProducerRecord> producer, Get<ProducerRecord>(key));
  const auto repeated = FindRepeated(producer, *head);
  if (!repeated) return Refused(repeated.error());
  if (*repeated) {
    reply.set_offset(**repeated);
    return reply;
  }
  const std::int64_t base = Add(name, partition, batch, *head, term, at_ms);
  if (!producer) producer.emplace();
  Remember(*producer, *head, base);
  producer->set_seen_ms(at_ms);
  Put(key, *producer);
  const bool opens = head->transactional() &&
                     std::ranges::none_of(partition.open(), [&](const OpenTransaction& open) {
                       return open.producer() == head->producer;
                     });
  if (opens) {
    OpenTransaction& open = *partition.add_open();
    open.set_producer(head->producer);
    open.set_first(base);
  }
  reply.set_offset(base);
  return reply;
}

Result<Reply> Applier::Run(const EndTransaction& end, const std::string& name, Term term,
                           std::uint64_t at_ms) {
  PartitionRecord& partition = PartitionOf(name);
  const std::string key = SlotKey(layout::kProducers, partition.slot(), end.producer());
  COT_ASSIGN(std::optional<ProducerRecord> producer, Get<ProducerRecord>(key));
  // It was sent twice, and comes late: the next transaction may be under way.
  const bool late = producer && end.decision() != 0 && end.decision() <= producer->decision();
  if (late && !COT_STREAMS_MUTANT(kEndTwice)) return Reply();
  if (producer && end.epoch() < producer->epoch()) return Refused(ErrorCode::kProducerFenced);
  if (!producer) producer.emplace();
  producer->set_decision(std::max(producer->decision(), end.decision()));
  if (end.epoch() != producer->epoch()) producer->clear_batches();
  producer->set_epoch(end.epoch());
  producer->set_seen_ms(at_ms);
  Put(key, *producer);
  changed_.insert(name);
  const auto open = std::ranges::find(partition.open(), end.producer(), &OpenTransaction::producer);
  if (open == partition.open().end()) return Reply();
  Aborted aborted;
  aborted.set_producer(end.producer());
  aborted.set_first(open->first());
  partition.mutable_open()->erase(open);
  const Buffer marker(MakeMarker(end.producer(), static_cast<std::int16_t>(end.epoch()),
                                 end.committed(), static_cast<std::int64_t>(at_ms)));
  const auto head = ReadHead(marker);
  const std::int64_t at = Add(name, partition, marker, *head, term, at_ms);
  aborted.set_stable(StableOf(partition));
  const bool told = !end.committed() && !COT_STREAMS_MUTANT(kForgetAborted);
  if (told) Put(SlotKey(layout::kAborted, partition.slot(), at), aborted);
  return Reply();
}

// What lies before the batch that has the new start goes; that one stays whole.
Result<Reply> Applier::Run(const Trim& trim, const std::string& name) {
  Reply reply;
  const auto found = state_.partitions.find(name);
  if (found == state_.partitions.end()) {
    return trim.offset() > 0 ? Refused(ErrorCode::kOffsetOutOfRange) : reply;
  }
  PartitionRecord& partition = found->second;
  const std::uint64_t slot = partition.slot();
  const std::int64_t to = trim.offset() < 0 ? partition.end() : trim.offset();
  if (to > partition.end()) return Refused(ErrorCode::kOffsetOutOfRange);
  if (trim.delays_are_declared() && partition.declared_from() == 0) {
    partition.set_declared_from(partition.end());
    changed_.insert(name);
  }
  if (to <= partition.start()) {
    reply.set_offset(partition.start());
    return reply;
  }
  const std::uint64_t dropped = partition.dropped();
  std::int64_t first = to;
  if (to < partition.end() && !COT_STREAMS_MUTANT(kTrimTooMuch)) {
    const auto batch = engine_.IterateHeads(SlotKey(layout::kBatches, slot, partition.first()),
                                            SlotKey(layout::kBatches, slot, to + 1));
    batch->SeekToLast();
    COT_TRY(batch->status());
    if (batch->Valid()) first = layout::PlaceOf(batch->key());  // else compaction left nothing
  }
  COT_ASSIGN(const auto span, MarkedSpanAt(engine_, slot, first));
  if (span) {
    // Both are lower bounds. Replicas of version 11 know only the first.
    partition.set_dropped(
        std::max(span->mark.written(), partition.compacted_end() > 0 ? dropped : 0));
    batch_.DeleteRange(SlotKey(layout::kMarks, slot), SlotKey(layout::kMarks, slot, span->begin));
  }
  if (first == partition.end()) partition.set_dropped(partition.written());
  // Compaction may have removed more than lay before the mark.
  state_.removed_bytes += partition.dropped() - std::min(partition.dropped(), dropped);
  if (first > partition.first()) {
    batch_.DeleteRange(SlotKey(layout::kBatches, slot, partition.first()),
                       SlotKey(layout::kBatches, slot, first));
  }
  batch_.DeleteRange(SlotKey(layout::kAborted, slot, partition.start()),
                     SlotKey(layout::kAborted, slot, to));
  partition.set_first(first);
  partition.set_start(to);
  changed_.insert(name);
  reply.set_offset(to);
  return reply;
}

Result<Reply> Applier::Run(const Drop& drop) {
  for (const Partition& which : drop.partitions()) {
    const std::string name = layout::PartitionName(which);
    const auto found = state_.partitions.find(name);
    if (found == state_.partitions.end()) continue;
    const std::uint64_t slot = found->second.slot();
    for (const char space :
         {layout::kAborted, layout::kBatches, layout::kDead, layout::kGiven, layout::kMarks,
          layout::kPostponed, layout::kProducers, layout::kQueues}) {
      batch_.DeleteRange(SlotKey(space, slot), SlotKey(space, slot + 1));
    }
    const auto begin = state_.queues.lower_bound(SlotKey(layout::kQueues, slot));
    const auto end = state_.queues.lower_bound(SlotKey(layout::kQueues, slot + 1));
    for (auto queue = begin; queue != end; ++queue) state_.given -= queue->second.given.size();
    state_.queues.erase(begin, end);
    tail_.Forget(slot);
    state_.removed_bytes += found->second.written() - found->second.dropped();
    Delete(layout::Key(layout::kPartitions, name));
    state_.partitions.erase(found);
    changed_.insert(name);
  }
  return Reply();
}

// Whoever compacts has read the batch some time ago: it may be gone, or another by now.
Result<std::optional<BatchHead>> Applier::Replace(ReplaceBatch& replace, PartitionRecord& partition,
                                                  Reply& reply) {
  std::string key = SlotKey(layout::kBatches, partition.slot(), replace.offset());
  const auto there = engine_.IterateHeads(key, key + '\0');
  there->SeekToFirst();
  COT_TRY(there->status());
  const auto head =
      there->Valid() ? ReadHeadOfPart(there->value(), there->rest_size()) : std::nullopt;
  if (!head) return std::nullopt;
  if (head->sum != replace.sum() || (!replace.batch().empty() && !ReadHead(replace.batch()))) {
    reply.add_refused(replace.offset());
    return std::nullopt;
  }
  tail_.Forget(partition.slot());  // or whoever compacts next would judge by what was there
  const std::size_t size = there->value().size() + there->rest_size();
  const std::size_t less = size - std::min(size, replace.batch().size());
  partition.set_dropped(partition.dropped() + less);
  state_.removed_bytes += less;
  if (replace.batch().empty()) {
    batch_.Delete(std::move(key));
    return head;
  }
  std::string batch = std::move(*replace.mutable_batch());
  PlaceBatch(batch, replace.offset(), head->epoch);
  batch_.Put(std::move(key), std::move(batch));
  return head;
}

Result<Reply> Applier::Run(ReplaceBatch& replace, const std::string& name) {
  Reply reply;
  const auto found = state_.partitions.find(name);
  if (found == state_.partitions.end()) return reply;
  COT_ASSIGN(const auto replaced, Replace(replace, found->second, reply));
  if (replaced) changed_.insert(name);
  return reply;
}

Status Applier::RemoveUnusedMarks(std::uint64_t slot, const std::set<std::int64_t>& removed) {
  for (auto offset = removed.begin(); offset != removed.end();) {
    COT_ASSIGN(const auto span, MarkedSpanAt(engine_, slot, *offset));
    if (!span || !span->end) break;
    const auto at = engine_.IterateHeads(SlotKey(layout::kBatches, slot, span->begin),
                                         SlotKey(layout::kBatches, slot, *span->end));
    at->SeekToFirst();
    while (at->Valid() && removed.contains(layout::PlaceOf(at->key()))) at->Next();
    COT_TRY(at->status());
    if (!at->Valid()) batch_.Delete(SlotKey(layout::kMarks, slot, span->begin));
    offset = removed.lower_bound(*span->end);
  }
  return Ok();
}

Result<Reply> Applier::Run(CompactBatches& compact, const std::string& name) {
  Reply reply;
  const auto found = state_.partitions.find(name);
  if (found == state_.partitions.end()) return reply;
  PartitionRecord& partition = found->second;
  changed_.insert(name);
  std::set<std::int64_t> removed;
  for (ReplaceBatch& replace : *compact.mutable_batches()) {
    const bool removes = replace.batch().empty();
    COT_ASSIGN(const auto head, Replace(replace, partition, reply));
    if (!reply.refused().empty()) break;
    if (!head) continue;
    partition.set_compacted_end(std::max(partition.compacted_end(), head->next()));
    if (removes) removed.insert(replace.offset());
    // Without its marker, an aborted transaction would seem to include the producer's next one.
    if (removes && head->control() && !COT_STREAMS_MUTANT(kKeepAbortedRow))
      batch_.Delete(SlotKey(layout::kAborted, partition.slot(), replace.offset()));
  }
  COT_TRY(RemoveUnusedMarks(partition.slot(), removed));
  std::uint64_t dropped = partition.dropped();
  if (compact.has_state() && reply.refused().empty()) {
    const CompactionState& state = compact.state();
    *partition.mutable_compaction() = state;
    // A trim can only estimate its bytes in a compacted partition, and the pass has counted them.
    COT_ASSIGN(const auto span, MarkedSpanAt(engine_, partition.slot(), state.next()));
    const std::uint64_t before = span ? span->mark.written() : 0;
    dropped = std::max(dropped, before - std::min(before, state.clean_bytes()));
  }
  partition.set_dropped(std::min(dropped, partition.written()));
  return reply;
}

Result<Reply> Applier::Run(const ForgetProducers& forget, const std::string& name) {
  const auto found = state_.partitions.find(name);
  if (found == state_.partitions.end()) return Reply();
  for (const std::int64_t id : forget.producers()) {
    const std::string key = SlotKey(layout::kProducers, found->second.slot(), id);
    COT_ASSIGN(const auto producer, Get<ProducerRecord>(key));
    const bool open = std::ranges::any_of(
        found->second.open(), [&](const OpenTransaction& one) { return one.producer() == id; });
    if (producer && !open && producer->seen_ms() < forget.before_ms()) Delete(key);
  }
  return Reply();
}

}  // namespace coterie::streams

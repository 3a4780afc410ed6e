// Commands about one partition.
#include <fmt/format.h>

#include <algorithm>

#include "model/streams/applier.h"
#include "model/streams/layout.h"
#include "model/streams/mutants.h"
#include "model/streams/producers.h"
#include "model/streams/records.h"

namespace coterie::streams {

using layout::SlotKey;

std::int64_t StableOf(const PartitionRecord& partition) {
  if (partition.open().empty() || COT_STREAMS_MUTANT(kReadOpen)) return partition.end();
  return std::max(partition.start(), partition.open(0).first());
}

PartitionRecord& Applier::PartitionOf(const std::string& name) {
  const auto [found, made] = state_.partitions.try_emplace(name);
  if (made) {
    state_.shard.set_next_slot(state_.shard.next_slot() + 1);
    found->second.set_slot(state_.shard.next_slot());
  }
  return found->second;
}

std::int64_t Applier::Add(const std::string& name, PartitionRecord& partition,
                          std::string_view bytes, const BatchHead& head, Term term,
                          std::uint64_t at_ms) {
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
  std::string batch(bytes);
  PlaceBatch(batch, base, EpochOf(term));
  partition.set_end(base + head.last_delta + 1);
  partition.set_written(partition.written() + batch.size());
  partition.set_newest_ms(std::max(partition.newest_ms(), head.newest_ms));
  tail_.Add(slot, base, partition.end(), batch);
  batch_.Put(SlotKey(layout::kBatches, slot, base), std::move(batch));
  changed_.insert(name);
  return base;
}

Result<Reply> Applier::Run(const AppendCommand& append, Term term) {
  const std::string& name = append.partition;
  const std::uint64_t at_ms = append.at_ms;
  const auto head = ReadHead(append.batch);
  if (!head || head->bytes != append.batch.size()) return Refused(ErrorCode::kBadBatch);
  PartitionRecord& partition = PartitionOf(name);
  Reply reply;
  reply.set_start(partition.start());
  if (head->producer < 0) {
    reply.set_offset(Add(name, partition, append.batch, *head, term, at_ms));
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
  const std::int64_t base = Add(name, partition, append.batch, *head, term, at_ms);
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
  const std::string marker = MakeMarker(end.producer(), static_cast<std::int16_t>(end.epoch()),
                                        end.committed(), static_cast<std::int64_t>(at_ms));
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
  if (to <= partition.start()) {
    reply.set_offset(partition.start());
    return reply;
  }
  const std::uint64_t dropped = partition.dropped();
  std::int64_t first = to;
  if (to < partition.end() && !COT_STREAMS_MUTANT(kTrimTooMuch)) {
    const auto batch = engine_.Iterate(SlotKey(layout::kBatches, slot, partition.first()),
                                       SlotKey(layout::kBatches, slot, to + 1));
    batch->SeekToLast();
    COT_TRY(batch->status());
    if (batch->Valid()) first = layout::PlaceOf(batch->key());  // else compaction left nothing
  }
  const auto mark =
      engine_.Iterate(SlotKey(layout::kMarks, slot), SlotKey(layout::kMarks, slot, first + 1));
  mark->SeekToLast();
  COT_TRY(mark->status());
  if (mark->Valid()) {
    Mark before;
    if (!before.ParseFromArray(mark->value().data(), static_cast<int>(mark->value().size()))) {
      return Fail(ErrorCode::kCorruptState, "streams: mark");
    }
    partition.set_dropped(before.written());
    batch_.DeleteRange(SlotKey(layout::kMarks, slot), std::string(mark->key()));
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
Result<Reply> Applier::Run(ReplaceBatch& replace, const std::string& name) {
  const auto found = state_.partitions.find(name);
  if (found == state_.partitions.end()) return Reply();
  PartitionRecord& partition = found->second;
  std::string key = SlotKey(layout::kBatches, partition.slot(), replace.offset());
  COT_ASSIGN(const auto there, engine_.Get(key));
  const auto head = there ? ReadHead(*there) : std::nullopt;
  if (!head || head->sum != replace.sum()) return Reply();
  tail_.Forget(partition.slot());  // or whoever compacts next would judge by what was there
  const std::size_t less = there->size() - std::min(there->size(), replace.batch().size());
  partition.set_dropped(partition.dropped() + less);
  state_.removed_bytes += less;
  changed_.insert(name);
  if (replace.batch().empty()) {
    batch_.Delete(std::move(key));
    return Reply();
  }
  std::string batch = std::move(*replace.mutable_batch());
  PlaceBatch(batch, replace.offset(), head->epoch);
  batch_.Put(std::move(key), std::move(batch));
  return Reply();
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

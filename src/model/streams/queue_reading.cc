// What consumers of queues are given, and what was given up.
#include <algorithm>
#include <tuple>

#include "model/streams/compression.h"
#include "model/streams/in_order.h"
#include "model/streams/layout.h"
#include "model/streams/records.h"
#include "model/streams/store.h"
#include "storage/nonblocking_read.h"

namespace coterie::streams {

using layout::QueueKey;

namespace {
constexpr int kDeadInPage = 100;
constexpr std::size_t kPlainBytesMax = 64u << 20;

std::unexpected<Error> Corrupt(const char* what) { return Fail(ErrorCode::kCorruptState, what); }

/// After a cache miss at `from`, has the batches of the next records fetched with it. Otherwise the
/// request would be repeated once for each batch.
void PrefetchGiven(const storage::Engine& engine, std::uint64_t slot, const Reply& reply,
                   std::int64_t from) {
  const auto at = engine.IterateHeads(layout::SlotKey(layout::kBatches, slot),
                                      layout::SlotKey(layout::kBatches, slot + 1));
  std::size_t bytes = 0;
  for (const Given& given : reply.given()) {
    if (given.offset() < from) continue;
    at->SeekForPrev(layout::SlotKey(layout::kBatches, slot, given.offset()));
    const auto head = at->Valid() ? ReadHeadOfPart(at->value(), at->rest_size()) : std::nullopt;
    if (!head || bytes >= kReadBytesMax) return;
    std::ignore = at->ReadRest();
    bytes += head->bytes;
    from = head->next();
  }
}
}  // namespace

Store::Givable Store::NextToGive(const Partition& which, const std::string& queue) const {
  const PartitionRecord* const partition = FindPartition(which);
  if (partition == nullptr) return {};
  const auto found = state_.queues.find(QueueKey(layout::kQueues, partition->slot(), queue));
  std::int64_t next = partition->start();
  Givable givable;
  if (found != state_.queues.end()) {
    const Deliveries& all = found->second;
    givable.at_ms = all.given.first_free_ms();
    if (!all.HasRoom(state_.given)) return givable;
    if (all.record.postponed() > 0) givable.postponed_ms = all.record.first_ms();
    next = std::max(next, all.record.next());
  }
  givable.fresh =
      static_cast<std::uint64_t>(std::max<std::int64_t>(StableOf(*partition) - next, 0));
  if (givable.fresh > 0) givable.at_ms = 0;
  return givable;
}

Result<const OpenedBatch*> Store::Open(const Partition& which, std::int64_t offset) const {
  const PartitionRecord* const partition = FindPartition(which);
  if (partition == nullptr || offset < partition->start()) return nullptr;
  if (const OpenedBatch* const known = opened_.Find(partition->slot(), offset)) return known;
  Fetch fetch;
  fetch.set_offset(offset);
  fetch.set_committed_only(true);
  COT_ASSIGN(const Reply read, ReadFrom(which, fetch));
  const auto head = ReadHead(read.batches());
  if (!head || head->base > offset) return nullptr;  // compaction has left nothing there
  const bool aborted =
      head->transactional() && std::ranges::any_of(read.aborted(), [&](const Aborted& one) {
        return one.producer() == head->producer && one.first() <= head->base;
      });
  std::string plain;
  if (!aborted && !head->control())
    plain = Decompressed(read.batches(), kPlainBytesMax).value_or("");
  return &opened_.Add(OpenedBatch(partition->slot(), *head, std::move(plain)));
}

Result<int> Store::FillRecords(const Partition& partition, Reply& reply) const {
  std::ranges::sort(*reply.mutable_given(), {}, &Given::offset);
  const PartitionRecord* const there = FindPartition(partition);
  const OpenedBatch* batch = nullptr;  // most are in the same as the one before
  int looked_for = 0;
  std::size_t bytes = 0;
  for (Given& given : *reply.mutable_given()) {
    if (bytes >= kReadBytesMax) break;
    ++looked_for;
    const bool same = batch != nullptr && given.offset() >= there->start() &&
                      batch->Has(there->slot(), given.offset());
    if (!same) {
      auto opened = Open(partition, given.offset());
      if (!opened && storage::CacheMissed())
        PrefetchGiven(*engine_, there->slot(), reply, given.offset());
      COT_ASSIGN(batch, std::move(opened));
    }
    if (batch == nullptr) continue;
    given.set_record(batch->RecordAt(given.offset()));
    bytes += given.record().size();
  }
  opened_.EndLook();
  return looked_for;
}

Result<Reply> Store::ReadDeadOf(const Partition& which, const ReadDead& read) const {
  Reply reply;
  const PartitionRecord* const partition = FindPartition(which);
  if (partition == nullptr) return reply;
  const std::string prefix = QueueKey(layout::kDead, partition->slot(), read.queue());
  const auto at =
      engine_->Iterate(QueueKey(layout::kDead, partition->slot(), read.queue(), read.after() + 1),
                       layout::AfterGroup(prefix));
  for (at->SeekToFirst(); at->Valid() && reply.given_size() < kDeadInPage; at->Next()) {
    DeliveryRecord delivery;
    if (!delivery.ParseFromArray(at->value().data(), static_cast<int>(at->value().size()))) {
      return Corrupt("streams: delivery");
    }
    Given& given = *reply.add_given();
    given.set_offset(layout::OffsetOf(at->key()));
    given.set_deliveries(delivery.count());
    given.set_reason(delivery.reason());
  }
  COT_TRY(at->status());
  reply.set_more(at->Valid());
  COT_ASSIGN(const int filled, FillRecords(which, reply));
  if (const int left = reply.given_size() - filled; left > 0) {
    reply.mutable_given()->DeleteSubrange(filled, left);
    reply.set_more(true);
  }
  return reply;
}

Result<std::vector<std::int64_t>> Store::TrimmedDeadLetters(const Partition& which,
                                                            const std::string& queue) const {
  constexpr std::size_t kOffsetsMax = 500;
  std::vector<std::int64_t> offsets;
  const PartitionRecord* const partition = FindPartition(which);
  if (partition == nullptr) return offsets;
  const auto at =
      engine_->Iterate(QueueKey(layout::kDead, partition->slot(), queue),
                       QueueKey(layout::kDead, partition->slot(), queue, partition->start()));
  for (at->SeekToFirst(); at->Valid() && offsets.size() < kOffsetsMax; at->Next())
    offsets.push_back(layout::OffsetOf(at->key()));
  COT_TRY(at->status());
  return offsets;
}

Reply Store::ReadQueuesOf(const Partition& which) const {
  Reply reply;
  const PartitionRecord* const partition = FindPartition(which);
  if (partition == nullptr) return reply;
  const auto begin = state_.queues.lower_bound(layout::SlotKey(layout::kQueues, partition->slot()));
  const auto end =
      state_.queues.lower_bound(layout::SlotKey(layout::kQueues, partition->slot() + 1));
  for (auto at = begin; at != end; ++at) {
    QueueState& state = *reply.add_queues();
    // Behind the slot its key is as a group's.
    state.set_queue(std::string(layout::GroupOf(std::string_view(at->first).substr(8))));
    // What its leader holds back waits like what comes behind it.
    const GivenRecords& given = at->second.given;
    std::size_t held = 0;
    if (IsInOrder(state.queue()))
      held = given.size() - given.FreeAt(kHeldUntilMs - 1, given.size()).size();
    state.set_next(at->second.record.next() - static_cast<std::int64_t>(held));
    state.set_behind(static_cast<std::uint64_t>(state.next() - given.First(state.next())));
    state.set_given(given.size() - held);
    state.set_dead(at->second.record.dead());
    state.set_postponed(at->second.record.postponed());
  }
  reply.set_start(partition->start());
  reply.set_end(StableOf(*partition));
  return reply;
}

}  // namespace coterie::streams

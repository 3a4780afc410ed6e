// Consumers of queues, at the leader of a partition: they wait here, and are given records by the
// log.
#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "clock/wall_interval.h"
#include "model/streams/batch.h"
#include "model/streams/due.h"
#include "model/streams/layout.h"
#include "model/streams/records.h"
#include "node/shards/failed_read.h"
#include "node/shards/stream_consumers.h"
#include "node/shards/stream_group.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {

using streams::Reply;
using streams::Request;
using streams::Store;

namespace {
/// Whoever waits looks again after so long: dates may be as far away as somebody likes.
constexpr std::uint64_t kLookMs = 60'000;

}  // namespace

std::uint64_t DueOf(std::string_view batch, std::uint64_t delay_ms) {
  const auto head = streams::ReadHead(batch);
  if (!head) return 0;
  streams::RecordReader reader(batch);
  const auto record = reader.Next();
  return record ? streams::DueOf(*head, *record, delay_ms) : 0;
}

/// A receive on its way through the log. Others need not follow it there for the same records: of
/// many consumers that wait for one record only one asks the log for it.
class StreamGroup::Taking {
 public:
  Taking(StreamGroup& group, const streams::Partition& partition, const streams::Receive& receive)
      : group_(group),
        partition_(streams::layout::PartitionName(partition)),
        name_(partition_ + receive.queue()),
        max_(receive.max()) {
    group_.taken_[name_].records += max_;
  }
  Taking(const Taking&) = delete;
  ~Taking() {
    const auto taken = group_.taken_.find(name_);
    taken->second.records -= max_;
    const bool others_wait = std::exchange(taken->second.others_wait, false);
    if (taken->second.records == 0) group_.taken_.erase(taken);
    if (others_wait) group_.Tell(partition_);
  }

 private:
  StreamGroup& group_;
  const std::string partition_;
  const std::string name_;
  const std::uint64_t max_;
};

runtime::Task<Result<bool>> StreamGroup::AwaitGivable(streams::Partition partition,
                                                      std::string queue, Instant until) {
  const std::string name = streams::layout::PartitionName(partition);
  for (;;) {
    Woken woken(*this, name, world_.executor());
    const Store::Givable givable = store_.NextToGive(partition, queue);
    const std::uint64_t when = std::min(givable.at_ms, givable.postponed_ms);
    const std::uint64_t now_ms = clock::MiddleMs(world_.WallNow());
    const auto taken = taken_.find(name + queue);
    const bool left = taken == taken_.end() || givable.fresh > taken->second.records;
    if (when <= now_ms && left) co_return true;
    if (world_.Now() >= until || !replica().status().leading) co_return false;
    if (!left) taken->second.others_wait = true;
    const std::uint64_t wait_ms = when <= now_ms ? kLookMs : std::min(when - now_ms, kLookMs);
    const Instant wake = world_.Now() + std::chrono::milliseconds(wait_ms);
    co_await woken.slot.WaitUntil(std::min(until, wake));
  }
}

runtime::Task<void> StreamGroup::AwaitChange(streams::Partition partition, Instant until) {
  Woken woken(*this, streams::layout::PartitionName(partition), world_.executor());
  co_await woken.slot.WaitUntil(until);
}

runtime::Task<Result<Reply>> StreamGroup::Give(Request request, Term term, Instant deadline) {
  streams::Receive& receive = *request.mutable_receive();
  const Instant until = std::min(deadline - kToAnswerConsumers,
                                 world_.Now() + std::chrono::milliseconds(receive.wait_ms()));
  receive.clear_wait_ms();
  // A new leader may not have applied the last sends and releases, and would report no messages.
  // One barrier for each term is enough, so consumers that poll do not keep an idle shard awake.
  if (caught_up_in_ < term) {
    COT_CO_TRY(co_await replica().ReadBarrier(deadline));
    caught_up_in_ = term;
  }
  COT_CO_ASSIGN(const bool givable,
                co_await AwaitGivable(request.partition(), receive.queue(), until));
  if (!givable || receive.max() == 0) {
    Reply told;
    told.set_more(givable);
    if (givable) {
      // The asker wakes as many of its consumers as there are new messages for.
      const std::uint64_t fresh = store_.NextToGive(request.partition(), receive.queue()).fresh;
      const auto taken =
          taken_.find(streams::layout::PartitionName(request.partition()) + receive.queue());
      const std::uint64_t gone = taken == taken_.end() ? 0 : std::min(fresh, taken->second.records);
      told.set_end(static_cast<std::int64_t>(fresh - gone));
    }
    co_return told;
  }
  const streams::Partition partition = request.partition();
  const std::uint64_t now_ms = clock::MiddleMs(world_.WallNow());
  const std::uint64_t delay_ms = receive.delay_ms();
  receive.clear_delay_ms();
  receive.set_late(store_.NextToGive(partition, receive.queue()).postponed_ms <= now_ms);
  Request settle;
  *settle.mutable_partition() = partition;
  settle.mutable_settle()->set_queue(receive.queue());
  std::optional<Taking> taking(std::in_place, *this, partition, receive);
  COT_CO_ASSIGN(Reply reply,
                co_await leader_.Propose(group_.get(), std::move(request), term, deadline));
  taking.reset();
  const Result<int> filled =
      co_await storage::ReadWithoutBlocking([&] { return store_.FillRecords(partition, reply); });
  if (!filled) co_return OnFailedRead(group_->replica(), filled.error());
  // Offsets without a record are nobody's to settle. Some records are for later; and those that are
  // too much for one answer, for the next.
  Reply given;
  int place = 0;
  for (streams::Given& one : *reply.mutable_given()) {
    const bool fits = place++ < *filled;
    // A leader may have died, or a backup been cut, between giving a record and postponing it.
    const std::uint64_t due_ms = DueOf(one.record(), one.deliveries() == 1 ? delay_ms : 0);
    if (!one.record().empty() && due_ms <= now_ms) {
      *given.add_given() = std::move(one);
      continue;
    }
    streams::Settle::One& done = *settle.mutable_settle()->add_all();
    done.set_offset(one.offset());
    done.set_receipt(one.receipt());
    if (fits && one.record().empty()) continue;
    done.set_what(streams::Settle::POSTPONE);
    done.set_ms(due_ms - std::min(due_ms, now_ms));
    given.set_more(true);  // others may be behind it
  }
  if (!settle.settle().all().empty()) {
    COT_CO_TRY(co_await leader_.Propose(group_.get(), std::move(settle), term, deadline));
  }
  co_return given;
}

}  // namespace coterie::node

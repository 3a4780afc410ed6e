// Consumers that share a stream event by event.
#include <algorithm>
#include <limits>
#include <utility>

#include "model/events/applier.h"
#include "model/events/layout.h"
#include "model/streams/layout.h"

namespace coterie::events {

namespace {
constexpr std::uint64_t kFromTheEnd = std::numeric_limits<std::uint64_t>::max();
constexpr std::uint32_t kRedrivenMax = 1000;

streams::Partition LogOf(const SubscriptionRecord& subscription) {
  streams::Partition log;
  log.set_stream(layout::Number(subscription.slot()));
  return log;
}

std::string KeyOf(const Group& group) { return layout::GroupKey(group.stream(), group.group()); }
}  // namespace

Result<Reply> Applier::Run(PutSubscription& put) {
  Subscription& wanted = *put.mutable_subscription();
  std::string key = layout::GroupKey(wanted.stream(), wanted.group());
  COT_ASSIGN(auto known, rows_.Read<SubscriptionRecord>(key));
  if (known && !put.exists()) return Refused(ErrorCode::kSubscriptionExists, wanted.group());
  if (!known && put.exists()) return Refused(ErrorCode::kNoSubscription, wanted.group());
  if (known && known->subscription().in_order() != wanted.in_order()) {
    return Refused(ErrorCode::kInvalidArgument,
                   "Whether it keeps the order of streams is said when a subscription is made.");
  }
  if (wanted.start() == kFromTheEnd && wanted.stream().empty()) {
    wanted.set_start(shard_.last() + 1);
  } else if (wanted.start() == kFromTheEnd) {
    COT_ASSIGN(const Kept* stream, StreamOf(wanted.stream()));
    wanted.set_start(stream->record.next());
  }
  if (!known) {
    shard_.set_slots(shard_.slots() + 1);
    known.emplace().set_slot(shard_.slots());
  } else {
    // It is made with its filter: who changes it does not name that again.
    if (!wanted.has_filter() && known->subscription().has_filter()) {
      *wanted.mutable_filter() = known->subscription().filter();
    }
    // Who has begun goes on where it is.
    using streams::layout::kQueues;
    COT_ASSIGN(const auto begun, rows_.Get(streams::layout::QueueKey(kQueues, known->slot(), "")));
    if (begun) wanted.set_start(known->subscription().start());
  }
  *known->mutable_subscription() = std::move(wanted);
  rows_.Put(std::move(key), known->SerializeAsString());
  return Reply();
}

Result<Reply> Applier::Drop(const Group& group, LogIndex index, Term term, std::uint64_t at_ms) {
  std::string key = KeyOf(group);
  COT_ASSIGN(const auto known, rows_.Read<SubscriptionRecord>(key));
  if (!known) return Refused(ErrorCode::kNoSubscription, group.group());
  rows_.Delete(std::move(key));
  streams::Request request;
  request.set_at_ms(at_ms);
  *request.mutable_drop()->add_partitions() = LogOf(*known);
  streams::PartitionRecord& log =
      delivered_.partitions[streams::layout::PartitionName(request.drop().partitions(0))];
  log.set_slot(known->slot());
  COT_TRY(delivery_.Run(request, index, term));
  return Reply();
}

Result<Reply> Applier::Deliver(Request& command, LogIndex index, Term term) {
  COT_ASSIGN(const auto known, rows_.Read<SubscriptionRecord>(KeyOf(command.group())));
  if (!known) return Refused(ErrorCode::kNoSubscription, command.group().group());
  const Subscription& subscription = known->subscription();
  streams::Request request;
  request.set_at_ms(command.at_ms());
  *request.mutable_partition() = LogOf(*known);
  streams::PartitionRecord& log =
      delivered_.partitions[streams::layout::PartitionName(request.partition())];
  log.set_slot(known->slot());
  std::uint64_t first = 1;
  std::uint64_t end = shard_.last() + 1;
  if (!subscription.stream().empty()) {
    COT_ASSIGN(const Kept* stream, StreamOf(subscription.stream()));
    first = stream->record.first();
    end = stream->record.next();
  }
  log.set_start(static_cast<std::int64_t>(std::max(first, subscription.start())));
  log.set_end(std::max(log.start(), static_cast<std::int64_t>(end)));
  if (command.has_receive()) {
    streams::Receive& receive = *request.mutable_receive();
    receive.set_max(command.receive().max());
    receive.set_lock_ms(subscription.timeout_ms());
    receive.set_deliveries_max(subscription.retries_max() + 1);
  } else if (command.has_settle()) {
    request.mutable_settle()->mutable_all()->Swap(command.mutable_settle()->mutable_all());
  } else {
    streams::Redrive& redrive = *request.mutable_redrive();
    const std::uint32_t max = command.redrive().max();
    const std::string parked = streams::layout::QueueKey(streams::layout::kDead, known->slot(), "");
    const auto at = engine_.Iterate(parked, streams::layout::AfterGroup(parked));
    for (at->SeekToFirst(); at->Valid(); at->Next()) {
      if (redrive.offsets_size() == static_cast<int>(std::min(max, kRedrivenMax))) break;
      redrive.add_offsets(streams::layout::OffsetOf(at->key()));
    }
    COT_TRY(at->status());
    if (max > 0 && redrive.offsets().empty()) return Reply();
  }
  COT_ASSIGN(const streams::Reply done, delivery_.Run(request, index, term));
  Reply reply;
  if (command.has_redrive()) reply.set_redriven(static_cast<std::uint64_t>(done.given_size()));
  for (const streams::Given& given : done.given()) {
    Found& found = *reply.add_found();
    found.set_number(static_cast<std::uint64_t>(given.offset()));
    found.set_receipt(given.receipt());
    found.set_deliveries(given.deliveries());
  }
  reply.mutable_refused()->CopyFrom(done.refused());
  return reply;
}

}  // namespace coterie::events

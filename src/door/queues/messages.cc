#include "door/queues/messages.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "clock/wall_interval.h"
#include "model/streams/batch.h"
#include "model/streams/declared_queue.h"
#include "model/streams/once.h"
#include "model/streams/priorities.h"
#include "model/streams/settings.h"
#include "node/route/stream_append.h"
#include "runtime/waits.h"

namespace coterie::door::queues {

using node::Queues;
using node::ReadReceipt;
using runtime::Task;

namespace {

/// Only a compressed batch can hold a larger record, and as JSON it may be six times as large.
constexpr std::size_t kRecordBytesMax = 16u << 20;

Queues::Queue OwnQueue(std::string name) {
  std::string own = OwnQueueOf(name);
  return {std::move(name), std::move(own)};
}

/// A batch of these, which has all that they view.
std::string BatchOf(std::span<const NewMessage> messages, std::int64_t now_ms,
                    std::string_view once) {
  std::vector<streams::NewRecord> records;
  std::vector<std::string> due;  // texts that headers view
  due.reserve(messages.size());
  for (const NewMessage& message : messages) {
    streams::NewRecord& record = records.emplace_back();
    record = {
        .key = message.key, .value = message.body, .headers = message.headers, .time_ms = now_ms};
    if (message.delay <= Duration::zero()) continue;
    const auto delay = std::chrono::duration_cast<std::chrono::milliseconds>(message.delay);
    record.headers.emplace_back(streams::kDueHeader,
                                due.emplace_back(fmt::format("{}", now_ms + delay.count())));
  }
  if (once.empty()) return streams::MakeBatch(records);
  return streams::MakeBatch(records,
                            {.producer = streams::OnceProducerOf(once), .epoch = 0, .sequence = 0});
}

std::string TextOf(std::uint32_t partition, std::int64_t offset, std::uint64_t receipt) {
  return fmt::format("{}-{}-{}", partition, offset, receipt);
}

bool FitsReply(const Queues::Message& message) {
  if (message.record.size() > kRecordBytesMax || !streams::ReadHead(message.record)) return false;
  const auto record = streams::RecordReader(message.record).Next();
  return record && streams::HeadersOf(*record);
}

/// Those that fit no reply are listed without their contents.
std::vector<Message> ReadAll(const std::vector<Queues::Message>& given) {
  std::vector<Message> messages;
  for (const Queues::Message& one : given) {
    const auto head = streams::ReadHead(one.record);
    if (!head) continue;
    streams::RecordReader reader(one.record);
    const auto record = reader.Next();
    if (!record) continue;
    Message& message = messages.emplace_back();
    message.id = fmt::format("{}-{}", one.partition, one.offset);
    message.receipt = TextOf(one.partition, one.offset, one.receipt);
    message.deliveries = one.deliveries;
    message.reason = one.reason;
    message.sent_ms = head->stamped() ? head->newest_ms : head->first_ms + record->time_delta;
    if (!FitsReply(one)) continue;
    if (record->key) message.key = *record->key;
    message.body = record->value.value_or("");
    for (const auto& [name, value] : streams::HeadersOf(*record).value_or(streams::Headers()))
      message.headers.emplace_back(name, value.value_or(""));
  }
  return messages;
}

}  // namespace

bool IsReceipt(std::string_view receipt, std::uint32_t partitions) {
  const auto read = ReadReceipt(receipt);
  return read && read->partition < partitions;
}

Task<Result<std::vector<std::string>>> Messages::Send(std::string queue,
                                                      std::span<const NewMessage> messages,
                                                      Instant deadline, std::string_view once) {
  const node::StreamInfo* const stream = streams_.Find(queue);
  if (stream == nullptr) co_return Fail(ErrorCode::kNoStream, std::move(queue));
  const streams::Limits limits = streams::LimitsOf(stream->settings);
  for (const NewMessage& message : messages)
    COT_CO_TRY(node::CheckMessageDelay(message.delay / std::chrono::milliseconds(1), limits));
  const auto& key = messages.front().key;
  // One that is sent again has to come to the same partition.
  const std::uint32_t chosen = key             ? streams::HashOfKey(*key)
                               : !once.empty() ? streams::HashOfKey(once)
                                               : next_++;
  const std::uint32_t priorities = streams::PrioritiesOf(stream->settings, stream->partitions);
  const node::StreamPartition partition{
      std::move(queue),
      streams::PartitionFor(messages.front().priority, chosen, stream->partitions, priorities)};
  const auto is_delayed = [](const NewMessage& one) { return one.delay > Duration::zero(); };
  if (std::ranges::any_of(messages, is_delayed) && !streams::IsDeclaredQueue(stream->settings))
    COT_CO_TRY(co_await node::DeclareAsQueue(&streams_, partition.stream, deadline));
  const auto now_ms = static_cast<std::int64_t>(clock::MiddleMs(world_.WallNow()));
  const std::size_t count = messages.size();
  COT_CO_ASSIGN(const auto appended,
                co_await node::AppendWithRetries(&world_.executor(), &streams_, partition,
                                                 BatchOf(messages, now_ms, once), deadline));
  std::vector<std::string> ids;
  for (std::size_t i = 0; i < count; ++i) {
    ids.push_back(
        fmt::format("{}-{}", partition.number, appended.first + static_cast<std::int64_t>(i)));
  }
  co_return ids;
}

Task<Result<bool>> Messages::Renew(std::string queue, const std::vector<Message>* messages,
                                   Duration lock, Instant deadline) {
  std::vector<Queues::Settlement> renewals;
  for (const Message& message : *messages) {
    Queues::Settlement& renewal = renewals.emplace_back(*ReadReceipt(message.receipt));
    renewal.what = Queues::Do::kRenew;
    renewal.time = lock;
  }
  COT_CO_ASSIGN(const auto refused,
                co_await queues_.Settle(OwnQueue(std::move(queue)), std::move(renewals), deadline));
  co_return refused.empty();
}

Task<Result<std::vector<Message>>> Messages::Receive(std::string queue, Wish wish,
                                                     Instant deadline) {
  const node::StreamInfo* const stream = streams_.Find(queue);
  if (stream == nullptr) co_return Fail(ErrorCode::kNoStream, std::move(queue));
  const streams::QueueLimits limits = streams::QueueLimitsOf(stream->settings);
  const Queues::Wish all{.max = std::clamp(wish.max, 1u, kReceivedMax),
                         .lock = wish.lock.value_or(std::chrono::milliseconds(limits.lock_ms)),
                         .deliveries_max = limits.deliveries_max,
                         .delay = std::chrono::milliseconds(limits.delay_ms),
                         .memory = wish.memory};
  const node::StreamId id = stream->id;
  if (auto earlier = attempts_.Find(id, wish.attempt, world_.Now()); !earlier.empty()) {
    COT_CO_ASSIGN(const bool renewed, co_await Renew(queue, &earlier, all.lock, deadline));
    if (renewed) co_return earlier;
  }
  const Duration wait = wish.wait.value_or(std::chrono::milliseconds(limits.wait_ms));
  const Instant until = world_.Now() + wait;
  const Queues::Queue own = OwnQueue(std::move(queue));
  deadline = std::max(deadline, until + 1s);
  auto received = co_await queues_.Receive(own, all, until, deadline);
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  runtime::NoteLongPoll(waits, std::min(world_.Now(), until) - (until - wait));
  COT_CO_ASSIGN(auto given, std::move(received));
  std::vector<Queues::Settlement> rejected;
  std::erase_if(given, [&rejected](const Queues::Message& one) {
    if (FitsReply(one)) return false;
    rejected.push_back({.partition = one.partition,
                        .offset = one.offset,
                        .receipt = one.receipt,
                        .what = Queues::Do::kReject,
                        .reason = "too large to deliver over HTTP"});
    return true;
  });
  // If this fails, they come again once their lock has expired.
  if (!rejected.empty()) (void)co_await queues_.Settle(own, std::move(rejected), deadline);
  std::vector<Message> messages = ReadAll(given);
  if (!wish.attempt.empty()) attempts_.Remember(id, wish.attempt, messages, world_.Now());
  co_return messages;
}

Task<Result<std::vector<std::string>>> Messages::Settle(std::string queue,
                                                        std::vector<Settlement> all,
                                                        Instant deadline) {
  const node::StreamInfo* const stream = streams_.Find(queue);
  std::vector<Queues::Settlement> settlements;
  for (Settlement& one : all) {
    if (stream != nullptr) attempts_.Invalidate(stream->id, one.receipt);
    auto read = ReadReceipt(one.receipt);
    if (!read) co_return Fail(ErrorCode::kInvalidArgument, "A receipt is none.");
    read->what = one.what;
    read->time = one.time;
    read->reason = std::move(one.reason);
    settlements.push_back(std::move(*read));
  }
  COT_CO_ASSIGN(const auto refused, co_await queues_.Settle(OwnQueue(std::move(queue)),
                                                            std::move(settlements), deadline));
  std::vector<std::string> receipts;
  for (const Queues::Settlement& one : refused)
    receipts.push_back(TextOf(one.partition, one.offset, one.receipt));
  co_return receipts;
}

Task<Result<std::vector<Message>>> Messages::Dead(std::string queue, Instant deadline) {
  COT_CO_ASSIGN(const auto dead, co_await queues_.Dead(OwnQueue(std::move(queue)), deadline));
  co_return ReadAll(dead);
}

Task<Result<std::uint64_t>> Messages::Redrive(std::string queue, Instant deadline) {
  auto redriven = co_await queues_.Redrive(OwnQueue(std::move(queue)), deadline);
  co_return redriven;
}

Task<Result<Queues::State>> Messages::StateOf(std::string queue, Instant deadline) {
  const std::string name = OwnQueueOf(queue);
  COT_CO_ASSIGN(auto all, co_await queues_.All(std::move(queue), deadline, name));
  const auto own = std::ranges::find(all, name, &Queues::State::name);
  if (own == all.end()) co_return Fail(ErrorCode::kUnimplemented, "what the queue holds");
  co_return std::move(*own);
}

void Messages::WarnOfPolicyRefusal(std::string_view target_arn, std::string_view sender_arn) {
  constexpr Duration kWarningInterval = 10s;
  if (world_.Now() < next_policy_warning_) return;
  next_policy_warning_ = world_.Now() + kWarningInterval;
  world_.log().Warn("sqs", "the Policy of {} does not allow messages from {}", target_arn,
                    sender_arn);
}

}  // namespace coterie::door::queues

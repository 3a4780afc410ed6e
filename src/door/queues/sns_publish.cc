// Publishing to a topic, which sends the message to its queues before it responds.
#include <fmt/chrono.h>
#include <simdjson.h>

#include <utility>

#include "base/utf8.h"
#include "clock/wall_interval.h"
#include "door/queues/sns.h"
#include "door/queues/sns_filter.h"
#include "door/queues/sqs_metadata.h"
#include "json/writer.h"
#include "runtime/at_once.h"
#include "security/aws_signature.h"
#include "security/base64.h"

namespace coterie::door::queues {

using runtime::Task;

namespace {

constexpr std::size_t kPublishedBytesMax = 256U << 10;
constexpr std::size_t kQueuesAtOnce = 8;
/// The request to a queue, its entry, and its batch.
constexpr std::size_t kCopiesPerQueue = 3;

struct Publication {
  SqsEntry raw;
  std::string id;
  std::string topic_arn;
  std::string envelope;  ///< the body without raw delivery
  std::string filter_subject;
  std::string deduplication_id;  ///< for standard queues; includes the topic's name
};

SnsResult<SqsAttributes> ReadMessageAttributes(const SnsCall& call, const std::string& prefix) {
  SqsAttributes attributes;
  for (const std::string& item : call.Items(prefix + "MessageAttributes.entry")) {
    const std::string name = call.Get(item + "Name");
    SqsAttribute one{call.Get(item + "Value.DataType"), call.Get(item + "Value.StringValue")};
    if (one.binary())
      one.value = security::FromBase64(call.Get(item + "Value.BinaryValue")).value_or("");
    const bool typed =
        one.binary() || one.type.starts_with("String") || one.type.starts_with("Number");
    if (name.empty() || name.starts_with("coterie.") || !typed || one.value.empty())
      return std::unexpected(
          SqsRefusal{"ParameterValueInvalid", "An attribute needs a name, a type and a value."});
    attributes[name] = std::move(one);
  }
  return attributes;
}

/// With the structure "json", a message has a text for each protocol.
SnsResult<std::string> TextForQueues(std::string message, std::string_view structure) {
  if (structure.empty()) return message;
  simdjson::dom::parser parser;
  const auto texts = parser.parse(message);
  std::string_view text;
  if (structure != "json" || texts["default"].get(text) != simdjson::SUCCESS)
    return InvalidSnsParameter("A message of the structure json is an object with a default text.");
  std::string_view own;
  return std::string(texts["sqs"].get(own) == simdjson::SUCCESS ? own : text);
}

std::string EnvelopeOf(const SnsCall& call, const SnsTopic& topic, const Publication& message,
                       const std::string& subject) {
  const std::uint64_t now_ms = clock::MiddleMs(call.call.world.WallNow());
  const std::tm now = fmt::gmtime(static_cast<std::time_t>(now_ms / 1000));
  json::Object envelope{
      {"Type", "Notification"},
      {"MessageId", message.id},
      {"TopicArn", TextNamed(topic.attributes, "TopicArn")},
      {"Message", message.raw.body},
      {"Timestamp", fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:03}Z", now, now_ms % 1000)}};
  if (!subject.empty()) envelope.Add("Subject", subject);
  json::Object attributes;
  for (const auto& [name, one] : message.raw.attributes) {
    attributes.Add(
        name, json::Object{{"Type", one.type},
                           {"Value", one.binary() ? security::ToBase64(one.value) : one.value}});
  }
  if (!message.raw.attributes.empty()) envelope.Add("MessageAttributes", attributes);
  return envelope.text();
}

/// `prefix` begins the names of its parameters.
SnsResult<Publication> ReadPublication(const SnsCall& call, const SnsTopic& topic,
                                       const std::string& prefix) {
  Publication message;
  SqsEntry& raw = message.raw;
  const std::string subject = call.Get(prefix + "Subject");
  COT_ASSIGN(raw.body,
             TextForQueues(call.Get(prefix + "Message"), call.Get(prefix + "MessageStructure")));
  COT_ASSIGN(raw.attributes, ReadMessageAttributes(call, prefix));
  if (raw.body.empty() || !utf8::IsValid(raw.body) ||
      PayloadBytesOf(raw) + subject.size() > kPublishedBytesMax)
    return InvalidSnsParameter("A message is UTF-8 of 1 byte to 256 KiB, with its attributes.");
  raw.group = call.Get(prefix + "MessageGroupId");
  raw.once = call.Get(prefix + "MessageDeduplicationId");
  const bool fifo = IsFifo(call.topic);
  if (fifo && raw.once.empty() &&
      TextNamed(topic.attributes, "ContentBasedDeduplication") == "true")
    raw.once = security::Sha256(raw.body);
  if (fifo == raw.once.empty() || (fifo && raw.group.empty()))
    return InvalidSnsParameter(
        "A FIFO topic needs a group ID and a deduplication ID. Other topics take no deduplication "
        "ID.");
  if (fifo) message.deduplication_id = fmt::format("{}\n{}\n{}", call.topic, raw.group, raw.once);
  Random& random = call.call.world.random();
  message.id = UuidOf(fmt::format("{} {}", random.Next(), random.Next()));
  message.topic_arn = TextNamed(topic.attributes, "TopicArn");
  message.envelope = EnvelopeOf(call, topic, message, subject);
  message.filter_subject = FilterSubjectOf(raw.attributes);
  return message;
}

/// As in SNS, a queue is skipped if it was deleted, or if its Policy does not allow the topic.
Task<void> SendToSubscriber(Call* call, const Publication* message, const SnsTexts* subscription,
                            std::optional<SqsRefusal>* failure) {
  if (const std::string policy = TextNamed(*subscription, "FilterPolicy"); !policy.empty()) {
    co_await runtime::Yield(
        call->world.executor());  // many filters in a row would hold the reactor
    const bool of_body = TextNamed(*subscription, "FilterPolicyScope") == "MessageBody";
    if (PassesFilter(policy, of_body ? message->raw.body : message->filter_subject) != true)
      co_return;
  }
  SqsCall send{*call, {.queue = SubscribedQueue(*subscription), .one = message->raw}};
  node::Streams& queues = *call->options.streams;
  if (queues.Find(send.in.queue) == nullptr) {
    const Status current = co_await queues.CatchUp(call->Deadline());
    if (!current) *failure = RefusalOf(current.error());
  }
  ServiceSender sender{.service = "sns.amazonaws.com", .arn = message->topic_arn};
  const Result<bool> accepted = co_await QueueAcceptsSender(call, send.in.queue, std::move(sender));
  if (!accepted) *failure = RefusalOf(accepted.error());
  const node::StreamInfo* const queue = queues.Find(send.in.queue);
  if (queue == nullptr || !accepted.value_or(false)) co_return;
  send.queue = *queue;
  if (TextNamed(*subscription, "RawMessageDelivery") != "true") {
    send.in.one.body = message->envelope;
    send.in.one.attributes.clear();
  }
  if (!IsFifo(send.in.queue)) send.in.one.once.clear();
  send.deduplication_id = message->deduplication_id;
  const SqsAnswer sent = co_await SendMessage(&send);
  if (sent) co_return;
  *failure = sent.error();
  (*failure)->message = fmt::format("Queue {}: {}", send.in.queue, sent.error().message);
}

}  // namespace

SnsReply PublishOne(SnsCall* call, const SnsTopic* topic, std::string prefix) {
  COT_CO_ASSIGN(const Publication message, ReadPublication(*call, *topic, prefix));
  std::vector<const SnsTexts*> subscriptions;
  subscriptions.reserve(topic->subscriptions.size());
  for (const auto& [arn, subscription] : topic->subscriptions)
    subscriptions.push_back(&subscription);
  runtime::Reservation copies = net::ReserveIn(call->call.request.memory);
  if (!copies.TryGrow(std::min(subscriptions.size(), kQueuesAtOnce) * kCopiesPerQueue *
                      message.envelope.size()))
    co_return std::unexpected(RefusalOf(copies.Refuse().error()));
  std::optional<SqsRefusal> failure;
  const auto deliver = [&](std::size_t i) {
    return SendToSubscriber(&call->call, &message, subscriptions[i], &failure);
  };
  co_await runtime::ForEachAtOnce(&call->call.world.executor(), subscriptions.size(), kQueuesAtOnce,
                                  &deliver);
  if (failure) co_return std::unexpected(std::move(*failure));
  co_return Element("MessageId", message.id);
}

SnsReply Publish(SnsCall* call) {
  COT_CO_ASSIGN(const SnsTopic topic, co_await FindTopic(call));
  co_return co_await PublishOne(call, &topic, "");
}

SnsReply PublishBatch(SnsCall* call) {
  const std::vector<std::string> items = call->Items("PublishBatchRequestEntries.member");
  SqsRequest batch{.entries = std::vector<SqsEntry>()};
  for (const std::string& item : items) batch.entries->push_back({.id = call->Get(item + "Id")});
  COT_CO_TRY(EntriesOf(batch));
  COT_CO_ASSIGN(const SnsTopic topic, co_await FindTopic(call));
  std::string successful;
  std::string failed;
  SnsResult<std::string> result;
  for (const std::string& item : items) {
    // A later message must not overtake one that the client will send again.
    if (result || result.error().status < 500) result = co_await PublishOne(call, &topic, item);
    const std::string id = Element("Id", call->Get(item + "Id"));
    if (result) {
      successful += Wrap("member", id + *result);
      continue;
    }
    const SqsRefusal& why = result.error();
    failed += Wrap("member", id + Element("Code", why.type) + Element("Message", why.message) +
                                 Flag("SenderFault", why.status < 500));
  }
  co_return Wrap("Successful", successful) + Wrap("Failed", failed);
}

}  // namespace coterie::door::queues

// Amazon's messages: sent, received, deleted, and kept for longer. A batch is answered entry by
// entry, a request for one by itself.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>

#include "base/utf8.h"
#include "clock/wall_interval.h"
#include "door/queues/sqs.h"
#include "json/writer.h"
#include "model/streams/due.h"
#include "model/streams/settings.h"
#include "security/aws_signature.h"
#include "security/base64.h"

namespace coterie::door::queues {

using node::Queues;
using runtime::Task;

namespace {

constexpr std::size_t kBatchMax = 10;
/// Each is compared with every attribute of every message.
constexpr std::size_t kWantedMax = 1000;
constexpr std::int64_t kWaitMaxS = 20;
constexpr std::int64_t kLockMaxS = 43'200;
constexpr std::int64_t kDelayMaxS = 900;
/// In headers, an attribute's type is beside it, under its name behind this; "String": nowhere.
constexpr std::string_view kTypeOf = "coterie.type.";
constexpr std::string_view kOwnHeaders = "coterie.";
constexpr std::string_view kString = "String";
/// In a FIFO queue: the name by which a message is stored once.
constexpr std::string_view kOnce = "coterie.once";
constexpr std::size_t kNameBytesMax = 128;
/// Of all messages of a batch, with their attributes.
constexpr std::size_t kBatchPayloadBytesMax = 1u << 20;
constexpr std::string_view kTraceAttribute = "AWSTraceHeader";
constexpr std::string_view kTraceHeader = "coterie.trace";
constexpr std::size_t kTraceBytesMax = 4096;
/// Of a dead letter: "QUEUE/PARTITION/OFFSET" of the original (service/streams/dead_letters.cc).
constexpr std::string_view kDeadFrom = "coterie.dead.from";

std::unexpected<SqsRefusal> BadBatch(std::string_view type, std::string message) {
  return std::unexpected(SqsRefusal{type, std::move(message)});
}

json::Object FailureOf(const SqsEntry& entry, const SqsRefusal& why) {
  return {{"Id", entry.id},
          {"SenderFault", why.status < 500},
          {"Code", why.type},
          {"Message", why.message}};
}

/// The place of a message among those of its group, as Amazon writes it: 20 digits that grow.
std::string SequenceOf(std::string_view id) {
  return fmt::format("{:0>20}", id.substr(id.find('-') + 1));
}

std::string BatchJson(const std::vector<json::Object>& done,
                      const std::vector<json::Object>& failed) {
  return json::Object{{"Successful", json::ArrayOf(done)}, {"Failed", json::ArrayOf(failed)}}
      .text();
}

/// `position`: "PARTITION-OFFSET". Nothing is stored for the ID, so every record has one, whichever
/// protocol or release wrote it.
std::string MessageIdOf(const node::StreamInfo& queue, std::string_view position) {
  return UuidOf(std::string(queue.id.begin(), queue.id.end()).append(position));
}

/// The message as it is stored; it views `entry`. `overrides`: a delay of the entry replaces one of
/// the queue.
NewMessage MessageOf(const SqsEntry& entry, bool overrides, std::vector<std::string>& names) {
  NewMessage message{.body = entry.body};
  if (!entry.group.empty()) message.key = entry.group;
  if (entry.delay_s) message.delay = std::chrono::seconds(*entry.delay_s);
  if (entry.delay_s && overrides) message.headers.emplace_back(streams::kOwnDelayHeader, "1");
  for (const auto& trace : entry.system_attributes)
    message.headers.emplace_back(kTraceHeader, trace.second.value);
  for (const auto& [name, attribute] : entry.attributes) {
    message.headers.emplace_back(name, attribute.value);
    if (attribute.type == kString) continue;
    names.push_back(std::string(kTypeOf) + name);
    message.headers.emplace_back(names.back(), attribute.type);
  }
  return message;
}

/// The attributes that a message has, and of them those that are wanted.
SqsAttributes AttributesOf(const Message& message, const std::vector<std::string>& wanted) {
  const auto is_wanted = [&](std::string_view name) {
    return std::ranges::any_of(wanted, [&](std::string_view one) {
      if (one == "All" || one == ".*" || one == name) return true;
      return one.ends_with(".*") && name.starts_with(one.substr(0, one.size() - 2));
    });
  };
  SqsAttributes attributes;
  for (const auto& [name, value] : message.headers) {
    if (!name.starts_with(kOwnHeaders) && is_wanted(name))
      attributes[utf8::Repaired(name)] = {std::string(kString), value};
  }
  for (const auto& [name, type] : message.headers) {
    if (!name.starts_with(kTypeOf)) continue;
    const auto found = attributes.find(name.substr(kTypeOf.size()));
    if (found != attributes.end()) found->second.type = utf8::Repaired(type);
  }
  // Kafka's headers may be any bytes.
  for (auto& [name, one] : attributes) {
    if (!one.binary() && !utf8::IsValid(one.value)) one.type = "Binary";
  }
  return attributes;
}

json::Object AttributesJson(const SqsAttributes& attributes) {
  json::Object all;
  for (const auto& [name, one] : attributes) {
    const std::string value = one.binary() ? security::ToBase64(one.value) : one.value;
    all.Add(name, json::Object{{"DataType", one.type},
                               {one.binary() ? "BinaryValue" : "StringValue", value}});
  }
  return all;
}

/// What Amazon tells of a message, as far as it is known here.
std::optional<json::Object> SystemAttributesJson(const Message& message, const SqsCall& call) {
  const std::vector<std::string>& wanted = call.in.wanted_of_queue;
  // The time of the first delivery is not stored. It was not before the message was sent.
  const auto now_ms = static_cast<std::int64_t>(clock::MiddleMs(call.call.world.WallNow()));
  const std::int64_t first_ms = message.deliveries == 1 ? now_ms : message.sent_ms;
  std::vector<std::pair<std::string_view, std::string>> all = {
      {"ApproximateFirstReceiveTimestamp", fmt::to_string(first_ms)},
      {"SenderId", std::string(kSqsAccount)},
      {"ApproximateReceiveCount", fmt::format("{}", message.deliveries)},
      {"SentTimestamp", fmt::format("{}", message.sent_ms)}};
  if (message.key) all.emplace_back("MessageGroupId", *message.key);
  if (IsFifo(call.in.queue)) all.emplace_back("SequenceNumber", SequenceOf(message.id));
  for (const auto& [name, value] : message.headers) {
    if (name == kOnce) all.emplace_back("MessageDeduplicationId", value);
    if (name == kTraceHeader) all.emplace_back(kTraceAttribute, value);
    if (name == kDeadFrom)
      all.emplace_back("DeadLetterQueueSourceArn", ArnOf(value.substr(0, value.find('/'))));
  }
  std::erase_if(all, [&](const auto& attribute) {
    return std::ranges::none_of(
        wanted, [&](const std::string& one) { return one == "All" || one == attribute.first; });
  });
  if (all.empty()) return std::nullopt;
  return json::ObjectOf(all);
}

/// What Quote makes a client read: a byte that is not UTF-8 becomes the text \xNN.
std::string AsText(std::string_view bytes) {
  std::string text;
  while (!bytes.empty()) {
    const std::size_t size = utf8::CharacterBytes(bytes);
    if (size == 0) text += fmt::format("\\x{:02x}", static_cast<unsigned char>(bytes.front()));
    text += bytes.substr(0, size);
    bytes.remove_prefix(std::max<std::size_t>(size, 1));
  }
  return text;
}

/// A dead letter keeps its ID while the queue that it came from exists.
std::string MessageIdOf(const Message& message, const SqsCall& call) {
  for (const auto& [name, value] : message.headers) {
    const std::size_t slash = name == kDeadFrom ? value.find('/') : std::string::npos;
    if (slash == std::string::npos) continue;
    const node::StreamInfo* const source = call.call.options.streams->Find(value.substr(0, slash));
    if (source == nullptr) continue;
    std::string position = value.substr(slash + 1);
    std::ranges::replace(position, '/', '-');
    return MessageIdOf(*source, position);
  }
  return MessageIdOf(call.queue, message.id);
}

json::Object MessageJson(const Message& message, const SqsCall& call) {
  const SqsAttributes attributes = AttributesOf(message, call.in.wanted_of_messages);
  // Clients check the sum against the text that they get, and drop all messages if it differs.
  const std::string body = AsText(message.body);
  json::Object out{{"MessageId", MessageIdOf(message, call)},
                   {"ReceiptHandle", message.receipt},
                   {"MD5OfBody", security::Md5(body)},
                   {"Body", body}};
  if (const auto known = SystemAttributesJson(message, call)) out.Add("Attributes", *known);
  if (!attributes.empty())
    out.Add({{"MD5OfMessageAttributes", SumOf(attributes)},
             {"MessageAttributes", AttributesJson(attributes)}});
  return out;
}

std::optional<SqsRefusal> RefusalFor(const SqsEntry& entry, std::size_t bytes_max) {
  if (entry.body.empty()) return MissingParameter("MessageBody");
  if (const std::size_t bytes = PayloadBytesOf(entry); bytes > bytes_max) {
    return SqsRefusal{"InvalidParameterValue",
                      fmt::format("The message and its attributes have {} bytes; the limit is {}.",
                                  bytes, bytes_max)};
  }
  for (const auto& [name, trace] : entry.system_attributes) {
    if (name == kTraceAttribute && trace.type == kString && trace.value.size() <= kTraceBytesMax)
      continue;
    return SqsRefusal{"InvalidParameterValue",
                      "The only system attribute is AWSTraceHeader, a String of up to 4096 bytes."};
  }
  if (entry.delay_s.value_or(0) < 0 || entry.delay_s.value_or(0) > kDelayMaxS)
    return SqsRefusal{"InvalidParameterValue", "DelaySeconds is from 0 to 900."};
  return std::nullopt;
}

/// The same of what has a meaning in FIFO queues alone, or in none of them. `names`: whether bodies
/// name their messages.
std::optional<SqsRefusal> RefusalForKind(const SqsEntry& entry, bool fifo, bool names) {
  if (fifo && entry.group.empty()) return MissingParameter("MessageGroupId");
  if (entry.group.size() > kNameBytesMax || entry.once.size() > kNameBytesMax) {
    return SqsRefusal{"InvalidParameterValue",
                      "MessageGroupId and MessageDeduplicationId have up to 128 characters."};
  }
  if (fifo && entry.once.empty() && !names) {
    return SqsRefusal{"InvalidParameterValue",
                      "The queue should either have ContentBasedDeduplication enabled or "
                      "MessageDeduplicationId provided explicitly"};
  }
  if ((fifo && entry.delay_s.value_or(0) != 0) || (!fifo && !entry.once.empty())) {
    return SqsRefusal{"InvalidParameterValue",
                      fmt::format("{} is not valid for this queue type.",
                                  fifo ? "DelaySeconds" : "MessageDeduplicationId")};
  }
  return std::nullopt;
}

/// Each once, and behind the one before: what comes after a failure is not sent. Answers the ids of
/// those that were. `by_group`: messages of several groups may have one name.
Task<std::vector<std::string>> SendInOrder(SqsCall* call, std::vector<NewMessage>* messages,
                                           bool by_group, std::optional<SqsRefusal>* failed) {
  std::vector<std::string> ids;
  for (NewMessage& message : *messages) {
    std::string once(message.headers.back().second.value_or(""));
    if (by_group) once.append(1, '\n').append(message.key.value_or(""));
    const auto sent = co_await call->call.messages.Send(call->in.queue, {&message, 1},
                                                        call->call.Deadline(), once);
    if (!sent) {
      *failed = RefusalOf(sent.error());
      break;
    }
    ids.push_back(sent->front());
  }
  co_return ids;
}

json::Object SentJson(const SqsCall& call, const SqsEntry& entry, std::string_view position) {
  json::Object out{{"MessageId", MessageIdOf(call.queue, position)},
                   {"MD5OfMessageBody", security::Md5(entry.body)}};
  if (!entry.attributes.empty()) out.Add("MD5OfMessageAttributes", SumOf(entry.attributes));
  if (!entry.system_attributes.empty())
    out.Add("MD5OfMessageSystemAttributes", SumOf(entry.system_attributes));
  if (IsFifo(call.in.queue)) out.Add("SequenceNumber", SequenceOf(position));
  if (!entry.id.empty()) out.Add("Id", entry.id);
  return out;
}

std::optional<SqsRefusal> RefusalForBatch(const std::vector<SqsEntry>& entries) {
  std::size_t bytes = 0;
  for (const SqsEntry& entry : entries) bytes += PayloadBytesOf(entry);
  if (bytes <= kBatchPayloadBytesMax) return std::nullopt;
  return SqsRefusal{"BatchRequestTooLong",
                    fmt::format("The messages of the batch have {} bytes; the limit is {}.", bytes,
                                kBatchPayloadBytesMax)};
}

std::optional<SqsRefusal> RefusalToSettle(const SqsCall& call, const SqsEntry& entry,
                                          bool deletes) {
  if (!IsReceipt(entry.receipt, call.queue.partitions))
    return SqsRefusal{"ReceiptHandleIsInvalid", "The input receipt handle is invalid."};
  const std::int64_t lock_s = entry.lock_s.value_or(-1);
  if (!deletes && (lock_s < 0 || lock_s > kLockMaxS))
    return SqsRefusal{"InvalidParameterValue", "VisibilityTimeout is from 0 to 43200."};
  return std::nullopt;
}

/// Deletes messages or changes their visibility. An invalid entry of a batch fails alone.
Task<SqsAnswer> Settle(SqsCall* call, bool deletes) {
  const auto entries = EntriesOf(call->in);
  if (!entries) co_return std::unexpected(entries.error());
  std::vector<Messages::Settlement> valid;
  for (const SqsEntry& entry : *entries) {
    if (RefusalToSettle(*call, entry, deletes)) continue;
    const std::int64_t lock_s = deletes ? 0 : *entry.lock_s;
    const auto what = deletes       ? Queues::Do::kAccept
                      : lock_s == 0 ? Queues::Do::kRelease
                                    : Queues::Do::kRenew;
    valid.push_back({.receipt = entry.receipt, .what = what, .time = std::chrono::seconds(lock_s)});
  }
  const auto stale =
      co_await call->call.messages.Settle(call->in.queue, std::move(valid), call->call.Deadline());
  if (!stale) co_return std::unexpected(RefusalOf(stale.error()));
  std::vector<json::Object> done;
  std::vector<json::Object> failed;
  for (const SqsEntry& entry : *entries) {
    auto why = RefusalToSettle(*call, entry, deletes);
    // A stale receipt deletes nothing, and Amazon does not report that either.
    if (!why && !deletes && std::ranges::find(*stale, entry.receipt) != stale->end())
      why = SqsRefusal{"MessageNotInflight", "The message is not in flight."};
    if (why && !call->in.entries) co_return std::unexpected(*why);
    if (why) failed.push_back(FailureOf(entry, *why));
    if (!why) done.push_back(json::Object{{"Id", entry.id}});
  }
  co_return call->in.entries ? BatchJson(done, failed) : "";
}

}  // namespace

std::expected<std::vector<SqsEntry>, SqsRefusal> EntriesOf(const SqsRequest& request) {
  if (!request.entries) return std::vector<SqsEntry>{request.one};
  const std::vector<SqsEntry>& entries = *request.entries;
  if (entries.empty()) return BadBatch("EmptyBatchRequest", "There is no entry in the batch.");
  if (entries.size() > kBatchMax)
    return BadBatch("TooManyEntriesInBatchRequest", "A batch has at most 10 entries.");
  std::set<std::string_view> ids;
  for (const SqsEntry& entry : entries) {
    if (entry.id.empty()) return BadBatch("InvalidBatchEntryId", "An entry has no id.");
    if (!ids.insert(entry.id).second)
      return BadBatch("BatchEntryIdsNotDistinct", "Two entries have one id.");
  }
  return entries;
}

std::size_t PayloadBytesOf(const SqsEntry& entry) {
  std::size_t bytes = entry.body.size();
  for (const auto& [name, attribute] : entry.attributes)
    bytes += name.size() + attribute.type.size() + attribute.value.size();
  return bytes;
}

Task<SqsAnswer> SendMessage(SqsCall* call) {
  const auto entries = EntriesOf(call->in);
  if (!entries) co_return std::unexpected(entries.error());
  if (const auto why = RefusalForBatch(*entries); why && call->in.entries)
    co_return std::unexpected(*why);
  const node::StreamInfo& stream = call->queue;
  const streams::QueueLimits limits = streams::QueueLimitsOf(stream.settings);
  const bool fifo = IsFifo(call->in.queue);
  const auto deduplication = stream.settings.find("queue.deduplication");
  const bool by_content =
      deduplication != stream.settings.end() && deduplication->second == "content";
  std::vector<const SqsEntry*> taken;
  std::vector<json::Object> failed;
  std::vector<NewMessage> messages;
  std::vector<std::string> names;  // that headers view
  std::size_t attributes = entries->size();
  for (const SqsEntry& entry : *entries) attributes += entry.attributes.size();
  names.reserve(attributes);
  for (const SqsEntry& entry : *entries) {
    auto why = RefusalFor(entry, limits.message_bytes_max);
    if (!why) why = RefusalForKind(entry, fifo, by_content);
    if (why) {
      if (!call->in.entries) co_return std::unexpected(*why);
      failed.push_back(FailureOf(entry, *why));
      continue;
    }
    taken.push_back(&entry);
    messages.push_back(MessageOf(entry, !fifo && limits.delay_ms > 0, names));
    if (!fifo) continue;
    names.push_back(entry.once.empty() ? security::Sha256(entry.body) : entry.once);
    messages.back().headers.emplace_back(kOnce, names.back());
  }
  std::vector<std::string> ids;
  std::optional<SqsRefusal> refusal;
  if (fifo) {
    ids = co_await SendInOrder(call, &messages, stream.partitions > 1, &refusal);
  } else if (!messages.empty()) {
    auto sent = co_await call->call.messages.Send(call->in.queue, messages, call->call.Deadline(),
                                                  call->deduplication_id);
    if (!sent) co_return std::unexpected(RefusalOf(sent.error()));
    ids = std::move(*sent);
  }
  if (refusal && !call->in.entries) co_return std::unexpected(*refusal);
  for (std::size_t i = ids.size(); i < taken.size(); ++i)
    failed.push_back(FailureOf(*taken[i], *refusal));
  std::vector<json::Object> done;
  for (std::size_t i = 0; i < ids.size(); ++i) done.push_back(SentJson(*call, *taken[i], ids[i]));
  co_return call->in.entries ? BatchJson(done, failed) : done.front().text();
}

Task<SqsAnswer> ReceiveMessage(SqsCall* call) {
  const std::int64_t max = call->in.max.value_or(1);
  const std::int64_t wait_s = call->in.wait_s.value_or(0);
  const std::int64_t lock_s = call->in.one.lock_s.value_or(0);
  if (max < 1 || max > static_cast<std::int64_t>(kBatchMax) || wait_s < 0 || wait_s > kWaitMaxS ||
      lock_s < 0 || lock_s > kLockMaxS) {
    co_return std::unexpected(SqsRefusal{
        "InvalidParameterValue",
        "MaxNumberOfMessages is from 1 to 10, WaitTimeSeconds to 20, VisibilityTimeout to 43200."});
  }
  if (std::max(call->in.wanted_of_messages.size(), call->in.wanted_of_queue.size()) > kWantedMax) {
    co_return std::unexpected(
        SqsRefusal{"InvalidParameterValue", "A request names up to 1000 attributes."});
  }
  Messages::Wish wish{.max = static_cast<std::uint32_t>(max), .memory = &call->call.memory};
  if (call->in.attempt.size() > kNameBytesMax) {
    co_return std::unexpected(
        SqsRefusal{"InvalidParameterValue", "ReceiveRequestAttemptId has up to 128 characters."});
  }
  if (IsFifo(call->in.queue)) wish.attempt = call->in.attempt;
  if (call->in.wait_s) wish.wait = std::chrono::seconds(wait_s);
  if (call->in.one.lock_s) wish.lock = std::chrono::seconds(lock_s);
  const auto messages =
      co_await call->call.messages.Receive(call->in.queue, wish, call->call.Deadline());
  if (!messages) co_return std::unexpected(RefusalOf(messages.error()));
  // The permission may have ended during the wait. The messages come again when their lock expires.
  const Status may = call->call.CheckMay(access::kRead, call->in.queue);
  if (!may) co_return std::unexpected(RefusalOf(may.error()));
  json::Array list;
  for (const Message& message : *messages) list.Add(MessageJson(message, *call));
  co_return list.empty() ? "{}" : json::Object{{"Messages", list}}.text();
}

Task<SqsAnswer> DeleteMessage(SqsCall* call) { return Settle(call, /*deletes=*/true); }

Task<SqsAnswer> ChangeMessageVisibility(SqsCall* call) { return Settle(call, /*deletes=*/false); }

}  // namespace coterie::door::queues

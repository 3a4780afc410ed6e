// Amazon's messages: sent, received, deleted, and kept for longer. A batch is answered entry by
// entry, a request for one by itself.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>

#include "base/json_quote.h"
#include "base/more_errors.h"
#include "base/utf8.h"
#include "door/queues/sqs.h"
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

std::unexpected<SqsRefusal> BadBatch(std::string_view type, std::string message) {
  return std::unexpected(SqsRefusal{type, std::move(message)});
}

/// The entries of a batch, or the one that the request is about.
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

std::string List(const std::vector<std::string>& parts) {
  std::string list;
  for (const std::string& part : parts) list += (list.empty() ? "" : ",") + part;
  return list;
}

std::string FailureOf(const SqsEntry& entry, const SqsRefusal& why) {
  return fmt::format(R"({{"Id":{},"SenderFault":{},"Code":"{}","Message":{}}})", Quote(entry.id),
                     why.status < 500, why.type, Quote(why.message));
}

/// The place of a message among those of its group, as Amazon writes it: 20 digits that grow.
std::string SequenceOf(std::string_view id) {
  return fmt::format("{:0>20}", id.substr(id.find('-') + 1));
}

std::string BatchJson(const std::vector<std::string>& done,
                      const std::vector<std::string>& failed) {
  return fmt::format(R"({{"Successful":[{}],"Failed":[{}]}})", List(done), List(failed));
}

/// The message as it is stored; it views `entry`.
NewMessage MessageOf(const SqsEntry& entry, std::vector<std::string>& names) {
  NewMessage message{.body = entry.body};
  if (!entry.group.empty()) message.key = entry.group;
  if (entry.delay_s) message.delay = std::chrono::seconds(*entry.delay_s);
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

std::string AttributesJson(const SqsAttributes& attributes) {
  std::vector<std::string> parts;
  for (const auto& [name, one] : attributes) {
    const std::string value = one.binary() ? security::ToBase64(one.value) : one.value;
    parts.push_back(fmt::format(R"({}:{{"DataType":{},"{}Value":{}}})", Quote(name),
                                Quote(one.type), one.binary() ? "Binary" : "String", Quote(value)));
  }
  return List(parts);
}

/// What Amazon tells of a message, as far as it is known here.
std::string SystemAttributesJson(const Message& message, bool fifo,
                                 const std::vector<std::string>& wanted) {
  std::vector<std::pair<std::string_view, std::string>> all = {
      {"ApproximateReceiveCount", fmt::format("{}", message.deliveries)},
      {"SentTimestamp", fmt::format("{}", message.sent_ms)}};
  if (message.key) all.emplace_back("MessageGroupId", *message.key);
  if (fifo) all.emplace_back("SequenceNumber", SequenceOf(message.id));
  for (const auto& [name, value] : message.headers)
    if (name == kOnce) all.emplace_back("MessageDeduplicationId", value);
  std::vector<std::string> parts;
  for (const auto& [name, value] : all) {
    const bool shown = std::ranges::any_of(
        wanted, [&](const std::string& one) { return one == "All" || one == name; });
    if (shown) parts.push_back(fmt::format(R"("{}":{})", name, Quote(value)));
  }
  return List(parts);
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

std::string MessageJson(const Message& message, const SqsRequest& request) {
  const SqsAttributes attributes = AttributesOf(message, request.wanted_of_messages);
  // Clients check the sum against the text that they get, and drop all messages if it differs.
  const std::string body = AsText(message.body);
  std::string json = fmt::format(R"({{"MessageId":"{}","ReceiptHandle":"{}","MD5OfBody":"{}",)"
                                 R"("Body":{})",
                                 message.id, message.receipt, security::Md5(body), Quote(body));
  const std::string known =
      SystemAttributesJson(message, IsFifo(request.queue), request.wanted_of_queue);
  if (!known.empty()) json += fmt::format(R"(,"Attributes":{{{}}})", known);
  if (!attributes.empty()) {
    json += fmt::format(R"(,"MD5OfMessageAttributes":"{}","MessageAttributes":{{{}}})",
                        SumOf(attributes), AttributesJson(attributes));
  }
  return json + "}";
}

std::optional<SqsRefusal> RefusalFor(const SqsEntry& entry, std::size_t bytes_max) {
  if (entry.body.empty())
    return SqsRefusal{"MissingParameter", "The request must contain the parameter MessageBody."};
  if (entry.body.size() > bytes_max) {
    return SqsRefusal{"InvalidParameterValue",
                      fmt::format("A message has up to {} bytes.", bytes_max)};
  }
  if (entry.delay_s.value_or(0) < 0 || entry.delay_s.value_or(0) > kDelayMaxS)
    return SqsRefusal{"InvalidParameterValue", "DelaySeconds is from 0 to 900."};
  return std::nullopt;
}

/// The same of what has a meaning in FIFO queues alone, or in none of them. `names`: whether bodies
/// name their messages.
std::optional<SqsRefusal> RefusalForKind(const SqsEntry& entry, bool fifo, bool names) {
  if (fifo && entry.group.empty()) {
    return SqsRefusal{"MissingParameter", "The request must contain the parameter MessageGroupId."};
  }
  if (entry.group.size() > kNameBytesMax || entry.once.size() > kNameBytesMax) {
    return SqsRefusal{"InvalidParameterValue",
                      "MessageGroupId and MessageDeduplicationId have up to 128 characters."};
  }
  if (fifo && entry.once.empty() && !names) {
    return SqsRefusal{"InvalidParameterValue",
                      "The queue should either have ContentBasedDeduplication enabled or "
                      "MessageDeduplicationId provided explicitly"};
  }
  if ((fifo && entry.delay_s) || (!fifo && !entry.once.empty())) {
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

/// Settles what the entries are about; answers those that are not their client's any more.
Task<std::expected<std::set<std::string>, SqsRefusal>> Settle(SqsCall* call,
                                                              std::vector<SqsEntry> entries,
                                                              bool deletes) {
  std::vector<Messages::Settlement> all;
  for (const SqsEntry& entry : entries) {
    const std::int64_t lock_s = entry.lock_s.value_or(-1);
    if (!deletes && (lock_s < 0 || lock_s > kLockMaxS)) {
      co_return std::unexpected(
          SqsRefusal{"InvalidParameterValue", "VisibilityTimeout is from 0 to 43200."});
    }
    const auto what = deletes       ? Queues::Do::kAccept
                      : lock_s == 0 ? Queues::Do::kRelease
                                    : Queues::Do::kRenew;
    all.push_back({.receipt = entry.receipt,
                   .what = what,
                   .time = std::chrono::seconds(std::max<std::int64_t>(lock_s, 0))});
  }
  const auto refused =
      co_await call->call.messages.Settle(call->in.queue, std::move(all), call->call.Deadline());
  if (!refused && refused.error().code == ErrorCode::kInvalidArgument) {
    co_return std::unexpected(
        SqsRefusal{"ReceiptHandleIsInvalid", "The input receipt handle is invalid."});
  }
  if (!refused) co_return std::unexpected(RefusalOf(refused.error()));
  co_return std::set<std::string>(refused->begin(), refused->end());
}

}  // namespace

Task<SqsAnswer> SendMessage(SqsCall* call) {
  const auto entries = EntriesOf(call->in);
  if (!entries) co_return std::unexpected(entries.error());
  const node::StreamInfo* const stream = call->call.options.streams->Find(call->in.queue);
  if (stream == nullptr)
    co_return std::unexpected(RefusalOf({errors::kNoStream, Outcome::kNotApplied, {}}));
  const std::size_t most = streams::QueueLimitsOf(stream->settings).message_bytes_max;
  const bool fifo = IsFifo(call->in.queue);
  const auto deduplication = stream->settings.find("queue.deduplication");
  const bool by_content =
      deduplication != stream->settings.end() && deduplication->second == "content";
  std::vector<const SqsEntry*> taken;
  std::vector<std::string> failed;
  std::vector<NewMessage> messages;
  std::vector<std::string> names;  // that headers view
  std::size_t attributes = entries->size();
  for (const SqsEntry& entry : *entries) attributes += entry.attributes.size();
  names.reserve(attributes);
  for (const SqsEntry& entry : *entries) {
    auto why = RefusalFor(entry, most);
    if (!why) why = RefusalForKind(entry, fifo, by_content);
    if (why) {
      if (!call->in.entries) co_return std::unexpected(*why);
      failed.push_back(FailureOf(entry, *why));
      continue;
    }
    taken.push_back(&entry);
    messages.push_back(MessageOf(entry, names));
    if (!fifo) continue;
    names.push_back(entry.once.empty() ? security::Sha256(entry.body) : entry.once);
    messages.back().headers.emplace_back(kOnce, names.back());
  }
  std::vector<std::string> ids;
  std::optional<SqsRefusal> refusal;
  if (fifo) {
    ids = co_await SendInOrder(call, &messages, stream->partitions > 1, &refusal);
  } else if (!messages.empty()) {
    auto sent = co_await call->call.messages.Send(call->in.queue, messages, call->call.Deadline());
    if (!sent) co_return std::unexpected(RefusalOf(sent.error()));
    ids = std::move(*sent);
  }
  if (refusal && !call->in.entries) co_return std::unexpected(*refusal);
  for (std::size_t i = ids.size(); i < taken.size(); ++i)
    failed.push_back(FailureOf(*taken[i], *refusal));
  std::vector<std::string> done;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    const SqsEntry& entry = *taken[i];
    std::string json = fmt::format(R"({{"MessageId":"{}","MD5OfMessageBody":"{}")", ids[i],
                                   security::Md5(entry.body));
    if (!entry.attributes.empty())
      json += fmt::format(R"(,"MD5OfMessageAttributes":"{}")", SumOf(entry.attributes));
    if (fifo) json += fmt::format(R"(,"SequenceNumber":"{}")", SequenceOf(ids[i]));
    if (!entry.id.empty()) json += fmt::format(R"(,"Id":{})", Quote(entry.id));
    done.push_back(json + "}");
  }
  co_return call->in.entries ? BatchJson(done, failed) : done.front();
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
  Messages::Wish wish{.max = static_cast<std::uint32_t>(max)};
  if (call->in.wait_s) wish.wait = std::chrono::seconds(wait_s);
  if (call->in.one.lock_s) wish.lock = std::chrono::seconds(lock_s);
  const auto messages =
      co_await call->call.messages.Receive(call->in.queue, wish, call->call.Deadline());
  if (!messages) co_return std::unexpected(RefusalOf(messages.error()));
  std::vector<std::string> list;
  for (const Message& message : *messages) list.push_back(MessageJson(message, call->in));
  co_return list.empty() ? "{}" : fmt::format(R"({{"Messages":[{}]}})", List(list));
}

// What somebody else has by now is not deleted, and Amazon does not say so either.
Task<SqsAnswer> DeleteMessage(SqsCall* call) {
  const auto entries = EntriesOf(call->in);
  if (!entries) co_return std::unexpected(entries.error());
  const auto refused = co_await Settle(call, *entries, /*deletes=*/true);
  if (!refused) co_return std::unexpected(refused.error());
  if (!call->in.entries) co_return "";
  std::vector<std::string> done;
  for (const SqsEntry& entry : *entries)
    done.push_back(fmt::format(R"({{"Id":{}}})", Quote(entry.id)));
  co_return BatchJson(done, {});
}

Task<SqsAnswer> ChangeMessageVisibility(SqsCall* call) {
  const auto entries = EntriesOf(call->in);
  if (!entries) co_return std::unexpected(entries.error());
  const auto refused = co_await Settle(call, *entries, /*deletes=*/false);
  if (!refused) co_return std::unexpected(refused.error());
  const SqsRefusal late{"MessageNotInflight", "The message is not in flight."};
  if (!call->in.entries) {
    if (!refused->empty()) co_return std::unexpected(late);
    co_return "";
  }
  std::vector<std::string> done;
  std::vector<std::string> failed;
  for (const SqsEntry& entry : *entries) {
    if (refused->contains(entry.receipt)) {
      failed.push_back(FailureOf(entry, late));
    } else {
      done.push_back(fmt::format(R"({{"Id":{}}})", Quote(entry.id)));
    }
  }
  co_return BatchJson(done, failed);
}

}  // namespace coterie::door::queues

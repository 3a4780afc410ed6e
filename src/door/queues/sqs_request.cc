#include "door/queues/sqs_request.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <charconv>

#include "base/user_text.h"
#include "security/aws_signature.h"
#include "security/base64.h"

namespace coterie::door::queues {

namespace {

using simdjson::dom::array;
using simdjson::dom::element;
using simdjson::dom::object;

std::unexpected<Error> Bad(std::string_view name) {
  return Fail(ErrorCode::kMalformed, fmt::format("'{:.64}' has another type.", name));
}

Status Take(std::string_view name, const element& value, std::string& out) {
  std::string_view text;
  if (value.get(text) != simdjson::SUCCESS) return Bad(name);
  out = text;
  return Ok();
}
Status Take(std::string_view name, const element& value, std::optional<std::int64_t>& out) {
  std::int64_t number = 0;
  if (value.get(number) != simdjson::SUCCESS) return Bad(name);
  out = number;
  return Ok();
}
Status Take(std::string_view name, const element& value, std::vector<std::string>& out) {
  array all;
  if (value.get(all) != simdjson::SUCCESS) return Bad(name);
  for (const element one : all) COT_TRY(Take(name, one, out.emplace_back()));
  return Ok();
}
Status Take(std::string_view name, const element& value, std::map<std::string, std::string>& out) {
  object all;
  if (value.get(all) != simdjson::SUCCESS) return Bad(name);
  for (const auto& [key, one] : all) COT_TRY(Take(key, one, out[std::string(key)]));
  return Ok();
}
Status Take(std::string_view name, const element& value, SqsAttributes& out) {
  object all;
  if (value.get(all) != simdjson::SUCCESS) return Bad(name);
  for (const auto& [key, one] : all) {
    object parts;
    if (one.get(parts) != simdjson::SUCCESS) return Bad(key);
    SqsAttribute& attribute = out[std::string(key)];
    for (const auto& [part, text] : parts) {
      if (text.is_null()) continue;
      if (part == "DataType") COT_TRY(Take(part, text, attribute.type));
      if (part == "StringValue") COT_TRY(Take(part, text, attribute.value));
      if (part != "BinaryValue") continue;
      std::string encoded;
      COT_TRY(Take(part, text, encoded));
      auto bytes = security::FromBase64(encoded);
      if (!bytes) return Bad(part);
      attribute.value = std::move(*bytes);
    }
    if (attribute.type.empty())
      return Fail(ErrorCode::kMalformed, fmt::format("'{:.64}' has no DataType.", key));
  }
  return Ok();
}

Status TakeMember(std::string_view name, const element& value, SqsEntry& out) {
  if (name == "Id") return Take(name, value, out.id);
  if (name == "MessageBody") return Take(name, value, out.body);
  if (name == "MessageGroupId") return Take(name, value, out.group);
  if (name == "MessageDeduplicationId") return Take(name, value, out.once);
  if (name == "ReceiptHandle") return Take(name, value, out.receipt);
  if (name == "MessageAttributes") return Take(name, value, out.attributes);
  if (name == "MessageSystemAttributes") return Take(name, value, out.system_attributes);
  if (name == "DelaySeconds") return Take(name, value, out.delay_s);
  if (name == "VisibilityTimeout") return Take(name, value, out.lock_s);
  return Ok();
}

Status Take(std::string_view name, const element& value, std::vector<SqsEntry>& out) {
  array all;
  if (value.get(all) != simdjson::SUCCESS) return Bad(name);
  for (const element one : all) {
    object members;
    if (one.get(members) != simdjson::SUCCESS) return Bad(name);
    SqsEntry& entry = out.emplace_back();
    for (const auto& [part, content] : members) {
      if (!content.is_null()) COT_TRY(TakeMember(part, content, entry));
    }
  }
  return Ok();
}

Status TakeMember(std::string_view name, const element& value, SqsRequest& out) {
  if (name == "QueueName") return Take(name, value, out.queue);
  if (name == "QueueUrl") {
    COT_TRY(Take(name, value, out.queue));
    out.queue.erase(0, out.queue.rfind('/') + 1);
    return Ok();
  }
  if (name == "Entries") return Take(name, value, out.entries.emplace());
  if (name == "Attributes") return Take(name, value, out.attributes);
  if (name == "AttributeNames" || name == "MessageSystemAttributeNames")
    return Take(name, value, out.wanted_of_queue);
  if (name == "MessageAttributeNames") return Take(name, value, out.wanted_of_messages);
  if (name == "Tags" || name == "tags") return Take(name, value, out.tags);
  if (name == "TagKeys") return Take(name, value, out.tag_keys);
  if (name == "ReceiveRequestAttemptId") return Take(name, value, out.attempt);
  if (name == "QueueNamePrefix") return Take(name, value, out.prefix);
  if (name == "NextToken") return Take(name, value, out.after);
  if (name == "MaxNumberOfMessages" || name == "MaxResults") return Take(name, value, out.max);
  if (name == "WaitTimeSeconds") return Take(name, value, out.wait_s);
  return TakeMember(name, value, out.one);
}

void AddSized(std::string& out, std::string_view text) {
  const auto size = static_cast<std::uint32_t>(text.size());
  for (int shift = 24; shift >= 0; shift -= 8) out += static_cast<char>(size >> shift);
  out += text;
}

}  // namespace

Result<SqsRequest> ReadSqsRequest(std::string_view json) {
  simdjson::dom::parser parser;
  object members;
  if (parser.parse(json.data(), json.size()).get(members) != simdjson::SUCCESS)
    return Fail(ErrorCode::kMalformed, "The body is no JSON object.");
  SqsRequest request;
  for (const auto& [name, value] : members) {
    if (!value.is_null()) COT_TRY(TakeMember(name, value, request));
  }
  for (auto& [name, value] : request.attributes) {
    if (name == "FifoQueue" || name == "ContentBasedDeduplication" ||
        name == "SqsManagedSseEnabled")
      value = user_text::Lowercase(value);
  }
  return request;
}

std::string QueueOfSqsRequest(std::string_view json) {
  simdjson::dom::parser parser;
  object members;
  if (parser.parse(json.data(), json.size()).get(members) != simdjson::SUCCESS) return {};
  SqsRequest request;
  for (const auto& [name, value] : members) {
    const bool names_queue = (name == "QueueName" || name == "QueueUrl") && !value.is_null();
    if (names_queue && !TakeMember(name, value, request)) return {};
  }
  return std::move(request.queue);
}

std::optional<RedrivePolicy> ReadRedrivePolicy(std::string_view json) {
  simdjson::dom::parser parser;
  object members;
  std::string_view target;
  std::string_view text;
  std::uint64_t count = 0;
  if (parser.parse(json.data(), json.size()).get(members) != simdjson::SUCCESS ||
      members["deadLetterTargetArn"].get(target) != simdjson::SUCCESS)
    return std::nullopt;
  // Amazon takes both.
  if (members["maxReceiveCount"].get(text) == simdjson::SUCCESS) {
    std::from_chars(text.data(), text.data() + text.size(), count);
  } else if (members["maxReceiveCount"].get(count) != simdjson::SUCCESS) {
    return std::nullopt;
  }
  const std::string_view queue = target.substr(target.rfind(':') + 1);
  if (queue.empty() || count < 1 || count > 1000) return std::nullopt;
  return RedrivePolicy{std::string(queue), static_cast<std::uint32_t>(count)};
}

std::optional<RedriveAllowPolicy> ReadRedriveAllowPolicy(std::string_view json) {
  constexpr std::size_t kSourcesMax = 10;
  simdjson::dom::parser parser;
  object members;
  std::string_view permission;
  if (parser.parse(json.data(), json.size()).get(members) != simdjson::SUCCESS ||
      members["redrivePermission"].get(permission) != simdjson::SUCCESS)
    return std::nullopt;
  RedriveAllowPolicy policy;
  policy.all = permission == "allowAll";
  element sources;
  if (members["sourceQueueArns"].get(sources) == simdjson::SUCCESS && !sources.is_null() &&
      !Take("sourceQueueArns", sources, policy.queues))
    return std::nullopt;
  for (std::string& arn : policy.queues) arn.erase(0, arn.rfind(':') + 1);
  const bool valid = policy.queues.empty()
                         ? policy.all || permission == "denyAll"
                         : permission == "byQueue" && policy.queues.size() <= kSourcesMax;
  return valid ? std::optional(std::move(policy)) : std::nullopt;
}

std::string SumOf(const SqsAttributes& attributes) {
  if (attributes.empty()) return {};
  std::string all;
  for (const auto& [name, attribute] : attributes) {
    AddSized(all, name);
    AddSized(all, attribute.type);
    all += attribute.binary() ? '\2' : '\1';
    AddSized(all, attribute.value);
  }
  return security::Md5(all);
}

}  // namespace coterie::door::queues

#include "door/queues/sqs_metadata.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/feature.h"
#include "base/text.h"
#include "clock/wall_interval.h"
#include "json/writer.h"
#include "node/control/control.h"
#include "placement/cluster_map.h"

namespace coterie::door::queues {

using runtime::Task;

namespace {

constexpr std::string_view kAttributePrefix = "sqs.attribute.";
/// The value is stored behind a '=', because a tag may be empty and a setting may not.
constexpr std::string_view kTagPrefix = "sqs.tag.";
constexpr char kPolicySetting[] = "sqs.attribute.Policy";
/// Stays when the Policy is removed, which must not admit the senders that it kept out.
/// It does not wait for version 13, since removing a policy would meanwhile open its queue to every
/// topic. Release 12 keeps and ignores it.
constexpr char kHadPolicySetting[] = "sqs.had.policy";
/// Like SqsManagedSseEnabled, it leaves the choice of the key to the service.
constexpr std::string_view kManagedKeyAlias = "alias/aws/sqs";
constexpr std::size_t kTagsMax = 50;
constexpr std::size_t kTagKeyCharactersMax = 128;
constexpr std::size_t kTagValueCharactersMax = 256;
constexpr std::size_t kStoredAttributeBytesMax = 8192;

bool IsKeyReusePeriod(std::string_view text) {
  const auto seconds = text::ParseUnsigned(text);
  return seconds && *seconds >= 60 && *seconds <= 86'400;
}

struct StoredAttribute {
  std::string_view name;
  std::string_view usual;  ///< the value that needs no storing
  bool (*is_valid)(std::string_view value);
  std::string_view expected;
};
constexpr std::array kStoredAttributes = {
    StoredAttribute{"FifoThroughputLimit", "perMessageGroupId",
                    [](std::string_view value) { return value == "perQueue"; },
                    "perQueue or perMessageGroupId"},
    StoredAttribute{"KmsDataKeyReusePeriodSeconds", "", IsKeyReusePeriod, "60 to 86400"},
    StoredAttribute{"KmsMasterKeyId", "",
                    [](std::string_view value) { return value == kManagedKeyAlias; },
                    "alias/aws/sqs, since messages are encrypted only with the nodes' keys"},
    StoredAttribute{"Policy", "", [](std::string_view) { return true; }, ""},  // see WhyUnenforced
    StoredAttribute{
        "RedriveAllowPolicy", "",
        [](std::string_view value) { return ReadRedriveAllowPolicy(value).has_value(); },
        "redrivePermission allowAll, denyAll, or byQueue with 1 to 10 sourceQueueArns"},
    StoredAttribute{"SqsManagedSseEnabled", "false",
                    [](std::string_view value) { return value == "true"; }, "true or false"},
};

/// Why the cluster would not do what a valid attribute says; "": it would.
std::string WhyUnenforced(const SqsCall& call, std::string_view name, std::string_view value) {
  if (name == "Policy") return WhyPolicyIsRefused(value);
  const bool encrypts = name == "KmsMasterKeyId" || name == "SqsManagedSseEnabled";
  if (!encrypts || placement::AllNodesEncrypt(*call.call.options.control->map())) return "";
  return "not every node has encryption at rest; see `coterie encryption status`";
}

bool AcceptsSender(const node::StreamInfo* queue, const ServiceSender& sender) {
  if (queue == nullptr) return true;
  const auto policy = queue->settings.find(kPolicySetting);
  if (policy == queue->settings.end() || policy->second.empty())
    return !queue->settings.contains(kHadPolicySetting);
  return PolicyAllowsSender(policy->second, sender, "sqs:sendmessage", ArnOf(queue->name));
}

SqsTexts WithPrefix(const streams::Settings& settings, std::string_view prefix) {
  SqsTexts found;
  for (const auto& [name, value] : settings) {
    if (name.starts_with(prefix) && !value.empty()) found[name.substr(prefix.size())] = value;
  }
  return found;
}

/// Requires: `text` is UTF-8.
std::size_t CharactersIn(std::string_view text) {
  return static_cast<std::size_t>(
      std::ranges::count_if(text, [](char byte) { return (byte & 0xc0) != 0x80; }));
}

bool IsTagKey(std::string_view key) {
  return !key.empty() && CharactersIn(key) <= kTagKeyCharactersMax;
}

/// The settings that add `tags` to a queue with the settings `before`.
std::expected<streams::Settings, SqsRefusal> TagSettings(const SqsTexts& tags,
                                                         const streams::Settings& before) {
  SqsTexts all = WithPrefix(before, kTagPrefix);
  streams::Settings settings;
  for (const auto& [key, value] : tags) {
    if (!IsTagKey(key) || CharactersIn(value) > kTagValueCharactersMax) {
      return std::unexpected(
          SqsRefusal{"InvalidParameterValue",
                     "A tag's key must have 1 to 128 characters, and its value at most 256."});
    }
    all.try_emplace(key);
    if (all.size() > kTagsMax)
      return std::unexpected(SqsRefusal{"InvalidParameterValue", "A queue has at most 50 tags."});
    settings[std::string(kTagPrefix) + key] = "=" + value;
  }
  return settings;
}

Task<SqsAnswer> ChangeTags(SqsCall* call, streams::Settings changes) {
  node::StreamInfo wanted{.name = call->in.queue, .settings = std::move(changes)};
  const Status changed =
      co_await call->call.options.streams->Change(std::move(wanted), call->call.Deadline());
  call->call.Note("tag queue", call->in.queue, changed);
  if (!changed) co_return std::unexpected(RefusalOf(changed.error()));
  co_return "";
}

}  // namespace

std::expected<streams::Settings, SqsRefusal> TakeMetadata(SqsCall& call, bool creates) {
  auto settings = TagSettings(creates ? call.in.tags : SqsTexts(), {});
  if (!settings) return settings;
  for (const StoredAttribute& attribute : kStoredAttributes) {
    const auto given = call.in.attributes.extract(std::string(attribute.name));
    if (given.empty()) continue;
    const std::string value = given.mapped() == attribute.usual ? "" : given.mapped();
    if (value.size() > kStoredAttributeBytesMax || (!value.empty() && !attribute.is_valid(value))) {
      return std::unexpected(
          SqsRefusal{"InvalidAttributeValue",
                     fmt::format("Invalid value for the parameter {}: expected {}.", attribute.name,
                                 value.size() > kStoredAttributeBytesMax ? "at most 8192 bytes"
                                                                         : attribute.expected)});
    }
    const std::string why = value.empty() ? "" : WhyUnenforced(call, attribute.name, value);
    if (!why.empty()) {
      return std::unexpected(
          SqsRefusal{"InvalidAttributeValue",
                     fmt::format("Invalid value for the parameter {}: {}.", attribute.name, why)});
    }
    (*settings)[std::string(kAttributePrefix) + given.key()] = value;
  }
  const auto policy = settings->find(kPolicySetting);
  if (policy != settings->end() &&
      (!policy->second.empty() || (!creates && call.queue.settings.contains(kPolicySetting))))
    (*settings)[kHadPolicySetting] = "true";
  return settings;
}

void AddMetadata(const streams::Settings& settings, SqsTexts& attributes) {
  for (auto& [name, value] : WithPrefix(settings, kAttributePrefix))
    attributes[name] = std::move(value);
  attributes.try_emplace("SqsManagedSseEnabled", "false");
  if (attributes.contains("KmsMasterKeyId"))
    attributes.try_emplace("KmsDataKeyReusePeriodSeconds", "300");
}

void AddTimestamps(const SqsCall& call, bool creates, streams::Settings& settings) {
  const std::string now = fmt::to_string(clock::MiddleMs(call.call.world.WallNow()) / 1000);
  settings[std::string(kAttributePrefix) + "LastModifiedTimestamp"] = now;
  if (creates) settings[std::string(kAttributePrefix) + "CreatedTimestamp"] = now;
}

bool AcceptsDeadLetters(const streams::Settings& settings, std::string_view source) {
  const auto stored = settings.find(std::string(kAttributePrefix) + "RedriveAllowPolicy");
  if (stored == settings.end()) return true;
  const auto policy = ReadRedriveAllowPolicy(stored->second);
  return policy &&
         (policy->all || std::ranges::find(policy->queues, source) != policy->queues.end());
}

Task<Result<bool>> QueueAcceptsSender(const Call* call, std::string queue, ServiceSender sender) {
  node::Streams& queues = *call->options.streams;
  if (AcceptsSender(queues.Find(queue), sender)) co_return true;
  // The message would be lost if another node has just stored a policy that allows it.
  COT_CO_TRY(co_await queues.CatchUp(call->Deadline()));
  if (AcceptsSender(queues.Find(queue), sender)) co_return true;
  call->messages.WarnOfPolicyRefusal(ArnOf(queue), sender.arn);
  co_return false;
}

Task<SqsAnswer> ListQueueTags(SqsCall* call) {
  SqsTexts tags = WithPrefix(call->queue.settings, kTagPrefix);
  for (auto& tag : tags) tag.second.erase(0, 1);
  co_return tags.empty() ? "{}" : json::Object{{"Tags", json::ObjectOf(tags)}}.text();
}

Task<SqsAnswer> TagQueue(SqsCall* call) {
  if (call->in.tags.empty()) co_return std::unexpected(MissingParameter("Tags"));
  auto settings = TagSettings(call->in.tags, call->queue.settings);
  if (!settings) co_return std::unexpected(settings.error());
  SqsAnswer answer = co_await ChangeTags(call, std::move(*settings));
  co_return answer;
}

Task<SqsAnswer> UntagQueue(SqsCall* call) {
  if (call->in.tag_keys.empty()) co_return std::unexpected(MissingParameter("TagKeys"));
  if (call->in.tag_keys.size() > kTagsMax || !std::ranges::all_of(call->in.tag_keys, IsTagKey)) {
    co_return std::unexpected(SqsRefusal{
        "InvalidParameterValue", "TagKeys must be at most 50 keys of 1 to 128 characters."});
  }
  streams::Settings settings;
  for (const std::string& key : call->in.tag_keys) settings[std::string(kTagPrefix) + key] = "";
  SqsAnswer answer = co_await ChangeTags(call, std::move(settings));
  co_return answer;
}

}  // namespace coterie::door::queues

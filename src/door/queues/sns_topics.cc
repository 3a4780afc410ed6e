// SNS's actions on topics and subscriptions.
#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>

#include "base/text.h"
#include "base/user_text.h"
#include "door/queues/resource_policy.h"
#include "door/queues/sns.h"
#include "door/queues/sns_filter.h"
#include "json/writer.h"
#include "node/control/control.h"
#include "security/aws_signature.h"

namespace coterie::door::queues {

using runtime::Task;

namespace {

constexpr std::size_t kSnsPageItems = 100;
constexpr std::size_t kTopicTagsMax = 50;
constexpr std::size_t kTopicRegionBytesMax = 32;

/// The region that the request is signed for: clients build ARNs from theirs, and Terraform's AWS
/// provider refuses one that is not Amazon's. For such a name it is "", which stands for `coterie`.
std::string RegionOfNewTopic(const net::HttpRequest& request) {
  const auto signature = security::ReadAwsSignature(
      {request.method, request.path, request.query, request.headers, request.body});
  if (!signature) return "us-east-1";
  std::string_view scope = signature->scope;
  text::Cut(scope, '/');
  const std::string region(text::Cut(scope, '/'));
  const bool is_amazons = region.size() <= kTopicRegionBytesMax &&
                          std::ranges::count(region, '-') >= 2 &&
                          text::PercentEncode(region) == region;
  return is_amazons ? region : "";
}

std::string TopicArnOf(std::string_view name, std::string_view region) {
  return fmt::format("arn:aws:sns:{}:{}:{}", region.empty() ? "coterie" : region, kSqsAccount,
                     name);
}

/// Clients expect every topic to have a policy. This one leaves access to the account's grants.
std::string DefaultTopicPolicy(const std::string& arn) {
  const json::Object owner{{"AWS", fmt::format("arn:aws:iam::{}:root", kSqsAccount)}};
  json::Array statements;
  statements.Add(json::Object{
      {"Effect", "Allow"}, {"Principal", owner}, {"Action", "SNS:*"}, {"Resource", arn}});
  return json::Object{{"Version", "2012-10-17"}, {"Statement", statements}}.text();
}

/// As in SNS, a rate has no effect without a feedback role, and those are refused.
bool IsFeedbackRate(std::string_view value) {
  const auto percent = text::ParseUnsigned(value);
  return percent && *percent <= 100;
}

bool IsSnsFlag(std::string_view value) { return value == "true" || value == "false"; }

struct SnsAttributeInfo {
  std::string_view name;
  bool (*is_valid)(std::string_view value);
};
constexpr SnsAttributeInfo kTopicAttributes[] = {
    {"ContentBasedDeduplication", IsSnsFlag},
    {"DisplayName", [](std::string_view value) { return value.size() <= 256; }},
    {"FifoTopic", IsSnsFlag},
    {"Policy", [](std::string_view value) { return WhyPolicyIsRefused(value).empty(); }},
    {"ApplicationSuccessFeedbackSampleRate", IsFeedbackRate},
    {"FirehoseSuccessFeedbackSampleRate", IsFeedbackRate},
    {"HTTPSuccessFeedbackSampleRate", IsFeedbackRate},
    {"LambdaSuccessFeedbackSampleRate", IsFeedbackRate},
    {"SQSSuccessFeedbackSampleRate", IsFeedbackRate}};
constexpr SnsAttributeInfo kSubscriptionAttributes[] = {
    {"FilterPolicy", [](std::string_view value) { return PassesFilter(value, "{}").has_value(); }},
    {"FilterPolicyScope",
     [](std::string_view value) { return value == "MessageAttributes" || value == "MessageBody"; }},
    {"RawMessageDelivery", IsSnsFlag}};

/// Applies the request's attributes. An empty value removes one.
SnsResult<void> ApplyAttributes(const SnsCall& call, std::span<const SnsAttributeInfo> known,
                                SnsTexts& stored) {
  SnsTexts given;
  for (const std::string& item : call.Items("Attributes.entry"))
    given[call.Get(item + "key")] = call.Get(item + "value");
  if (call.form.contains("AttributeName"))
    given[call.Get("AttributeName")] = call.Get("AttributeValue");
  for (auto& [name, value] : given) {
    const auto info = std::ranges::find(known, name, &SnsAttributeInfo::name);
    if (info == known.end())
      return InvalidSnsParameter(fmt::format("The attribute {:.64} is not supported.", name));
    if (info->is_valid == IsSnsFlag) value = user_text::Lowercase(value);
    stored.erase(name);
    if (value.empty() || (name == "FilterPolicy" && value == "{}")) continue;
    if (!info->is_valid(value)) {
      return InvalidSnsParameter(
          fmt::format("The value of {} is invalid or not supported{}.", name,
                      name == "Policy" ? ": " + WhyPolicyIsRefused(value) : ""));
    }
    stored[name] = value;
  }
  return {};
}

SnsResult<void> ApplyToTopic(SnsCall& call, SnsTopic& topic) {
  const bool had_policy = topic.attributes.contains("Policy");
  COT_TRY(ApplyAttributes(call, kTopicAttributes, topic.attributes));
  // Removing a policy must not admit the buckets that it kept out.
  if (had_policy)
    topic.attributes.emplace("Policy", DefaultTopicPolicy(TextNamed(topic.attributes, "TopicArn")));
  if ((TextNamed(topic.attributes, "FifoTopic") == "true") != IsFifo(call.topic))
    return InvalidSnsParameter("FifoTopic is true if and only if the name ends with .fifo.");
  for (const std::string& item : call.Items("Tags.member"))
    topic.tags[call.Get(item + "Key")] = call.Get(item + "Value");
  for (const auto& [name, value] : call.form) {
    if (name.starts_with("TagKeys.member.")) topic.tags.erase(value);
  }
  if (topic.tags.size() <= kTopicTagsMax) return {};
  return std::unexpected(SqsRefusal{"TagLimitExceeded", "A topic has at most 50 tags."});
}

std::string AttributesXml(const SnsTexts& attributes) {
  std::string xml;
  for (const auto& [name, value] : attributes)
    xml += Wrap("entry", Element("key", name) + Element("value", value));
  return Wrap("Attributes", xml);
}

/// With those that are the same for all, or follow from its ARN.
SnsTexts ShownSubscription(const std::string& arn, SnsTexts attributes) {
  attributes.insert({{"SubscriptionArn", arn},
                     {"TopicArn", arn.substr(0, arn.rfind(':'))},
                     {"Protocol", "sqs"},
                     {"Owner", std::string(kSqsAccount)},
                     {"PendingConfirmation", "false"},
                     {"ConfirmationWasAuthenticated", "true"}});
  return attributes;
}

std::string SubscriptionsXml(const SnsTopic& topic) {
  std::string members;
  for (const auto& [arn, stored] : topic.subscriptions) {
    const SnsTexts shown = ShownSubscription(arn, stored);
    std::string xml;
    for (const char* name : {"SubscriptionArn", "Owner", "Protocol", "Endpoint", "TopicArn"})
      xml += Element(name, TextNamed(shown, name));
    members += Wrap("member", xml);
  }
  return members;
}

struct ListedTopic {
  std::string name;
  std::string region;
};

/// The topics after the request's NextToken that its user may read.
Task<SnsResult<std::vector<ListedTopic>>> ListedTopics(const SnsCall* call) {
  COT_CO_ASSIGN(const SnsTopic list, co_await ReadTopic(&call->call, kTopicList));
  std::vector<ListedTopic> topics;
  for (auto at = list.attributes.upper_bound(call->Get("NextToken")); at != list.attributes.end();
       ++at) {
    if (call->call.CheckMay(access::kRead, at->first)) topics.push_back({at->first, at->second});
  }
  co_return topics;
}

/// Returns the topic's ARN. A topic that is already listed keeps its region.
Task<SnsResult<std::string>> AddToTopicList(const SnsCall* call) {
  const std::string wanted = RegionOfNewTopic(call->call.request);
  std::string region;
  const auto edit = [&](SnsTopic& list) {
    region = list.attributes.emplace(call->topic, wanted).first->second;
    return SnsResult<void>();
  };
  COT_CO_TRY(co_await EditTopic(&call->call, kTopicList, edit));
  co_return TopicArnOf(call->topic, region);
}

Task<SnsResult<void>> RemoveFromTopicList(const SnsCall* call) {
  return EditTopic(&call->call, kTopicList, [call](SnsTopic& list) {
    list.attributes.erase(call->topic);
    return SnsResult<void>();
  });
}

/// The stored ARN of the request's subscription, which it may name with any region.
std::string SubscriptionKey(const SnsCall& call, const SnsTopic& topic) {
  const std::string given = call.Get("SubscriptionArn");
  return TextNamed(topic.attributes, "TopicArn") + ':' + given.substr(given.rfind(':') + 1);
}

/// A subscription belongs to those who may write to its queue, and to the topic's administrators.
SnsReply EditSubscription(SnsCall* call, bool removes) {
  const auto edit = [call, removes](SnsTopic& topic) -> SnsResult<void> {
    const auto found = topic.subscriptions.find(SubscriptionKey(*call, topic));
    if (found == topic.subscriptions.end())
      return removes ? SnsResult<void>() : SnsNotFound("Subscription");
    if (!call->call.CheckMay(access::kAdmin, call->topic))
      COT_TRY(call->Authorize(access::kWrite, SubscribedQueue(found->second)));
    if (!removes) return ApplyAttributes(*call, kSubscriptionAttributes, found->second);
    topic.subscriptions.erase(found);
    return {};
  };
  COT_CO_TRY(co_await EditTopic(&call->call, call->topic, edit));
  co_return "";
}

}  // namespace

Task<SnsResult<SnsTopic>> FindTopic(const SnsCall* call) {
  COT_CO_ASSIGN(SnsTopic topic, co_await ReadTopic(&call->call, call->topic));
  if (!topic.exists()) co_return SnsNotFound("Topic");
  co_return topic;
}

// A topic is listed before it is created and until after it is deleted. After a failure in between,
// repeating the request completes it.
SnsReply CreateTopic(SnsCall* call) {
  SnsTopic wanted;
  COT_CO_TRY(ApplyToTopic(*call, wanted));
  COT_CO_ASSIGN(std::string arn, co_await AddToTopicList(call));
  const auto edit = [&wanted, &arn](SnsTopic& topic) -> SnsResult<void> {
    if (!topic.exists()) topic = wanted;
    arn = topic.attributes.emplace("TopicArn", arn).first->second;
    if (std::ranges::includes(topic.attributes, wanted.attributes)) return {};
    return InvalidSnsParameter("The topic already exists with other attributes.");
  };
  COT_CO_TRY(co_await EditTopic(&call->call, call->topic, edit));
  co_return Element("TopicArn", arn);
}

SnsReply DeleteTopic(SnsCall* call) {
  const auto edit = [](SnsTopic& topic) {
    topic = {};
    return SnsResult<void>();
  };
  COT_CO_TRY(co_await EditTopic(&call->call, call->topic, edit));
  COT_CO_TRY(co_await RemoveFromTopicList(call));
  co_return "";
}

SnsReply ListTopics(SnsCall* call) {
  COT_CO_ASSIGN(std::vector<ListedTopic> topics, co_await ListedTopics(call));
  const bool more = topics.size() > kSnsPageItems;
  if (more) topics.resize(kSnsPageItems);
  std::string members;
  for (const auto& [name, region] : topics)
    members += Wrap("member", Element("TopicArn", TopicArnOf(name, region)));
  co_return Wrap("Topics", members) + (more ? Element("NextToken", topics.back().name) : "");
}

SnsReply GetTopicAttributes(SnsCall* call) {
  COT_CO_ASSIGN(SnsTopic topic, co_await FindTopic(call));
  topic.attributes.insert({{"Owner", std::string(kSqsAccount)},
                           {"DisplayName", ""},
                           {"Policy", DefaultTopicPolicy(TextNamed(topic.attributes, "TopicArn"))},
                           {"SubscriptionsConfirmed", std::to_string(topic.subscriptions.size())},
                           {"SubscriptionsPending", "0"},
                           {"SubscriptionsDeleted", "0"}});
  co_return AttributesXml(topic.attributes);
}

SnsReply ChangeTopic(SnsCall* call) {
  const auto edit = [call](SnsTopic& topic) {
    return topic.exists() ? ApplyToTopic(*call, topic) : SnsNotFound("Topic");
  };
  COT_CO_TRY(co_await EditTopic(&call->call, call->topic, edit));
  co_return "";
}

SnsReply ListTopicTags(SnsCall* call) {
  COT_CO_ASSIGN(const SnsTopic topic, co_await FindTopic(call));
  std::string members;
  for (const auto& [key, value] : topic.tags)
    members += Wrap("member", Element("Key", key) + Element("Value", value));
  co_return Wrap("Tags", members);
}

SnsReply Subscribe(SnsCall* call) {
  if (call->Get("Protocol") != "sqs")
    co_return InvalidSnsParameter("The only supported protocol is sqs.");
  SnsTexts wanted{{"Endpoint", call->Get("Endpoint")}};
  COT_CO_TRY(ApplyAttributes(*call, kSubscriptionAttributes, wanted));
  const std::string queue = SubscribedQueue(wanted);
  COT_CO_TRY(call->Authorize(access::kWrite, queue));
  co_await call->call.Learn(queue);
  if (call->call.options.streams->Find(queue) == nullptr)
    co_return InvalidSnsParameter("The endpoint must be the ARN of an existing queue.");
  if (IsFifo(queue) && !IsFifo(call->topic))
    co_return InvalidSnsParameter("A FIFO queue needs a FIFO topic.");
  std::string arn;
  const auto edit = [&](SnsTopic& topic) -> SnsResult<void> {
    if (!topic.exists()) return SnsNotFound("Topic");
    arn = TextNamed(topic.attributes, "TopicArn") + ':' + UuidOf(call->topic + ':' + queue);
    SnsTexts& stored = topic.subscriptions.emplace(arn, wanted).first->second;
    stored.emplace("RawMessageDelivery", "false");
    if (std::ranges::includes(stored, wanted)) return {};
    return InvalidSnsParameter("The subscription already exists with other attributes.");
  };
  COT_CO_TRY(co_await EditTopic(&call->call, call->topic, edit));
  co_return Element("SubscriptionArn", arn);
}

SnsReply Unsubscribe(SnsCall* call) { return EditSubscription(call, /*removes=*/true); }
SnsReply SetSubscriptionAttributes(SnsCall* call) {
  return EditSubscription(call, /*removes=*/false);
}

SnsReply GetSubscriptionAttributes(SnsCall* call) {
  COT_CO_ASSIGN(const SnsTopic topic, co_await FindTopic(call));
  const auto found = topic.subscriptions.find(SubscriptionKey(*call, topic));
  if (found == topic.subscriptions.end()) co_return SnsNotFound("Subscription");
  co_return AttributesXml(ShownSubscription(found->first, found->second));
}

SnsReply ListSubscriptionsByTopic(SnsCall* call) {
  COT_CO_ASSIGN(const SnsTopic topic, co_await FindTopic(call));
  co_return Wrap("Subscriptions", SubscriptionsXml(topic));
}

SnsReply ListSubscriptions(SnsCall* call) {
  COT_CO_ASSIGN(const std::vector<ListedTopic> topics, co_await ListedTopics(call));
  std::string members;
  std::size_t read = 0;
  for (std::size_t items = 0; read < topics.size() && items < kSnsPageItems; ++read) {
    COT_CO_ASSIGN(const SnsTopic topic, co_await ReadTopic(&call->call, topics[read].name));
    members += SubscriptionsXml(topic);
    items += std::max<std::size_t>(topic.subscriptions.size(), 1);
  }
  co_return Wrap("Subscriptions", members) +
      (read < topics.size() ? Element("NextToken", topics[read - 1].name) : "");
}

}  // namespace coterie::door::queues

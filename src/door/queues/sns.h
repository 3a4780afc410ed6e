#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "door/common/xml_text.h"
#include "door/queues/sns_store.h"

// Amazon SNS's query protocol: a form in the request, and XML in the response.
namespace coterie::door::queues {

bool IsSns(const net::HttpRequest& request);
runtime::Task<net::HttpResponse> ServeSns(Call* call);
net::HttpResponse RefuseSns(const SqsRefusal& why);

/// "": there is none.
std::string TextNamed(const SnsTexts& texts, std::string_view name);
/// The queue of a subscription.
std::string SubscribedQueue(const SnsTexts& subscription);
std::unexpected<SqsRefusal> InvalidSnsParameter(std::string message);
std::unexpected<SqsRefusal> SnsNotFound(std::string_view what);

struct SnsCall {
  Call& call;
  SnsTexts form;
  std::string topic{};  ///< that the request is about; "": none

  std::string Get(std::string_view name) const { return TextNamed(form, name); }
  /// What the names of each item's parameters begin with: "Tags.member.1." for "Tags.member".
  std::vector<std::string> Items(std::string_view list) const;
  SnsResult<void> Authorize(access::Access access, std::string_view name) const;
};

/// The elements of the action's result.
using SnsReply = runtime::Task<SnsResult<std::string>>;

// sns_topics.cc
/// Error NotFound.
runtime::Task<SnsResult<SnsTopic>> FindTopic(const SnsCall* call);
SnsReply CreateTopic(SnsCall* call);
SnsReply DeleteTopic(SnsCall* call);
SnsReply ListTopics(SnsCall* call);
SnsReply GetTopicAttributes(SnsCall* call);
/// Its attributes or its tags.
SnsReply ChangeTopic(SnsCall* call);
SnsReply ListTopicTags(SnsCall* call);
SnsReply Subscribe(SnsCall* call);
SnsReply Unsubscribe(SnsCall* call);
SnsReply ListSubscriptions(SnsCall* call);
SnsReply ListSubscriptionsByTopic(SnsCall* call);
SnsReply GetSubscriptionAttributes(SnsCall* call);
SnsReply SetSubscriptionAttributes(SnsCall* call);
// sns_publish.cc
/// Publishes the request's message to a topic that was just read. `prefix` begins the names of
/// its parameters.
SnsReply PublishOne(SnsCall* call, const SnsTopic* topic, std::string prefix);
SnsReply Publish(SnsCall* call);
SnsReply PublishBatch(SnsCall* call);

}  // namespace coterie::door::queues

#include "door/queues/sns.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "net/http_exchange.h"
#include "node/control/control.h"

namespace coterie::door::queues {
namespace {

constexpr std::ptrdiff_t kSnsParametersMax = 4096;
constexpr std::size_t kTopicNameBytesMax = 256;

struct SnsAction {
  std::string_view name;
  std::string_view subject;  ///< the parameter that names its topic; "": none
  access::Access access;
  SnsReply (*serve)(SnsCall* call);
};
constexpr SnsAction kSnsActions[] = {
    {"CreateTopic", "Name", access::kAdmin, CreateTopic},
    {"DeleteTopic", "TopicArn", access::kAdmin, DeleteTopic},
    {"GetSubscriptionAttributes", "SubscriptionArn", access::kRead, GetSubscriptionAttributes},
    {"GetTopicAttributes", "TopicArn", access::kRead, GetTopicAttributes},
    {"ListSubscriptions", "", access::kRead, ListSubscriptions},
    {"ListSubscriptionsByTopic", "TopicArn", access::kRead, ListSubscriptionsByTopic},
    {"ListTagsForResource", "ResourceArn", access::kRead, ListTopicTags},
    {"ListTopics", "", access::kRead, ListTopics},
    {"Publish", "TopicArn", access::kWrite, Publish},
    {"PublishBatch", "TopicArn", access::kWrite, PublishBatch},
    {"SetSubscriptionAttributes", "SubscriptionArn", access::kRead, SetSubscriptionAttributes},
    {"SetTopicAttributes", "TopicArn", access::kAdmin, ChangeTopic},
    {"Subscribe", "TopicArn", access::kRead, Subscribe},
    {"TagResource", "ResourceArn", access::kAdmin, ChangeTopic},
    {"Unsubscribe", "SubscriptionArn", access::kRead, Unsubscribe},
    {"UntagResource", "ResourceArn", access::kAdmin, ChangeTopic}};

/// The sixth part of an ARN. Its region and account are ignored.
std::string ResourceOfArn(std::string_view arn) {
  for (int part = 0; part < 5; ++part) text::Cut(arn, ':');
  return std::string(text::Cut(arn, ':'));
}

bool IsSnsTopicName(std::string_view name) {
  const std::string_view stem = IsFifo(name) ? name.substr(0, name.rfind('.')) : name;
  return !stem.empty() && name.size() <= kTopicNameBytesMax &&
         stem.find_first_of(".~") == stem.npos && text::PercentEncode(stem) == stem;
}

net::HttpResponse SnsDocument(int status, std::string_view root, std::string_view xml) {
  return {.status = status,
          .content_type = "text/xml",
          .body = fmt::format(R"(<{0} xmlns="http://sns.amazonaws.com/doc/2010-03-31/">{1}</{0}>)",
                              root, xml)};
}

SnsReply RunSnsAction(SnsCall* sns) {
  Call& call = sns->call;
  if (std::ranges::count(call.request.body, '&') >= kSnsParametersMax)
    co_return InvalidSnsParameter("A request has at most 4,096 parameters.");
  sns->form = net::ParseQuery(call.request.body);
  const std::string name = sns->Get("Action");
  const auto* const action = std::ranges::find(kSnsActions, name, &SnsAction::name);
  if (action == std::end(kSnsActions)) {
    co_return std::unexpected(
        SqsRefusal{"InvalidAction",
                   "This is not a supported action of SNS. For SQS, use an SDK that sends JSON."});
  }
  call.only_looks = name.starts_with("Get") || name.starts_with("List");
  if (!action->subject.empty()) {
    const std::string given =
        sns->Get(sns->form.contains(action->subject) ? action->subject : "TargetArn");
    sns->topic = action->subject == "Name" ? given : ResourceOfArn(given);
    if (!IsSnsTopicName(sns->topic))
      co_return InvalidSnsParameter(fmt::format("{} does not name a topic.", action->subject));
    COT_CO_TRY(sns->Authorize(action->access, sns->topic));
  }
  COT_CO_ASSIGN(std::string result, co_await action->serve(sns));
  if (!call.only_looks && action->access != access::kWrite) call.Note(name, sns->topic, Ok());
  co_return result;
}

}  // namespace

bool IsSns(const net::HttpRequest& request) {
  return request.method == "POST" && request.path == "/" &&
         HeaderOf(request, "x-amz-target").empty() &&
         HeaderOf(request, "content-type").starts_with("application/x-www-form-urlencoded");
}

runtime::Task<net::HttpResponse> ServeSns(Call* call) {
  SnsCall sns{*call, {}};
  const SnsResult<std::string> result = co_await RunSnsAction(&sns);
  if (!result) co_return RefuseSns(result.error());
  const std::string action = sns.Get("Action");
  const std::string id = UuidOf(fmt::to_string(call->world.random().Next()));
  co_return SnsDocument(
      200, action + "Response",
      Wrap(action + "Result", *result) + Wrap("ResponseMetadata", Element("RequestId", id)));
}

net::HttpResponse RefuseSns(const SqsRefusal& why) {
  return SnsDocument(
      why.status, "ErrorResponse",
      Wrap("Error", Element("Type", why.status < 500 ? "Sender" : "Receiver") +
                        Element("Code", why.type) + Element("Message", why.message)));
}

std::string TextNamed(const SnsTexts& texts, std::string_view name) {
  const auto found = texts.find(name);
  return found == texts.end() ? "" : found->second;
}

std::string SubscribedQueue(const SnsTexts& subscription) {
  return ResourceOfArn(TextNamed(subscription, "Endpoint"));
}

std::unexpected<SqsRefusal> InvalidSnsParameter(std::string message) {
  return std::unexpected(SqsRefusal{"InvalidParameter", std::move(message)});
}

std::unexpected<SqsRefusal> SnsNotFound(std::string_view what) {
  return std::unexpected(SqsRefusal{"NotFound", fmt::format("{} does not exist", what), 404});
}

std::vector<std::string> SnsCall::Items(std::string_view list) const {
  for (std::vector<std::string> prefixes;;) {
    std::string prefix = fmt::format("{}.{}.", list, prefixes.size() + 1);
    const auto first = form.lower_bound(prefix);
    if (first == form.end() || !first->first.starts_with(prefix)) return prefixes;
    prefixes.push_back(std::move(prefix));
  }
}

SnsResult<void> SnsCall::Authorize(access::Access access, std::string_view name) const {
  const Status may = call.CheckMay(access, name);
  if (may) return {};
  call.Note(Get("Action"), name, may);
  SqsRefusal refusal = RefusalOf(may.error());
  if (may.error().code == ErrorCode::kPermissionDenied) refusal.type = "AuthorizationError";
  return std::unexpected(std::move(refusal));
}

}  // namespace coterie::door::queues

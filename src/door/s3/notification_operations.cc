// A bucket's notification configuration.
#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "access/membership.h"
#include "base/coding.h"
#include "base/user_text.h"
#include "door/s3/body.h"
#include "door/s3/operations.h"
#include "keyspace/streams.h"
#include "model/files/rules.h"
#include "model/streams/in_order.h"
#include "node/kind/sns_topics.h"
#include "node/kind/streams.h"
#include "service/files/notifications.h"

namespace coterie::door::s3 {
namespace {

constexpr std::size_t kNotificationRulesMax = 100;
constexpr std::size_t kRuleIdBytesMax = 255;
constexpr std::string_view kNotifiedEvents[] = {
    "s3:ObjectCreated:Put",          "s3:ObjectCreated:Post",
    "s3:ObjectCreated:Copy",         "s3:ObjectCreated:CompleteMultipartUpload",
    "s3:ObjectRemoved:Delete",       "s3:ObjectRemoved:DeleteMarkerCreated",
    "s3:LifecycleExpiration:Delete", "s3:LifecycleExpiration:DeleteMarkerCreated"};

const char* DestinationElementOf(const NotificationRule& rule) {
  return rule.to_sns() ? "Topic" : "Queue";
}

FileStatus ReadNotificationRule(pugi::xml_node node, NotificationRule& rule) {
  rule.set_to_sns(node.name() == std::string_view("TopicConfiguration"));
  if (!rule.to_sns() && node.name() != std::string_view("QueueConfiguration"))
    return Refuse(kNotImplemented, "Only QueueConfiguration and TopicConfiguration are supported.");
  rule.set_id(node.child_value("Id"));
  rule.set_arn(node.child_value(DestinationElementOf(rule)));
  for (const pugi::xml_node event : node.children("Event")) {
    const auto selects = [event](std::string_view name) {
      return MatchesWildcard(event.child_value(), name);
    };
    if (std::ranges::none_of(kNotifiedEvents, selects))
      return Refuse(kNotImplemented,
                    fmt::format("The event {} is not supported.", event.child_value()));
    rule.add_events(event.child_value());
  }
  for (const pugi::xml_node filter : node.child("Filter").child("S3Key").children("FilterRule")) {
    const std::string name = user_text::Lowercase(filter.child_value("Name"));
    std::string& value = name == "prefix" ? *rule.mutable_prefix() : *rule.mutable_suffix();
    if ((name != "prefix" && name != "suffix") || !value.empty())
      return Refuse(kInvalidArgument, "A filter has at most one prefix and one suffix.");
    value = text::PercentDecode(filter.child_value("Value"), true);
  }
  if (rule.events().empty() || rule.id().size() > kRuleIdBytesMax) return MalformedXml();
  return {};
}

/// Events are written with the authority of the user who configures them.
Task<FileStatus> CheckDestination(const Request* request, const NotificationRule* rule) {
  const Caller& caller = request->caller;
  const std::string name(DestinationOf(*rule));
  const access::Rights* const rights =
      caller.identity ? caller.access.RightsOf(*caller.identity) : nullptr;
  if (caller.access.on() &&
      (rights == nullptr || !rights->AllowsKey(access::kWrite, keyspace::kStreamKeyspace, name)))
    co_return Refuse(kAccessDenied,
                     fmt::format("Notifications need the permission to write to '{}'.", name));
  if (!rule->to_sns()) {
    if (request->service->streams().Find(name) == nullptr) {
      co_return Refuse(kInvalidArgument,
                       fmt::format("There is no queue or Kafka topic '{}'.", name));
    }
  } else if (name.empty() || streams::IsInOrder(name)) {
    co_return Refuse(kInvalidArgument, "Notifications need an SNS topic that is not FIFO.");
  }
  node::SnsTopics& topics = request->service->sns_topics();
  Task<Status> checking = rule->to_sns() ? topics.CheckTopic(name, request->path.bucket)
                                         : topics.CheckQueue(name, request->path.bucket);
  const Status exists = co_await std::move(checking);
  if (!exists && exists.error().code == ErrorCode::kPermissionDenied)
    co_return Refuse(kInvalidArgument, exists.error().message);
  if (!exists && exists.error().code == ErrorCode::kNoStream)
    co_return Refuse(kInvalidArgument, fmt::format("There is no SNS topic '{}'.", name));
  COT_CO_TRY(exists);
  co_return FileStatus();
}

void SetRuleAuthor(const Request& request, const Bucket& bucket, NotificationRule& rule) {
  const auto author = access::FindPrincipal(request.caller.access.users(), request.caller.user());
  if (!author) return;
  rule.mutable_author()->set_id(author->id());
  rule.mutable_author()->set_bucket_admin(request.caller.IsSuperuser(bucket));
}

std::string FilterRuleXml(std::string_view name, const std::string& value) {
  if (value.empty()) return "";
  return Wrap("FilterRule",
              Element("Name", name) + Element("Value", text::PercentEncode(value, "/")));
}

}  // namespace

AsyncReply OnGetNotifications(Request* request) {
  COT_CO_ASSIGN(const Bucket bucket, co_await LoadRequested(request));
  std::string rules;
  for (const NotificationRule& rule : bucket.notifications()) {
    const std::string kind = DestinationElementOf(rule);
    std::string xml = Element("Id", rule.id()) + Element(kind, rule.arn());
    for (const std::string& event : rule.events()) xml += Element("Event", event);
    const std::string filter =
        FilterRuleXml("Prefix", rule.prefix()) + FilterRuleXml("Suffix", rule.suffix());
    if (!filter.empty()) xml += Wrap("Filter", Wrap("S3Key", filter));
    rules += Wrap(kind + "Configuration", xml);
  }
  co_return Reply{Document("NotificationConfiguration", rules)};
}

AsyncReply OnPutNotifications(Request* request) {
  Service& service = *request->service;
  COT_CO_ASSIGN(const std::string xml, co_await ReadDocument(request));
  COT_CO_ASSIGN(const pugi::xml_document document, ParseXml(xml, "NotificationConfiguration"));
  COT_CO_TRY(
      co_await service.streams().CatchUp(service.world().Now() + service.config().request_timeout));
  // The caller learns which destinations exist only if it may configure the bucket.
  COT_CO_TRY(co_await LoadRequested(request));
  std::vector<NotificationRule> rules;
  for (const pugi::xml_node node : document.first_child()) {
    if (node.type() != pugi::node_element) continue;
    if (rules.size() == kNotificationRulesMax)
      co_return Refuse(kInvalidArgument, "A bucket has at most 100 notification rules.");
    NotificationRule& rule = rules.emplace_back();
    COT_CO_TRY(ReadNotificationRule(node, rule));
    COT_CO_TRY(co_await CheckDestination(request, &rule));
    if (rule.id().empty()) rule.set_id(Hex(service.NewId()));
  }
  const auto edit = [request, &rules](Bucket& bucket) -> FileStatus {
    if (!rules.empty() && !bucket.root().empty())
      return Refuse(kNotImplemented, "A tree bucket has no notifications. Use the change feed.");
    for (NotificationRule& rule : rules) SetRuleAuthor(*request, bucket, rule);
    bucket.mutable_notifications()->Assign(rules.begin(), rules.end());
    return {};
  };
  co_return co_await Reconfigure(request, 200, edit);
}

}  // namespace coterie::door::s3

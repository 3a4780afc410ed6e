#include "door/queues/sns_publisher.h"

#include <fmt/format.h>

#include <utility>

#include "door/queues/resource_policy.h"
#include "door/queues/sns.h"
#include "door/queues/sqs_metadata.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::door::queues {
namespace {

class SnsPublisher final : public node::SnsTopics {
 public:
  SnsPublisher(runtime::World& world, QueuesDoorOptions options)
      : world_(world),
        options_(std::move(options)),
        messages_(world, *options_.streams, *options_.queues) {}

  runtime::Task<Status> CheckTopic(std::string topic, std::string bucket) override {
    Call call{world_, options_, messages_, {}};
    const SnsCall sns{call, {}, std::move(topic)};
    const auto found = co_await FindTopic(&sns);
    co_return found ? CheckTopicPolicy(*found, bucket) : FailureFor(found.error());
  }

  runtime::Task<Status> CheckQueue(std::string queue, std::string bucket) override {
    const Call call{world_, options_, messages_, {}};
    COT_CO_ASSIGN(const bool accepted, co_await QueueAcceptsSender(&call, queue, SenderOf(bucket)));
    co_return accepted ? Ok() : RefusedByPolicy(ArnOf(queue), bucket);
  }

  runtime::Task<Status> Publish(std::string topic, std::string bucket, std::string subject,
                                std::string message) override {
    Call call{world_, options_, messages_, {}};
    SnsCall sns{
        call, {{"Subject", std::move(subject)}, {"Message", std::move(message)}}, std::move(topic)};
    const auto found = co_await FindTopic(&sns);
    if (!found) co_return FailureFor(found.error());
    if (const Status allowed = CheckTopicPolicy(*found, bucket); !allowed) {
      messages_.WarnOfPolicyRefusal(TextNamed(found->attributes, "TopicArn"), SenderOf(bucket).arn);
      co_return allowed;
    }
    const auto published = co_await PublishOne(&sns, &*found, "");
    co_return published ? Ok() : FailureFor(published.error());
  }

 private:
  static ServiceSender SenderOf(const std::string& bucket) {
    return {.service = "s3.amazonaws.com", .arn = "arn:aws:s3:::" + bucket};
  }

  static Status RefusedByPolicy(std::string_view arn, std::string_view bucket) {
    return Fail(ErrorCode::kPermissionDenied,
                fmt::format("The Policy of {} does not allow the bucket '{}'.", arn, bucket));
  }

  static Status CheckTopicPolicy(const SnsTopic& topic, const std::string& bucket) {
    const std::string policy = TextNamed(topic.attributes, "Policy");
    const std::string arn = TextNamed(topic.attributes, "TopicArn");
    if (policy.empty() || PolicyAllowsSender(policy, SenderOf(bucket), "sns:publish", arn))
      return Ok();
    return RefusedByPolicy(arn, bucket);
  }

  static Status FailureFor(const SqsRefusal& why) {
    if (why.type == "NotFound") return Fail(ErrorCode::kNoStream, why.message);
    return Fail(why.status < 500 ? ErrorCode::kInvalidArgument : ErrorCode::kTimedOut, why.message);
  }

  runtime::World& world_;
  const QueuesDoorOptions options_;
  Messages messages_;
};

}  // namespace

std::unique_ptr<node::SnsTopics> NewSnsPublisher(runtime::World& world,
                                                 node::StreamKeyspaces& streams,
                                                 node::Control& control, Duration timeout) {
  return std::make_unique<SnsPublisher>(world, QueuesDoorOptions{.streams = &streams,
                                                                 .queues = &streams,
                                                                 .control = &control,
                                                                 .request_timeout = timeout});
}

}  // namespace coterie::door::queues

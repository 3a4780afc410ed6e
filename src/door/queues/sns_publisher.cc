#include "door/queues/sns_publisher.h"

#include <utility>

#include "door/queues/sns.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::door::queues {
namespace {

class SnsPublisher final : public node::SnsTopics {
 public:
  SnsPublisher(runtime::World& world, QueuesDoorOptions options)
      : world_(world),
        options_(std::move(options)),
        messages_(world, *options_.streams, *options_.queues) {}

  runtime::Task<Status> CheckExists(std::string topic) override {
    Call call{world_, options_, messages_, {}};
    const SnsCall sns{call, {}, std::move(topic)};
    const auto found = co_await FindTopic(&sns);
    co_return found ? Ok() : FailureFor(found.error());
  }

  runtime::Task<Status> Publish(std::string topic, std::string subject,
                                std::string message) override {
    Call call{world_, options_, messages_, {}};
    SnsCall sns{
        call, {{"Subject", std::move(subject)}, {"Message", std::move(message)}}, std::move(topic)};
    const auto published = co_await queues::Publish(&sns);
    co_return published ? Ok() : FailureFor(published.error());
  }

 private:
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

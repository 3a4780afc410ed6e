#include "verify/protocols/sqs.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <array>
#include <ctime>
#include <map>
#include <utility>
#include "base/text.h"
#include "clock/wall_interval.h"
#include "json/writer.h"
#include "keyspace/streams.h"
#include "net/http_call.h"
#include "security/aws_signature.h"
#include "verify/workloads/queue.h"

namespace coterie::verify {
namespace {

constexpr std::size_t kSqsResponseBytesMax = std::size_t{1} << 20;
constexpr std::size_t kSqsReceiptBytesMax = 1024;
constexpr std::array kSqsCounts = {"ApproximateNumberOfMessages",
                                   "ApproximateNumberOfMessagesNotVisible",
                                   "ApproximateNumberOfMessagesDelayed"};

std::unexpected<Error> SqsFailure(int status, const cli::Json& body) {
  std::string_view type = body["__type"].Text();
  type.remove_prefix(type.find('#') + 1);
  std::string message = fmt::format("{} {:.60}: {:.300}", status, type, body["message"].Text());
  if (type == "QueueDoesNotExist") return Fail(ErrorCode::kNotFound, std::move(message));
  if (status == 401 || (status == 403 && type != "OverLimit"))
    return Fail(ErrorCode::kPermissionDenied, std::move(message));
  if (status / 100 == 4 && !type.empty())
    return Fail(ErrorCode::kInvalidArgument, std::move(message));
  return FailUnknown(ErrorCode::kOverloaded, std::move(message));
}

std::unexpected<Error> MalformedSqsResponse() {
  return FailUnknown(ErrorCode::kMalformed, "The response is not one of the SQS API.");
}

/// check::kForeignValue if `text` is not a number.
std::int64_t SqsNumber(const cli::Json& text) {
  const auto number = text::ParseUnsigned(text.Text());
  return number && *number < (1ULL << 60) ? static_cast<std::int64_t>(*number)
                                          : check::kForeignValue;
}

class SqsDriver final : public Driver {
 public:
  SqsDriver(const Target& target, bool fifo)
      : target_(target), fifo_(fifo), name_(target.scratch + (fifo ? ".fifo" : "")) {}

  Task<Status> SetUp() override {
    json::Object attributes;
    if (fifo_) attributes.Add({{"FifoQueue", "true"}, {"DeduplicationScope", "messageGroup"}});
    json::Object create{{"QueueName", name_}, {"Attributes", attributes}};
    COT_CO_TRY(co_await Call(0, "CreateQueue", std::move(create)));
    for (std::size_t endpoint = 0; endpoint < target_.endpoints.size(); ++endpoint)
      COT_CO_TRY(co_await Count(endpoint));
    // An empty batch is refused, but only after the permission to send has been checked.
    const Result<cli::Json> probe = co_await Call(0, "SendMessageBatch", Request());
    if (!probe && probe.error().code == ErrorCode::kPermissionDenied)
      co_return std::unexpected(probe.error());
    co_return Ok();
  }

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint, std::size_t) override {
    co_return std::make_unique<Endpoint>(*this, endpoint);
  }

  Task<Status> TearDown() override {
    const std::size_t endpoint = teardowns_++ % target_.endpoints.size();
    const Result<cli::Json> deleted = co_await Call(endpoint, "DeleteQueue", Request());
    if (!deleted && deleted.error().code != ErrorCode::kNotFound)
      co_return std::unexpected(deleted.error());
    co_return Ok();
  }

 private:
  /// Each request has a connection of its own.
  class Endpoint final : public Connection {
   public:
    Endpoint(SqsDriver& driver, std::size_t endpoint) : driver_(driver), endpoint_(endpoint) {}
    Task<Status> Execute(check::Call* call) override { return driver_.Execute(endpoint_, call); }

   private:
    SqsDriver& driver_;
    const std::size_t endpoint_;
  };

  json::Object Request() const {
    return {{"QueueUrl", fmt::format("http://{}/000000000000/{}",
                                     runtime::ToText(target_.endpoints[0]), name_)}};
  }

  /// It never retries, because a history must have every attempt.
  Task<Result<cli::Json>> Call(std::size_t endpoint, const char* action, json::Object body) const {
    runtime::World& world = *target_.world;
    const Instant deadline = world.Now() + kRequestTimeout;
    const runtime::Address& address = target_.endpoints[endpoint];
    const auto now = static_cast<std::time_t>(clock::MiddleMs(world.WallNow()) / 1000);
    net::HttpRequest request{.method = "POST", .path = "/", .body = body.text()};
    request.headers = {{"content-type", "application/x-amz-json-1.0"},
                       {"host", runtime::ToText(address)},
                       {"x-amz-date", fmt::format("{:%Y%m%dT%H%M%SZ}", fmt::gmtime(now))},
                       {"x-amz-target", fmt::format("AmazonSQS.{}", action)}};
    if (const auto& [key_id, secret] = target_.login; !key_id.empty()) {
      std::string signature = security::SignAws(
          {request.method, request.path, request.query, request.headers, request.body},
          {key_id, secret, target_.region, "sqs"});
      request.headers.emplace_back("authorization", std::move(signature));
    }
    auto stream = co_await security::Connect(&world, address, kRequestTimeout, target_.credentials,
                                             "\x08http/1.1");
    if (!stream) co_return Fail(stream.error().code, stream.error().message);
    const Result<net::HttpAnswer> response = co_await net::ExchangeHttp(
        world, std::move(*stream), std::move(request), deadline, kSqsResponseBytesMax, "");
    if (!response) co_return FailUnknown(response.error().code, response.error().message);
    Result<cli::Json> json = cli::Json::Parse(response->body.empty() ? "{}" : response->body);
    if (response->status != 200) co_return SqsFailure(response->status, json.value_or(cli::Json()));
    if (!json || json->kind() != cli::Json::Kind::kObject) co_return MalformedSqsResponse();
    co_return json;
  }

  Task<Status> Execute(std::size_t endpoint, check::Call* call) {
    check::Action* const action = call->actions.data();
    if (action->f == "send") co_return co_await Send(endpoint, call);
    if (action->f == "receive") co_return co_await Receive(endpoint, action);
    if (action->f != "count") co_return co_await Settle(endpoint, action);
    COT_CO_ASSIGN(action->value, co_await Count(endpoint));
    co_return Ok();
  }

  Task<Status> Send(std::size_t endpoint, check::Call* call) const {
    const check::Action* const action = call->actions.data();
    const std::string body = fmt::to_string(action->value.value_or(0));
    json::Object request = Request();
    request.Add("MessageBody", body);
    if (action->position) {
      request.Add({{"MessageGroupId", action->key},
                   {"MessageDeduplicationId", fmt::to_string(*action->position)}});
    }
    COT_CO_ASSIGN(const cli::Json response,
                  co_await Call(endpoint, "SendMessage", std::move(request)));
    if (response["MessageId"].Text().empty()) co_return MalformedSqsResponse();
    if (response["MD5OfMessageBody"].Text() != security::Md5(body))
      call->wrong_reply =
          fmt::format("Sending {} did not return the MD5 digest of that body.", body);
    co_return Ok();
  }

  Task<Status> Receive(std::size_t endpoint, check::Action* action) {
    json::Object request = Request();
    request.Add(
        {{"MaxNumberOfMessages", kQueueReceiveMax}, {"VisibilityTimeout", kQueueLock / 1s}});
    COT_CO_ASSIGN(const cli::Json response,
                  co_await Call(endpoint, "ReceiveMessage", std::move(request)));
    const std::vector<cli::Json>& messages = response["Messages"].items();
    // Some more than were requested are kept, so that the checker sees a duplicate among them.
    if (std::ssize(messages) / 2 > kQueueReceiveMax) co_return MalformedSqsResponse();
    for (const cli::Json& message : messages) {
      const std::string& receipt = message["ReceiptHandle"].Text();
      if (receipt.empty() || receipt.size() > kSqsReceiptBytesMax) co_return MalformedSqsResponse();
      receipts_.emplace(++last_receipt_, receipt);
      action->values.push_back(SqsNumber(message["Body"]));
      action->positions.push_back(last_receipt_);
    }
    co_return Ok();
  }

  Task<Status> Settle(std::size_t endpoint, const check::Action* action) {
    const auto receipt = receipts_.extract(action->position.value_or(0));
    if (receipt.empty()) co_return Fail(ErrorCode::kInvalidArgument, "The receipt is unknown.");
    json::Object request = Request();
    request.Add("ReceiptHandle", receipt.mapped());
    const bool release = action->f == "release";
    if (release) request.Add("VisibilityTimeout", 0);
    const Result<cli::Json> response = co_await Call(
        endpoint, release ? "ChangeMessageVisibility" : "DeleteMessage", std::move(request));
    if (response) co_return Ok();
    // A node repeats a release whose response it did not get. The repetition then finds that the
    // message is not in flight, so that error does not show that the release had no effect.
    if (release && response.error().code == ErrorCode::kInvalidArgument)
      co_return FailUnknown(response.error().code, response.error().message);
    co_return std::unexpected(response.error());
  }

  Task<Result<std::int64_t>> Count(std::size_t endpoint) const {
    json::Object request = Request();
    request.Add("AttributeNames", json::ArrayOf(kSqsCounts));
    COT_CO_ASSIGN(const cli::Json response,
                  co_await Call(endpoint, "GetQueueAttributes", std::move(request)));
    std::int64_t total = 0;
    for (const char* const name : kSqsCounts) {
      const std::int64_t count = SqsNumber(response["Attributes"][name]);
      if (count == check::kForeignValue) co_return MalformedSqsResponse();
      total += count;
    }
    co_return total;
  }

  const Target& target_;
  const bool fifo_;
  const std::string name_;
  std::map<std::int64_t, std::string> receipts_;  // by their numbers in the trace
  std::int64_t last_receipt_ = 0;
  std::size_t teardowns_ = 0;
};

/// The SQS API cannot create a queue in another keyspace.
bool HoldsSqsQueues(const Subject& subject) {
  return keyspace::HoldsStreams(subject.promise) &&
         subject.promise.name == keyspace::kStreamKeyspace;
}

template <check::QueueOrder kOrder>
Workload SqsWorkload(const Target& target) {
  return QueueWorkload(std::make_unique<SqsDriver>(target, kOrder == check::QueueOrder::kFifo),
                       {.order = kOrder, .clocks_may_jump = target.clocks_may_jump});
}

}  // namespace

std::vector<WorkloadType> SqsWorkloads() {
  return {
      {.name = "sqs-queue",
       .summary = "Sends, receives, releases and deletes messages; detects lost messages, "
                  "deliveries after a delete, and two holders of one lock.",
       .door = "queues",
       .scratch_keyspace = false,
       .applies = HoldsSqsQueues,
       .create = SqsWorkload<check::QueueOrder::kNone>},
      {.name = "sqs-fifo",
       .summary = "Sends, receives, releases and deletes messages of a FIFO queue; detects lost, "
                  "duplicated and reordered messages, and two holders of one lock.",
       .door = "queues",
       .scratch_keyspace = false,
       .applies = HoldsSqsQueues,
       .create = SqsWorkload<check::QueueOrder::kFifo>},
  };
}

}  // namespace coterie::verify

#include <fmt/format.h>
#include <map>
#include <utility>
#include "check/log.h"
#include "kurrent/streams.pb.h"
#include "net/grpc_client.h"
#include "runtime/sync.h"
#include "verify/protocols/admin_http.h"
#include "verify/protocols/event_connection.h"
#include "verify/workloads/log.h"

namespace coterie::verify {
namespace {

namespace kurrent_api = event_store::client::streams;

constexpr std::size_t kKurrentMessageBytesMax = 1u << 20;
/// A poll ends when its subscription has caught up and has been silent for this long.
constexpr Duration kKurrentQuietTime = 2ms;

std::string KurrentPath(std::string_view method) {
  return fmt::format("/event_store.client.streams.Streams/{}", method);
}

std::unexpected<Error> KurrentError(const net::GrpcStatus& status) {
  if (status.code == net::GrpcCode::kPermissionDenied ||
      status.code == net::GrpcCode::kUnauthenticated)
    return Fail(ErrorCode::kPermissionDenied, status.message);
  std::string message = fmt::format("{}: {}", net::NameOf(status.code), status.message);
  if (message.contains("(not applied)")) return Fail(ErrorCode::kNoLeader, std::move(message));
  return FailUnknown(ErrorCode::kConnectionClosed, std::move(message));
}

class KurrentConnection final : public EventConnection {
 public:
  KurrentConnection(const Target& to, std::unique_ptr<net::GrpcChannel> channel)
      : EventConnection(to), channel_(std::move(channel)) {}

  static Task<Result<std::unique_ptr<KurrentConnection>>> Open(const Target* to,
                                                               std::size_t endpoint) {
    const runtime::Address& address = to->endpoints[endpoint];
    COT_CO_ASSIGN(auto stream, co_await security::Connect(to->world, address, kRequestTimeout,
                                                          to->credentials, "\x02h2"));
    auto channel =
        std::make_unique<net::Http2ClientChannel>(*to->world, std::move(stream), ToText(address));
    channel->SetAnswerBytesMax(kKurrentMessageBytesMax);
    if (std::string login = BasicLogin(*to); !login.empty())
      channel->SetMetadata({{"authorization", std::move(login)}});
    co_return std::make_unique<KurrentConnection>(*to, std::move(channel));
  }

  /// Succeeds if the stream does not exist.
  Task<Status> Delete(std::size_t log) {
    kurrent_api::DeleteReq request;
    request.mutable_options()->mutable_stream_identifier()->set_stream_name(
        EventStreamName(target(), std::to_string(log)));
    request.mutable_options()->mutable_any();
    const net::GrpcReply reply = co_await channel_->Unary(
        KurrentPath("Delete"), request.SerializeAsString(), In(kRequestTimeout));
    if (reply || reply.error().code == net::GrpcCode::kFailedPrecondition) co_return Ok();
    co_return KurrentError(reply.error());
  }

 private:
  struct Subscription {
    std::unique_ptr<net::GrpcClientStream> stream;
    std::int64_t next = 0;
    bool caught_up = false;
  };

  Instant In(Duration duration) const { return target().world->Now() + duration; }

  /// False: the call has ended without an error. Error kTimedOut: nothing arrived in time.
  Task<Result<bool>> Receive(net::GrpcClientStream* stream, google::protobuf::Message* message,
                             Instant deadline) {
    const auto reply =
        co_await runtime::WithDeadline(target().world->executor(), stream->Receive(), deadline);
    if (!reply) co_return FailUnknown(ErrorCode::kTimedOut, "There was no response in time.");
    if (!*reply && reply->error().code == net::GrpcCode::kOk) co_return false;
    if (!*reply) co_return KurrentError(reply->error());
    if (message->ParseFromString(**reply)) co_return true;
    co_return FailUnknown(ErrorCode::kMalformed, "The response is not in KurrentDB's protocol.");
  }

  Task<Status> Append(check::Call* call) override {
    const check::Action& first = call->actions.front();
    kurrent_api::AppendReq part;
    auto& options = *part.mutable_options();
    options.mutable_stream_identifier()->set_stream_name(EventStreamName(target(), first.key));
    if (first.positions.empty()) {
      options.mutable_any();
    } else if (first.positions.front() == 0) {
      options.mutable_no_stream();
    } else {
      options.set_revision(static_cast<std::uint64_t>(first.positions.front() - 1));
    }
    const auto stream = channel_->Open(KurrentPath("Append"));
    co_await stream->Send(part.SerializeAsString());
    for (const check::Action& action : call->actions) {
      auto& event = *part.mutable_proposed_message();
      event.mutable_id()->set_string(EventId(action));
      (*event.mutable_metadata())["type"] = kVerifyEventType;
      (*event.mutable_metadata())["content-type"] = "application/json";
      event.set_data(std::to_string(action.value.value_or(0)));
      co_await stream->Send(part.SerializeAsString());
    }
    stream->CloseSend();
    kurrent_api::AppendResp response;
    COT_CO_TRY(co_await Receive(stream.get(), &response, In(kRequestTimeout)));
    // Waiting for the end of the call avoids resetting it.
    kurrent_api::AppendResp none;
    COT_CO_TRY(co_await Receive(stream.get(), &none, In(kRequestTimeout)));
    if (response.has_wrong_expected_version())
      co_return Fail(ErrorCode::kWrongRevision, "The stream is not at the expected revision.");
    if (!response.has_success())
      co_return FailUnknown(ErrorCode::kMalformed, "The append returned no result.");
    co_return PlaceSends(call->actions,
                         static_cast<std::int64_t>(response.success().current_revision()));
  }

  Task<std::unique_ptr<net::GrpcClientStream>> StartReading(const check::Action* poll) {
    kurrent_api::ReadReq request;
    auto& options = *request.mutable_options();
    auto& from = *options.mutable_stream();
    from.mutable_stream_identifier()->set_stream_name(EventStreamName(target(), poll->key));
    options.mutable_no_filter();
    options.mutable_uuid_option()->mutable_string();
    const bool subscribes = poll->f == check::kLogPoll;
    if (subscribes) {
      options.mutable_subscription();
    } else {
      options.set_count(kEventPageSize);
    }
    // A subscription starts after the revision that it names.
    const auto offset = static_cast<std::uint64_t>(poll->position.value_or(0));
    if (offset == 0) {
      from.mutable_start();
    } else {
      from.set_revision(subscribes ? offset - 1 : offset);
    }
    auto stream = channel_->Open(KurrentPath("Read"));
    co_await stream->Send(request.SerializeAsString());
    stream->CloseSend();
    co_return stream;
  }

  static Status Collect(const kurrent_api::ReadResp& response, check::Action& poll) {
    if (!response.has_event()) return Ok();
    const auto& event = response.event().event();
    return AddEvent(poll, static_cast<std::int64_t>(event.stream_revision()),
                    ParseLogValue(event.data()));
  }

  Task<Status> Poll(check::Action* poll) override {
    return poll->f == check::kLogRead ? Read(poll) : Follow(poll);
  }

  Task<Status> Read(check::Action* poll) {
    const auto stream = co_await StartReading(poll);
    const Instant deadline = In(kRequestTimeout);
    for (std::size_t messages = 0; messages <= 2 * kEventPageSize; ++messages) {
      kurrent_api::ReadResp response;
      COT_CO_ASSIGN(const bool more, co_await Receive(stream.get(), &response, deadline));
      COT_CO_TRY(Collect(response, *poll));
      if (more) continue;
      if (poll->values.size() >= kEventPageSize) poll->f = check::kLogPoll;
      co_return Ok();
    }
    co_return Fail(ErrorCode::kMalformed, "The read returned more events than were requested.");
  }

  /// A subscription stays open while the polls of its log continue where the last one ended.
  Task<Status> Follow(check::Action* poll) {
    Subscription& subscription = subscriptions_[poll->key];
    if (subscription.stream == nullptr || subscription.next != poll->position) {
      subscription.stream = co_await StartReading(poll);
      subscription.caught_up = false;
    }
    const Instant deadline = In(kRequestTimeout);
    for (std::size_t messages = 0; messages < kEventPageSize; ++messages) {
      kurrent_api::ReadResp response;
      const Instant until = subscription.caught_up ? In(kKurrentQuietTime) : deadline;
      const Result<bool> more = co_await Receive(subscription.stream.get(), &response, until);
      if (!more && more.error().code == ErrorCode::kTimedOut && subscription.caught_up) break;
      if (!more) co_return std::unexpected(more.error());
      if (!*more) co_return Fail(ErrorCode::kConnectionClosed, "The subscription ended.");
      subscription.caught_up = subscription.caught_up || response.has_caught_up();
      COT_CO_TRY(Collect(response, *poll));
    }
    subscription.next = poll->value.value_or(0);
    co_return Ok();
  }

  const std::unique_ptr<net::GrpcChannel> channel_;
  std::map<std::string, Subscription> subscriptions_;  // by log
};

class KurrentDriver final : public Driver {
 public:
  explicit KurrentDriver(const Target& target) : target_(target) {}

  Task<Status> SetUp() override {
    for (std::size_t endpoint = 0; endpoint < target_.endpoints.size(); ++endpoint) {
      COT_CO_ASSIGN(const auto connection, co_await KurrentConnection::Open(&target_, endpoint));
      check::Call call{.actions = {{.f = std::string(check::kLogRead), .key = "0", .position = 0}}};
      COT_CO_TRY(co_await connection->Execute(&call));
      COT_CO_TRY(co_await connection->Delete(0));  // it only tests the permission to write
    }
    ready_ = true;
    co_return Ok();
  }

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    COT_CO_ASSIGN(auto connection, co_await KurrentConnection::Open(&target_, endpoint));
    co_return std::unique_ptr<Connection>(std::move(connection));
  }

  Task<Status> TearDown() override {
    if (!ready_) co_return Ok();
    const std::size_t endpoint = tear_downs_++ % target_.endpoints.size();
    COT_CO_ASSIGN(const auto connection, co_await KurrentConnection::Open(&target_, endpoint));
    for (std::size_t log = 0; log < kLogCount; ++log) COT_CO_TRY(co_await connection->Delete(log));
    co_return Ok();
  }

 private:
  const Target& target_;
  bool ready_ = false;
  std::size_t tear_downs_ = 0;
};

}  // namespace

std::unique_ptr<Driver> NewKurrentDriver(const Target& target) {
  return std::make_unique<KurrentDriver>(target);
}

}  // namespace coterie::verify

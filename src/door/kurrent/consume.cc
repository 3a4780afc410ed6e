// PersistentSubscriptions.Read: a consumer is given events, as many as it has room for, and says
// what became of them.
#include <algorithm>
#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "base/utf8.h"
#include "door/kurrent/service.h"
#include "kurrent/persistent.pb.h"
#include "model/events/ids.h"
#include "model/events/store.h"
#include "runtime/sync.h"

namespace coterie::door::kurrent {
namespace {

using event_store::client::persistent_subscriptions::ReadReq;
using event_store::client::persistent_subscriptions::ReadResp;
using net::GrpcStatus;
using runtime::Task;

constexpr std::uint32_t kWaitMs = 5000;
constexpr Duration kWaitWithin = 10s;
constexpr Duration kSettleWithin = 5s;
constexpr std::size_t kRoomMax = 1000;

/// Says what became of events when nobody is there any more to hear the answer.
Task<void> SettleLater(Shared* shared, events::Request request) {
  (void)co_await Ask(shared, std::move(request), shared->world.Now() + kSettleWithin);
}

class Consumer {
 public:
  Consumer(Shared& shared, net::GrpcStream& stream)
      : shared_(shared),
        stream_(stream),
        settled_(shared.world.executor()),
        done_(shared.world.executor()) {}

  /// What it still has is for others.
  ~Consumer() {
    if (!admitted_) return;
    events::Request leave = About();
    leave.mutable_receive()->set_leaves(true);
    leave.mutable_receive()->set_consumer(name_);
    shared_.background.Spawn(SettleLater(&shared_, std::move(leave)));
    events::Request release = About();
    for (const auto& [id, given] : given_) Add(given, streams::Settle::RELEASE, "", release);
    if (release.settle().all().empty()) return;
    shared_.background.Spawn(SettleLater(&shared_, std::move(release)));
  }

  Task<GrpcStatus> Run() {
    const std::optional<std::string> first = co_await stream_.Receive();
    ReadReq request;
    if (!first || !request.ParseFromString(*first) || !request.has_options()) {
      co_return Malformed("ReadReq with its options");
    }
    const ReadReq::Options& options = request.options();
    group_.set_stream(options.stream_identifier().stream_name());
    group_.set_group(options.group_name());
    room_ = static_cast<std::size_t>(
        std::clamp<std::int64_t>(options.buffer_size(), 1, std::int64_t{kRoomMax}));
    shown_.stream = group_.stream();
    shown_.structured_ids = options.uuid_option().has_structured();
    auto user = co_await Permit(&shared_, &stream_.context(), access::kRead, group_.stream());
    if (!user) co_return user.error();
    if (auto refusal = RefusalOfChange(shared_)) co_return *refusal;
    user_ = std::move(*user);
    const GrpcStatus refusal = co_await Enter();
    if (refusal.code != net::GrpcCode::kOk) co_return refusal;
    ReadResp confirmation;
    const std::string source = group_.stream().empty() ? "$all" : group_.stream();
    confirmation.mutable_subscription_confirmation()->set_subscription_id(
        utf8::Repaired(source + "::" + group_.group()));
    co_await stream_.Send(confirmation.SerializeAsString());
    scope_.Spawn(Listen());
    scope_.Spawn(Deliver());
    GrpcStatus status = co_await done_.Wait();
    co_return status;
  }

 private:
  struct Given {
    std::uint64_t number;
    std::uint64_t receipt;
    Instant until;
  };

  events::Request About() const {
    events::Request request;
    *request.mutable_group() = group_;
    return request;
  }

  /// Whether there is such a subscription, and room for one more.
  Task<GrpcStatus> Enter() {
    name_ = events::NewId(shared_.world.random());
    events::Request list;
    list.mutable_list_subscriptions()->set_one_stream(true);
    list.mutable_list_subscriptions()->set_stream(group_.stream());
    const Instant deadline = DeadlineOf(shared_, stream_.context());
    const auto all = co_await Ask(&shared_, std::move(list), deadline);
    if (!all) co_return StatusOf(all.error());
    for (const events::SubscriptionState& one : all->subscriptions()) {
      if (one.subscription().group() != group_.group()) continue;
      event_store::client::persistent_subscriptions::SubscriptionInfo told;
      if (told.ParseFromString(one.subscription().settings())) {
        shown_.resolves = told.resolve_link_tos();
      }
      lock_ = std::chrono::milliseconds(one.subscription().timeout_ms());
    }
    events::Request enter = About();
    enter.mutable_receive()->set_consumer(name_);
    const auto entered = co_await Ask(&shared_, std::move(enter), deadline);
    if (!entered) co_return kurrent::About(StatusOf(entered.error()), group_);
    admitted_ = true;
    co_return GrpcStatus{};
  }

  /// How many more it may have, and until when if none: what is not settled in time is not its own
  /// any more.
  std::size_t Room(Instant& until) {
    const Instant now = shared_.world.Now();
    std::erase_if(given_, [&](const auto& one) { return one.second.until <= now; });
    until = Instant::max();
    for (const auto& [id, one] : given_) until = std::min(until, one.until);
    return room_ - std::min(room_, given_.size());
  }

  Task<void> Deliver() {
    for (;;) {
      Instant until;
      const std::size_t room = Room(until);
      if (room == 0) {
        co_await settled_.WaitUntil(until);
        continue;
      }
      events::Request request = About();
      // Events cannot be dropped once they are given, so few are taken while memory is short.
      runtime::Reservation memory = net::ReserveIn(stream_.context().memory);
      const bool roomy = memory.TryGrowOptional(events::kReadBytesMax);
      memory.Resize(0);
      request.mutable_receive()->set_max(roomy ? static_cast<std::uint32_t>(room) : 1);
      request.mutable_receive()->set_wait_ms(kWaitMs);
      request.mutable_receive()->set_consumer(name_);
      const Instant asked = shared_.world.Now();
      const auto reply = co_await Ask(&shared_, std::move(request), asked + kWaitWithin);
      if (!reply && reply.error().outcome == Outcome::kNotApplied) {
        done_.Set(StatusOf(reply.error()));
        co_return;
      }
      if (!reply) continue;  // what was given then is given again after its time
      memory.Resize(reply->ByteSizeLong());
      auto refusal = RefusalOf(shared_, stream_.context(), user_, access::kRead, group_.stream());
      if (!refusal) refusal = RefusalOfChange(shared_);
      for (const events::Found& found : reply->found()) {
        ReadResp answer;
        ReadResp::ReadEvent& event = *answer.mutable_event();
        Recorded link;
        const std::string id = Record(found, shown_, *event.mutable_event(), &link);
        if (link.has_id()) *event.mutable_link() = std::move(link);
        event.set_commit_position(found.event().position());
        event.set_retry_count(static_cast<std::int32_t>(found.deliveries()) - 1);
        given_.emplace(id, Given{found.number(), found.receipt(), shared_.world.Now() + lock_});
        if (!refusal) co_await stream_.Send(answer.SerializeAsString());
      }
      if (refusal) {  // what it was given is let go with it
        done_.Set(std::move(*refusal));
        co_return;
      }
    }
  }

  static void Add(const Given& given, streams::Settle::What what, const std::string& reason,
                  events::Request& request) {
    streams::Settle::One& one = *request.mutable_settle()->add_all();
    one.set_offset(static_cast<std::int64_t>(given.number));
    one.set_receipt(given.receipt);
    one.set_what(what);
    one.set_reason(reason);
  }

  Task<void> Listen() {
    for (;;) {
      const std::optional<std::string> message = co_await stream_.Receive();
      ReadReq request;
      if (!message || !request.ParseFromString(*message)) {
        done_.Set(message ? Malformed("ReadReq") : GrpcStatus{});
        co_return;
      }
      const auto& ids = request.has_ack() ? request.ack().ids() : request.nack().ids();
      using Nack = ReadReq::Nack;
      const Nack::Action action = request.nack().action();
      const streams::Settle::What what = request.has_ack() || action == Nack::Skip
                                             ? streams::Settle::ACCEPT
                                         : action == Nack::Park ? streams::Settle::REJECT
                                                                : streams::Settle::RELEASE;
      events::Request settle = About();
      for (const event_store::client::UUID& id : ids) {
        const auto found = given_.find(BytesOf(id).value_or(""));
        if (found == given_.end()) continue;
        Add(found->second, what, request.nack().reason(), settle);
        given_.erase(found);
      }
      if (settle.settle().all().empty()) continue;
      // What cannot be settled is given again after its time, to whoever there is.
      (void)co_await Ask(&shared_, std::move(settle), shared_.world.Now() + kSettleWithin);
      settled_.NotifyAll();
    }
  }

  Shared& shared_;
  net::GrpcStream& stream_;
  events::Group group_;
  Shown shown_;
  std::string name_;
  node::Identity user_;
  bool admitted_ = false;
  std::size_t room_ = 0;
  Duration lock_{};
  std::multimap<std::string, Given> given_;  // by the id that the client was shown
  runtime::Notification settled_;
  runtime::Slot<GrpcStatus> done_;
  runtime::Scope scope_;  // last: its tasks refer to all of the above
};

Task<GrpcStatus> Read(Shared* shared, net::GrpcStream* stream) {
  Consumer consumer(*shared, *stream);
  GrpcStatus status = co_await consumer.Run();
  co_return status;
}

}  // namespace

void RegisterConsumers(Shared& shared, net::GrpcMethods& methods) {
  methods.Streaming("/event_store.client.persistent_subscriptions.PersistentSubscriptions/Read",
                    [&shared](net::GrpcStream& stream) { return Read(&shared, &stream); });
}

}  // namespace coterie::door::kurrent

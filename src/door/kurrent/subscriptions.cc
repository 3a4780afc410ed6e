// PersistentSubscriptions, but for consuming: they are made, changed, shown and ended.
#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "base/utf8.h"
#include "door/kurrent/service.h"
#include "kurrent/persistent.pb.h"
#include "model/events/filter.h"

namespace coterie::door::kurrent {
namespace {

namespace persistent = event_store::client::persistent_subscriptions;
using net::GrpcCode;
using net::GrpcReply;
using net::GrpcStatus;
using persistent::CreateReq;
using runtime::Task;

constexpr std::uint64_t kFromTheEnd = std::numeric_limits<std::uint64_t>::max();
constexpr std::string_view kAll = "$all";
constexpr std::int64_t kTicksInMs = 10'000;
/// Instead of none: what a consumer had on a machine that is gone must be given again some time.
constexpr std::uint32_t kNoTimeoutMs = 3'600'000;

std::string StrategyOf(const CreateReq::Settings& settings) {
  if (!settings.consumer_strategy().empty()) return settings.consumer_strategy();
  return CreateReq::ConsumerStrategy_Name(settings.named_consumer_strategy());
}

/// Whom a subscription's error is about.
std::unexpected<GrpcStatus> Fails(const Error& error, const events::Group& group) {
  return std::unexpected(About(StatusOf(error), group));
}

template <class Options>
events::Group GroupOf(const Options& options) {
  events::Group group;
  group.set_stream(options.stream_identifier().stream_name());
  group.set_group(options.group_name());
  return group;
}

/// Where it begins, and how that is told.
std::string SetStart(const CreateReq::Options& options, events::Subscription& subscription) {
  if (options.has_all()) {
    const CreateReq::AllOptions& all = options.all();
    const std::uint64_t position = all.position().commit_position();
    subscription.set_start(all.has_end() ? kFromTheEnd : std::max<std::uint64_t>(position, 1));
    const std::string text = all.has_end() ? "-1" : std::to_string(position);
    return fmt::format("C:{}/P:{}", text, text);
  }
  const CreateReq::StreamOptions& stream = options.stream();
  const std::uint64_t revision =
      options.has_stream() ? stream.revision() : options.settings().revision();
  subscription.set_start(stream.has_end() ? kFromTheEnd : revision);
  return stream.has_end() ? "-1" : std::to_string(revision);
}

Status Fill(const CreateReq::Options& options, events::Subscription& subscription) {
  const CreateReq::Settings& settings = options.settings();
  const std::string strategy = StrategyOf(settings);
  if (strategy == "PinnedByCorrelation") {
    return Fail(ErrorCode::kUnimplemented,
                "Strategy PinnedByCorrelation: the order of each stream is kept by Pinned.");
  }
  subscription.set_in_order(strategy == "Pinned");
  if (strategy != "RoundRobin" && strategy != "DispatchToSingle" && strategy != "Pinned") {
    return Fail(ErrorCode::kInvalidArgument, fmt::format("'{}' is no strategy.", strategy));
  }
  const auto positive = [](std::int64_t number) {
    return static_cast<std::uint32_t>(std::clamp<std::int64_t>(number, 0, 1 << 30));
  };
  const bool ticks = settings.message_timeout_case() == CreateReq::Settings::kMessageTimeoutTicks;
  const std::int64_t timeout_ms =
      ticks ? settings.message_timeout_ticks() / kTicksInMs : settings.message_timeout_ms();
  subscription.set_group(options.group_name());
  subscription.set_stream(options.has_stream() ? options.stream().stream_identifier().stream_name()
                                               : options.stream_identifier().stream_name());
  subscription.set_retries_max(positive(settings.max_retry_count()));
  subscription.set_timeout_ms(timeout_ms > 0 ? positive(timeout_ms) : kNoTimeoutMs);
  subscription.set_consumers_max(positive(settings.max_subscriber_count()));
  if (options.all().has_filter()) {
    events::Filter filter;
    if (SetFilter(options.all().filter(), filter)) *subscription.mutable_filter() = filter;
    COT_TRY(events::Matcher::Of(filter));
  }
  // What is told again, with the start in words.
  persistent::SubscriptionInfo told;
  told.set_start_from(SetStart(options, subscription));
  told.set_named_consumer_strategy(strategy);
  told.set_resolve_link_tos(settings.resolve_links());
  told.set_extra_statistics(settings.extra_statistics());
  told.set_message_timeout_milliseconds(static_cast<std::int32_t>(timeout_ms));
  told.set_max_retry_count(settings.max_retry_count());
  told.set_live_buffer_size(settings.live_buffer_size());
  told.set_buffer_size(settings.history_buffer_size());
  told.set_read_batch_size(settings.read_batch_size());
  told.set_check_point_after_milliseconds(settings.checkpoint_after_ms());
  told.set_min_check_point_count(settings.min_checkpoint_count());
  told.set_max_check_point_count(settings.max_checkpoint_count());
  told.set_max_subscriber_count(settings.max_subscriber_count());
  subscription.set_settings(told.SerializeAsString());
  return Ok();
}

Task<GrpcReply> Put(Shared* shared, const net::GrpcContext* context, std::string bytes,
                    bool exists) {
  CreateReq asked;
  if (!asked.ParseFromString(bytes)) co_return std::unexpected(Malformed("subscription"));
  events::Request request;
  request.mutable_put_subscription()->set_exists(exists);
  events::Subscription& wanted = *request.mutable_put_subscription()->mutable_subscription();
  const Status filled = Fill(asked.options(), wanted);
  events::Group group;
  group.set_stream(wanted.stream());
  group.set_group(asked.options().group_name());
  if (!filled) co_return Fails(filled.error(), group);
  const auto user = co_await Permit(shared, context, access::kWrite, wanted.stream());
  if (!user) co_return std::unexpected(user.error());
  const auto done = co_await Ask(shared, std::move(request), DeadlineOf(*shared, *context));
  if (!done) co_return Fails(done.error(), group);
  co_return "";
}

Task<GrpcReply> Delete(Shared* shared, const net::GrpcContext* context, std::string bytes) {
  persistent::DeleteReq asked;
  if (!asked.ParseFromString(bytes)) co_return std::unexpected(Malformed("DeleteReq"));
  const events::Group group = GroupOf(asked.options());
  const auto user = co_await Permit(shared, context, access::kWrite, group.stream());
  if (!user) co_return std::unexpected(user.error());
  events::Request request;
  *request.mutable_group() = group;
  request.mutable_drop_subscription();
  const auto done = co_await Ask(shared, std::move(request), DeadlineOf(*shared, *context));
  if (!done) co_return Fails(done.error(), group);
  co_return "";
}

Task<GrpcReply> ReplayParked(Shared* shared, const net::GrpcContext* context, std::string bytes) {
  persistent::ReplayParkedReq asked;
  if (!asked.ParseFromString(bytes)) co_return std::unexpected(Malformed("ReplayParkedReq"));
  const events::Group group = GroupOf(asked.options());
  const auto user = co_await Permit(shared, context, access::kWrite, group.stream());
  if (!user) co_return std::unexpected(user.error());
  const bool bounded = asked.options().stop_at_option_case() == asked.options().kStopAt;
  std::uint64_t left =
      bounded ? static_cast<std::uint64_t>(std::max<std::int64_t>(asked.options().stop_at(), 0))
              : std::numeric_limits<std::uint64_t>::max();
  while (left > 0) {
    events::Request request;
    *request.mutable_group() = group;
    request.mutable_redrive()->set_max(
        static_cast<std::uint32_t>(std::min<std::uint64_t>(left, 1000)));
    const auto done = co_await Ask(shared, std::move(request), DeadlineOf(*shared, *context));
    if (!done) co_return Fails(done.error(), group);
    if (done->redriven() == 0) break;
    left -= std::min(left, done->redriven());
  }
  co_return "";
}

persistent::SubscriptionInfo InfoOf(const events::SubscriptionState& state) {
  persistent::SubscriptionInfo info;
  const events::Subscription& subscription = state.subscription();
  if (!info.ParseFromString(subscription.settings())) info.Clear();
  const bool all = subscription.stream().empty();
  // A stream's name may be any bytes, but clients refuse a `string` field that is not UTF-8.
  info.set_event_source(all ? std::string(kAll) : utf8::Repaired(subscription.stream()));
  info.set_group_name(utf8::Repaired(subscription.group()));
  info.set_status("Live");
  for (std::uint32_t i = 0; i < state.consumers(); ++i) info.add_connections();
  const std::uint64_t last = state.next() - std::min<std::uint64_t>(state.next(), 1);
  info.set_last_checkpointed_event_position(all ? fmt::format("C:{}/P:{}", last, last)
                                                : std::to_string(last));
  info.set_total_in_flight_messages(static_cast<std::int32_t>(state.given()));
  info.set_outstanding_messages_count(static_cast<std::int32_t>(state.given()));
  info.set_parked_message_count(static_cast<std::int64_t>(state.parked()));
  return info;
}

/// Those of one stream; `group` names one of them, or is "".
Task<std::expected<persistent::ListResp, GrpcStatus>> Find(Shared* shared,
                                                           const net::GrpcContext* context,
                                                           events::ListSubscriptions list,
                                                           std::string group) {
  const auto user = co_await Permit(shared, context, access::kRead, list.stream());
  if (!user) co_return std::unexpected(user.error());
  events::Request request;
  *request.mutable_list_subscriptions() = std::move(list);
  const auto reply = co_await Ask(shared, std::move(request), DeadlineOf(*shared, *context));
  if (!reply) co_return std::unexpected(StatusOf(reply.error()));
  persistent::ListResp found;
  for (const events::SubscriptionState& one : reply->subscriptions()) {
    if (!group.empty() && one.subscription().group() != group) continue;
    *found.add_subscriptions() = InfoOf(one);
  }
  co_return found;
}

Task<GrpcReply> GetInfo(Shared* shared, const net::GrpcContext* context, std::string bytes) {
  persistent::GetInfoReq asked;
  if (!asked.ParseFromString(bytes)) co_return std::unexpected(Malformed("GetInfoReq"));
  const events::Group group = GroupOf(asked.options());
  events::ListSubscriptions list;
  list.set_one_stream(true);
  list.set_stream(group.stream());
  auto found = co_await Find(shared, context, std::move(list), group.group());
  if (!found) co_return std::unexpected(found.error());
  if (found->subscriptions().empty()) {
    co_return Fails(Error{ErrorCode::kNoSubscription, Outcome::kNotApplied, group.group()}, group);
  }
  persistent::GetInfoResp answer;
  *answer.mutable_subscription_info() = std::move(*found->mutable_subscriptions(0));
  co_return answer.SerializeAsString();
}

Task<GrpcReply> List(Shared* shared, const net::GrpcContext* context, std::string bytes) {
  persistent::ListReq asked;
  if (!asked.ParseFromString(bytes)) co_return std::unexpected(Malformed("ListReq"));
  events::ListSubscriptions list;
  list.set_one_stream(asked.options().has_list_for_stream());
  list.set_stream(asked.options().list_for_stream().stream().stream_name());
  const auto found = co_await Find(shared, context, std::move(list), "");
  if (!found) co_return std::unexpected(found.error());
  co_return found->SerializeAsString();
}

}  // namespace

void RegisterSubscriptions(Shared& shared, net::GrpcMethods& methods) {
  const auto add = [&](std::string_view method, auto handler) {
    methods.Unary("/event_store.client.persistent_subscriptions.PersistentSubscriptions/" +
                      std::string(method),
                  [&shared, handler](const net::GrpcContext& context, std::string bytes) {
                    return handler(&shared, &context, std::move(bytes));
                  });
  };
  add("Create", [](Shared* door, const net::GrpcContext* context, std::string bytes) {
    return Put(door, context, std::move(bytes), /*exists=*/false);
  });
  add("Update", [](Shared* door, const net::GrpcContext* context, std::string bytes) {
    return Put(door, context, std::move(bytes), /*exists=*/true);
  });
  add("Delete", Delete);
  add("GetInfo", GetInfo);
  add("List", List);
  add("ReplayParked", ReplayParked);
}

}  // namespace coterie::door::kurrent

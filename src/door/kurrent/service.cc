#include "door/kurrent/service.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "access/denial.h"
#include "access/rights.h"
#include "base/coding.h"
#include "base/utf8.h"
#include "keyspace/events.h"
#include "model/events/chain.h"
#include "model/events/ids.h"
#include "model/events/names.h"
#include "net/grpc_trailers.h"

namespace coterie::door::kurrent {

using net::GrpcCode;
using net::GrpcStatus;

namespace {
constexpr std::uint64_t kTicksInMs = 10'000;

}  // namespace

Instant DeadlineOf(const Shared& shared, const net::GrpcContext& context) {
  return std::min(context.deadline, shared.world.Now() + shared.options.request_timeout);
}

runtime::Task<Result<events::Reply>> Ask(Shared* shared, events::Request request,
                                         Instant deadline) {
  return shared->events.Ask(std::string(keyspace::kEventKeyspace), std::move(request), deadline);
}

runtime::Task<std::expected<node::Identity, GrpcStatus>> Permit(Shared* shared,
                                                                const net::GrpcContext* context,
                                                                access::Access access,
                                                                std::string stream) {
  node::AccessControl* const control = shared->options.access;
  if (control == nullptr || !control->on()) co_return node::Identity();
  auto identity = co_await shared->logins->Identify(std::string(context->Header("authorization")),
                                                    std::string(context->certificate),
                                                    std::string(context->client));
  if (!identity) {
    co_return std::unexpected(
        Named(GrpcCode::kUnauthenticated, identity.error().message, "access-denied", "", ""));
  }
  if (const Status admitted = control->AdmitRequest(*identity); !admitted)
    co_return std::unexpected(StatusOf(admitted.error()));
  auto refusal = RefusalOf(*shared, *context, *identity, access, stream);
  if (refusal) co_return std::unexpected(std::move(*refusal));
  co_return std::move(*identity);
}

std::optional<GrpcStatus> RefusalOfChange(const Shared& shared) {
  const node::AccessControl* const control = shared.options.access;
  const Status current = control == nullptr ? Ok() : control->Current();
  return current ? std::nullopt : std::optional(StatusOf(current.error()));
}

std::optional<GrpcStatus> RefusalOf(Shared& shared, const net::GrpcContext& context,
                                    const node::Identity& identity, access::Access access,
                                    const std::string& stream) {
  node::AccessControl* const control = shared.options.access;
  if (control == nullptr || !control->on()) return std::nullopt;
  if (access != access::kRead) {
    if (auto refusal = RefusalOfChange(shared)) return refusal;
  }
  const access::Rights* const rights = control->RightsOf(identity);
  const bool here = rights != nullptr && control->RedisRulesOf(identity).empty();
  const std::string_view keyspace = keyspace::kEventKeyspace;
  // Indexes tell of any stream; what is said of a stream belongs to it.
  const bool all = stream.empty() || IsIndex(stream);
  const std::string_view name =
      std::string_view(stream).substr(stream.starts_with(events::kAbout) ? 2 : 0);
  const bool may = here && (all ? rights->AllowsAll(access, keyspace)
                                : rights->AllowsKey(access, keyspace, name));
  if (may) return std::nullopt;
  control->audit().Note({.door = "kurrent",
                         .client = std::string(context.client),
                         .user = identity.user,
                         .action = std::string(context.path),
                         .object = stream,
                         .outcome = "refused",
                         .refused = true});
  return Named(GrpcCode::kPermissionDenied,
               access::LacksPermission(identity.user, access, all ? "keyspace" : "stream",
                                       all ? keyspace : name),
               "access-denied", stream, "");
}

GrpcStatus Named(GrpcCode code, std::string message, std::string exception,
                 const std::string& stream, const std::string& group) {
  net::Headers trailers = {{"exception", std::move(exception)}};
  if (!stream.empty()) trailers.emplace_back("stream-name", stream);
  if (!group.empty()) trailers.emplace_back("group-name", group);
  return {code, net::WithTrailers(trailers, message)};
}

GrpcStatus About(GrpcStatus status, const events::Group& group) {
  net::ToldStatus told = net::SplitTrailers(status.message);
  if (told.trailers.empty()) return status;
  return Named(status.code, std::string(told.message), told.trailers[0].second,
               group.stream().empty() ? "$all" : group.stream(), group.group());
}

GrpcStatus StatusOf(const Error& error) {
  const std::string text = Describe(error);
  if (error.outcome == Outcome::kUnknown) {
    // Appends may be sent again: they are known by their events' ids.
    return {
        error.code == ErrorCode::kTimedOut ? GrpcCode::kDeadlineExceeded : GrpcCode::kUnavailable,
        text};
  }
  switch (error.code) {
    case ErrorCode::kInvalidArgument:
    case ErrorCode::kMalformed:
      return {GrpcCode::kInvalidArgument, text};
    case ErrorCode::kTooLarge:
      return Named(GrpcCode::kInvalidArgument, text, "maximum-append-size-exceeded", "", "");
    case ErrorCode::kUnimplemented:
      return {GrpcCode::kUnimplemented, text};
    case ErrorCode::kPermissionDenied:
      return Named(GrpcCode::kPermissionDenied, text, "access-denied", "", "");
    case ErrorCode::kTimedOut:
      return {GrpcCode::kDeadlineExceeded, text};
    case ErrorCode::kDiskFull:
    case ErrorCode::kOverloaded:
    case ErrorCode::kQuota:
      return {GrpcCode::kResourceExhausted, text};
    case ErrorCode::kNoSubscription:
      return Named(GrpcCode::kNotFound, text, "persistent-subscription-does-not-exist", "", "");
    case ErrorCode::kSubscriptionExists:
      return Named(GrpcCode::kAlreadyExists, text, "persistent-subscription-exists", "", "");
    case ErrorCode::kTooManyConsumers:
      return Named(GrpcCode::kFailedPrecondition, "Maximum subscriptions reached: " + text,
                   "maximum-subscribers-reached", "", "");
    case ErrorCode::kNoLeader:
    case ErrorCode::kNotLeader:
    case ErrorCode::kProposalDropped:
    case ErrorCode::kConnectFailed:
    case ErrorCode::kStopped:
      return {GrpcCode::kUnavailable, text};
    default:
      return {GrpcCode::kInternal, text};
  }
}

GrpcStatus Malformed(std::string_view type) {
  return {GrpcCode::kInvalidArgument, fmt::format("not a {}", type)};
}

GrpcStatus Deleted(const std::string& stream) {
  return Named(GrpcCode::kFailedPrecondition, fmt::format("Event stream '{}' is deleted.", stream),
               "stream-deleted", stream, "");
}

GrpcStatus WrongVersion(const std::string& stream, std::int64_t expected, std::int64_t actual) {
  const std::string text = fmt::format(
      "Append failed due to WrongExpectedVersion. Stream: {}, Expected version: {}, Actual "
      "version: {}",
      stream, expected, actual);
  const net::Headers trailers = {{"exception", "wrong-expected-version"},
                                 {"stream-name", stream},
                                 {"expected-version", std::to_string(expected)},
                                 {"actual-version", std::to_string(actual)}};
  return {GrpcCode::kFailedPrecondition, net::WithTrailers(trailers, text)};
}

std::optional<std::string> BytesOf(const event_store::client::UUID& uuid) {
  std::string bytes;
  if (uuid.has_structured()) {
    PutBigEndian64(bytes, static_cast<std::uint64_t>(uuid.structured().most_significant_bits()));
    PutBigEndian64(bytes, static_cast<std::uint64_t>(uuid.structured().least_significant_bits()));
    return bytes;
  }
  return events::IdFromText(uuid.string());
}

void SetUuid(std::string_view bytes, bool structured, event_store::client::UUID& uuid) {
  if (structured) {
    uuid.mutable_structured()->set_most_significant_bits(
        static_cast<std::int64_t>(*GetBigEndian64(bytes)));
    uuid.mutable_structured()->set_least_significant_bits(
        static_cast<std::int64_t>(*GetBigEndian64(bytes)));
    return;
  }
  uuid.set_string(events::TextOfId(bytes));
}

bool IsIndex(std::string_view stream) {
  return stream.starts_with(events::kOfCategory) || stream.starts_with(events::kOfType) ||
         stream.starts_with(events::kOfCorrelation);
}

namespace {

void RecordOne(const events::Event& event, bool structured, Recorded& out) {
  SetUuid(event.id(), structured, *out.mutable_id());
  out.mutable_stream_identifier()->set_stream_name(event.stream());
  out.set_stream_revision(event.revision());
  out.set_prepare_position(event.position());
  out.set_commit_position(event.position());
  auto& metadata = *out.mutable_metadata();
  metadata["type"] = utf8::Repaired(event.type());
  metadata["content-type"] = event.json() ? "application/json" : "application/octet-stream";
  metadata["created"] = std::to_string(event.at_ms() * kTicksInMs);
  out.set_custom_metadata(event.metadata());
  out.set_data(event.data());
}

/// What an index has instead of a copy, as clients know it.
events::Event LinkTo(const events::Found& found, const std::string& index) {
  events::Event link;
  link.set_id(
      events::DigestOf(fmt::format("{}@{}", found.number(), index)).substr(0, events::kIdBytes));
  link.set_stream(index);
  link.set_revision(found.number());
  link.set_position(found.event().position());
  link.set_type("$>");
  link.set_data(fmt::format("{}@{}", found.event().revision(), found.event().stream()));
  link.set_at_ms(found.event().at_ms());
  return link;
}

}  // namespace

std::string Record(const events::Found& found, const Shown& shown, Recorded& event,
                   Recorded* link) {
  if (!IsIndex(shown.stream)) {
    RecordOne(found.event(), shown.structured_ids, event);
    return found.event().id();
  }
  const events::Event pointer = LinkTo(found, shown.stream);
  RecordOne(pointer, shown.structured_ids, shown.resolves ? *link : event);
  if (shown.resolves) RecordOne(found.event(), shown.structured_ids, event);
  return pointer.id();
}

bool SetFilter(const event_store::client::streams::ReadReq::Options::FilterOptions& wanted,
               events::Filter& filter) {
  const bool by_stream = wanted.has_stream_identifier();
  const auto& expression = by_stream ? wanted.stream_identifier() : wanted.event_type();
  filter.set_by_stream(by_stream);
  filter.set_regex(expression.regex());
  for (const std::string& prefix : expression.prefix()) filter.add_prefixes(prefix);
  return !filter.regex().empty() || !filter.prefixes().empty();
}

}  // namespace coterie::door::kurrent

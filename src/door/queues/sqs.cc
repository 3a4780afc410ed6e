// Amazon SQS's protocol: one path, and a header that names the action.
#include "door/queues/sqs.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <span>

#include "door/queues/http_reply.h"
#include "json/writer.h"
#include "runtime/span.h"
#include "security/aws_signature.h"

namespace coterie::door::queues {

using runtime::Task;

namespace {

constexpr std::string_view kTarget = "AmazonSQS.";
constexpr std::string_view kJson = "application/x-amz-json-1.0";

constexpr std::array kActions = {
    SqsAction{"AddPermission", access::kAdmin, nullptr},
    SqsAction{"CancelMessageMoveTask", access::kAdmin, nullptr},
    SqsAction{"ChangeMessageVisibility", access::kRead, ChangeMessageVisibility},
    SqsAction{"ChangeMessageVisibilityBatch", access::kRead, ChangeMessageVisibility},
    SqsAction{"CreateQueue", access::kAdmin, CreateQueue},
    SqsAction{"DeleteMessage", access::kRead, DeleteMessage},
    SqsAction{"DeleteMessageBatch", access::kRead, DeleteMessage},
    SqsAction{"DeleteQueue", access::kAdmin, DeleteQueue},
    SqsAction{"GetQueueAttributes", access::kRead, GetQueueAttributes},
    SqsAction{"GetQueueUrl", access::kRead, GetQueueUrl},
    SqsAction{"ListDeadLetterSourceQueues", access::kRead, ListDeadLetterSourceQueues},
    SqsAction{"ListMessageMoveTasks", access::kRead, nullptr},
    SqsAction{"ListQueueTags", access::kRead, ListQueueTags},
    SqsAction{"ListQueues", access::kRead, ListQueues},
    SqsAction{"PurgeQueue", access::kAdmin, PurgeQueue},
    SqsAction{"ReceiveMessage", access::kRead, ReceiveMessage},
    SqsAction{"RemovePermission", access::kAdmin, nullptr},
    SqsAction{"SendMessage", access::kWrite, SendMessage},
    SqsAction{"SendMessageBatch", access::kWrite, SendMessage},
    SqsAction{"SetQueueAttributes", access::kAdmin, SetQueueAttributes},
    SqsAction{"StartMessageMoveTask", access::kAdmin, nullptr},
    SqsAction{"TagQueue", access::kAdmin, TagQueue},
    SqsAction{"UntagQueue", access::kAdmin, UntagQueue},
};

/// The error's code in the older query protocol, which SDKs still report and programs compare.
std::string LegacyCodeOf(std::string_view type) {
  constexpr std::array<std::string_view, 7> kPrefixed = {
      "BatchEntryIdsNotDistinct", "BatchRequestTooLong", "EmptyBatchRequest",
      "InvalidBatchEntryId",      "MessageNotInflight",  "TooManyEntriesInBatchRequest",
      "UnsupportedOperation"};
  if (type == "QueueDoesNotExist") return "AWS.SimpleQueueService.NonExistentQueue";
  if (type == "QueueNameExists") return "QueueAlreadyExists";
  const bool prefixed = std::ranges::find(kPrefixed, type) != kPrefixed.end();
  return fmt::format("{}{}", prefixed ? "AWS.SimpleQueueService." : "", type);
}

net::HttpResponse Say(const Call& call, const SqsAnswer& answer) {
  net::HttpResponse response{.content_type = std::string(kJson)};
  response.headers.emplace_back("x-amzn-requestid",
                                UuidOf(fmt::to_string(call.world.random().Below(UINT64_MAX))));
  if (answer) {
    response.body = *answer;
    return response;
  }
  const SqsRefusal& why = answer.error();
  response.status = why.status;
  response.headers.emplace_back(
      "x-amzn-query-error", LegacyCodeOf(why.type) + (why.status < 500 ? ";Sender" : ";Receiver"));
  response.body = json::Object{
      {"__type", fmt::format("com.amazonaws.sqs#{}", why.type)},
      {"message",
       why.message}}.text();
  return response;
}

std::optional<runtime::TraceParent> TraceParentOf(const SqsEntry& entry) {
  const auto w3c = entry.attributes.find(std::string(runtime::kTraceParentName));
  if (w3c != entry.attributes.end()) return runtime::ParseTraceParent(w3c->second.value);
  const auto xray = entry.system_attributes.find("AWSTraceHeader");
  if (xray == entry.system_attributes.end()) return std::nullopt;
  return runtime::ParseXRayHeader(xray->second.value);
}

/// Continues the trace of the first sampled message, unless the HTTP request is in that trace.
void StartSqsSpan(runtime::World& world, runtime::Waits& waits, const SqsRequest& request,
                  runtime::Span& span) {
  const std::span<const SqsEntry> entries =
      request.entries ? std::span(*request.entries) : std::span(&request.one, 1);
  for (const SqsEntry& entry : entries) {
    const auto parent = TraceParentOf(entry);
    if (!parent || !parent->sampled) continue;
    const runtime::TraceContext& http = waits.trace();
    if (http.trace_high != parent->trace_high || http.trace_low != parent->trace_low) {
      span.StartRequest(world, waits, "sqs", parent, world.Now());
    }
    break;
  }
  if (!span) span.StartChild(world.executor(), &waits, "sqs");
}

Task<SqsAnswer> Serve(Call* call) {
  std::string_view name = HeaderOf(call->request, "x-amz-target");
  if (!name.starts_with(kTarget) || call->request.method != "POST")
    co_return std::unexpected(SqsRefusal{"InvalidAction", "Only Amazon SQS is spoken here."});
  name.remove_prefix(kTarget.size());
  const SqsAction* const action = FindSqsAction(name);
  if (action == nullptr)
    co_return std::unexpected(SqsRefusal{"InvalidAction", "There is no such action."});
  if (action->serve == nullptr) {
    co_return std::unexpected(
        SqsRefusal{"UnsupportedOperation", fmt::format("{} is not served here.", name)});
  }
  call->only_looks = name.starts_with("Get") || name.starts_with("List");
  auto request = ReadSqsRequest(call->request.body);
  if (!request) co_return std::unexpected(RefusalOf(request.error()));
  SqsCall served{*call, std::move(*request)};
  if (served.in.queue.empty() && action->serve != ListQueues)
    co_return std::unexpected(SqsRefusal{"MissingParameter", "The request names no queue."});
  const Status may =
      action->serve == ListQueues ? Ok() : call->CheckMay(action->access, served.in.queue);
  if (!may) co_return std::unexpected(RefusalOf(may.error()));
  if (!served.in.queue.empty()) co_await call->Learn(served.in.queue);
  if (const node::StreamInfo* const queue = call->options.streams->Find(served.in.queue)) {
    served.queue = *queue;
  } else if (action->serve != CreateQueue && action->serve != ListQueues) {
    co_return std::unexpected(RefusalOf({ErrorCode::kNoStream, Outcome::kNotApplied, {}}));
  }
  // A batch action without a list of entries is an empty batch.
  if (name.ends_with("Batch") && !served.in.entries) served.in.entries.emplace();
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  runtime::Span span;
  if (waits != nullptr && call->world.tracer().enabled()) {
    StartSqsSpan(call->world, *waits, served.in, span);
    span.SetOperation(action->name);
  }
  SqsAnswer answer = co_await action->serve(&served);
  if (!answer) span.Fail(answer.error().type);
  co_return answer;
}

}  // namespace

net::HttpResponse RefuseSqsOverload(const Call& call, const Error& error) {
  return Say(call, std::unexpected(SqsRefusal{"RequestThrottled", error.message}));
}

const SqsAction* FindSqsAction(std::string_view name) {
  const auto* const found = std::ranges::find(kActions, name, &SqsAction::name);
  return found == kActions.end() ? nullptr : found;
}

SqsRefusal RefusalOf(const Error& error) {
  switch (error.code) {
    case ErrorCode::kNoStream:
      return {"QueueDoesNotExist", "The specified queue does not exist."};
    case ErrorCode::kStreamExists:
      return {"QueueNameExists", "A queue of that name has other attributes."};
    case ErrorCode::kPermissionDenied:
      return {"AccessDenied", error.message, 403};
    case ErrorCode::kMalformed:
    case ErrorCode::kInvalidArgument:
      return {"InvalidParameterValue", error.message};
    case ErrorCode::kTooLarge:
      return {"BatchRequestTooLong", error.message};
    case ErrorCode::kQuota:  // clients try again what is a service's fault
      return {"OverLimit", Describe(error), 403};
    default:
      return {"ServiceUnavailable", Describe(error), 503};
  }
}

SqsRefusal MissingParameter(std::string_view name) {
  return {"MissingParameter", fmt::format("The request must contain the parameter {}.", name)};
}

std::string ArnOf(std::string_view queue) {
  return fmt::format("arn:aws:sqs:coterie:{}:{}", kSqsAccount, queue);
}

std::string UuidOf(std::string_view seed) {
  const std::string sum = security::Sha256(seed);
  const std::string_view hex = sum;
  return fmt::format("{}-{}-4{}-8{}-{}", hex.substr(0, 8), hex.substr(8, 4), hex.substr(12, 3),
                     hex.substr(15, 3), hex.substr(18, 12));
}

std::string SqsCall::UrlOf(std::string_view name) const {
  return fmt::format("{}://{}/{}/{}", call.request.tls ? "https" : "http",
                     HeaderOf(call.request, "host"), kSqsAccount, name);
}

Task<net::HttpResponse> ServeSqs(Call* call) {
  const SqsAnswer answer = co_await Serve(call);
  co_return Say(*call, answer);
}

net::HttpResponse RefuseSqsClient(const Call& call, const Error& error) {
  return Say(call,
             std::unexpected(SqsRefusal{"InvalidSecurity", error.message, Refuse(error).status}));
}

}  // namespace coterie::door::queues

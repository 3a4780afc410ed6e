#include "service/saga/saga_calls.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/json_quote.h"
#include "base/utf8.h"
#include "clock/wall_interval.h"
#include "json/writer.h"
#include "model/streams/records.h"
#include "service/saga/grpc_method.h"
#include "txn/saga/template.h"

namespace coterie::node {

using runtime::Task;
using saga::Answer;
using saga::Lookup;
using What = saga::Answer::What;

namespace {

constexpr Duration kAppendWithin = 10s;
constexpr std::uint64_t kAgainMs = 500;  // later or earlier by that: not all at once
constexpr std::size_t kTroubleBytesMax = 300;

Answer Refused(Answer answer, const Error& why) {
  answer.what = What::kRefused;
  answer.trouble = why.message;
  return answer;
}

/// Line ends would begin headers of somebody else's.
bool IsOneLine(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return static_cast<unsigned char>(c) >= ' '; });
}

Result<net::OutgoingRequest> RequestFor(const saga::Call& call, const Lookup& lookup) {
  net::OutgoingRequest request;
  COT_ASSIGN(const std::string url, saga::FillUrl(call.to, lookup));
  COT_ASSIGN(request.to, net::ParseHttpUrl(url));
  request.method = call.method;
  for (const auto& [name, value] : call.headers) {
    COT_ASSIGN(std::string filled, saga::FillText(value, lookup));
    if (!IsOneLine(filled))
      return Fail(ErrorCode::kInvalidArgument, "a header value contains a control character");
    request.headers.emplace_back(name, std::move(filled));
  }
  request.grpc = !call.protoset.empty();
  if (!call.body.empty()) {
    COT_ASSIGN(request.body, saga::FillJson(call.body, lookup));
    if (!request.grpc) request.headers.emplace_back("content-type", "application/json");
  }
  request.answer_bytes_max = saga::Limits::kOutputBytesMax;
  return request;
}

/// Its body becomes a message. Null: it is not by gRPC.
Result<std::unique_ptr<GrpcMethod>> Encode(const saga::Call& call, net::OutgoingRequest& request) {
  if (!request.grpc) return nullptr;
  COT_ASSIGN(auto method, GrpcMethod::Find(call.protoset, request.to.path));
  COT_ASSIGN(request.body, method->RequestOf(request.body.empty() ? "{}" : request.body));
  return method;
}

/// What cannot be read may have happened all the same.
void Decode(const GrpcMethod& method, Result<net::HttpAnswer>& answer) {
  if (!answer || answer->status != 200) return;
  auto json = method.JsonOfAnswer(answer->body);
  if (!json) {
    answer = FailUnknown(ErrorCode::kMalformed, json.error().message);
  } else if (json->size() > saga::Limits::kOutputBytesMax) {
    answer = FailUnknown(
        ErrorCode::kTooLarge,
        fmt::format("The response exceeds the limit of {} bytes.", saga::Limits::kOutputBytesMax));
  } else {
    answer->body = std::move(*json);
  }
}

/// As later steps can use it.
std::string OutputOf(const net::HttpAnswer& answer) {
  if (answer.body.empty()) return "null";
  if (const auto json = saga::MemberOf(answer.body, "")) return *json;
  return Quote(answer.body);
}

/// What an answer says of an attempt; `probe`: whether it has happened.
void Judge(const net::HttpAnswer& http, bool probe, Answer& answer) {
  const int status = http.status;
  const bool none = status == 404 || status == 410;
  if (status >= 200 && status < 300) {
    answer.output = OutputOf(http);
    return;
  }
  // What is not there has been undone.
  if (answer.attempt.undo && none) return;
  answer.trouble = fmt::format("HTTP {} {}", status, utf8::Prefix(http.body, kTroubleBytesMax));
  if (status == 425 || status == 429) {
    answer.what = What::kNotDone;
  } else if (status == 408 || status >= 500 || (probe && !none)) {
    answer.what = What::kUnknown;
  } else {
    answer.what = What::kRefused;
  }
}

void Judge(const Error& error, Answer& answer) {
  answer.trouble = utf8::Prefix(Describe(error), kTroubleBytesMax);
  answer.what = error.outcome == Outcome::kUnknown ? What::kUnknown : What::kNotDone;
}

struct ServiceResponse {
  Result<net::HttpAnswer> http;
  Instant breaker_open_until{};
};

Task<ServiceResponse> CallOnce(net::Outgoing* outgoing, net::OutgoingRequest request,
                               Instant deadline) {
  const runtime::Address service = request.to.address;
  auto http = co_await outgoing->Once(std::move(request), deadline);
  co_return ServiceResponse{std::move(http), outgoing->LeftAloneUntil(service)};
}

Task<ServiceResponse> CallService(SagaCallers callers, net::OutgoingRequest request,
                                  Instant deadline) {
  if (callers.locator == nullptr || callers.locator->index() == 0)
    co_return co_await CallOnce(&callers.outgoing, std::move(request), deadline);
  auto call = [outgoing = &callers.outgoing, sent = std::move(request), deadline](
                  const Reactor&) mutable { return CallOnce(outgoing, std::move(sent), deadline); };
  auto response =
      co_await callers.locator->Ask<ServiceResponse>(0, Instant::max(), std::move(call));
  co_return std::move(*response);  // a call without a deadline does not fail
}

Task<Answer> AskHttp(SagaCallers callers, net::OutgoingRequest request,
                     std::unique_ptr<GrpcMethod> method, Duration timeout, bool probe,
                     Answer answer) {
  runtime::World& world = callers.world;
  ServiceResponse response =
      co_await CallService(callers, std::move(request), world.Now() + timeout);
  Result<net::HttpAnswer>& http = response.http;
  if (method != nullptr) Decode(*method, http);
  const std::uint64_t now_ms = clock::MiddleMs(world.DateNow());
  const auto in = [&](Duration time) {
    return now_ms +
           static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(time).count());
  };
  if (http) {
    Judge(*http, probe, answer);
    const Duration after = net::RetryAfterOf(*http, world);
    if (after > Duration::zero()) answer.again_ms = in(after);
    co_return answer;
  }
  Judge(http.error(), answer);
  const ErrorCode code = http.error().code;
  if (code == ErrorCode::kLeftAlone || code == ErrorCode::kOverloaded) {
    answer.what = What::kNotSent;
    const Duration left = response.breaker_open_until - world.Now();
    answer.again_ms = in(std::max(left, Duration::zero())) + world.random().Below(kAgainMs) + 10;
  }
  co_return answer;
}

/// The record's writer is chosen, and written down, before it is sent: so whoever sends it again
/// sends the same, and it is stored once. That holds within a partition: the stream may have more
/// of them by then, and they do not count.
Task<Answer> Append(SagaCallers callers, saga::Call call, saga::Part part, std::string key,
                    Answer answer) {
  runtime::World& world = callers.world;
  const Instant deadline = world.Now() + kAppendWithin;
  // A refusal is final, and this reactor's catalog may lag, as it does after a start.
  if (callers.streams->Find(call.to) == nullptr) {
    const Status current = co_await callers.streams->CatchUp(deadline);
    if (!current) {
      answer.what = What::kNotDone;
      answer.trouble = Describe(current.error());
      co_return answer;
    }
  }
  const StreamInfo* const stream = callers.streams->Find(call.to);
  if (stream == nullptr) {
    co_return Refused(std::move(answer), {ErrorCode::kNoStream, {}, "no stream " + call.to});
  }
  const std::uint32_t partitions = stream->partitions;
  if (part.producer() == 0) {
    const auto made = co_await callers.streams->NewProducer("", deadline);
    answer.what = made ? What::kNotSent : What::kNotDone;
    if (made) callers.writers.Reserve(made->id, world.Now());
    if (made) answer.producer = made->id + 1;
    if (made) answer.partitions = partitions;
    if (!made) answer.trouble = Describe(made.error());
    co_return answer;
  }
  const std::string_view spread = call.key.empty() ? std::string_view(key) : call.key;
  const std::uint32_t among =
      part.partitions() == 0 ? partitions : std::min(part.partitions(), partitions);
  const StreamPartition partition{call.to, streams::HashOfKey(spread) % among};
  streams::NewRecord record;
  if (!call.key.empty()) record.key = call.key;
  record.value = call.body;
  record.headers.emplace_back("idempotency-key", key);
  record.time_ms = static_cast<std::int64_t>(clock::MiddleMs(world.DateNow()));
  std::string batch = streams::MakeBatch({&record, 1}, {part.producer() - 1, 0, 0});
  const auto appended = co_await callers.streams->Append(partition, std::move(batch), deadline);
  if (appended) {
    answer.output =
        json::Object{{"partition", partition.number}, {"offset", appended->first}}.text();
    co_return answer;
  }
  Judge(appended.error(), answer);
  const ErrorCode code = appended.error().code;
  if (code == ErrorCode::kNoStream || code == ErrorCode::kTooLarge) answer.what = What::kRefused;
  co_return answer;
}

Status CheckCall(const saga::Call& call) {
  COT_ASSIGN(const net::HttpUrl url, net::ParseHttpUrl(call.to));
  for (const auto& [name, value] : call.headers) {
    if (IsOneLine(value)) continue;
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("header '{:.64}' contains a control character.", name));
  }
  if (call.protoset.empty()) return Ok();
  COT_ASSIGN(const auto method, GrpcMethod::Find(call.protoset, url.path));
  // The types in a message with templates are known only when it is sent.
  if (!call.body.empty() && !call.body.contains("${")) COT_TRY(method->RequestOf(call.body));
  return Ok();
}

Task<Answer> Just(Answer answer) { co_return answer; }

}  // namespace

Task<Answer> AskOutside(SagaCallers callers, std::string keyspace, const saga::Instance& instance,
                        const saga::Definition& definition, saga::Order order) {
  const saga::StepDefinition& step = definition.steps[order.attempt.step];
  const bool undo = order.attempt.undo;
  saga::Call call = order.probe ? step.probe : CallOf(step, undo);
  Answer answer{.attempt = order.attempt};
  std::string key = saga::KeyOf(keyspace, instance.id(), step.id, undo);
  const Lookup lookup = [&](std::string_view name) { return ValueOf(instance, definition, name); };
  if (call.kind == saga::Call::Kind::kAppend) {
    auto filled_key = saga::FillText(call.key, lookup);
    auto body = saga::FillJson(call.body.empty() ? "null" : call.body, lookup);
    if (!filled_key) return Just(Refused(std::move(answer), filled_key.error()));
    if (!body) return Just(Refused(std::move(answer), body.error()));
    call.key = std::move(*filled_key);
    call.body = std::move(*body);
    if (callers.streams == nullptr) {
      return Just(Refused(std::move(answer), {ErrorCode::kUnimplemented, {}, "no streams here"}));
    }
    const saga::Step& at = instance.steps(static_cast<int>(order.attempt.step));
    return Append(callers, std::move(call), undo ? at.undo() : at.act(), std::move(key),
                  std::move(answer));
  }
  auto request = RequestFor(call, lookup);
  if (!request) return Just(Refused(std::move(answer), request.error()));
  auto method = Encode(call, *request);
  if (!method) return Just(Refused(std::move(answer), method.error()));
  request->key = std::move(key);
  request->hedge_after = step.hedge;
  request->attempt = order.attempt.number;
  request->headers.emplace_back("coterie-epoch", std::to_string(instance.epoch()));
  Duration timeout = step.timeout;
  if (!instance.undoing() && instance.deadline_ms() != 0) {
    const auto now_ms = static_cast<std::int64_t>(clock::MiddleMs(callers.world.DateNow()));
    const auto left = static_cast<std::int64_t>(instance.deadline_ms()) - now_ms;
    // Past a pivot it goes on after its deadline.
    if (left > 0) timeout = std::min<Duration>(timeout, std::chrono::milliseconds(left));
  }
  return AskHttp(callers, std::move(*request), std::move(*method), timeout, order.probe,
                 std::move(answer));
}

Status CheckCalls(const saga::Definition& definition) {
  for (const saga::StepDefinition& step : definition.steps) {
    for (const saga::Call* const call : {&step.act, &step.undo, &step.probe}) {
      if (call->kind != saga::Call::Kind::kHttp) continue;
      const Status good = CheckCall(*call);
      if (good) continue;
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("Step '{}': {}", step.id, good.error().message));
    }
  }
  return Ok();
}

}  // namespace coterie::node

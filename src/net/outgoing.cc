#include "net/outgoing.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "runtime/scope.h"
#include "runtime/sync.h"

namespace coterie::net {

using resilience::CircuitBreaker;
using runtime::Task;

namespace {

/// The service is there and says what it thinks of the request; else it is in trouble.
bool IsWell(const Result<HttpAnswer>& answer) { return answer && answer->status < 500; }

bool MayComeRight(int status) {
  return status == 429 || status == 500 || status == 502 || status == 503 || status == 504;
}

/// However often it is asked.
bool StaysSo(ErrorCode code) {
  return code == ErrorCode::kNeedsTls || code == ErrorCode::kUntrusted;
}

bool MayBeRepeated(const OutgoingRequest& request) {
  return !request.key.empty() || request.method == "GET" || request.method == "HEAD" ||
         request.method == "PUT" || request.method == "DELETE";
}

bool HasSucceeded(const Result<HttpAnswer>& answer) { return answer && answer->status / 100 == 2; }

bool MayHaveHappened(const Result<HttpAnswer>& answer) {
  return answer ? answer->status == 408 || answer->status >= 500
                : answer.error().outcome == Outcome::kUnknown;
}

Task<void> Gather(Task<Result<HttpAnswer>> call, std::vector<Result<HttpAnswer>>* answers,
                  runtime::Notification* answered) {
  auto answer = co_await std::move(call);
  answers->push_back(std::move(answer));
  answered->NotifyAll();
}

}  // namespace

/// A call counts until it is over, whatever ends it: who gives up has heard nothing good.
class Outgoing::UnderWay {
 public:
  UnderWay(Outgoing& owner, runtime::Address to)
      : owner_(owner), to_(std::move(to)), begun_(owner.world_.Now()) {
    ++owner_.under_way_;
    ++owner_.ServiceAt(to_).under_way;
  }
  UnderWay(const UnderWay&) = delete;
  ~UnderWay() {
    --owner_.under_way_;
    Service& service = owner_.ServiceAt(to_);
    --service.under_way;
    service.breaker.Report(well_, owner_.world_.Now(), owner_.world_.random(), begun_);
  }
  void End(bool well) { well_ = well; }

 private:
  Outgoing& owner_;
  const runtime::Address to_;
  const Instant begun_;
  bool well_ = false;
};

Outgoing::Outgoing(runtime::World& world, security::Credentials* credentials)
    : world_(world),
      credentials_(credentials),
      client_(world, credentials),
      told_(world.metrics().AddSource([this](MetricSamples& samples) {
        for (const Breaker& one : breakers()) {
          const double open = one.state == CircuitBreaker::State::kClosed ? 0 : 1;
          samples.Add(Metric::kBreakerOpen, open, {one.service});
        }
      })) {}

Outgoing::Service& Outgoing::ServiceAt(const runtime::Address& address) {
  const auto found = services_.find(address);
  if (found != services_.end()) return found->second;
  if (services_.size() >= kServicesMax) {
    // Of fewer than that something is under way.
    const auto oldest = std::ranges::min_element(services_, {}, [](const auto& one) {
      return one.second.under_way == 0 ? one.second.last : Instant::max();
    });
    services_.erase(oldest);
  }
  return services_[address];
}

Task<Result<HttpAnswer>> Outgoing::Once(OutgoingRequest request, Instant deadline) {
  if (request.to.tls && !request.to.host.empty() && credentials_ == nullptr) {
    co_return Fail(ErrorCode::kNeedsTls, "This node has no certificate to speak https with.");
  }
  if (under_way_ + 1 >= kCallsMax) {
    co_return Fail(ErrorCode::kOverloaded, "This node calls as many services as it may.");
  }
  const Duration left = deadline - world_.Now();
  if (left <= Duration::zero()) co_return Fail(ErrorCode::kTimedOut, "the deadline had passed");
  Service& service = ServiceAt(request.to.address);
  service.last = world_.Now();
  if (!service.breaker.Admit(world_.Now())) {
    ++service.refused;
    co_return Fail(ErrorCode::kLeftAlone, ToText(request.to.address));
  }
  if (request.attempt == 1) service.budget.NoteCall();
  UnderWay call(*this, request.to.address);
  if (request.attempt > 1) {
    request.headers.emplace_back("coterie-attempt", std::to_string(request.attempt));
  }
  if (!request.key.empty()) {
    request.headers.emplace_back("idempotency-key", fmt::format("\"{}\"", request.key));
  }
  const bool hedges = request.hedge_after > Duration::zero() && request.hedge_after < left &&
                      MayBeRepeated(request);
  auto answer = co_await (hedges ? SendTwice(&request, deadline) : Send(&request, deadline));
  call.End(IsWell(answer));
  world_.metrics().counter(Metric::kCallsOut, {IsWell(answer) ? "ok" : "failed"}).Add();
  co_return answer;
}

Task<Result<HttpAnswer>> Outgoing::Send(const OutgoingRequest* request, Instant deadline) {
  HttpRequest http{.method = request->method,
                   .path = request->to.path,
                   .query = {},
                   .headers = request->headers,
                   .body = request->body};
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - world_.Now());
  http.headers.emplace_back("coterie-timeout-ms", std::to_string(left.count()));
  if (request->to.host.empty()) {
    using enum ServiceClient::Protocol;
    return client_.Call(request->to, request->grpc ? kGrpc : kHttp1, std::move(http), deadline,
                        request->answer_bytes_max);
  }
  return AskHttp(world_, request->to.address, std::move(http), deadline,
                 request->to.tls ? credentials_ : nullptr, request->answer_bytes_max,
                 request->to.host);
}

/// The first that succeeds counts. A refusal does only once the other is known not to have
/// happened.
Task<Result<HttpAnswer>> Outgoing::SendTwice(const OutgoingRequest* request, Instant deadline) {
  std::vector<Result<HttpAnswer>> answers;
  runtime::Notification answered(world_.executor());
  runtime::Scope calls;
  calls.Spawn(Gather(Send(request, deadline), &answers, &answered));
  if (answers.empty()) (void)co_await answered.WaitUntil(world_.Now() + request->hedge_after);
  std::size_t sent = 1;
  if (answers.empty() && ServiceAt(request->to.address).budget.Take(world_.Now())) {
    calls.Spawn(Gather(Send(request, deadline), &answers, &answered));
    ++sent;
  }
  while (answers.size() < sent && std::ranges::none_of(answers, HasSucceeded)) {
    co_await answered.Wait();
  }
  auto best = std::ranges::find_if(answers, HasSucceeded);
  if (best == answers.end()) best = std::ranges::find_if(answers, MayHaveHappened);
  co_return std::move(best == answers.end() ? answers.front() : *best);
}

Task<Result<HttpAnswer>> Outgoing::Call(OutgoingRequest request, resilience::RetryPolicy policy,
                                        Instant deadline) {
  for (;;) {
    const Instant now = world_.Now();
    const bool patient = request.patience > deadline - now;
    auto answer = co_await Once(request, patient ? deadline : now + request.patience);
    if (!answer && StaysSo(answer.error().code)) co_return answer;
    const bool again =
        answer ? MayComeRight(answer->status) && MayBeRepeated(request)
               : answer.error().outcome == Outcome::kNotApplied || MayBeRepeated(request);
    if (!again || request.attempt >= policy.max_attempts) co_return answer;
    Duration pause = resilience::BackoffAfter(policy, request.attempt, world_.random());
    if (answer) pause = std::max(pause, RetryAfterOf(*answer, world_));
    const Instant at = std::max(world_.Now() + pause, LeftAloneUntil(request.to.address));
    if (at >= deadline) co_return answer;
    if (!ServiceAt(request.to.address).budget.Take(world_.Now())) co_return answer;
    co_await runtime::SleepUntil(world_.executor(), at);
    ++request.attempt;
  }
}

Instant Outgoing::LeftAloneUntil(const runtime::Address& service) const {
  const auto found = services_.find(service);
  return found == services_.end() ? Instant() : found->second.breaker.closed_until();
}

std::vector<Outgoing::Breaker> Outgoing::breakers() const {
  const Instant now = world_.Now();
  std::vector<Breaker> all;
  for (const auto& [address, service] : services_) {
    const CircuitBreaker& breaker = service.breaker;
    all.push_back({.service = ToText(address),
                   .state = breaker.state(now),
                   .left = std::max(breaker.closed_until() - now, Duration::zero()),
                   .calls = breaker.calls(now),
                   .failures = breaker.failures(now),
                   .refused = service.refused,
                   .under_way = service.under_way});
  }
  return all;
}

Duration RetryAfterOf(const HttpAnswer& answer, runtime::World& world) {
  for (const auto& [name, value] : answer.headers) {
    if (name != "retry-after") continue;
    const WallInterval wall = world.WallNow();
    const std::int64_t now_ns = wall.earliest_ns + (wall.latest_ns - wall.earliest_ns) / 2;
    return resilience::ParseRetryAfter(value, now_ns / 1'000'000'000);
  }
  return Duration::zero();
}

}  // namespace coterie::net

#include "verify/run/runner.h"

#include <algorithm>
#include <utility>

namespace coterie::verify {
namespace {

constexpr std::uint64_t kBurstCalls = 6;
constexpr Duration kMoveInterval = 700ms;
constexpr Duration kStallTime = 500ms;
constexpr Duration kRepeatInterval = 200ms;
constexpr std::size_t kErrorBytesMax = 160;

}  // namespace

Client::Client(Runner& runner, std::size_t number)
    : runner_(runner), number_(number), endpoint_(number % endpoints()) {
  StartSession();
}

std::size_t Client::endpoints() const { return runner_.options_.endpoints.size(); }
std::int64_t Client::NextValue() { return ++runner_.last_value_; }
std::size_t Client::calls() const { return runner_.trace_.size(); }
Random& Client::random() { return runner_.world_.random(); }
Instant Client::Now() { return runner_.world_.Now(); }
bool Client::stopping() const { return runner_.stopping_; }
void Client::StartSession() { process_ = runner_.next_process_++; }

void Client::Disconnect() {
  connections_.clear();
  StartSession();
}

Task<void> Client::Sleep(Duration duration) {
  co_await runtime::Sleep(runner_.world_.executor(), duration);
}

Task<Status> Client::Execute(std::size_t endpoint, check::Call* call) {
  if (!connections_.contains(endpoint)) {
    auto opened = co_await runner_.workload_.driver->Connect(endpoint, number_);
    if (!opened) co_return Fail(opened.error().code, opened.error().message);
    connections_[endpoint] = std::move(*opened);
  }
  Status done = co_await connections_[endpoint]->Execute(call);
  if (!done && !call->rejected) connections_.erase(endpoint);
  co_return done;
}

Task<Status> Client::PerformAt(std::size_t endpoint, check::Call* call) {
  using enum check::Call::Outcome;
  ++performed_;
  call->final = number_ == runner_.workload_.clients;
  call->process = process_;
  call->endpoint = runner_.options_.endpoints[endpoint];
  call->rejected = false;
  call->wrong_reply.clear();
  call->invoke_ns = runner_.options_.now_ns();
  call->return_ns = check::kNever;
  call->outcome = kUnknown;
  const std::size_t index = runner_.trace_.size();
  runner_.trace_.push_back(*call);
  runner_.in_progress_.insert(index);
  Status done = co_await Execute(endpoint, call);
  runner_.in_progress_.erase(index);
  call->return_ns = runner_.options_.now_ns();
  call->outcome = done ? kOk : kFailed;
  call->error = done ? "" : done.error().message.substr(0, kErrorBytesMax);
  if (!done && call->writes && done.error().outcome == Outcome::kUnknown) call->outcome = kUnknown;
  runner_.trace_[index] = *call;
  // A new connection is a new session, and a call of unknown outcome may still be in progress.
  if (!done && (!call->rejected || call->outcome == kUnknown)) StartSession();
  co_return done;
}

Runner::Runner(runtime::World& world, Workload workload, RunnerOptions options)
    : world_(world), workload_(std::move(workload)), options_(std::move(options)) {}

Task<Status> Runner::Repeat(Task<Status> (Driver::*step)(), Duration timeout) {
  for (const Instant deadline = world_.Now() + timeout;;) {
    Status done = co_await (*workload_.driver.*step)();
    if (done || world_.Now() >= deadline || done.error().code == ErrorCode::kPermissionDenied ||
        done.error().code == ErrorCode::kUnimplemented)
      co_return done;
    co_await runtime::Sleep(world_.executor(), kRepeatInterval);
  }
}

Task<Status> Runner::SetUp(Duration timeout) { return Repeat(&Driver::SetUp, timeout); }
Task<Status> Runner::TearDown(Duration timeout) { return Repeat(&Driver::TearDown, timeout); }

void Runner::Start() {
  for (std::size_t number = 0; number < workload_.clients; ++number)
    clients_.Spawn(RunClient(number));
}

bool Runner::IsStalled(std::size_t endpoint) const {
  return std::ranges::any_of(in_progress_, [this, endpoint](std::size_t index) {
    return trace_[index].endpoint == options_.endpoints[endpoint] &&
           Duration(options_.now_ns() - trace_[index].invoke_ns) >= kStallTime;
  });
}

// All clients work in the same short bursts. That keeps the rate low, and still makes calls overlap
// and reads follow writes closely. They also move at the same time and in the same direction, which
// keeps them spread over the endpoints. None moves to an endpoint where a call is stalled: all
// would soon wait there, and the other side of a partition would get no calls.
Task<void> Runner::RunClient(std::size_t number) {
  const auto calls = static_cast<std::int64_t>(kBurstCalls * workload_.clients);
  const Duration period = Duration(1s) * calls / options_.rate;
  Client client(*this, number);
  for (std::uint64_t allowed = 0; !stopping_;) {
    const auto moves = static_cast<std::size_t>(Duration(options_.now_ns()) / kMoveInterval);
    const std::size_t next = (number + moves) % client.endpoints();
    const std::size_t endpoint = IsStalled(next) ? client.endpoint_ : next;
    if (std::exchange(client.endpoint_, endpoint) != endpoint && !workload_.sessions_move)
      client.StartSession();
    allowed = std::min(allowed, client.performed_) + kBurstCalls;
    while (client.performed_ < allowed && !stopping_) {
      const std::uint64_t before = client.performed_;
      const std::size_t connections = client.connections_.size();
      co_await workload_.generator->Step(&client);
      if (client.performed_ == before || client.connections_.size() < connections ||
          !client.connections_.contains(endpoint))
        break;
    }
    co_await client.Sleep(period - ((Duration(options_.now_ns()) + options_.phase) % period));
  }
}

Task<void> Runner::Stop() {
  stopping_ = true;
  while (!clients_.empty()) co_await runtime::Sleep(world_.executor(), 10ms);
}

Task<void> Runner::Finish(Duration timeout) {
  Client client(*this, workload_.clients);
  co_await workload_.generator->Finish(&client, world_.Now() + timeout);
}

}  // namespace coterie::verify

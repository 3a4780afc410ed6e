#include "verify/workload.h"

#include <fmt/format.h>
#include <algorithm>
#include <utility>
#include "client/process.h"

namespace coterie::verify {
namespace {

using check::Operation;
using check::Verdict;

constexpr std::size_t kRoundOperations = 1000;
constexpr std::string_view kRoundKeys = "xyz";
constexpr int kBurstOperations = 6;
constexpr Duration kRequestTimeout = 2s;

std::size_t ClientsOf(const Target& target) {
  return std::max<std::size_t>(6, target.endpoints.size());
}

}  // namespace

Workload::Workload(runtime::World& world, const Target& target, std::uint32_t rate)
    : world_(world), target_(target), rate_(rate), started_(cli::MonotonicNow()) {}

// The World's clock stands still within an iteration, and could date a reply before it arrived.
std::int64_t Workload::NowNs() const { return (cli::MonotonicNow() - started_).count(); }

Task<Status> Workload::Send(Client* client, std::size_t endpoint, Operation* operation) {
  std::unique_ptr<Connection>& connection = client->connections[endpoint];
  if (connection == nullptr) {
    auto opened = co_await Connection::Open(&world_, &target_, endpoint, kRequestTimeout);
    if (!opened) co_return Fail(opened.error().code, opened.error().message);
    connection = std::move(*opened);
  }
  check::Step& step = operation->success.front();
  const std::string key = target_.key_prefix + step.key;
  if (step.kind == check::Step::Kind::kDelete)
    co_return co_await connection->Put(key, std::nullopt);
  if (step.kind == check::Step::Kind::kPut) co_return co_await connection->Put(key, step.value);
  COT_CO_ASSIGN(const auto value, co_await connection->Get(key));
  if (value) step.seen = {{step.key, *value}};
  step.count = std::ssize(step.seen);
  co_return Ok();
}

Task<Status> Workload::Perform(Client* client, std::size_t endpoint, Operation operation,
                               check::History* history) {
  operation.process = client->process;
  operation.endpoint = ToText(target_.endpoints[endpoint]);
  operation.invoke_ns = NowNs();
  const std::size_t place = history->operations.size();
  history->operations.push_back(operation);
  const Status done = co_await Send(client, endpoint, &operation);
  operation.return_ns = NowNs();
  operation.outcome = done ? Operation::Outcome::kOk : Operation::Outcome::kFailed;
  if (!done) operation.error = done.error().message.substr(0, 120);
  if (!done && done.error().outcome == Outcome::kUnknown) {
    if (operation.may_write()) operation.outcome = Operation::Outcome::kUnknown;
    *client = {next_process_++};  // a new connection is a new session
  }
  history->operations[place] = std::move(operation);
  co_return done;
}

Task<Status> Workload::AwaitReady(Duration timeout) {
  const Instant deadline = world_.Now() + timeout;
  Client client;
  check::History ignored;
  for (std::size_t endpoint = 0; endpoint < target_.endpoints.size();) {
    Operation operation = endpoint == 0 ? check::Delete(0, "probe") : check::Get(0, "probe");
    const Status done = co_await Perform(&client, endpoint, std::move(operation), &ignored);
    if (done) {
      ++endpoint;
      continue;
    }
    const bool denied = done.error().code == ErrorCode::kPermissionDenied;
    if (denied || world_.Now() >= deadline)
      co_return Fail(denied ? ErrorCode::kPermissionDenied : ErrorCode::kConnectFailed,
                     fmt::format("{} does not serve requests: {}",
                                 ToText(target_.endpoints[endpoint]), done.error().message));
    co_await runtime::Sleep(world_.executor(), 200ms);
  }
  co_return Ok();
}

void Workload::Start() {
  started_ = cli::MonotonicNow();
  for (std::size_t i = 0; i < ClientsOf(target_); ++i)
    clients_.Spawn(RunClient(i % target_.endpoints.size()));
}

// All clients work in the same short bursts. That keeps the rate low, and still has reads follow
// writes closely enough to see replication lag.
Task<void> Workload::RunClient(std::size_t endpoint) {
  const Duration period =
      Duration(1s) * kBurstOperations * static_cast<int>(ClientsOf(target_)) / rate_;
  Client client;
  for (std::size_t round = SIZE_MAX; !stopping_;) {
    if (const std::size_t now = history_.operations.size() / kRoundOperations;
        std::exchange(round, now) != now)
      client.process = next_process_++;
    std::string key;
    bool writes = false;
    for (int i = 0; i < kBurstOperations && !stopping_; ++i) {
      // A replica is most likely to lack what has just been written.
      if (!writes)
        key = fmt::format("{}{}", kRoundKeys[world_.random().Below(kRoundKeys.size())], round);
      writes = !writes && world_.random().Chance(0.5);
      Operation operation = writes ? check::Put(0, key, std::to_string(history_.operations.size()))
                                   : check::Get(0, key);
      const Status done =
          co_await Perform(&client, writes && target_.writes_at_first ? 0 : endpoint,
                           std::move(operation), &history_);
      if (writes) keys_[key] = keys_[key] || done;
      if (!done) break;
    }
    co_await runtime::Sleep(world_.executor(), period - Duration(NowNs()) % period);
  }
}

Task<void> Workload::Stop() {
  stopping_ = true;
  while (!clients_.empty()) co_await runtime::Sleep(world_.executor(), 10ms);
}

Task<Verdict> Workload::CompareEndpoints(Client* client, std::string key, bool must_exist,
                                         check::History* reads) {
  reads->operations.clear();
  for (std::size_t endpoint = 0; endpoint < target_.endpoints.size(); ++endpoint) {
    client->process = next_process_++;
    const Status read = co_await Perform(client, endpoint, check::Get(0, key), reads);
    const Operation& first = reads->operations.front();
    const Operation& last = reads->operations.back();
    if (!read)
      co_return Verdict::Unknown(
          fmt::format("The final read at {} failed: {}", last.endpoint, last.error));
    if (last.success != first.success)
      co_return Verdict::Violation(fmt::format("{} and {} did not converge: {}; {}", first.endpoint,
                                               last.endpoint, Describe(first), Describe(last)));
    if (must_exist && last.success.front().seen.empty())
      co_return Verdict::Violation(
          fmt::format("All acknowledged writes of {} are missing at {}.", key, last.endpoint));
  }
  co_return Verdict();
}

Task<Verdict> Workload::AwaitConvergence(Duration timeout, bool may_lose_writes) {
  Client client;
  for (const auto& [key, acknowledged] : keys_) {
    check::History reads;
    for (const Instant deadline = world_.Now() + timeout;;) {
      const Verdict verdict =
          co_await CompareEndpoints(&client, key, acknowledged && !may_lose_writes, &reads);
      if (verdict.ok() || world_.Now() >= deadline)
        std::ranges::copy(reads.operations, std::back_inserter(history_.operations));
      if (verdict.ok()) break;
      if (world_.Now() >= deadline) co_return verdict;
      co_await runtime::Sleep(world_.executor(), 200ms);
    }
  }
  co_return Verdict();
}

Task<Status> Workload::RemoveKeys() {
  Client client;
  check::History ignored;
  for (const auto& [key, acknowledged] : keys_)
    COT_CO_TRY(co_await Perform(&client, 0, check::Delete(0, key), &ignored));
  co_return Ok();
}

}  // namespace coterie::verify

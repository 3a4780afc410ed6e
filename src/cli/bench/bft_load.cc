#include "cli/bench/bft_load.h"

#include <fmt/format.h>

#include <utility>

#include "net/http_call.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "security/base64.h"

namespace coterie::cli {
namespace {

using runtime::Task;

constexpr Duration kConnectTimeout = 3s;
constexpr std::size_t kBodyBytesMax = 4u << 20;

/// What the clients share. Outlives their frames.
struct Load {
  Load(runtime::World* w, BftLoadSpec s) : world(w), spec(std::move(s)), idle(w->executor()) {}
  runtime::World* world;
  BftLoadSpec spec;
  Instant measure_from{};
  Instant stop_at{};
  std::size_t running = 0;
  runtime::Notification idle;
  LoadResult result;
};

/// {"answer":"BASE64"}; "": it is something else.
std::string AnswerIn(std::string_view json) {
  constexpr std::string_view kBegin = "{\"answer\":\"";
  if (!json.starts_with(kBegin)) return "";
  json.remove_prefix(kBegin.size());
  return security::FromBase64(json.substr(0, json.find('"'))).value_or("");
}

void Count(Load& load, Instant started, const std::string& problem) {
  const Instant now = load.world->Now();
  if (started < load.measure_from || now > load.stop_at) return;
  if (problem.empty()) {
    ++load.result.calls;
    load.result.latency.Add(now - started);
    return;
  }
  ++load.result.errors;
  constexpr std::size_t kReasonsMax = 20;
  auto& reasons = load.result.errors_by_reason;
  if (reasons.size() < kReasonsMax || reasons.contains(problem)) ++reasons[problem];
}

/// One write after another until the time is up. Where they have a pace, one that is late is late
/// since it should have begun.
Task<void> Write(Load* load, std::size_t client, std::unique_ptr<runtime::Stream> stream) {
  const proven::Asker& asker = load->spec.clients[client];
  const std::string path = fmt::format("/keyspaces/{}/bft", load->spec.keyspace);
  Random& random = load->world->random();
  std::uint64_t number = 0;
  const auto clients = static_cast<std::int64_t>(load->spec.clients.size());
  const auto rate = static_cast<std::int64_t>(load->spec.rate);
  const Duration interval = rate == 0 ? Duration() : Duration(1s) * clients / rate;
  Instant due = load->world->Now() + interval * static_cast<std::int64_t>(client) / clients;
  while (stream && load->world->Now() < load->stop_at) {
    proven::Request request{.group = {}, .client = {}, .op = proven::Op::kPut, .key = {}};
    request.key = LoadKey(random.Below(load->spec.keys), 32);
    request.value = std::string(load->spec.value_bytes, static_cast<char>('a' + random.Below(26)));
    if (rate > 0) co_await runtime::SleepUntil(load->world->executor(), due);
    const Instant started = rate > 0 ? due : load->world->Now();
    due += interval;
    const WallInterval date = load->world->WallNow();
    number = std::max(number + 1, static_cast<std::uint64_t>(date.latest_ns / 1000));
    net::HttpRequest post{.method = "POST", .path = path, .body = asker.Sign(request, number)};
    const auto answer =
        co_await net::ExchangeKeepAlive(stream.get(), std::move(post), kBodyBytesMax, "node");
    std::string problem;
    if (!answer) {
      problem = Describe(answer.error());
      stream.reset();
    } else {
      const auto outcome = asker.Judge(request, AnswerIn(answer->body));
      if (!outcome) problem = answer->status == 200 ? Describe(outcome.error()) : answer->body;
    }
    Count(*load, started, problem);
  }
  if (--load->running == 0) load->idle.NotifyAll();
}

}  // namespace

Task<Result<LoadResult>> RunBftLoad(runtime::World* world, BftLoadSpec spec) {
  Load load(world, std::move(spec));
  std::vector<std::unique_ptr<runtime::Stream>> streams;
  for (std::size_t i = 0; i < load.spec.clients.size(); ++i) {
    const runtime::Address to = load.spec.endpoints[i % load.spec.endpoints.size()];
    COT_CO_ASSIGN(auto stream, co_await world->network().Connect(to, kConnectTimeout));
    streams.push_back(std::move(stream));
  }
  load.measure_from = world->Now() + load.spec.warmup;
  load.stop_at = load.measure_from + load.spec.duration;
  runtime::Scope scope;
  load.running = streams.size();
  for (std::size_t i = 0; i < streams.size(); ++i) {
    scope.Spawn(Write(&load, i, std::move(streams[i])));
  }
  co_await runtime::SleepUntil(world->executor(), load.measure_from);
  if (load.spec.at_begin) load.spec.at_begin();
  co_await runtime::SleepUntil(world->executor(), load.stop_at);
  if (load.spec.at_end) load.spec.at_end();
  while (load.running > 0) co_await load.idle.Wait();
  // The last client's frame is still finishing: let its turn end before its scope does.
  co_await runtime::Yield(world->executor());
  load.result.measured = load.spec.duration;
  load.result.used = load.spec.endpoints;
  co_return std::move(load.result);
}

}  // namespace coterie::cli

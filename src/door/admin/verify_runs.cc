#include "door/admin/verify_runs.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "client/json.h"
#include "client/process_capture.h"
#include "clock/wall_interval.h"
#include "door/admin/call.h"
#include "door/admin/cluster_json.h"

namespace coterie::door::admin {
namespace {

constexpr std::uint64_t kVerifySecondsMax = 300;
constexpr std::size_t kVerifyLogBytesMax = 16u << 10;
constexpr std::size_t kVerifyReportBytesMax = 4u << 20;
constexpr Duration kVerifyPollInterval = 200ms;
/// Beyond its duration, for setting up, converging and checking.
constexpr Duration kVerifyOverrunMax = std::chrono::minutes(15);
/// After SIGTERM, for removing its scratch data.
constexpr Duration kVerifyStopTimeout = std::chrono::minutes(3);

json::Object VerifyRunJson(const VerifyRuns::Run& run) {
  std::string_view state = run.cancelled ? "cancelled" : "failed";
  if (!run.verdict.empty()) state = run.verdict;
  if (run.running) state = run.cancelled ? "stopping" : "running";
  return {{"id", run.id},
          {"keyspace", run.keyspace},
          {"user", json::OrNull(run.user)},
          {"started_ms", run.started_ms},
          {"duration_s", run.duration_s},
          {"state", state}};
}

net::HttpResponse NoVerifyRun() {
  return Refuse(ErrorCode::kKeyNotFound, "This node has no such run. It keeps the last five.");
}

}  // namespace

const VerifyRuns::Run& VerifyRuns::Start(Run run, std::vector<std::string> arguments,
                                         std::string input) {
  run.id = runs_.empty() ? 1 : runs_.front().id + 1;
  run.started_ms = clock::MiddleMs(world_.DateNow());
  if (runs_.size() == kRunsKept) runs_.pop_back();
  runs_.push_front(std::move(run));
  scope_.Spawn(Execute(&runs_.front(), std::move(arguments), std::move(input)));
  return runs_.front();
}

VerifyRuns::Run* VerifyRuns::Find(std::uint64_t id) {
  const auto found = std::ranges::find(runs_, id, &Run::id);
  return found == runs_.end() ? nullptr : &*found;
}

runtime::Task<void> VerifyRuns::Execute(Run* run, std::vector<std::string> arguments,
                                        std::string input) {
  const auto started = std::make_shared<Result<std::unique_ptr<cli::CapturedProcess>>>();
  std::function<void()> start = [started, words = std::move(arguments), text = std::move(input)] {
    *started = cli::CapturedProcess::Start(words, text);
  };
  co_await world_.Offload(std::move(start));
  if (!*started) {
    run->log = Describe(started->error());
    run->running = false;
    co_return;
  }
  cli::CapturedProcess& process = ***started;
  Instant stop_at = world_.Now() + std::chrono::seconds(run->duration_s) + kVerifyOverrunMax;
  for (bool stopping = false; process.IsRunning();) {
    if (world_.Now() >= stop_at || (run->cancelled && !stopping)) {
      process.Terminate(/*force=*/std::exchange(stopping, true));
      stop_at = world_.Now() + kVerifyStopTimeout;
    }
    run->log = process.Errors(kVerifyLogBytesMax);
    co_await runtime::Sleep(world_.executor(), kVerifyPollInterval);
  }
  run->log = process.Errors(kVerifyLogBytesMax);
  std::string output = process.Output(kVerifyReportBytesMax);
  if (output.size() == kVerifyReportBytesMax) {
    run->log += "The report exceeds 4 MiB. Run `coterie verify` to see it.\n";
  } else if (const Result<cli::Json> report = cli::Json::Parse(output)) {
    run->verdict = (*report)["verdict"].Text();
    if (!run->verdict.empty()) run->report = std::move(output);
  }
  run->running = false;
}

AsyncResponse StartVerifyRun(Call* call) {
  COT_CO_ASSIGN(auto texts, ParseTexts(call->request.body));
  const node::NodeConfig& config = call->node.config();
  const placement::ClusterMapPtr map = call->parts.control->map();
  const std::string keyspace = texts["keyspace"];
  if (keyspace.empty()) co_return Bad("'keyspace' is required.");
  if (map->Find(keyspace) == nullptr) co_return Fail(ErrorCode::kNoKeyspace, keyspace);
  const std::uint64_t seconds =
      texts.contains("duration_s") ? Number(texts["duration_s"]).value_or(0) : 30;
  if (seconds == 0 || seconds > kVerifySecondsMax)
    co_return Bad(fmt::format("'duration_s' must be from 1 to {}.", kVerifySecondsMax));
  const auto self = map->nodes.find(config.id);
  if (self == map->nodes.end() || !self->second.addresses.contains("admin"))
    co_return Fail(ErrorCode::kNoNode, config.name);
  // Each value shares an argument with its option, so that none can be taken for an option.
  std::vector<std::string> arguments{"verify",
                                     "--keyspace=" + keyspace,
                                     fmt::format("--duration={}s", seconds),
                                     "--endpoints=" + self->second.addresses.at("admin"),
                                     "--no-faults",
                                     "--report=none",
                                     "--output=json"};
  if (!texts["workload"].empty()) arguments.push_back("--workload=" + texts["workload"]);
  if (!config.security.certs.empty()) arguments.push_back("--certs=" + config.security.certs);
  const std::string caller = call->user ? call->user->user : "";
  if (call->user) {
    if (texts["password"].empty())
      co_return Bad("'password' is required, because the workloads log in over each protocol.");
    arguments.push_back("--user=" + (texts["user"].empty() ? caller : texts["user"]));
    arguments.emplace_back("--password-file=-");
  }
  VerifyRuns& runs = *call->state.verify_runs;
  if (runs.busy()) {
    net::HttpResponse response =
        Refuse(ErrorCode::kInvalidArgument, "A run is in progress on this node.");
    response.status = 409;
    co_return response;
  }
  co_return JsonReply(
      VerifyRunJson(runs.Start({.keyspace = keyspace, .user = caller, .duration_s = seconds},
                               std::move(arguments), texts["password"] + '\n')));
}

AsyncResponse ListVerifyRuns(Call* call) {
  co_return JsonReply({{"runs", json::ArrayOf(call->state.verify_runs->runs(), VerifyRunJson)}});
}

AsyncResponse GetVerifyRun(Call* call) {
  const VerifyRuns::Run* const run =
      call->state.verify_runs->Find(Number(call->name()).value_or(0));
  if (run == nullptr) co_return NoVerifyRun();
  co_return JsonReply(
      VerifyRunJson(*run).Add({{"log", run->log}, {"report", json::Value::Raw(run->report)}}));
}

AsyncResponse CancelVerifyRun(Call* call) {
  VerifyRuns::Run* const run = call->state.verify_runs->Find(Number(call->name()).value_or(0));
  if (run == nullptr) co_return NoVerifyRun();
  if (run->running) run->cancelled = true;
  co_return JsonReply(VerifyRunJson(*run));
}

}  // namespace coterie::door::admin

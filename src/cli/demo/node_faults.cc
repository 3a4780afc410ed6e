#include "cli/demo/node_faults.h"

#include <fmt/format.h>
#include <algorithm>
#include <csignal>
#include <tuple>
#include <utility>
#include "cli/demo/demo.h"
#include "client/admin_client.h"

namespace coterie::cli {
namespace {

constexpr Duration kFaultTimeout = 30s;
constexpr Duration kFaultRestartTimeout = 60s;
constexpr Duration kFaultPoll = 100ms;

Status PostFault(const DemoNode& node, std::string query) {
  Result<Json> response = std::move(
      CallAdmin({{node.admin(), "POST", "/fault", std::move(query)}}, kFaultTimeout).front());
  COT_TRY(response);
  return Ok();
}

bool HasExited(const DemoNode& node) { return StateOf(node.process) == ProcessState::kGone; }

/// The node sends no response if it obeys, so its undo log is the confirmation.
Result<runtime::PowerLoss> FinishPowerCut(const DemoNode& node, const Result<Json>& response) {
  const bool refused = !response && response.error().outcome == Outcome::kNotApplied &&
                       response.error().code != ErrorCode::kConnectionClosed;
  const std::string path = runtime::UndoLogPath(node.data_dir());
  const bool exited = WaitGone(node.process, refused ? Duration(1s) : kFaultTimeout);
  const Result<std::string> log = exited ? ReadTextFile(path) : Fail(ErrorCode::kTimedOut);
  if (log) {
    RemoveTree(path);
    return runtime::ApplyUndoLog(*log);
  }
  if (!exited && !response) return std::unexpected(response.error());
  return Fail(ErrorCode::kStopped,
              fmt::format("Node {} is not running, so its unsynced writes are not known. Restart "
                          "it before cutting its power.",
                          node.name));
}

}  // namespace

std::vector<std::string> NodeNames(const DemoState& demo) {
  std::vector<std::string> names;
  names.reserve(demo.nodes.size());
  for (const DemoNode& node : demo.nodes) names.push_back(node.name);
  return names;
}

Status SetLinksCut(const DemoState& demo, const std::vector<Link>& links, bool cut) {
  std::vector<AdminRequest> requests;
  requests.reserve(links.size());
  for (const Link& link : links) {
    requests.push_back({demo.Find(link.from)->admin(), "POST", "/fault",
                        fmt::format("to={}&cut={:d}", demo.Find(link.to)->id, cut)});
  }
  for (Result<Json>& response : CallAdmin(std::move(requests), kFaultTimeout)) COT_TRY(response);
  return Ok();
}

Status SetIsolated(const DemoState& demo, const std::string& node, bool isolated) {
  COT_ASSIGN(const std::vector<Link> links, PartitionLinks(node, NodeNames(demo)));
  return SetLinksCut(demo, links, isolated);
}

Status DelayAllLinks(const DemoState& demo, Duration delay) {
  for (const DemoNode& from : demo.nodes) {
    for (const DemoNode& to : demo.nodes) {
      if (from.id != to.id)
        COT_TRY(PostFault(from, fmt::format("to={}&delay_ms={}", to.id, delay / 1ms)));
    }
  }
  return Ok();
}

Status KillNodes(const DemoState& demo, const std::vector<std::string>& nodes) {
  for (const std::string& name : nodes) COT_TRY(Signal(demo.Find(name)->process, SIGKILL));
  for (const std::string& name : nodes) WaitGone(demo.Find(name)->process, kFaultTimeout);
  return Ok();
}

std::vector<Result<runtime::PowerLoss>> CutPower(const DemoState& demo,
                                                 const std::vector<std::string>& nodes) {
  std::vector<AdminRequest> requests;
  for (const std::string& name : nodes) {
    const DemoNode& node = *demo.Find(name);
    // The log of an interrupted power cut describes files that have changed since.
    RemoveTree(runtime::UndoLogPath(node.data_dir()));
    if (StateOf(node.process) == ProcessState::kPaused) std::ignore = Signal(node.process, SIGCONT);
    requests.push_back({node.admin(), "POST", "/fault", "power_cut=1"});
  }
  const std::vector<Result<Json>> responses = CallAdmin(std::move(requests), kFaultTimeout);
  std::vector<Result<runtime::PowerLoss>> losses;
  losses.reserve(nodes.size());
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    losses.push_back(FinishPowerCut(*demo.Find(nodes[i]), responses[i]));
  }
  return losses;
}

Status RestartNodes(DemoState& demo, const std::vector<std::string>& nodes) {
  // All of them start before any is awaited, because readiness needs a majority.
  for (const std::string& name : nodes) {
    if (HasExited(*demo.Find(name))) COT_TRY(RestartNode(demo, name));
  }
  const Instant deadline = MonotonicNow() + kFaultRestartTimeout;
  for (const std::string& name : nodes) {
    const DemoNode& node = *demo.Find(name);
    for (;; SleepFor(kFaultPoll)) {
      LogInAgain();
      if (const auto status = AskStatus({node.admin()}, 5s).front(); status && status->ready) break;
      if (HasExited(node)) return std::unexpected(EndedError(node));
      if (MonotonicNow() >= deadline) {
        return Fail(ErrorCode::kTimedOut,
                    fmt::format("Node {} is not ready a minute after its restart.", name));
      }
    }
  }
  return Ok();
}

Status SetClockOffset(const DemoState& demo, const std::string& node, Duration offset) {
  return PostFault(*demo.Find(node), fmt::format("clock_offset_ms={}", offset / 1ms));
}

Status SetDiskFull(const DemoState& demo, const std::string& node, bool full) {
  const DemoNode& victim = *demo.Find(node);
  Status sent = PostFault(victim, fmt::format("disk_full={:d}", full));
  if (!sent) return !full && HasExited(victim) ? Ok() : std::move(sent);
  const auto is_full = [](const ConditionReport& one) { return one.name == "disk_full"; };
  for (const Instant deadline = MonotonicNow() + kFaultTimeout; MonotonicNow() < deadline;
       SleepFor(kFaultPoll)) {
    const auto status = AskStatus({victim.admin()}, 5s).front();
    if (status ? std::ranges::any_of(status->conditions, is_full) == full : HasExited(victim)) {
      return Ok();
    }
  }
  return FailUnknown(ErrorCode::kTimedOut, fmt::format("Node {} {} a full disk.", node,
                                                       full ? "does not report" : "still reports"));
}

}  // namespace coterie::cli

#include "cli/demo/node_faults.h"

#include <fmt/format.h>
#include <array>
#include <csignal>
#include <utility>
#include "cli/demo/demo.h"
#include "client/admin_client.h"

namespace coterie::cli {
namespace {

Status CutLinksOf(const DemoState& demo, const DemoNode& node, bool cut) {
  std::vector<AdminRequest> requests;
  for (const DemoNode& other : demo.nodes) {
    if (other.id == node.id) continue;
    requests.push_back(
        {node.admin(), "POST", "/fault", fmt::format("to={}&cut={:d}", other.id, cut)});
    requests.push_back(
        {other.admin(), "POST", "/fault", fmt::format("to={}&cut={:d}", node.id, cut)});
  }
  for (Result<Json>& response : CallAdmin(std::move(requests), 30s)) COT_TRY(response);
  return Ok();
}

}  // namespace

std::string NodeFaultName(NodeFault fault, const DemoNode& node) {
  constexpr std::array kNames = {"isolate ", "kill ", "pause "};
  return kNames[std::to_underlying(fault)] + node.name;
}

Status BeginNodeFault(const DemoState& demo, NodeFault fault, std::size_t node) {
  if (fault == NodeFault::kIsolate) return CutLinksOf(demo, demo.nodes[node], true);
  return Signal(demo.nodes[node].process, fault == NodeFault::kKill ? SIGKILL : SIGSTOP);
}

Status EndNodeFault(DemoState& demo, NodeFault fault, std::size_t node) {
  const DemoNode victim = demo.nodes[node];
  if (fault == NodeFault::kIsolate) return CutLinksOf(demo, victim, false);
  if (fault == NodeFault::kPause) return Signal(victim.process, SIGCONT);
  WaitGone(victim.process, 30s);
  COT_TRY(RestartNode(demo, victim.name));
  LogInAgain();
  for (const Instant deadline = MonotonicNow() + 60s; MonotonicNow() < deadline; SleepFor(100ms)) {
    if (const auto status = AskStatus({victim.admin()}, 5s).front(); status && status->ready)
      return Ok();
  }
  return Fail(ErrorCode::kTimedOut,
              fmt::format("Node {} is not ready a minute after its restart.", victim.name));
}

}  // namespace coterie::cli

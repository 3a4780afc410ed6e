// Faults that a demo injects into its nodes.
#include <charconv>
#include <tuple>

#include "client/demo_state.h"
#include "door/admin/browser.h"
#include "door/admin/call.h"
#include "door/admin/proven.h"
#include "door/admin/reply.h"
#include "node/control/control.h"
#include "node/host/demo_delay.h"
#include "node/host/transport.h"
#include "runtime/real/clock_fault.h"
#include "runtime/real/disk_faults.h"

namespace coterie::door::admin {
namespace {

constexpr std::uint64_t kDelayMaxMs = 60'000;
constexpr std::int64_t kClockOffsetMaxMs = 86'400'000;

/// The distance between a demo's data centers is not a fault, so healing keeps it.
void KeepDemoDelays(const Call& call) {
  if (call.parts.control == nullptr) return;
  node::ApplyDemoDelays(call.node.config(), *call.parts.control->map(), call.node.transport());
}

Status SetLinkFault(const Call& call) {
  const auto to = call.QueryNumber("to");
  const auto cut = call.QueryNumber("cut");
  const auto delay_ms = call.QueryNumber("delay_ms");
  const bool readable = cut.has_value() == call.Query("cut").has_value() &&
                        delay_ms.has_value() == call.Query("delay_ms").has_value() &&
                        cut.value_or(0) <= 1 && delay_ms.value_or(0) <= kDelayMaxMs;
  if (!to || (!cut && !delay_ms) || !readable) {
    return Fail(ErrorCode::kInvalidArgument,
                "to=<node id> with cut=0|1 or delay_ms=0..60000, byzantine=<how>, "
                "clock_offset_ms=<offset>, disk_full=0|1, power_cut=1, or heal=1");
  }
  for (const node::PeerStatus& peer : call.node.transport().peers()) {
    if (peer.id.value != *to) continue;
    node::LinkFault fault = peer.fault;
    if (cut) fault.cut = *cut != 0;
    if (delay_ms) fault.delay = std::chrono::milliseconds(*delay_ms);
    call.node.transport().SetFault(peer.id, fault);
    KeepDemoDelays(call);
    return Ok();
  }
  return Fail(ErrorCode::kInvalidArgument, "no such peer");
}

Status SetClockOffset(std::string_view text) {
  std::int64_t ms = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), ms);
  if (error != std::errc() || end != text.data() + text.size() || ms < -kClockOffsetMaxMs ||
      ms > kClockOffsetMaxMs) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("clock_offset_ms is a number from -{0} to {0}.", kClockOffsetMaxMs));
  }
  runtime::injected_clock_offset_ns = ms * 1'000'000;
  return Ok();
}

/// A simulated node has no DiskFaults, and must not change the process that it shares.
Status SetMachineFault(const Call& call) {
  runtime::DiskFaults* const disk = runtime::DiskFaults::Active();
  if (disk == nullptr) return Fail(ErrorCode::kUnimplemented, "This node is simulated.");
  if (const auto offset = call.Query("clock_offset_ms")) return SetClockOffset(*offset);
  if (const auto full = call.QueryNumber("disk_full"); full && *full <= 1) {
    disk->SetFull(*full == 1);
    return Ok();
  }
  if (call.QueryNumber("power_cut") != 1) {
    return Fail(ErrorCode::kInvalidArgument, "Expected disk_full=0|1 or power_cut=1.");
  }
  call.node.world().log().Warn("node", "injected fault: the power is cut");
  return std::unexpected(disk->CutPower(runtime::UndoLogPath(call.node.config().data_dir)));
}

net::HttpResponse PlainError(int status, const Error& error) {
  return {.status = status, .body = Describe(error) + "\n"};
}

/// Runs `coterie fault`, so that a restarted node is not a child of this one. Blocks.
Status ControlProcess(const std::string& data_dir, const std::string& action,
                      const std::string& name) {
  COT_ASSIGN(cli::DemoState demo, cli::LoadDemo(data_dir.substr(0, data_dir.rfind('/'))));
  if (demo.Find(name) == nullptr) return Fail(ErrorCode::kNoNode, name);
  COT_ASSIGN(const cli::Process command, cli::Launch({demo.executable,
                                                      {"fault", action, name, "--dir", demo.dir},
                                                      demo.dir + "/faults.log"}));
  cli::WaitGone(command, 40s);
  cli::ReapChildren();
  COT_ASSIGN(demo, cli::LoadDemo(demo.dir));
  const cli::DemoNode* const node = demo.Find(name);
  if (node != nullptr &&
      (cli::StateOf(node->process) == cli::ProcessState::kGone) == (action == "kill"))
    return Ok();
  return Fail(
      ErrorCode::kIo,
      fmt::format("Could not {} {}; see faults.log in the demo's directory.", action, name));
}

}  // namespace

AsyncResponse ControlDemoNode(Call* call) {
  const node::NodeConfig& config = call->node.config();
  if (!config.demo) co_return Fail(ErrorCode::kRefusedOutsideDemo);
  if (call->name() == config.name) co_return Bad("Send this request to another node.");
  const std::string action = call->request.path.ends_with("/kill") ? "kill" : "restart";
  const auto done = std::make_shared<Status>();
  std::function<void()> work = [done, action, dir = config.data_dir, name = call->name()] {
    *done = ControlProcess(dir, action, name);
  };
  co_await call->node.world().Offload(std::move(work));
  COT_CO_TRY(*done);
  co_return JsonReply({{"node", call->name()}});
}

AsyncResponse InjectFault(Call* call) {
  if (!call->node.config().demo) {
    co_return PlainError(403, Fail(ErrorCode::kRefusedOutsideDemo).error());
  }
  COT_CO_TRY(CheckOrigin(*call));
  const node::Directory* const directory = call->parts.directory;
  if (call->QueryNumber("heal") == 1) {
    call->node.transport().Heal();
    KeepDemoDelays(*call);
    runtime::injected_clock_offset_ns = 0;
    if (runtime::DiskFaults* const disk = runtime::DiskFaults::Active()) disk->SetFull(false);
    // It fails only on a node without a pbft replica, which has nothing to heal.
    if (directory != nullptr) std::ignore = Misbehave(*directory, "honest");
    co_return net::HttpResponse{.body = "healed\n"};
  }
  const auto behavior = call->Query("byzantine");
  const bool machine =
      call->Query("clock_offset_ms") || call->Query("disk_full") || call->Query("power_cut");
  const Status done = machine                ? SetMachineFault(*call)
                      : !behavior            ? SetLinkFault(*call)
                      : directory == nullptr ? Status(Fail(ErrorCode::kUnimplemented))
                                             : Misbehave(*directory, *behavior);
  co_return done ? net::HttpResponse{.body = "ok\n"} : PlainError(400, done.error());
}

}  // namespace coterie::door::admin

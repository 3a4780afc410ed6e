#include "cli/verify/nemesis.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <array>
#include <csignal>
#include <utility>
#include "cli/demo/node_faults.h"
#include "cli/demo/spare_node.h"
#include "client/items.h"
#include "keyspace/explain.h"

namespace coterie::cli {
namespace {

struct FaultKindInfo {
  FaultKind kind;
  std::string_view name;
  std::size_t nodes_min;
  bool is_default;
  bool ends_processes;  ///< so that what they had only in memory is lost
};

// In the order of FaultKind. With fewer than 3 nodes, one wrong clock moves the cluster time.
constexpr std::array<FaultKindInfo, 12> kFaultKinds{{
    {FaultKind::kIsolate, "isolate", 2, true, false},
    {FaultKind::kKill, "kill", 1, true, true},
    {FaultKind::kPause, "pause", 1, true, false},
    {FaultKind::kPowerCut, "power-cut", 1, false, true},
    {FaultKind::kBridge, "bridge", 3, false, false},
    {FaultKind::kRing, "ring", 4, false, false},
    {FaultKind::kLoseMajority, "lose-majority", 2, false, true},
    {FaultKind::kClock, "clock", 3, false, false},
    {FaultKind::kDiskFull, "disk-full", 1, false, true},
    {FaultKind::kDelay, "delay", 2, false, false},
    {FaultKind::kMembership, "membership", 3, false, false},
    {FaultKind::kRemoveNode, "remove-node", 3, false, true},
}};

const FaultKindInfo& InfoOfKind(FaultKind kind) { return kFaultKinds[std::to_underlying(kind)]; }

using NodeList = std::vector<std::string>;
using FaultPlan = Nemesis::Plan;

FaultPlan PlanPartition(std::string name, const std::vector<Link>& links) {
  FaultPlan plan{{.name = std::move(name)},
                 [links](DemoState& demo) { return SetLinksCut(demo, links, true); },
                 [links](DemoState& demo) { return SetLinksCut(demo, links, false); }};
  for (const Link& link : links) {
    if (link.from < link.to) plan.fault.cut.emplace_back(link.from, link.to);
  }
  return plan;
}

FaultPlan PlanKill(std::string_view name, const NodeList& nodes) {
  return {{.name = fmt::format("{} {}", name, fmt::join(nodes, ",")), .stopped = nodes},
          [nodes](DemoState& demo) { return KillNodes(demo, nodes); },
          [nodes](DemoState& demo) { return RestartNodes(demo, nodes); }};
}

FaultPlan PlanPowerCut(const NodeList& nodes) {
  FaultPlan plan = PlanKill("power-cut", nodes);
  plan.begin = [nodes](DemoState& demo) -> Status {
    for (auto& loss : CutPower(demo, nodes)) COT_TRY(loss);
    return Ok();
  };
  return plan;
}

FaultPlan PlanPause(const std::string& node) {
  return {{.name = "pause " + node, .stopped = {node}},
          [node](DemoState& demo) { return Signal(demo.Find(node)->process, SIGSTOP); },
          [node](DemoState& demo) { return Signal(demo.Find(node)->process, SIGCONT); }};
}

FaultPlan PlanClock(const std::string& node, Random& random) {
  constexpr std::array<Duration, 6> kOffsets = {-30s, -3s, -400ms, 400ms, 3s, 30s};
  const Duration offset = kOffsets[random.Below(kOffsets.size())];
  return {{.name = fmt::format("clock {} {:+}ms", node, offset / 1ms), .impaired = {node}},
          [node, offset](DemoState& demo) { return SetClockOffset(demo, node, offset); },
          [node](DemoState& demo) { return SetClockOffset(demo, node, Duration::zero()); }};
}

FaultPlan PlanDiskFull(const std::string& node) {
  return {{.name = "disk-full " + node, .impaired = {node}},
          [node](DemoState& demo) { return SetDiskFull(demo, node, true); },
          [node](DemoState& demo) -> Status {
            COT_TRY(SetDiskFull(demo, node, false));
            return RestartNodes(demo, {node});
          }};
}

FaultPlan PlanDelay() {
  // A round trip then takes far longer than the work of a request, and shows in its latency.
  static constexpr Duration kLinkDelay = 40ms;
  return {{.name = fmt::format("delay {}ms", kLinkDelay / 1ms), .delay_ns = kLinkDelay.count()},
          [](DemoState& demo) { return DelayAllLinks(demo, kLinkDelay); },
          [](DemoState& demo) { return DelayAllLinks(demo, Duration::zero()); }};
}

FaultPlan PlanSpareNode(const std::string& spare, bool fails) {
  FaultPlan plan{{.name = fmt::format("add and {} {}", fails ? "remove" : "drain", spare)},
                 [spare, fails](DemoState& demo) -> Status {
                   COT_TRY(AddSpareNode(demo));
                   return fails && demo.Find(spare) != nullptr ? KillNodes(demo, {spare}) : Ok();
                 },
                 [spare](DemoState& demo) { return DropSpareNode(demo, spare); }};
  (fails ? plan.fault.stopped : plan.fault.impaired).push_back(spare);
  return plan;
}

/// `nodes` starts with the victim. `round` counts the earlier faults of this kind.
FaultPlan PlanFault(FaultKind kind, const DemoState& demo, const NodeList& nodes, std::size_t round,
                    Random& random) {
  const std::string& victim = nodes.front();
  switch (kind) {
    case FaultKind::kIsolate:
      return PlanPartition("isolate " + victim, PartitionLinks(victim, nodes).value());
    case FaultKind::kKill:
      return PlanKill("kill", {victim});
    case FaultKind::kPause:
      return PlanPause(victim);
    case FaultKind::kPowerCut:
      return PlanPowerCut(round % 2 == 0 ? NodeNames(demo) : NodeList{victim});
    case FaultKind::kBridge:
      return PlanPartition("bridge " + victim, BridgeLinks(nodes).value());
    case FaultKind::kRing:
      return PlanPartition(fmt::format("ring {}", fmt::join(nodes, ",")), RingLinks(nodes).value());
    case FaultKind::kLoseMajority:
      if (random.Chance(0.5)) {
        return PlanPartition("lose-majority by a partition", MinorityLinks(nodes).value());
      }
      return PlanKill("lose-majority by killing",
                      NodeList(nodes.begin(), nodes.begin() + (std::ssize(nodes) / 2) + 1));
    case FaultKind::kClock:
      return PlanClock(victim, random);
    case FaultKind::kDiskFull:
      return PlanDiskFull(victim);
    case FaultKind::kDelay:
      return PlanDelay();
    case FaultKind::kMembership:
    case FaultKind::kRemoveNode:
      break;
  }
  return PlanSpareNode(SpareNodeName(demo), kind == FaultKind::kRemoveNode);
}

}  // namespace

std::string_view ToText(FaultKind kind) { return InfoOfKind(kind).name; }

std::string FaultKindNames() {
  std::string names;
  for (const FaultKindInfo& info : kFaultKinds) {
    names += fmt::format("{}{}", names.empty() ? "" : ", ", info.name);
  }
  return names;
}

Result<std::vector<FaultKind>> ParseFaultKinds(std::string_view text, const DemoState& demo) {
  std::vector<FaultKind> kinds;
  const auto add = [&kinds](FaultKind kind) {
    if (std::ranges::find(kinds, kind) == kinds.end()) kinds.push_back(kind);
  };
  const auto unknown = [](std::string_view name) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("Unknown fault '{}'. Use all, default, or some of: {}.", name,
                            FaultKindNames()));
  };
  for (const std::string& name : ItemsIn(text)) {
    if (name == "all" || name == "default") {
      for (const FaultKindInfo& info : kFaultKinds) {
        if ((info.is_default || name == "all") && demo.nodes.size() >= info.nodes_min) {
          add(info.kind);
        }
      }
      continue;
    }
    const auto info = std::ranges::find(kFaultKinds, name, &FaultKindInfo::name);
    if (info == kFaultKinds.end()) return unknown(name);
    if (demo.nodes.size() < info->nodes_min) {
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("The fault '{}' needs at least {} nodes, and the demo has {}.", name,
                              info->nodes_min, demo.nodes.size()));
    }
    add(info->kind);
  }
  if (kinds.empty()) return unknown(text);
  return kinds;
}

bool MayLoseWrites(const keyspace::Promise& promise, const std::vector<FaultKind>& kinds) {
  // A failover is enough to lose what only the primary has.
  const bool may_lag =
      promise.ack == keyspace::Ack::kAsync || promise.on_timeout == keyspace::OnTimeout::kDegrade;
  const bool in_memory = promise.durability >= keyspace::Durability::kInterval;
  return std::ranges::any_of(kinds, [&](FaultKind kind) {
    if (may_lag || (in_memory && InfoOfKind(kind).ends_processes)) return true;
    // A disk is lost. Removal is refused if it has the only replica.
    return kind == FaultKind::kRemoveNode && promise.replicas > 1 &&
           keyspace::QuorumsOf(promise).write == 1;
  });
}

Nemesis::Nemesis(DemoState demo, std::vector<FaultKind> kinds, std::uint64_t seed)
    : demo_(std::move(demo)),
      kinds_(std::move(kinds)),
      random_(seed),
      first_node_(random_.Below(demo_.nodes.size())) {}

verify::Fault Nemesis::Next() {
  const std::size_t position = count_ % kinds_.size();
  const std::size_t round = count_++ / kinds_.size();
  NodeList nodes = NodeNames(demo_);
  std::swap(nodes.front(), nodes[(first_node_ + position + round) % nodes.size()]);
  for (std::size_t i = nodes.size() - 1; i > 1; --i) {
    std::swap(nodes[i], nodes[1 + random_.Below(i)]);
  }
  plan_ = PlanFault(kinds_[position], demo_, nodes, round, random_);
  plan_.fault.kind = ToText(kinds_[position]);
  return plan_.fault;
}

Status Nemesis::Begin() { return plan_.begin(demo_); }

Status Nemesis::Heal() { return plan_.heal(demo_); }

}  // namespace coterie::cli

#include "sim/plan_machines.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>

namespace coterie::sim {
namespace {

// So long before a disk rots, and until it is read again, nothing else may be wrong with it: what
// the end mark of its log does not cover yet cannot be told from a torn tail (storage/README.md).
constexpr Duration kRotBefore = 3s;
constexpr Duration kRotAfter = 1s;
/// A crashed replica needs a moment after its return before it counts as sound again.
constexpr Duration kRecovery = 1s;

/// Faults that take a machine, or the soundness of its disk, away: they count against the budget.
bool TakesMachineDown(FaultKind kind) {
  switch (kind) {
    case FaultKind::kCrashProcess:
    case FaultKind::kCrashMachine:
    case FaultKind::kPowerOff:
    case FaultKind::kSyncFailure:
    case FaultKind::kUpgrade:
    case FaultKind::kWipe:
    case FaultKind::kRemove:
    case FaultKind::kBitRot:
    case FaultKind::kMisdirectedWrite:
    case FaultKind::kLoseLog:
      return true;
    default:
      return false;
  }
}

bool HoldsDiskUp(FaultKind kind) {
  return TakesMachineDown(kind) || kind == FaultKind::kPause || kind == FaultKind::kSlowDisk ||
         kind == FaultKind::kDiskFull;
}

bool Shares(const FaultEvent& a, const FaultEvent& b) {
  return std::ranges::any_of(
      a.replicas, [&](std::uint32_t r) { return std::ranges::count(b.replicas, r) > 0; });
}

/// Whether something else is wrong with a rotting disk.
bool RotsBesides(const Plan& plan) {
  for (std::size_t i = 0; i < plan.faults.size(); ++i) {
    const FaultEvent& rot = plan.faults[i];
    if (!RotsDisk(rot.kind)) continue;
    for (std::size_t k = 0; k < plan.faults.size(); ++k) {
      const FaultEvent& other = plan.faults[k];
      if (i == k || !HoldsDiskUp(other.kind) || !Shares(rot, other)) continue;
      if (other.at <= rot.at + rot.length + kRotAfter &&
          rot.at <= other.at + other.length + kRotBefore) {
        return true;
      }
    }
  }
  return false;
}

Duration Draw(Random& random, Duration low, Duration high) {
  return Duration(random.Between(low.count(), high.count()));
}

/// Adds the fault if the plan stays within its budget.
void Add(Plan& plan, FaultEvent fault) {
  plan.faults.push_back(std::move(fault));
  if (!KeepsBudget(plan) || RotsBesides(plan)) plan.faults.pop_back();
}

/// Adds a loss; what would make it too much at once goes.
void AddLoss(Plan& plan, FaultEvent loss) {
  std::erase_if(plan.faults, [&](const FaultEvent& other) {
    return HoldsDiskUp(other.kind) && other.at <= loss.at + loss.length + kRecovery &&
           loss.at <= other.at + other.length + (RotsDisk(loss.kind) ? kRotBefore : kRecovery);
  });
  Add(plan, std::move(loss));
}

FaultEvent DrawLoss(Random& random, FaultKind kind, std::uint32_t machine, Duration safety,
                    std::uint32_t third) {
  FaultEvent loss{.kind = kind, .replicas = {machine}};
  loss.at = Draw(random, safety * third / 3, safety * (third + 1) / 3);
  loss.length = Draw(random, 100ms, 3000ms);
  if (RotsDisk(kind)) {
    loss.length = Draw(random, 700ms, 1500ms);
    loss.at = Draw(random, safety * 7 / 20, safety * 4 / 5);  // once all is up
  }
  if (kind == FaultKind::kRemove) {
    loss.amount = random.Between(0, 1);
    loss.length = Draw(random, 1s, 12s);
  }
  if (kind == FaultKind::kBitRot) loss.amount = random.Between(0, INT32_MAX);
  if (kind == FaultKind::kMisdirectedWrite) loss.amount = random.Between(0, 1);
  return loss;
}

/// Whoever sends and takes what has to move dies meanwhile, the newcomer first of all.
void DrawDeaths(Random& random, Plan& plan, Duration from) {
  constexpr FaultKind kDeaths[] = {FaultKind::kCrashProcess, FaultKind::kCrashMachine,
                                   FaultKind::kPowerOff};
  for (std::uint64_t n = random.Below(6); n > 0; --n) {
    FaultEvent death{.kind = kDeaths[random.Below(3)]};
    death.at = from + Draw(random, 0s, 8s);
    death.length = Draw(random, 10ms, 1500ms);
    const bool newcomer = random.Chance(0.5);
    const std::uint64_t drawn =
        newcomer ? plan.replicas + random.Below(plan.spares) : random.Below(plan.replicas);
    death.replicas = {static_cast<std::uint32_t>(drawn)};
    Add(plan, std::move(death));
  }
}

void DrawVersions(Random& random, Plan& plan) {
  for (std::uint32_t r = 0; r < plan.replicas; ++r) {
    plan.older.push_back(r);
    if (random.Chance(0.1)) continue;  // half-way is a state, too
    FaultEvent upgrade{.kind = FaultKind::kUpgrade, .replicas = {r}};
    upgrade.at = Draw(random, 0s, plan.safety);
    upgrade.length = Draw(random, 50ms, 1s);
    Add(plan, std::move(upgrade));
  }
}

}  // namespace

bool MayLoseMachine(FaultKind kind) {
  return kind == FaultKind::kWipe || kind == FaultKind::kRemove || kind == FaultKind::kDrain ||
         RotsDisk(kind);
}

bool RotsDisk(FaultKind kind) {
  return kind == FaultKind::kBitRot || kind == FaultKind::kMisdirectedWrite ||
         kind == FaultKind::kLoseLog;
}

bool KeepsBudget(const Plan& plan) {
  for (const FaultEvent& point : plan.faults) {
    if (!TakesMachineDown(point.kind)) continue;
    std::vector<bool> down(plan.machines(), false);
    for (const FaultEvent& other : plan.faults) {
      if (!TakesMachineDown(other.kind)) continue;
      if (other.at <= point.at && point.at < other.at + other.length + kRecovery) {
        for (const std::uint32_t r : other.replicas) down[r] = true;
      }
    }
    if (std::ranges::count(down, true) > (plan.replicas - 1) / 2) return false;
  }
  return true;
}

void DrawMachines(Random& random, Plan& plan, const PlanLimits&) {
  plan.core.clear();
  for (std::uint32_t i = 0; i < plan.replicas; ++i) plan.core.push_back(i);
  plan.liveness = 180s;
  plan.cart = false;  // what one replica alone acknowledged is lost with it
  plan.ledgers = static_cast<std::uint32_t>(random.Between(1, 3));
  plan.redis_clients = static_cast<std::uint32_t>(random.Between(1, 3));
  plan.redis_ops = static_cast<std::uint32_t>(random.Between(20, 80));
  std::vector<FaultKind> kinds;
  for (const FaultKind kind :
       {FaultKind::kWipe, FaultKind::kRemove, FaultKind::kDrain, FaultKind::kBitRot,
        FaultKind::kMisdirectedWrite, FaultKind::kLoseLog}) {
    if (random.Chance(0.5)) kinds.push_back(kind);
  }
  if (random.Chance(0.4)) DrawVersions(random, plan);
  std::vector<std::uint32_t> founders(plan.replicas);
  for (std::uint32_t i = 0; i < plan.replicas; ++i) founders[i] = i;
  plan.spares = kinds.empty() ? 0 : static_cast<std::uint32_t>(random.Between(1, 2));
  for (std::uint32_t n = 0; n < plan.spares; ++n) {
    std::swap(founders[n], founders[n + random.Below(plan.replicas - n)]);
    FaultEvent loss =
        DrawLoss(random, kinds[random.Below(kinds.size())], founders[n], plan.safety, n);
    const Duration moves_from = loss.at + loss.length;
    AddLoss(plan, std::move(loss));
    DrawDeaths(random, plan, moves_from);
  }
}

std::string ProblemOfMachines(const Plan& plan) {
  if (plan.spares > 4) return "spares is over 4";
  if (plan.ledgers > 8) return "ledgers is over 8";
  if (!plan.write_units.empty() && plan.write_units.size() != plan.machines()) {
    return "write_units names not all machines";
  }
  for (const std::uint32_t unit : plan.write_units) {
    if (!std::has_single_bit(unit) || unit < 512 || unit > 4096) return "a write unit is not sane";
  }
  for (const std::uint32_t r : plan.older) {
    if (r >= plan.replicas) return "older names no replica";
  }
  if (plan.spares > 0 && (plan.core.size() != plan.replicas || plan.cart)) {
    return "with spares the core must be all replicas, and there is no cart";
  }
  std::vector<std::uint32_t> lost;
  for (const FaultEvent& fault : plan.faults) {
    if (!MayLoseMachine(fault.kind)) continue;
    if (fault.replicas.size() != 1 || fault.replicas[0] >= plan.replicas) {
      return fmt::format("{} is of one replica", NameOf(fault.kind));
    }
    if (std::ranges::count(lost, fault.replicas[0]) > 0) return "a replica is lost twice";
    lost.push_back(fault.replicas[0]);
    if (RotsDisk(fault.kind) && fault.at + fault.length > plan.safety) {
      return "a disk rots beyond the safety phase";
    }
  }
  if (lost.size() > plan.spares) return "more replicas are lost than there are spares";
  if (RotsBesides(plan)) return "a disk that rots has another trouble at once";
  return "";
}

}  // namespace coterie::sim

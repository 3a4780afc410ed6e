#include "mesh/splits.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <cmath>
#include <utility>
#include "base/contains.h"
#include "mesh/rules.h"

namespace coterie::mesh {
namespace {

struct SplitWalk {
  static constexpr int kStepsMax = 256;

  bool Permits(const Target& target) const {
    if (caller == nullptr) return true;
    std::vector<std::string> whole = path;
    if (target.service != whole.back()) whole.push_back(target.service);
    return MayFollow(registry, *caller, whole);
  }

  /// Divides the shares of the destinations that cannot be called among those that can.
  void FailOver() {
    double healthy = 0;
    double failed = 0;
    Split kept;
    for (const auto& [target, weight] : resolved) {
      const bool refused = target.tag == kRefusedTag;
      const bool callable = !refused && registry.IsCallable(target);
      if (refused || callable) kept[target] = weight;
      if (!refused) (callable ? healthy : failed) += weight;
    }
    if (healthy == 0) return;
    for (auto& [target, weight] : kept) {
      if (target.tag != kRefusedTag) weight += std::lround(failed * weight / healthy);
    }
    resolved = std::move(kept);
  }

  Status Visit(const Split& split, double share) {
    const Split outer = std::exchange(resolved, {});
    COT_TRY(VisitTargets(split, share));
    if (caller != nullptr && registry.PolicyOf(path.back())->failover) FailOver();
    for (const auto& [target, weight] : outer) resolved[target] += weight;
    return Ok();
  }

  Status VisitTargets(const Split& split, double share) {
    double total = 0;
    for (const auto& [target, weight] : split) total += weight;
    for (const auto& [target, weight] : split) {
      if (++steps > kStepsMax)
        return Fail(
            ErrorCode::kInvalidArgument,
            fmt::format("A split of '{}' leads to over {} destinations.", path.front(), kStepsMax));
      const double part = share * weight / total;
      if (!target.tag.empty() || target.service == path.back()) {
        resolved[Permits(target) ? target : Target{target.service, kRefusedTag}] +=
            std::max(1L, std::lround(part));
        continue;
      }
      if (RangeContains(path, target.service))
        return Fail(ErrorCode::kInvalidArgument,
                    fmt::format("The splits form a cycle: {} -> {}.", fmt::join(path, " -> "),
                                target.service));
      path.push_back(target.service);
      COT_TRY(Visit(registry.PolicyOf(target.service)->routes.back().handling.split, part));
      path.pop_back();
    }
    return Ok();
  }

  const Registry& registry;
  std::vector<std::string> path;
  const std::string* caller = nullptr;
  Split resolved{};
  int steps = 0;
};

}  // namespace

Result<Split> ResolveSplit(const Registry& registry, const std::string& service,
                           const Split& split) {
  SplitWalk walk{registry, {service}};
  COT_TRY(walk.Visit(split, kSplitTotal));
  return std::move(walk.resolved);
}

Split ResolveSplitFor(const Registry& registry, const std::string& caller,
                      const std::string& service, const Split& split) {
  SplitWalk walk{registry, {service}, &caller};
  if (walk.Visit(split, kSplitTotal)) return std::move(walk.resolved);
  return Split{{Target{service, kRefusedTag}, kSplitTotal}};
}

bool MayMirror(const Registry& registry, const std::string& caller, const std::string& service,
               const Target& mirror) {
  return SplitWalk{registry, {service}, &caller}.Permits(mirror);
}

Status CheckReferences(const Registry& registry, const std::string& service) {
  const auto policy = registry.PolicyOf(service);
  for (const std::string& named : NamedServices(*policy)) {
    if (!registry.HasService(named))
      return Fail(
          ErrorCode::kInvalidArgument,
          fmt::format("Service '{}' is unknown: register an instance or apply its policy first.",
                      named));
    if (Denies(*registry.PolicyOf(named), service))
      return Fail(
          ErrorCode::kInvalidArgument,
          fmt::format("Service '{0}' denies '{1}', so '{1}' cannot route to it.", named, service));
  }
  // Other services may delegate to this one.
  for (const RecordPtr& record : registry.Scan(kPolicies)) {
    const auto other = registry.PolicyOf(record->policy().service());
    for (const Policy::Route& route : other->routes)
      COT_TRY(ResolveSplit(registry, other->service, route.handling.split));
  }
  return Ok();
}

}  // namespace coterie::mesh

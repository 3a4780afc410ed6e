#include "mesh/splits.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <cmath>
#include <utility>
#include "base/contains.h"

namespace coterie::mesh {
namespace {

struct SplitWalk {
  static constexpr int kStepsMax = 256;

  Status Visit(const Split& split, double share) {
    double total = 0;
    for (const auto& [target, weight] : split) total += weight;
    for (const auto& [target, weight] : split) {
      if (++steps > kStepsMax)
        return Fail(
            ErrorCode::kInvalidArgument,
            fmt::format("A split of '{}' leads to over {} destinations.", path.front(), kStepsMax));
      const double part = share * weight / total;
      if (!target.tag.empty() || target.service == path.back()) {
        resolved[target] += std::max(1L, std::lround(part));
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

Status CheckReferences(const Registry& registry, const std::string& service) {
  const auto policy = registry.PolicyOf(service);
  for (const Policy::Route& route : policy->routes) {
    Split named = route.handling.split;
    if (route.handling.mirror) named[*route.handling.mirror] = 1;
    for (const auto& [target, weight] : named) {
      if (target.service == service || registry.HasService(target.service)) continue;
      return Fail(
          ErrorCode::kInvalidArgument,
          fmt::format("Service '{}' is unknown: register an instance or apply its policy first.",
                      target.service));
    }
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

#include "sql/plan/startup_cost.h"

#include <algorithm>
#include <vector>

#include "sql/plan/nodes.h"
#include "sql/plan/write.h"

namespace coterie::sql {
namespace {

bool ReadsAllFirst(const Plan& plan) {
  if (const auto* const sort = dynamic_cast<const Sort*>(&plan)) return sort->presorted == 0;
  if (const auto* const group = dynamic_cast<const Group*>(&plan))
    return !group->sorted || group->keys.empty();
  return dynamic_cast<const Modify*>(&plan) != nullptr;
}

}  // namespace

double StartupCost(const Plan& plan) {
  double cost = 0;
  for (const Plan* step = &plan; step != nullptr;) {
    if (ReadsAllFirst(*step)) {
      cost += step->estimated_cost;
      break;
    }
    if (const auto* const join = dynamic_cast<const HashJoin*>(step))
      cost += join->right->estimated_cost;
    const std::vector<const Plan*> inputs = step->Inner();
    step = inputs.empty() ? nullptr : inputs.front();
  }
  return std::min(cost, plan.estimated_cost);
}

}  // namespace coterie::sql

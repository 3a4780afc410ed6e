#include "sql/plan/point_read.h"

#include <algorithm>

namespace coterie::sql {

namespace {

bool IsConstantOrParameter(const ExprPtr& e) {
  return e != nullptr && (e->kind == Expr::Kind::kConstant || e->kind == Expr::Kind::kParameter);
}

bool ReadsOnlyByPrimaryKey(const TableScan& scan) {
  const auto is_equality = [](const KeyTest& test) {
    return test.kind == KeyTest::Kind::kCompare && test.comparison == Comparison::kEqual;
  };
  return scan.index != nullptr && scan.index->primary() && scan.unique && !scan.covered &&
         !scan.inverted && scan.key_place < 0 && scan.condition.empty() &&
         scan.entry_condition.empty() && scan.bounds.boxes.size() == 1 &&
         std::ranges::all_of(scan.bounds.boxes[0], is_equality) &&
         std::ranges::all_of(scan.bounds.values, IsConstantOrParameter);
}

}  // namespace

std::optional<PointRead> AsPointRead(const Plan& plan) {
  const auto* const level = dynamic_cast<const Level*>(&plan);
  if (level == nullptr) return std::nullopt;
  PointRead out{.width = level->width};
  for (const Plan* step = level->inner.get(); out.scan == nullptr;) {
    if (const auto* const project = dynamic_cast<const Project*>(step)) {
      if (out.targets != nullptr) return std::nullopt;
      out.targets = &project->targets;
      step = project->inner.get();
    } else if (const auto* const limit = dynamic_cast<const Limit*>(step)) {
      if (out.limit != nullptr || limit->offset != nullptr || !IsConstantOrParameter(limit->count))
        return std::nullopt;
      out.limit = limit->count.get();
      step = limit->inner.get();
    } else {
      out.scan = dynamic_cast<const TableScan*>(step);
      if (out.scan == nullptr) return std::nullopt;
    }
  }
  if (out.targets == nullptr || !ReadsOnlyByPrimaryKey(*out.scan)) return std::nullopt;
  const auto is_plain = [&out](const ExprPtr& e) {
    if (e->kind != Expr::Kind::kSlot) return IsConstantOrParameter(e);
    return e->place.depth == 0 && std::ranges::count(out.scan->places, e->place.slot) > 0;
  };
  if (!std::ranges::all_of(*out.targets, is_plain)) return std::nullopt;
  return out;
}

}  // namespace coterie::sql

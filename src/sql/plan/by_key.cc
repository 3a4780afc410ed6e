#include "sql/plan/by_key.h"

#include <algorithm>

namespace coterie::sql {

namespace {

bool IsAsked(const ExprPtr& e) {
  return e != nullptr && (!IsFixed(*e) || HasSubquery(*e) || HasRoutineCall(*e));
}

bool IsByKey(const TableScan& scan) {
  return scan.unique && std::ranges::none_of(scan.bounds.values, IsAsked);
}

bool HasOneKey(const Bounds& bounds) {
  const auto is_list = [](const KeyTest& test) { return test.kind == KeyTest::Kind::kAny; };
  return bounds.boxes.size() == 1 && std::ranges::none_of(bounds.boxes[0], is_list);
}

bool ReachesOtherRows(const ExprPtr& e) {
  return e != nullptr && (HasSubquery(*e) || HasRoutineCall(*e));
}

bool AnyReachesOtherRows(const std::vector<ExprPtr>& all) {
  return std::ranges::any_of(all, ReachesOtherRows);
}

/// Nothing refers to its rows or observes them, nor do they refer to others.
bool StandsAlone(const WriteCommand& command) {
  const TableRules& rules = *command.rules;
  return !ObservesRows(command) && rules.children.empty() &&
         rules.table->stored.foreign_keys().empty();
}

bool ChangesOneTable(const Modify& modify) {
  const auto* const found = dynamic_cast<const LockRows*>(modify.inner.get());
  return found != nullptr && !AnyReachesOtherRows(found->condition) && BeginsByKey(*found) &&
         StandsAlone(modify) && !AnyReachesOtherRows(modify.returning) &&
         std::ranges::none_of(modify.assignments,
                              [](const Assignment& one) { return ReachesOtherRows(one.value); });
}

bool ChangesOneTable(const Insert& insert) {
  const auto* const level = dynamic_cast<const Level*>(insert.source.get());
  const auto* const values =
      level == nullptr ? nullptr : dynamic_cast<const Values*>(level->inner.get());
  return values != nullptr && StandsAlone(insert) && insert.conflict == Insert::Conflict::kError &&
         !AnyReachesOtherRows(insert.returning) && !AnyReachesOtherRows(insert.defaults) &&
         std::ranges::none_of(values->rows, AnyReachesOtherRows);
}

}  // namespace

bool BeginsByKey(const Plan& plan) {
  if (const auto* const scan = dynamic_cast<const TableScan*>(&plan)) return IsByKey(*scan);
  if (const auto* const level = dynamic_cast<const Level*>(&plan)) {
    return BeginsByKey(*level->inner);
  }
  if (const auto* const project = dynamic_cast<const Project*>(&plan)) {
    return BeginsByKey(*project->inner);
  }
  if (const auto* const lock = dynamic_cast<const LockRows*>(&plan)) {
    return BeginsByKey(*lock->inner);
  }
  const auto* const modify = dynamic_cast<const Modify*>(&plan);
  return modify != nullptr && !ObservesRows(*modify) && BeginsByKey(*modify->inner);
}

bool ReadsOneKey(const Plan& plan) {
  const auto* const scan = dynamic_cast<const TableScan*>(&plan);
  return scan != nullptr && IsByKey(*scan) && HasOneKey(scan->bounds) &&
         (!scan->is_secondary() || scan->covered);
}

bool ChangesOneTable(const Plan& plan) {
  const auto* const level = dynamic_cast<const Level*>(&plan);
  if (level == nullptr) return false;
  if (const auto* const modify = dynamic_cast<const Modify*>(level->inner.get())) {
    return ChangesOneTable(*modify);
  }
  const auto* const insert = dynamic_cast<const Insert*>(level->inner.get());
  return insert != nullptr && ChangesOneTable(*insert);
}

const TableScan* FoundByKey(const LockRows& plan) {
  const auto* const found = dynamic_cast<const TableScan*>(plan.inner.get());
  const bool alone = found != nullptr && IsByKey(*found) && HasOneKey(found->bounds) &&
                     !found->by_tid && found->index->primary() && found->condition.empty();
  if (!alone || plan.targets.size() != 1) return nullptr;
  const RowLockTarget& target = plan.targets.front();
  const bool waits =
      target.mode >= txn::LockMode::kNoKeyUpdate && target.if_locked == txn::IfLocked::kWait;
  return waits ? found : nullptr;
}

}  // namespace coterie::sql

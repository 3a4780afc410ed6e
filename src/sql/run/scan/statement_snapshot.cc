#include "sql/run/scan/statement_snapshot.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "sql/catalog/layout.h"
#include "sql/catalog/tablespaces.h"
#include "sql/plan/append.h"
#include "sql/run/execution.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

namespace {

/// The storages of the members that are left after pruning by constants and parameters. nullopt:
/// there is no pruning, or it needs other values.
std::optional<std::vector<std::uint32_t>> StoragesAfterPruning(const Append& tree,
                                                               const Execution& x) {
  if (tree.steps.empty()) return std::nullopt;
  std::vector<std::uint32_t> storages;
  for (std::vector<int> steps = {0}; !steps.empty();) {
    const PruningStep& step = tree.steps[static_cast<std::size_t>(steps.back())];
    steps.pop_back();
    Row values;
    for (const ExprPtr& e : step.keys.bounds.values) {
      const bool is_constant = e->kind == Expr::Kind::kConstant;
      if (!is_constant && e->kind != Expr::Kind::kParameter) return std::nullopt;
      values.push_back(is_constant ? e->value
                                   : x.parameters[static_cast<std::size_t>(e->place.slot)]);
    }
    for (const int partition : step.PartitionsFor(values, x.call.style.time_zone)) {
      const PruningStep::Child& child = step.children[static_cast<std::size_t>(partition)];
      if (child.step >= 0) steps.push_back(child.step);
      if (child.member < 0) continue;
      storages.push_back(
          tree.members[static_cast<std::size_t>(child.member)].table->stored.storage());
    }
  }
  return storages;
}

std::vector<std::uint32_t> StoragesToRead(const PlanReads& reads, const Execution& x) {
  std::vector<std::uint32_t> storages = reads.storages;
  for (const Append* const tree : reads.trees) {
    if (const auto left = StoragesAfterPruning(*tree, x)) {
      storages.insert(storages.end(), left->begin(), left->end());
      continue;
    }
    for (const Append::Member& one : tree->members) storages.push_back(one.table->stored.storage());
  }
  return storages;
}

}  // namespace

std::string PlacedKeyOf(const PlanReads& reads, const Execution& x) {
  if (reads.anything) return {};
  const std::vector<std::uint32_t> storages = StoragesToRead(reads, x);
  if (storages.empty()) return {};
  const auto [first, last] = std::ranges::minmax(storages);
  const bool shared =
      first >= kFirstTablespaceStorage && first / kTablespaceStorages == last / kTablespaceStorages;
  return shared ? StorageKey(first) : std::string();
}

runtime::Task<SqlStatus> FixStatementSnapshot(const PlanReads* reads, Execution* x) {
  if (reads->empty()) co_return SqlStatus();
  if (reads->by_one_key && (reads->trees.empty() || StoragesToRead(*reads, *x).size() <= 1)) {
    x->snapshot.NoteSingleRead();
    co_return SqlStatus();
  }
  node::SnapshotOptions options{.near = PlacedKeyOf(*reads, *x)};
  co_return co_await x->work.FixSnapshot(&x->snapshot, std::move(options));
}

}  // namespace coterie::sql

#include "cql/entry_repair.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/feature.h"
#include "cql/engine.h"
#include "cql/index.h"
#include "keyspace/staging.h"

namespace coterie::cql {
namespace {

/// A retry reads the keyspace from its beginning, so the pause grows.
constexpr Duration kEntryRepairPauseMin = 2s;
constexpr Duration kEntryRepairPauseMax = 600s;

bool IsFirstCqlNode(const placement::ClusterMap& map, NodeId self) {
  for (const auto& [id, node] : map.nodes) {
    if (!node.dead && node.addresses.contains("cql")) return id == self;
  }
  return false;
}

/// Those that this node has to repair.
std::vector<KeyspacePtr> UncheckedKeyspaces(Engine& engine) {
  std::vector<KeyspacePtr> unchecked;
  const placement::ClusterMapPtr map = engine.control().map();
  if (!HasFeature(map->active_version, Feature::kCqlCheckedEntries) ||
      !IsFirstCqlNode(*map, engine.tables().directory().self())) {
    return unchecked;
  }
  const auto catalog = engine.catalog();
  for (const auto& [name, one] : catalog->keyspaces()) {
    if (!one->is_system && !one->entries_checked && one->HasEntries() &&
        !keyspace::IsStaged(one->stored_name)) {
      unchecked.push_back(one);
    }
  }
  return unchecked;
}

runtime::Task<Status> RepairKeyspaceEntries(Engine* engine, KeyspacePtr scanned) {
  node::Control& control = engine->control();
  for (const auto& entry : scanned->tables) {
    // A restore compares its tables with the backup, and further entries would fail that.
    if (control.IsBeingRestored(scanned->stored_name)) co_return Fail(ErrorCode::kBeingRestored);
    Table unbuilt = entry.second;
    if (unbuilt.indexes.empty() && unbuilt.views.empty()) continue;
    for (Index& index : unbuilt.indexes) index.built = false;
    for (View& view : unbuilt.views) view.built = false;
    COT_CO_TRY(co_await BuildEntries(engine, scanned, &unbuilt));
  }
  // Indexes and views that were created or restored meanwhile have all their entries. If the
  // keyspace was replaced, the change fails, since it names the old one's shard.
  const KeyspacePtr current = engine->catalog()->Find(scanned->name);
  if (current == nullptr) co_return Ok();
  Keyspace checked = *current;
  checked.entries_checked = true;
  COT_CO_TRY(co_await control.ChangeSchema(scanned->stored_name, scanned->first_shard,
                                           EncodeSchema(checked), "", engine->Deadline()));
  engine->world().log().Info("cql", "{}: its indexes and views have all rows", scanned->name);
  co_return Ok();
}

}  // namespace

runtime::Task<void> RepairEntries(Engine* engine) {
  for (Duration pause = kEntryRepairPauseMin;;) {
    if (UncheckedKeyspaces(*engine).empty()) {
      pause = kEntryRepairPauseMin;
      co_await engine->control().changed().Wait();
      continue;
    }
    // Also before the first attempt, since the replicas of a node that has just started are closed.
    co_await runtime::Sleep(engine->world().executor(), pause);
    const std::vector<KeyspacePtr> unchecked = UncheckedKeyspaces(*engine);
    for (const KeyspacePtr& one : unchecked) {
      const Status repaired = co_await RepairKeyspaceEntries(engine, one);
      if (repaired || repaired.error().code == ErrorCode::kBeingRestored) continue;
      pause = std::min(2 * pause, kEntryRepairPauseMax);
      engine->world().log().Info("cql", "{}: the check of its indexes and views is retried: {}",
                                 one->name, InfoOf(repaired.error().code).cause);
    }
  }
}

}  // namespace coterie::cql

#include "service/migration/migrations.h"

#include <fmt/format.h>

#include <chrono>
#include <utility>

#include "keyspace/staging.h"

namespace coterie::node {
namespace {

/// No event tells the first reactor of an election. The check reads only this node's memory.
constexpr Duration kMigrationLeaderCheck = 1s;
/// After a pass that has left objects, so that the condition ends once the user has repaired them.
constexpr Duration kMigrationRepeat = std::chrono::minutes(5);
/// The same if a client asks for it.
constexpr Duration kRequestedMigrationRepeat = 5s;

}  // namespace

Migrations::Migrations(runtime::World& world, ShardClient& shards, std::vector<Migration> table)
    : world_(world), shards_(shards), table_(std::move(table)) {}

void Migrations::Start() {
  started_ = true;
  scope_.Spawn(FollowLeaders());
}

void Migrations::Restart() {
  ++restarts_;
  Reconcile();
}

std::vector<MigrationProgress> Migrations::Pending() {
  Reconcile();
  std::vector<MigrationProgress> pending;
  for (const auto& [keyspace, pass] : passes_) {
    if (pass->current == pass->migrations.size()) continue;
    pending.push_back({.keyspace = keyspace,
                       .migration = pass->migrations[pass->current]->name,
                       .converted = pass->converted});
  }
  return pending;
}

runtime::Task<void> Migrations::FollowLeaders() {
  for (;;) {
    Reconcile();
    co_await runtime::Sleep(world_.executor(), kMigrationLeaderCheck);
  }
}

bool Migrations::RunsHere(const placement::Keyspace& keyspace) const {
  const Directory& directory = shards_.directory();
  const ShardId first = keyspace.shards.front().id;
  // With a replica here, the method does not matter.
  const bool leads =
      shards_.HasReplica(first) && shards_.LeaderOf(first, Method::kRange).node == directory.self();
  return (leads || requested_.contains(keyspace.promise.name)) &&
         !keyspace::IsStaged(keyspace.promise.name) &&
         !directory.control().IsBeingRestored(keyspace.promise.name);
}

bool Migrations::IsDueAgain(const Pass& pass) const {
  if (pass.current < pass.migrations.size()) return false;
  const bool is_requested = requested_.contains(pass.keyspace);
  if (pass.unconverted == 0) return is_requested;
  return world_.Now() - pass.ended_at >=
         (is_requested ? kRequestedMigrationRepeat : kMigrationRepeat);
}

void Migrations::End(Pass* pass) {
  pass->ended_at = world_.Now();
  requested_.erase(pass->keyspace);
  if (pass->converted > 0) {
    world_.log().Info("migration", "{}: converted {} objects of an earlier release", pass->keyspace,
                      pass->converted);
  }
  if (pass->unconverted == 0) {
    world_.Clear(ConditionKind::kOutdatedObjects, pass->keyspace);
  } else {
    world_.Raise(ConditionKind::kOutdatedObjects, pass->keyspace,
                 fmt::format("{} objects need attention", pass->unconverted));
  }
}

void Migrations::Reconcile() {
  if (!started_) return;
  const placement::ClusterMapPtr map = shards_.directory().map();
  const auto before = std::exchange(passes_, {});
  for (const auto& [name, keyspace] : map->keyspaces) {
    std::vector<const Migration*> migrations;
    for (const Migration& migration : table_) {
      if (migration.applies_to(keyspace)) migrations.push_back(&migration);
    }
    if (migrations.empty() || !RunsHere(keyspace)) continue;
    const ShardId first = keyspace.shards.front().id;
    const Trigger trigger{
        .first_shard = first,
        .term = shards_.HasReplica(first) ? shards_.LeaderOf(first, Method::kRange).term : Term(),
        .active_version = map->active_version,
        .restarts = restarts_};
    if (const auto old = before.find(name);
        old != before.end() && old->second->trigger == trigger && !IsDueAgain(*old->second)) {
      passes_.insert(*old);
      continue;
    }
    const auto pass = std::make_shared<Pass>(
        Pass{.keyspace = name, .trigger = trigger, .migrations = std::move(migrations)});
    passes_.emplace(name, pass);
    runtime::JobSpec spec{.kind = runtime::JobKind::kBackfill,
                          .subject = fmt::format("migration of {}", name)};
    scope_.Spawn(runtime::RunJob(&world_, std::move(spec), [this, pass] { return Step(pass); }));
  }
  for (const auto& [name, pass] : before) {
    if (!passes_.contains(name)) world_.Clear(ConditionKind::kOutdatedObjects, name);
  }
}

runtime::Task<Result<runtime::JobStep>> Migrations::Step(std::shared_ptr<Pass> pass) {
  const auto latest = passes_.find(pass->keyspace);
  if (latest == passes_.end() || latest->second != pass || pass->current == pass->migrations.size())
    co_return runtime::JobStep::Finished();
  const Migration& migration = *pass->migrations[pass->current];
  COT_CO_ASSIGN(MigrationStep step, co_await migration.step(pass->keyspace, pass->from));
  pass->converted += step.converted;
  pass->unconverted += step.unconverted;
  pass->from = std::move(step.next);
  ++pass->steps;
  if (pass->from.empty()) ++pass->current;
  if (pass->current == pass->migrations.size()) End(pass.get());
  // `from` is a key, which a position must not show.
  co_return runtime::JobStep::Continue(
      {.done = step.converted,
       .position = fmt::format("{}, step {}", migration.name, pass->steps)});
}

}  // namespace coterie::node

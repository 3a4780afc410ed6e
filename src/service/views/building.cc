#include "service/views/building.h"

#include <fmt/chrono.h>

#include <algorithm>
#include <ctime>
#include <optional>
#include <utility>

#include "keyspace/placement_rules.h"
#include "node/control/apply_alter.h"
#include "node/control/needed_keyspace.h"
#include "service/relay/relay_client.h"
#include "service/views/rows.h"

namespace coterie::node {

using runtime::Task;

namespace {

/// A keyspace that has this setting is a view.
constexpr std::string_view kViewSetting = "view";

bool IsView(const Policy& policy, const std::string& keyspace) {
  return policy.settings.contains({keyspace, std::string(kViewSetting)});
}

Task<Status> PutDefinition(RangeTransaction* transaction, const view::Definition* definition,
                           ShardId shard) {
  const std::string text = definition->SerializeAsString();
  COT_CO_ASSIGN(const auto before, co_await transaction->Get(view_rows::Definition()));
  if (before && *before != text) co_return Fail(ErrorCode::kKeyspaceExists, definition->name());
  if (before) co_return Ok();
  COT_CO_ASSIGN(const auto others, co_await transaction->Scan("", "", 1));
  if (!others.empty())
    co_return Fail(ErrorCode::kKeyspaceExists, BuildingNameOf(definition->name()));
  view::Progress begin;
  begin.set_shard(shard.value);
  ViewState view{.definition = *definition};
  view.progress.assign(static_cast<std::size_t>(definition->from_size()), begin);
  COT_CO_TRY(WriteProgress(*transaction, view));
  co_return transaction->Put(view_rows::Definition(), text);
}

/// From then on nobody changes it who does not read how far it was meanwhile.
Task<Status> NoteSuccessor(RangeTransaction* transaction, ShardId successor, ViewState* out) {
  COT_CO_TRY(co_await ReadView(transaction, out));
  for (view::Progress& one : out->progress) one.set_successor(successor.value);
  co_return WriteProgress(*transaction, *out);
}

/// A new outbox begins with the rows that exist, not where the one that it replaces has stopped.
/// Returns the warning about that; "": it is no outbox.
std::string OutboxGapWarning(const ViewState& replaced) {
  if (replaced.definition.mode() != view::Definition::OUTBOX) return "";
  const std::uint64_t at_ms = replaced.progress.empty() ? 0 : replaced.progress.front().at();
  const std::string since =
      replaced.definition.rows() == view::Definition::TABLE && at_ms != 0
          ? fmt::format("{:%F %T} UTC", fmt::gmtime(static_cast<std::time_t>(at_ms / 1000)))
          : "its last position";
  return fmt::format(
      "the outbox was rebuilt, and may have missed rows that were inserted after {} and deleted "
      "before the rebuild",
      since);
}

/// Whoever had read the one before, and still writes to its name, finds that written since.
Task<Status> WriteAnew(RangeTransaction* transaction, std::string warning) {
  ViewState view;
  COT_CO_TRY(co_await ReadView(transaction, &view));
  for (view::Progress& one : view.progress) {
    if (one.failed() == 0) one.set_failure(warning);
  }
  co_return WriteProgress(*transaction, view);
}

/// A shard id of another cluster may be in use here, so a restored position could pass for valid.
Task<Status> ClearProgress(RangeTransaction* transaction, ShardId shard) {
  ViewState view;
  COT_CO_TRY(co_await ReadView(transaction, &view));
  for (view::Progress& one : view.progress) {
    one.Clear();
    one.set_shard(shard.value);
    one.set_clearing(true);  // no worker may add to these rows
  }
  co_return WriteProgress(*transaction, view);
}

/// A view copies the data of its sources, so it is confined to the data centers that all of them
/// allow. Error kPromiseContradiction: there is none.
Result<std::vector<std::string>> ConfinementOfSources(const placement::ClusterMap& map,
                                                      const view::Definition& definition) {
  std::vector<std::string> allowed;
  for (const std::string& name : definition.from()) {
    const placement::Keyspace* const source = map.Find(name);
    if (source == nullptr || source->promise.placement.confined_to.empty()) continue;
    const keyspace::Placement& placement = source->promise.placement;
    if (allowed.empty()) allowed = placement.confined_to;
    std::erase_if(allowed,
                  [&](const std::string& one) { return !keyspace::MayStore(placement, one); });
    if (allowed.empty()) {
      return Fail(ErrorCode::kPromiseContradiction,
                  "The view's keyspaces are confined to different data centers.");
    }
  }
  return allowed;
}

/// The definition of the view `name`, if `keyspace` holds it without being maintained as a view.
Task<Result<std::optional<view::Definition>>> FindRestored(ViewControl host, std::string keyspace,
                                                           std::string name, Instant deadline) {
  if (IsView(*host.operators->policy(), keyspace)) co_return std::nullopt;
  auto found = co_await FindView(host.views, std::move(keyspace), deadline);
  if (!found && found.error().code != ErrorCode::kNoView) co_return std::unexpected(found.error());
  if (!found || found->definition.name() != name) co_return std::nullopt;
  co_return std::move(found->definition);
}

/// The keyspace that it is of: another one may have had the same name before, and its own count.
std::string_view SourceOf(const view::Progress& progress) {
  return std::string_view(progress.position()).substr(0, progress.position().find('-'));
}

/// An outbox's keyspace has the records that its relay has yet to deliver.
Task<Status> AwaitPublished(ViewHost host, std::string keyspace, view::Definition::Mode mode,
                            Instant deadline) {
  if (mode != view::Definition::OUTBOX || host.relay == nullptr) co_return Ok();
  co_return co_await host.relay->AwaitAll(std::move(keyspace), deadline);
}

bool IsAsFarAs(const ViewState& next, const ViewState& before) {
  for (int i = 0; i < next.definition.from_size(); ++i) {
    const auto& from = before.definition.from();
    const auto same = std::ranges::find(from, next.definition.from(i));
    if (same == from.end()) continue;
    const auto there = static_cast<std::size_t>(same - from.begin());
    const view::Progress& now = next.progress[static_cast<std::size_t>(i)];
    const view::Progress& then = before.progress[there];
    if (SourceOf(now) == SourceOf(then) && now.at() < then.at()) return false;
  }
  return true;
}

}  // namespace

std::vector<std::string> ViewKeyspaces(const Policy& policy) {
  std::vector<std::string> names;
  for (const auto& [of, value] : policy.settings) {
    if (of.name == kViewSetting) names.push_back(of.keyspace);
  }
  return names;
}

std::string BuildingNameOf(std::string_view name) { return std::string(name) + "--next"; }

Task<Status> BeginView(ViewControl host, view::Definition definition, Instant deadline) {
  const Directory& directory = *host.views.directory;
  Ranges* const ranges = directory.ranges();
  if (ranges == nullptr)
    co_return Fail(ErrorCode::kUnimplemented, "this node has no range service");
  const std::string building = BuildingNameOf(definition.name());
  // Redis clients read views, so it takes the lowest free number.
  keyspace::Promise promise{.name = building, .partition = keyspace::Partition::kRange};
  COT_CO_ASSIGN(promise.placement.confined_to, ConfinementOfSources(*directory.map(), definition));
  COT_CO_TRY(co_await MakeNeededKeyspace(&host.views.world->executor(), host.control,
                                         std::move(promise), deadline,
                                         /*redis_database=*/0));
  const placement::ClusterMapPtr map = directory.map();
  const placement::Keyspace* const made = map->Find(building);
  if (made == nullptr) co_return Fail(ErrorCode::kNoKeyspace, building);
  const auto body = [&definition, shard = made->shards.front().id](RangeTransaction& transaction) {
    return PutDefinition(&transaction, &definition, shard);
  };
  COT_CO_TRY(co_await ranges->Run(building, body, deadline));
  Status noted =
      co_await host.operators->Set({building, std::string(kViewSetting)}, "yes", deadline);
  co_return noted;
}

Task<Result<view::Definition>> PrepareRebuild(ViewControl host, std::string name,
                                              Instant deadline) {
  const placement::ClusterMapPtr map = host.views.directory->map();
  const placement::Keyspace* const keyspace = map->Find(name);
  COT_CO_ASSIGN(const auto restored, co_await FindRestored(host, name, name, deadline));
  if (restored && keyspace != nullptr) {
    const auto clear = [shard = keyspace->shards.front().id](RangeTransaction& transaction) {
      return ClearProgress(&transaction, shard);
    };
    COT_CO_TRY(co_await host.views.directory->ranges()->Run(name, clear, deadline));
  }
  const std::string building = BuildingNameOf(name);
  COT_CO_ASSIGN(auto half_built, co_await FindRestored(host, building, name, deadline));
  if (half_built) {
    COT_CO_TRY(co_await host.control->DropKeyspace(building, deadline));
    co_return std::move(*half_built);
  }
  COT_CO_ASSIGN(ViewState view, co_await FindView(host.views, std::move(name), deadline));
  co_return std::move(view.definition);
}

Task<Status> TakePlace(ViewControl host, std::string building, Instant deadline) {
  const placement::ClusterMapPtr map = host.views.directory->map();
  const placement::Keyspace* const own = map->Find(building);
  if (own == nullptr) co_return Fail(ErrorCode::kNoKeyspace, std::move(building));
  COT_CO_ASSIGN(const ViewState next, co_await FindView(host.views, building, deadline));
  // Another node may have begun it anew.
  const bool built = std::ranges::all_of(next.progress, &view::Progress::built);
  if (!built) co_return Fail(ErrorCode::kViewBehind, std::move(building));
  const std::string& name = next.definition.name();
  const placement::Keyspace* const before = map->Find(name);
  Ranges* const ranges = host.views.directory->ranges();
  std::string warning;
  if (before != nullptr) {
    COT_CO_ASSIGN(const auto restored, co_await FindRestored(host, name, name, deadline));
    if (!restored && !IsView(*host.operators->policy(), name)) {
      co_return Fail(ErrorCode::kKeyspaceExists, name);
    }
    ViewState known;
    const auto note = [&known, shard = own->shards.front().id](RangeTransaction& transaction) {
      return NoteSuccessor(&transaction, shard, &known);
    };
    COT_CO_TRY(co_await ranges->Run(name, note, deadline));
    const bool behind = !restored && !IsAsFarAs(next, known);
    if (behind) co_return Fail(ErrorCode::kViewBehind, std::move(building));
    warning = OutboxGapWarning(known);
    COT_CO_TRY(co_await AwaitPublished(host.views, name, known.definition.mode(), deadline));
  }
  COT_CO_TRY(co_await AwaitPublished(host.views, building, next.definition.mode(), deadline));
  if (!warning.empty()) host.views.world->log().Warn("view", "{}: {}", name, warning);
  const auto write = [&warning](RangeTransaction& transaction) {
    return WriteAnew(&transaction, warning);
  };
  COT_CO_TRY(co_await ranges->Run(building, write, deadline));
  const ShardId replaces = before == nullptr ? ShardId() : before->shards.front().id;
  Status named = co_await host.operators->Set({building, kNameSetting},
                                              RenamingText(name, replaces), deadline);
  co_return named;
}

Task<Status> DropView(ViewControl host, std::string name, Instant deadline) {
  bool found = false;
  for (const std::string& one : {BuildingNameOf(name), name}) {
    if (!IsView(*host.operators->policy(), one)) continue;
    found = true;
    COT_CO_TRY(co_await host.control->DropKeyspace(one, deadline));
  }
  co_return found ? Ok() : Status(Fail(ErrorCode::kNoView, std::move(name)));
}

}  // namespace coterie::node

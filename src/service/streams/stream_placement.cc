#include "service/streams/stream_placement.h"

#include <fmt/format.h>

#include <cstdint>
#include <string_view>
#include <utility>

#include "keyspace/placement_rules.h"
#include "keyspace/streams.h"
#include "node/control/default_replicas.h"
#include "node/control/needed_keyspace.h"
#include "placement/confinement.h"

namespace coterie::node {
namespace {

constexpr const char* kConfineToSetting = "confine.to";
constexpr const char* kLeadersInSetting = "leaders.in";

/// Overwrites the parts of `placement` that the settings name.
Result<keyspace::Placement> WithPlacementSettings(keyspace::Placement placement,
                                                  const streams::Settings& settings) {
  if (const auto found = settings.find(kConfineToSetting); found != settings.end())
    COT_TRY(keyspace::SetConfinedTo(placement, found->second));
  if (const auto found = settings.find(kLeadersInSetting); found != settings.end())
    COT_TRY(keyspace::SetLeadersIn(placement, found->second));
  return placement;
}

Status CheckNewStreamKeyspace(const placement::ClusterMap& map, const keyspace::Promise& promise) {
  COT_TRY(keyspace::CompletePlacement(promise, promise.placement));
  return placement::CheckCapacity(map, promise.placement, DefaultReplicasOf(map));
}

}  // namespace

runtime::Task<Result<std::string>> KeyspaceForStream(runtime::World* world, Control* control,
                                                     streams::Settings settings, Instant deadline) {
  COT_CO_ASSIGN(const keyspace::Placement wanted, WithPlacementSettings({}, settings));
  if (keyspace::IsDefault(wanted)) co_return std::string(keyspace::kStreamKeyspace);
  COT_CO_TRY(co_await control->Newest(deadline));
  // A name is skipped if an operator has changed that keyspace, or has taken the name.
  for (auto number = static_cast<std::uint32_t>(placement::KeyHash(keyspace::ToText(wanted)));;) {
    keyspace::Promise promise{.name = fmt::format("{}-{:08x}", keyspace::kStreamKeyspace, number),
                              .partition = keyspace::Partition::kByStream};
    promise.placement = wanted;
    const placement::ClusterMapPtr map = control->map();
    if (const placement::Keyspace* const found = map->Find(promise.name)) {
      if (keyspace::HoldsStreams(found->promise) && found->promise.placement == wanted)
        co_return promise.name;
      ++number;
      continue;
    }
    if (Status possible = CheckNewStreamKeyspace(*map, promise); !possible)
      co_return Fail(ErrorCode::kInvalidArgument, std::move(possible.error().message));
    COT_CO_TRY(
        co_await MakeNeededKeyspace(&world->executor(), control, std::move(promise), deadline));
  }
}

Status CheckStreamPlacement(const streams::Settings& settings, const streams::Settings& before,
                            const keyspace::Promise& home) {
  streams::Settings changed;
  for (const char* const name : {kConfineToSetting, kLeadersInSetting}) {
    const auto now = settings.find(name);
    const auto old = before.find(name);
    if (now != settings.end() && now->second != (old == before.end() ? "" : old->second))
      changed.insert(*now);
  }
  COT_ASSIGN(const keyspace::Placement stated, WithPlacementSettings(home.placement, changed));
  if (stated == home.placement) return Ok();
  return Fail(
      ErrorCode::kInvalidArgument,
      fmt::format(
          "{} differs from the stream's keyspace '{}' ({}). A stream cannot move "
          "to another keyspace: create a new stream, or alter the keyspace.",
          stated.confined_to == home.placement.confined_to ? kLeadersInSetting : kConfineToSetting,
          home.name,
          keyspace::IsDefault(home.placement) ? "no placement" : keyspace::ToText(home.placement)));
}

}  // namespace coterie::node

#include "service/migration/withdrawn_settings.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/contains.h"
#include "base/feature.h"

namespace coterie::node {
namespace {

/// Of the cluster, or of a keyspace.
constexpr std::string_view kWithdrawnSettingNames[] = {"strict_grants", "redis_flushall"};
constexpr Duration kSettingRemovalTimeout = 10s;

std::optional<SettingName> FindWithdrawnSetting(const Directory& directory,
                                                const OperatorControl& operators) {
  // The previous release obeys them, also after a rollback.
  if (!HasFeature(directory.map()->active_version, Feature::kWithdrawnSettings))
    return std::nullopt;
  const PolicyPtr policy = operators.policy();
  for (const auto& [setting, value] : policy->settings) {
    if (RangeContains(kWithdrawnSettingNames, setting.name)) return setting;
  }
  return std::nullopt;
}

runtime::Task<Result<MigrationStep>> RemoveWithdrawnSetting(runtime::World* world,
                                                            const Directory* directory,
                                                            OperatorControl* operators) {
  const std::optional<SettingName> setting = FindWithdrawnSetting(*directory, *operators);
  if (!setting) co_return MigrationStep();
  COT_CO_TRY(co_await operators->Set(*setting, "", world->Now() + kSettingRemovalTimeout));
  co_return MigrationStep{.converted = 1, .next = setting->name};
}

}  // namespace

Migration WithdrawnSettingsMigration(runtime::World& world, const Directory& directory,
                                     OperatorControl& operators) {
  // The settings are in no keyspace, so the leader of any keyspace removes them.
  const auto is_needed = [&directory, &operators](const placement::Keyspace& /*keyspace*/) {
    return FindWithdrawnSetting(directory, operators).has_value();
  };
  const auto step = [&world, &directory, &operators](const std::string& /*keyspace*/,
                                                     const std::string& /*from*/) {
    return RemoveWithdrawnSetting(&world, &directory, &operators);
  };
  return {.name = "withdrawn settings", .applies_to = is_needed, .step = step};
}

}  // namespace coterie::node

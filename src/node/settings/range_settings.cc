#include "node/settings/range_settings.h"

#include <charconv>

#include "node/settings/setting_text.h"

namespace coterie::node {
namespace {

constexpr Duration kHistoryMin = std::chrono::minutes(1);
constexpr Duration kHistoryMax = std::chrono::hours(24 * 365);

Result<Duration> ParseHistory(std::string_view value) {
  COT_ASSIGN(const Duration history, ParseDuration(value));
  if (history < kHistoryMin || history > kHistoryMax) return NotWithin("1m to 365d");
  return history;
}

std::string_view ToldOf(const Policy& policy, const std::string& keyspace, std::string_view name) {
  const auto told = policy.settings.find({keyspace, std::string(name)});
  return told == policy.settings.end() ? std::string_view() : std::string_view(told->second);
}

}  // namespace

Result<std::string> CheckedRangeSetting(std::string_view name, std::string_view value) {
  std::string why;
  if (name == kHistorySetting) {
    const Result<Duration> history = ParseHistory(value);
    if (history) return DurationText(*history);
    why = history.error().message;
  } else if (name == kStrictSetting) {
    if (const Result<bool> strict = ParseBool(value)) return std::string(*strict ? "yes" : "no");
    why = "it must be yes or no";
  } else {
    return Fail(ErrorCode::kUnknownConfigKey,
                fmt::format("A keyspace that is partitioned by range has no setting '{}'; it has "
                            "history and strict.",
                            name));
  }
  return Fail(ErrorCode::kInvalidConfig, fmt::format("{} = '{}': {}.", name, value, why));
}

RangeSettings RangeSettingsOf(const Policy& policy, const std::string& keyspace) {
  RangeSettings settings;
  const Result<Duration> history = ParseHistory(ToldOf(policy, keyspace, kHistorySetting));
  if (history) {
    settings.history_ms = static_cast<std::uint64_t>(*history / std::chrono::milliseconds(1));
  }
  const std::string_view held = ToldOf(policy, keyspace, kHeldSetting);
  std::from_chars(held.data(), held.data() + held.size(), settings.held_until_ms);
  settings.strict = ToldOf(policy, keyspace, kStrictSetting) == "yes";
  return settings;
}

std::string_view HelpOfRangeSetting(std::string_view name) {
  if (name == kHistorySetting) return "how long old versions stay readable";
  if (name == kStrictSetting) return "strict serializability: order all transactions in real time";
  return "";
}

}  // namespace coterie::node

#include "node/settings/quota.h"

#include <algorithm>
#include <array>

#include "node/settings/setting_text.h"

namespace coterie::node {
namespace {

constexpr std::string_view kBytes = "BYTES";
constexpr std::array kSettings = {
    QuotaSetting{"bytes_max", kBytes, "maximum total size of keys and values", &Quota::bytes},
    QuotaSetting{"keys_max", "COUNT", "maximum number of records", &Quota::keys},
    QuotaSetting{"writes_per_second", "COUNT", "maximum records written per second",
                 &Quota::writes_per_second},
};

Result<std::uint64_t> Parse(const QuotaSetting& setting, std::string_view value) {
  return setting.form == kBytes ? ParseBytes(value) : ParseCount(value);
}

}  // namespace

std::span<const QuotaSetting> QuotaSettings() { return kSettings; }

const QuotaSetting* FindQuotaSetting(std::string_view name) {
  const auto* row = std::ranges::find(kSettings, name, &QuotaSetting::name);
  return row == kSettings.end() ? nullptr : row;
}

std::string QuotaText(const QuotaSetting& setting, std::uint64_t value) {
  return setting.form == kBytes ? BytesText(value) : fmt::to_string(value);
}

Result<std::string> CheckedQuota(std::string_view name, std::string_view value) {
  const QuotaSetting* const setting = FindQuotaSetting(name);
  if (setting == nullptr) {
    return Fail(ErrorCode::kUnknownConfigKey,
                fmt::format("A keyspace has no setting '{}'; it has bytes_max, keys_max and "
                            "writes_per_second.",
                            name));
  }
  const Result<std::uint64_t> parsed = Parse(*setting, value);
  if (parsed && *parsed > 0) return QuotaText(*setting, *parsed);
  return Fail(ErrorCode::kInvalidConfig,
              fmt::format("{} = '{}': {}.", name, value,
                          parsed ? "it must be at least 1" : parsed.error().message));
}

Quota QuotaOf(const Policy& policy, const std::string& keyspace) {
  Quota quota;
  for (const QuotaSetting& setting : kSettings) {
    const auto told = policy.settings.find({keyspace, std::string(setting.name)});
    if (told == policy.settings.end()) continue;
    quota.*setting.field = Parse(setting, told->second).value_or(0);
  }
  return quota;
}

}  // namespace coterie::node

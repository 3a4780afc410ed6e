#include "model/redis/commands/cache_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <limits>
#include <optional>
#include <utility>

#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

// In the order in which Redis's error lists them.
constexpr EvictionPolicy kEvictionPolicies[] = {
    {"volatile-lru", EvictionOrder::kLeastRecentlyUsed, true},
    {"volatile-lfu", EvictionOrder::kLeastFrequentlyUsed, true},
    {"volatile-random", EvictionOrder::kRandom, true},
    {"volatile-ttl", EvictionOrder::kEarliestDeadline, true},
    {"volatile-lrm", EvictionOrder::kLeastRecentlyModified, true},
    {"allkeys-lru", EvictionOrder::kLeastRecentlyUsed, false},
    {"allkeys-lfu", EvictionOrder::kLeastFrequentlyUsed, false},
    {"allkeys-random", EvictionOrder::kRandom, false},
    {"allkeys-lrm", EvictionOrder::kLeastRecentlyModified, false},
    {}};

/// Parses "100", "64mb" or "1G". A value that does not fit becomes the largest one.
std::optional<std::uint64_t> ParseMemoryValue(std::string_view text) {
  constexpr std::pair<std::string_view, std::uint64_t> kUnits[] = {
      {"", 1},          {"b", 1},          {"k", 1000},          {"kb", 1U << 10U},
      {"m", 1'000'000}, {"mb", 1U << 20U}, {"g", 1'000'000'000}, {"gb", 1U << 30U}};
  constexpr std::uint64_t kLargest = std::numeric_limits<std::uint64_t>::max();
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error == std::errc::result_out_of_range) number = kLargest;
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  for (const auto& [unit, bytes] : kUnits) {
    if (IsWord(text, unit)) return number > kLargest / bytes ? kLargest : number * bytes;
  }
  return std::nullopt;
}

std::string SetBounded(std::int64_t& setting, std::string_view value, std::int64_t least,
                       std::int64_t most) {
  const auto number = ParseInteger(value);
  if (!number) return "argument couldn't be parsed into an integer";
  if (*number < least || *number > most) {
    return fmt::format("argument must be between {} and {} inclusive", least, most);
  }
  setting = *number;
  return "";
}

std::string SetPolicy(EvictionPolicy& setting, std::string_view value) {
  std::string names;
  for (const EvictionPolicy& policy : kEvictionPolicies) {
    if (IsWord(value, policy.name)) {
      setting = policy;
      return "";
    }
    names.append(names.empty() ? "" : ", ").append(policy.name);
  }
  return "argument(s) must be one of the following: " + names;
}

}  // namespace

bool IsCacheSetting(std::string_view name) {
  return std::ranges::any_of(kCacheSettingNames,
                             [name](std::string_view known) { return IsWord(name, known); });
}

std::string CacheSettings::Set(std::string_view name, std::string_view value) {
  constexpr std::int64_t kSamplesMax = 64;
  constexpr std::int64_t kIntMax = std::numeric_limits<std::int32_t>::max();
  if (name == "maxmemory-policy") return SetPolicy(policy, value);
  if (name == "maxmemory-samples") return SetBounded(samples, value, 1, kSamplesMax);
  if (name == "lfu-log-factor") return SetBounded(log_factor, value, 0, kIntMax);
  if (name == "lfu-decay-time") return SetBounded(decay_minutes, value, 0, kIntMax);
  const auto bytes = ParseMemoryValue(value);
  if (!bytes) return "argument must be a memory value";
  maxmemory = *bytes;
  return "";
}

std::string CacheSettings::Get(std::string_view name) const {
  if (name == "maxmemory-policy") return std::string(policy.name);
  if (name == "maxmemory-samples") return std::to_string(samples);
  if (name == "lfu-log-factor") return std::to_string(log_factor);
  if (name == "lfu-decay-time") return std::to_string(decay_minutes);
  return std::to_string(maxmemory);
}

}  // namespace coterie::redis::ordered

#include "model/streams/settings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/user_text.h"

namespace coterie::streams {

namespace {

constexpr std::int64_t kBatchBytesMax = 4'000'000;
constexpr std::size_t kSettingBytesMax = 32'767;  // what Kafka's protocol can show
/// Consumers at the end of a compacted partition see every record: younger ones stay.
constexpr std::int64_t kUncompactedMs = 60'000;
/// Settings with this prefix hold what only SQS knows of a queue, such as its tags.
constexpr std::string_view kSqsPrefix = "sqs.";
constexpr std::ptrdiff_t kSqsSettingsMax = 100;
constexpr std::size_t kSqsNameBytesMax = 600;
constexpr std::size_t kSqsValueBytesMax = 20'480;

template <class Number = std::int64_t>
Number NumberOf(std::string_view text, bool* whole) {
  Number number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  *whole = error == std::errc() && end == text.data() + text.size();
  return number;
}

/// Empty if it is not set.
std::string_view SetValueOf(const Settings& settings, std::string_view name) {
  for (const auto& [key, value] : settings) {  // there are few, and `find` would copy the name
    if (key == name) return value;
  }
  return {};
}

std::string_view ValueOf(const Settings& settings, std::string_view name) {
  const std::string_view value = SetValueOf(settings, name);
  return value.empty() ? FindSetting(name)->value : value;
}

/// "partition:broker"
bool IsReplicaName(std::string_view item) {
  return std::ranges::count(item, ':') == 1 && item.find_first_not_of("0123456789:") == item.npos;
}

/// `value` is canonical.
bool IsGood(const SettingInfo& info, std::string_view value) {
  const std::vector<std::string_view> choices = ListItems(info.choices);
  const auto is_choice = [&](std::string_view item) {
    return choices.empty() || std::ranges::find(choices, item) != choices.end();
  };
  bool whole = false;
  switch (info.type) {
    case SettingType::kBoolean:
    case SettingType::kString:
      return is_choice(value);
    case SettingType::kList:
      if (info.name.ends_with(".throttled.replicas"))
        return value == "*" || std::ranges::all_of(ListItems(value), IsReplicaName);
      return std::ranges::all_of(ListItems(value), is_choice);
    case SettingType::kDouble: {
      const auto number = NumberOf<double>(value, &whole);
      return whole && number >= static_cast<double>(info.min) &&
             number <= static_cast<double>(info.max);
    }
    case SettingType::kInt:
    case SettingType::kLong: {
      const std::int64_t number = NumberOf(value, &whole);
      if (info.name == "compression.gzip.level" && number == 0) return false;
      return whole && number >= info.min && number <= info.max;
    }
  }
  return false;
}

std::string ExpectedValues(const SettingInfo& info) {
  if (info.name.ends_with(".throttled.replicas")) return "'*' or a list of partition:broker";
  if (info.name == "compression.gzip.level") return "-1, or 1 to 9";
  if (!info.choices.empty()) {
    return fmt::format("{} of {}", info.type == SettingType::kList ? "a list" : "one",
                       fmt::join(ListItems(info.choices), ", "));
  }
  if (info.type == SettingType::kString) return "a text";
  return fmt::format("a number from {} to {}", info.min, info.max);
}

}  // namespace

std::vector<std::string_view> ListItems(std::string_view list) {
  std::vector<std::string_view> items;
  if (user_text::Trimmed(list).empty()) return items;
  for (;;) {
    const std::size_t comma = list.find(',');
    items.push_back(user_text::Trimmed(list.substr(0, comma)));
    if (comma == std::string_view::npos) return items;
    list.remove_prefix(comma + 1);
  }
}

std::string CanonicalSetting(std::string_view name, std::string_view value) {
  const SettingInfo* const info = FindSetting(name);
  if (info == nullptr || (info->type == SettingType::kString && info->choices.empty()))
    return std::string(value);
  std::string text(user_text::Trimmed(value));
  bool whole = false;
  if (info->type == SettingType::kList) return fmt::format("{}", fmt::join(ListItems(value), ","));
  if (info->type == SettingType::kBoolean) {
    text = user_text::Lowercase(text);
  } else if (info->type == SettingType::kDouble) {
    const auto number = NumberOf<double>(text, &whole);
    if (whole) text = fmt::format("{}", number);
    if (whole && text.find_first_of(".en") == std::string::npos) text += ".0";
  } else if (info->type != SettingType::kString) {
    const std::int64_t number = NumberOf(text, &whole);
    if (whole) text = std::to_string(number);
  }
  return text;
}

Status CheckSettings(const Settings& settings) {
  const auto is_of_sqs = [](const auto& one) {
    return one.first.starts_with(kSqsPrefix) && !one.second.empty();
  };
  if (std::ranges::count_if(settings, is_of_sqs) > kSqsSettingsMax) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("A stream has at most {} sqs.* settings.", kSqsSettingsMax));
  }
  Settings canonical;
  for (const auto& [name, value] : settings) {
    if (name.starts_with(kSqsPrefix)) {
      if (name.size() <= kSqsNameBytesMax && value.size() <= kSqsValueBytesMax) continue;
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("'{:.128}': the name may have {} bytes, and the value {}.", name,
                              kSqsNameBytesMax, kSqsValueBytesMax));
    }
    const SettingInfo* const info = FindSetting(name);
    if (info == nullptr) {
      std::vector<std::string_view> known;
      for (const SettingInfo& one : AllSettings()) known.push_back(one.name);
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("Streams have no setting '{:.128}'; there are {}.", name,
                              fmt::join(known, ", ")));
    }
    if (value.empty()) continue;
    if (value.size() > kSettingBytesMax) {
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("The value of {} is over {} bytes.", name, kSettingBytesMax));
    }
    const std::string& text = canonical[name] = CanonicalSetting(name, value);
    if (text.empty() || !IsGood(*info, text)) {
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("{} '{:.128}': it must be {}.", name, value, ExpectedValues(*info)));
    }
  }
  const Limits limits = LimitsOf(canonical);
  bool whole = false;
  if (NumberOf(ValueOf(canonical, "min.compaction.lag.ms"), &whole) >
      limits.compaction_lag_max_ms) {
    return Fail(ErrorCode::kInvalidArgument,
                "min.compaction.lag.ms must not exceed max.compaction.lag.ms.");
  }
  return Ok();
}

Limits LimitsOf(const Settings& settings) {
  bool whole = false;
  const auto number = [&](std::string_view name) {
    return NumberOf(ValueOf(settings, name), &whole);
  };
  const auto timestamp_bound = [&](std::string_view name) {
    return number(SetValueOf(settings, name).empty() ? "message.timestamp.difference.max.ms"
                                                     : name);
  };
  const std::int64_t lag_max_ms = number("max.compaction.lag.ms");
  Limits limits{
      .keep_ms = number("retention.ms"),
      .keep_bytes = std::max<std::int64_t>(number("retention.bytes"), -1),
      .batch_bytes_max =
          static_cast<std::size_t>(std::min(number("max.message.bytes"), kBatchBytesMax)),
      .decompressed_record_bytes_max =
          static_cast<std::size_t>(number("max.decompressed.message.bytes")),
      .deletes = ValueOf(settings, "cleanup.policy").contains("delete"),
      .compacts = ValueOf(settings, "cleanup.policy").contains("compact"),
      .keep_removals_ms = number("delete.retention.ms"),
      .stamps = ValueOf(settings, "message.timestamp.type") == "LogAppendTime",
      .timestamp_before_max_ms = timestamp_bound("message.timestamp.before.max.ms"),
      .timestamp_after_max_ms = timestamp_bound("message.timestamp.after.max.ms"),
      .compaction_lag_min_ms =
          std::max(number("min.compaction.lag.ms"),
                   std::min({kUncompactedMs, number("segment.ms"), lag_max_ms})),
      .compaction_lag_max_ms = lag_max_ms,
      .dirty_ratio_min = NumberOf<double>(ValueOf(settings, "min.cleanable.dirty.ratio"), &whole),
      .in_sync_min = static_cast<std::size_t>(number("min.insync.replicas"))};
  constexpr std::pair<std::string_view, std::string_view> kCodecsAndLevels[] = {
      {"uncompressed", ""},
      {"gzip", "compression.gzip.level"},
      {"snappy", ""},
      {"lz4", "compression.lz4.level"},
      {"zstd", "compression.zstd.level"}};
  const std::string_view compression = ValueOf(settings, "compression.type");
  for (int codec = 0; const auto& [name, level] : kCodecsAndLevels) {
    if (name == compression) {
      limits.codec = codec;
      if (!level.empty()) limits.compression_level = static_cast<int>(number(level));
    }
    ++codec;
  }
  return limits;
}

QueueLimits QueueLimitsOf(const Settings& settings) {
  bool whole = false;
  const auto number = [&](std::string_view name) {
    return static_cast<std::uint64_t>(NumberOf(ValueOf(settings, name), &whole));
  };
  const std::uint64_t deliveries = number("queue.deliveries.max");
  return {.lock_ms = number("queue.lock.ms"),
          .delay_ms = number("queue.delay.ms"),
          .wait_ms = number("queue.wait.ms"),
          .message_bytes_max = number("queue.message.bytes"),
          .deliveries_max = deliveries == 0 ? UINT32_MAX : static_cast<std::uint32_t>(deliveries),
          .dead_letters = std::string(ValueOf(settings, "queue.dead.letters"))};
}

}  // namespace coterie::streams

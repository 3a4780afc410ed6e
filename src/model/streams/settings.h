#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace coterie::streams {

/// A stream's settings by the names that Kafka's clients know.
using Settings = std::map<std::string, std::string>;

/// Numbered as in Kafka's DescribeConfigs.
enum class SettingType : std::int8_t {
  kBoolean = 1,
  kString = 2,
  kInt = 3,
  kLong = 5,
  kDouble = 6,
  kList = 7,  ///< separated by commas
};

struct SettingInfo {
  std::string_view name;
  std::string_view value;  ///< unless it is set
  std::string_view help;
  SettingType type = SettingType::kString;
  std::int64_t min = 0;  ///< of a number
  std::int64_t max = INT64_MAX;
  std::string_view choices{};  ///< of a string or a list's items, separated by commas; empty: any
  bool unlisted = false;       ///< Kafka 4 lacks it, so it is listed only where it is set
};
/// Sorted by name.
std::span<const SettingInfo> AllSettings();
/// Null if there is no such setting.
const SettingInfo* FindSetting(std::string_view name);

/// An empty value stands for the default. Errors: kInvalidArgument.
Status CheckSettings(const Settings& settings);
/// The form in which a value is stored and shown: no spaces around numbers and list items, and
/// booleans in lower case.
std::string CanonicalSetting(std::string_view name, std::string_view value);
/// The items of a list, without the spaces around them.
std::vector<std::string_view> ListItems(std::string_view list);

/// What they mean.
struct Limits {
  std::int64_t keep_ms = 0;     ///< since records came; -1: for ever
  std::int64_t keep_bytes = 0;  ///< of each partition; -1: all
  std::size_t batch_bytes_max = 0;
  std::size_t decompressed_record_bytes_max = SIZE_MAX;  ///< in a producer's compressed batch
  bool deletes = true;                                   ///< what is older, or more
  bool compacts = false;              ///< the newest record of each key stays, others go
  std::int64_t keep_removals_ms = 0;  ///< that a key is gone is said for so long
  bool stamps = false;                ///< records have the time at which they come
  std::int64_t timestamp_before_max_ms = INT64_MAX;  ///< how far a timestamp may be in the past
  std::int64_t timestamp_after_max_ms = INT64_MAX;
  std::int64_t compaction_lag_min_ms = 0;          ///< younger records are not compacted
  std::int64_t compaction_lag_max_ms = INT64_MAX;  ///< older ones are, whatever the dirty ratio
  double dirty_ratio_min = 0.5;  ///< the share of uncompacted bytes that starts a compaction
  std::size_t in_sync_min = 1;
  std::optional<int> codec{};  ///< as batches number it; nullopt: the producer's
  int compression_level = 0;
};
/// Requires: CheckSettings has nothing against them.
Limits LimitsOf(const Settings& settings);

/// What queues on the stream do, unless their consumers say something else.
struct QueueLimits {
  std::uint64_t lock_ms = 0;   ///< who is given a record has it for so long
  std::uint64_t delay_ms = 0;  ///< since it came, before anybody is given it
  std::uint64_t wait_ms = 0;   ///< until there is a record
  std::size_t message_bytes_max = 0;
  std::uint32_t deliveries_max = 0;
  std::string dead_letters;  ///< the stream that gets them; "": none
};
QueueLimits QueueLimitsOf(const Settings& settings);

}  // namespace coterie::streams

#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/status.h"

namespace coterie::node {

/// The five fields of a crontab line, in UTC. Pure.
class Cron {
 public:
  /// Takes lists, ranges, steps, the names of months and days, and @hourly, @daily, @weekly and
  /// @monthly. Error kInvalidArgument, also if no date ever matches.
  static Result<Cron> Parse(std::string_view text);

  /// The first matching minute after `ms`, both in milliseconds since the epoch.
  std::optional<std::uint64_t> NextAfter(std::uint64_t ms) const;

 private:
  // A bit for each value.
  std::uint64_t minutes_ = 0;
  std::uint64_t hours_ = 0;
  std::uint64_t days_ = 0;
  std::uint64_t months_ = 0;
  std::uint64_t weekdays_ = 0;
  bool either_day_ = false;  // both fields of days are restricted, and one has to match
};

}  // namespace coterie::node

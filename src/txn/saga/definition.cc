#include "txn/saga/definition.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>

namespace coterie::saga {

std::size_t Definition::Find(std::string_view step) const {
  return static_cast<std::size_t>(std::ranges::find(steps, step, &StepDefinition::id) -
                                  steps.begin());
}

bool IsName(std::string_view name) {
  constexpr std::string_view kAllowed =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
  return !name.empty() && name.size() <= Limits::kNameBytesMax &&
         name.find_first_not_of(kAllowed) == std::string_view::npos;
}

Result<Duration> ParseDuration(std::string_view text) {
  struct Unit {
    std::string_view name;
    double seconds;
  };
  constexpr std::array kUnits = {Unit{"ms", 0.001}, Unit{"s", 1}, Unit{"m", 60}, Unit{"h", 3600},
                                 Unit{"d", 86400}};
  constexpr double kMost = 100.0 * 365 * 86400;
  double number = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
  const std::string_view rest(parsed.ptr, text.data() + text.size());
  const auto* const unit = std::ranges::find(kUnits, rest, &Unit::name);
  const bool good = parsed.ec == std::errc() && unit != kUnits.end() && number >= 0 &&
                    number * unit->seconds <= kMost;
  if (good) return Duration(static_cast<std::int64_t>(number * unit->seconds * 1e9));
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("'{:.32}' is not a duration such as 200ms, 1.5s, 15m, 12h or 7d", text));
}

}  // namespace coterie::saga

#include "resilience/retry.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

#include "base/text.h"

namespace coterie::resilience {

namespace {
constexpr Duration kRetryAfterMax = std::chrono::hours(1);

/// Digits at a place of `text`; -1: there are none.
int NumberAt(std::string_view text, std::size_t at, std::size_t digits) {
  return text::ParseInt<int>(text.substr(std::min(at, text.size()), digits)).value_or(-1);
}
}  // namespace

Duration BackoffAfter(const RetryPolicy& policy, std::uint32_t attempt) {
  const double initial = static_cast<double>(policy.initial_backoff.count());
  const double most = static_cast<double>(policy.max_backoff.count());
  const double grown = initial * std::pow(policy.backoff_multiplier, std::max(attempt, 1u) - 1.0);
  return Duration(static_cast<std::int64_t>(std::min(grown, most)));
}

Duration BackoffAfter(const RetryPolicy& policy, std::uint32_t attempt, Random& random) {
  const auto pause = static_cast<double>(BackoffAfter(policy, attempt).count());
  return Duration(static_cast<std::int64_t>(pause * (0.8 + 0.4 * random.Unit())));
}

bool RetryBudget::Take(Instant now) {
  const double passed = std::chrono::duration<double>(now - since_).count();
  if (since_ != Instant()) left_ = std::min(left_ + passed * kPerSecond, kMax);
  since_ = now;
  if (left_ < 1) return false;
  left_ -= 1;
  return true;
}

Duration ParseRetryAfter(std::string_view value, std::int64_t now_s) {
  std::int64_t seconds = 0;
  const char* const end = value.data() + value.size();
  const auto parsed = std::from_chars(value.data(), end, seconds);
  if (parsed.ec != std::errc() || parsed.ptr != end) {
    // "Sun, 06 Nov 1994 08:49:37 GMT": the other two forms are for recipients of last century.
    constexpr std::array<std::string_view, 12> kMonths = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                                          "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    if (value.size() != 29) return Duration::zero();
    const auto* const month = std::ranges::find(kMonths, value.substr(8, 3));
    const int day = NumberAt(value, 5, 2);
    const int year = NumberAt(value, 12, 4);
    const int hour = NumberAt(value, 17, 2);
    const int minute = NumberAt(value, 20, 2);
    const int second = NumberAt(value, 23, 2);
    if (month == kMonths.end() || std::min({day, year, hour, minute, second}) < 0) {
      return Duration::zero();
    }
    const std::chrono::year_month_day date(
        std::chrono::year(year),
        std::chrono::month(static_cast<unsigned>(month - kMonths.begin()) + 1),
        std::chrono::day(static_cast<unsigned>(day)));
    const std::int64_t days = std::chrono::sys_days(date).time_since_epoch().count();
    seconds = ((days * 24 + hour) * 60 + minute) * 60 + second - now_s;
  }
  seconds = std::clamp<std::int64_t>(seconds, 0, 3600);
  return std::min<Duration>(std::chrono::seconds(seconds), kRetryAfterMax);
}

}  // namespace coterie::resilience

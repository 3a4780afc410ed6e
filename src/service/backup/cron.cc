#include "service/backup/cron.h"

#include <fmt/format.h>

#include <array>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/user_text.h"

namespace coterie::node {
namespace {

struct CronField {
  std::string_view name;
  std::uint64_t low = 0;
  std::uint64_t high = 0;
  std::string_view words{};  ///< for the values from `low` on
};
constexpr std::array<CronField, 5> kCronFields = {{
    {"minute", 0, 59},
    {"hour", 0, 23},
    {"day", 1, 31},
    {"month", 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec"},
    {"day of the week", 0, 7, "sun mon tue wed thu fri sat"},
}};
constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kCronMacros = {{
    {"@hourly", "0 * * * *"},
    {"@daily", "0 0 * * *"},
    {"@weekly", "0 0 * * 0"},
    {"@monthly", "0 0 1 * *"},
}};

bool HasCronBit(std::uint64_t bits, std::uint64_t value) { return ((bits >> value) & 1U) != 0; }

std::optional<std::uint64_t> ParseCronValue(const CronField& field, std::string_view word) {
  std::uint64_t named = field.low;
  for (std::string_view words = field.words; !words.empty(); ++named) {
    if (text::Cut(words, ' ') == word) return named;
  }
  const auto value = text::ParseUnsigned(word);
  return value && *value >= field.low && *value <= field.high ? value : std::nullopt;
}

std::optional<std::uint64_t> ParseCronField(const CronField& field, std::string_view list) {
  if (list.ends_with(',')) return std::nullopt;
  std::uint64_t bits = 0;
  while (!list.empty()) {
    std::string_view item = text::Cut(list, ',');
    const bool has_step = item.contains('/');
    std::string_view range = text::Cut(item, '/');
    const std::uint64_t step = has_step ? text::ParseUnsigned(item).value_or(0) : 1;
    std::optional<std::uint64_t> first = field.low;
    std::optional<std::uint64_t> last = field.high;
    if (range != "*") {
      const bool has_end = range.contains('-');
      first = ParseCronValue(field, text::Cut(range, '-'));
      if (has_end || !has_step) last = has_end ? ParseCronValue(field, range) : first;
    }
    if (!first || !last || *first > *last || step == 0 || step > field.high) return std::nullopt;
    for (std::uint64_t value = *first; value <= *last; value += step) bits |= 1ULL << value;
  }
  return bits;
}

}  // namespace

Result<Cron> Cron::Parse(std::string_view text) {
  const auto invalid = [text](std::string_view why) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("Invalid cron expression '{}': {}.", text, why));
  };
  const std::string lower = user_text::Lowercase(text);
  std::string_view rest = lower;
  for (const auto& [macro, meaning] : kCronMacros) {
    if (rest == macro) rest = meaning;
  }
  std::vector<std::string_view> words;
  while (!rest.empty()) {
    if (const std::string_view word = text::Cut(rest, ' '); !word.empty()) words.push_back(word);
  }
  if (words.size() != kCronFields.size())
    return invalid("expected minute, hour, day, month and day of the week, such as '0 2 * * *'");
  Cron cron;
  const std::array bits{&cron.minutes_, &cron.hours_, &cron.days_, &cron.months_, &cron.weekdays_};
  for (std::size_t i = 0; i < words.size(); ++i) {
    const CronField& field = kCronFields[i];
    const auto parsed = ParseCronField(field, words[i]);
    if (!parsed) {
      return invalid(fmt::format("the {} must be *, or values and ranges from {} to {}", field.name,
                                 field.low, field.high));
    }
    *bits[i] = *parsed;
  }
  if (HasCronBit(cron.weekdays_, 7)) cron.weekdays_ |= 1U;
  cron.either_day_ = !words[2].starts_with('*') && !words[4].starts_with('*');
  if (!cron.NextAfter(0)) return invalid("no date matches it");
  return cron;
}

std::optional<std::uint64_t> Cron::NextAfter(std::uint64_t ms) const {
  constexpr std::uint64_t kMinuteMs = 60'000;
  constexpr std::uint64_t kDayMinutes = 1440;
  // February 29 falls on a given day of the week at least once in 40 years.
  constexpr std::uint64_t kDaysSearched = 14'640;
  const std::uint64_t first = (ms / kMinuteMs) + 1;
  for (std::uint64_t day = first / kDayMinutes; day <= (first / kDayMinutes) + kDaysSearched;
       ++day) {
    const std::chrono::sys_days midnight{std::chrono::days(day)};
    const std::chrono::year_month_day date(midnight);
    const bool by_date = HasCronBit(days_, static_cast<unsigned>(date.day()));
    const bool by_weekday = HasCronBit(weekdays_, std::chrono::weekday(midnight).c_encoding());
    if (!HasCronBit(months_, static_cast<unsigned>(date.month()))) continue;
    if (!(either_day_ ? by_date || by_weekday : by_date && by_weekday)) continue;
    for (std::uint64_t minute = 0; minute < kDayMinutes; ++minute) {
      const std::uint64_t at = (day * kDayMinutes) + minute;
      if (at >= first && HasCronBit(hours_, minute / 60) && HasCronBit(minutes_, minute % 60))
        return at * kMinuteMs;
    }
  }
  return std::nullopt;
}

}  // namespace coterie::node

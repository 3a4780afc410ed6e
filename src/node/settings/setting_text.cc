#include "node/settings/setting_text.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <span>

#include "base/user_text.h"

namespace coterie::node {
namespace {

using user_text::Lowercase;
using user_text::Trimmed;

constexpr std::string_view kDigits = "0123456789";

struct Unit {
  std::string_view name;
  std::uint64_t scale;
};

// As in Kubernetes and the SI: only a unit with an "i" is a power of two.
constexpr std::uint64_t kKB = 1'000, kMB = 1'000 * kKB, kGB = 1'000 * kMB, kTB = 1'000 * kGB;
constexpr std::uint64_t kTiB = 1024 * kGiB;
constexpr Unit kByteUnits[] = {
    {"", 1},      {"b", 1},      {"k", kKB},   {"kb", kKB},   {"ki", kKiB}, {"kib", kKiB},
    {"m", kMB},   {"mb", kMB},   {"mi", kMiB}, {"mib", kMiB}, {"g", kGB},   {"gb", kGB},
    {"gi", kGiB}, {"gib", kGiB}, {"t", kTB},   {"tb", kTB},   {"ti", kTiB}, {"tib", kTiB}};

constexpr std::uint64_t kSecondNs = 1'000'000'000;
constexpr Unit kTimeUnits[] = {{"ns", 1},
                               {"us", 1'000},
                               {"\xc2\xb5s", 1'000},  // the micro sign, as Go prints it
                               {"ms", 1'000'000},
                               {"s", kSecondNs},
                               {"sec", kSecondNs},
                               {"m", 60 * kSecondNs},
                               {"min", 60 * kSecondNs},
                               {"h", 3'600 * kSecondNs},
                               {"d", 86'400 * kSecondNs}};

std::unexpected<Error> Bad(std::string message) {
  return Fail(ErrorCode::kInvalidConfig, std::move(message));
}

/// Removes the first `count` characters from `text`, or all of them, and returns them.
std::string_view TakeFront(std::string_view& text, std::size_t count) {
  const std::string_view front = text.substr(0, count);
  text.remove_prefix(front.size());
  return front;
}

Result<std::uint64_t> TakeInteger(std::string_view& text) {
  const std::string_view digits = TakeFront(text, text.find_first_not_of(kDigits));
  if (digits.empty()) return Bad("it must start with a number");
  std::uint64_t number = 0;
  const auto parsed = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (parsed.ec != std::errc{}) return Bad("the number is too large");
  return number;
}

/// Removes a decimal number and its unit from `text` and returns their product, rounded down.
/// Integer arithmetic keeps it exact: as a double, 2.3 times 10^9 is 2299999999.
Result<std::uint64_t> TakeQuantity(std::string_view& text, std::span<const Unit> units,
                                   std::string_view wrong_unit) {
  COT_ASSIGN(const std::uint64_t whole, TakeInteger(text));
  std::string_view decimals;
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    decimals = TakeFront(text, text.find_first_not_of(kDigits));
  }
  if (text.starts_with(',')) return Bad("write the number without a comma, such as 1.5 or 1500");
  const std::string name = Lowercase(Trimmed(TakeFront(text, text.find_first_of(kDigits))));
  const auto unit = std::ranges::find(units, name, &Unit::name);
  // "1.5" is more likely a size whose unit was forgotten than one byte.
  if (unit == units.end() || (name.empty() && !decimals.empty())) {
    return Bad(std::string(wrong_unit));
  }
  std::uint64_t fraction = 0;
  for (std::size_t i = decimals.size(); i > 0; --i) {
    fraction = (fraction + static_cast<std::uint64_t>(decimals[i - 1] - '0') * unit->scale) / 10;
  }
  if (whole > (std::numeric_limits<std::uint64_t>::max() - fraction) / unit->scale) {
    return Bad("the number is too large");
  }
  return whole * unit->scale + fraction;
}

}  // namespace

Result<std::uint64_t> ParseCount(std::string_view text) {
  text = Trimmed(text);
  COT_ASSIGN(const std::uint64_t count, TakeInteger(text));
  if (!text.empty()) return Bad("it must be a whole number without a unit");
  return count;
}

Result<std::uint64_t> ParseBytes(std::string_view text) {
  text = Trimmed(text);
  COT_ASSIGN(
      const std::uint64_t bytes,
      TakeQuantity(text, kByteUnits, "the unit must be B, kB, MB, GB, TB, KiB, MiB, GiB or TiB"));
  if (!text.empty()) return Bad("it must be one number and a unit, such as 1.5GiB");
  return bytes;
}

Result<Duration> ParseDuration(std::string_view text) {
  constexpr std::uint64_t kTotalMax = std::numeric_limits<std::int64_t>::max();
  text = Trimmed(text);
  std::uint64_t total_ns = 0;
  do {
    COT_ASSIGN(const std::uint64_t part_ns,
               TakeQuantity(text, kTimeUnits, "it needs a unit: ns, us, ms, s, m, h or d"));
    if (part_ns > kTotalMax - total_ns) return Bad("the number is too large");
    total_ns += part_ns;
  } while (!text.empty());
  return Duration(static_cast<std::int64_t>(total_ns));
}

Result<bool> ParseBool(std::string_view text) {
  const std::string word = Lowercase(Trimmed(text));
  if (word == "true" || word == "yes" || word == "on" || word == "1") return true;
  if (word == "false" || word == "no" || word == "off" || word == "0") return false;
  return Bad("it must be true or false");
}

std::string BytesText(std::uint64_t bytes) {
  if (bytes != 0 && bytes % kGiB == 0) return fmt::format("{}GiB", bytes / kGiB);
  if (bytes != 0 && bytes % kMiB == 0) return fmt::format("{}MiB", bytes / kMiB);
  if (bytes != 0 && bytes % kKiB == 0) return fmt::format("{}KiB", bytes / kKiB);
  return fmt::format("{}B", bytes);
}

std::string DurationText(Duration duration) {
  const std::int64_t us = duration.count() / 1'000;
  if (us % 1'000 != 0) return fmt::format("{}us", us);
  if (us % 1'000'000 != 0) return fmt::format("{}ms", us / 1'000);
  return fmt::format("{}s", us / 1'000'000);
}

}  // namespace coterie::node

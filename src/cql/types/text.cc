#include "cql/types/text.h"

#include <arpa/inet.h>
#include <cctz/civil_time.h>
#include <cctz/time_zone.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <utility>

#include "base/coding.h"
#include "base/text.h"
#include "base/user_text.h"
#include "base/utf8.h"
#include "cql/types/number.h"

namespace coterie::cql {
namespace {

constexpr std::int64_t kSecondNs = 1'000'000'000;
constexpr std::int64_t kMinuteNs = 60 * kSecondNs;
constexpr std::int64_t kHourNs = 60 * kMinuteNs;
/// From 1582-10-15, when the time of UUIDs begins, to 1970.
constexpr std::int64_t kUuidEpochTicks = 0x01B21DD213814000;
constexpr cctz::civil_day kEpoch(1970, 1, 1);

/// Takes the parts of a date or a duration from the front of a text.
struct Scanner {
  std::string_view rest;

  bool Skip(std::string_view prefix) {
    const bool found = rest.starts_with(prefix);
    if (found) rest.remove_prefix(prefix.size());
    return found;
  }
  std::string_view Digits() {
    const std::string_view digits = rest.substr(0, rest.find_first_not_of("0123456789"));
    rest.remove_prefix(digits.size());
    return digits;
  }
  /// -1: there is no number here, or it exceeds `most`.
  std::int64_t Number(std::int64_t most) {
    const std::string_view digits = Digits();
    std::int64_t number = -1;
    std::from_chars(digits.begin(), digits.end(), number);
    return number > most ? -1 : number;
  }
};

std::optional<std::int64_t> ParseInteger(std::string_view text) {
  if (text.starts_with('+')) text.remove_prefix(1);
  return coterie::text::ParseInt<std::int64_t>(text);
}

/// Days since 1970.
std::optional<std::int64_t> ScanDate(Scanner& in) {
  const bool negative = in.Skip("-");
  if (!negative) in.Skip("+");
  const std::int64_t year = in.Number(99'999'999);
  const std::int64_t month = in.Skip("-") ? in.Number(12) : -1;
  const std::int64_t day = in.Skip("-") ? in.Number(31) : -1;
  const cctz::civil_day date(negative ? -year : year, month, day);
  if (year < 0 || date.month() != month || date.day() != day) return std::nullopt;
  return date - kEpoch;
}

/// Nanoseconds since midnight.
std::optional<std::int64_t> ScanTime(Scanner& in, bool needs_seconds) {
  const std::int64_t hour = in.Number(23);
  const std::int64_t minute = in.Skip(":") ? in.Number(59) : -1;
  const std::int64_t second = in.Skip(":") ? in.Number(59) : needs_seconds ? -1 : 0;
  std::string fraction(in.Skip(".") ? in.Digits() : "0");
  if (hour < 0 || minute < 0 || second < 0 || fraction.empty() || fraction.size() > 9) {
    return std::nullopt;
  }
  fraction.resize(9, '0');
  return hour * kHourNs + minute * kMinuteNs + second * kSecondNs + *ParseInteger(fraction);
}

/// As in Java, an abbreviation names a region, whose daylight saving time applies.
std::optional<cctz::time_zone> ZoneOf(std::string_view abbreviation) {
  constexpr std::array<const char*, 3> kZones[] = {
      {"PST", "PDT", "America/Los_Angeles"}, {"MST", "MDT", "America/Denver"},
      {"CST", "CDT", "America/Chicago"},     {"EST", "EDT", "America/New_York"},
      {"CET", "CEST", "Europe/Paris"},       {"JST", "JST", "Asia/Tokyo"}};
  for (const auto& [standard, daylight, region] : kZones) {
    cctz::time_zone zone;
    if ((abbreviation == standard || abbreviation == daylight) &&
        cctz::load_time_zone(region, &zone))
      return zone;
  }
  return std::nullopt;
}

// A time without a zone is in UTC, whatever the node's zone is.
std::optional<std::int64_t> ParseTimestamp(std::string_view text) {
  if (const auto ms = ParseInteger(text)) return ms;
  Scanner in{text};
  const std::optional<std::int64_t> days = ScanDate(in);
  std::optional<std::int64_t> ns = 0;
  if (in.rest.size() > 1 && in.rest[1] >= '0' && in.rest[1] <= '9' &&
      (in.Skip(" ") || in.Skip("T"))) {
    ns = ScanTime(in, false);
  }
  if (!days || !ns) return std::nullopt;
  in.Skip(" ");
  if (const auto zone = ZoneOf(in.rest)) {
    const auto local = cctz::civil_second() + (*days * 86'400 + *ns / kSecondNs);
    return zone->lookup(local).pre.time_since_epoch().count() * 1000 + *ns / 1'000'000 % 1000;
  }
  std::ignore = in.Skip("Z") || in.Skip("UTC") || in.Skip("GMT");
  std::int64_t offset_minutes = 0;
  if (const bool east = in.Skip("+"); east || in.Skip("-")) {
    std::string digits(in.Digits());
    if (in.Skip(":")) digits += in.Digits();
    if (digits.size() == 2) digits += "00";
    const std::int64_t offset = digits.size() == 4 ? *ParseInteger(digits) : 9999;
    if (offset > 1800 || offset % 100 > 59) return std::nullopt;
    offset_minutes = (offset / 100 * 60 + offset % 100) * (east ? 1 : -1);
  }
  if (!in.rest.empty()) return std::nullopt;
  return *days * kDayMs + *ns / 1'000'000 - offset_minutes * 60'000;
}

std::optional<std::string> ParseDateOrTime(const Type& type, std::string_view text) {
  const bool is_date = type.id == TypeId::kDate;
  std::optional<std::int64_t> number = ParseInteger(text);
  if (!number) {
    Scanner in{text};
    number = is_date ? ScanDate(in) : ScanTime(in, true);
    if (!number || !in.rest.empty()) return std::nullopt;
    if (is_date) *number += kEpochDay;
  }
  if (*number < 0 || *number >= (is_date ? 2 * kEpochDay : 24 * kHourNs)) return std::nullopt;
  return EncodeInteger(*number, is_date ? 4 : 8);
}

std::optional<std::string> ParseNumber(const Type& type, std::string_view text) {
  if (const std::size_t bytes = type.integer_bytes(); bytes > 0) {
    const std::optional<std::int64_t> number = ParseInteger(text);
    if (!number || DecodeInteger(EncodeInteger(*number, bytes)) != *number) return std::nullopt;
    return EncodeInteger(*number, bytes);
  }
  const std::optional<Decimal> exact = ParseDecimal(text);
  if (type.id == TypeId::kDecimal) return exact.transform(EncodeDecimal);
  if (type.id == TypeId::kVarint) {
    if (!exact || text.find_first_of(".eE") != std::string_view::npos) return std::nullopt;
    return EncodeVarint(exact->unscaled);
  }
  const std::string lower = user_text::Lowercase(text);
  if (!exact && lower != "nan" && lower != "infinity" && lower != "-infinity") return std::nullopt;
  return type.id == TypeId::kFloat ? EncodeFloat(std::strtof(lower.c_str(), nullptr))
                                   : EncodeDouble(std::strtod(lower.c_str(), nullptr));
}

std::optional<std::string> ParseOther(const Type& type, std::string_view text) {
  if (type.is_number()) return ParseNumber(type, text);
  switch (type.id) {
    case TypeId::kBlob:
      if (!text.starts_with("0x") && !text.starts_with("0X")) return std::nullopt;
      return coterie::text::HexDecode(text.substr(2));
    case TypeId::kBoolean: {
      const std::string lower = user_text::Lowercase(text);
      if (lower != "true" && lower != "false") return std::nullopt;
      return std::string(1, lower == "true" ? 1 : 0);
    }
    case TypeId::kUuid:
    case TypeId::kTimeuuid: {
      std::string hex(text);
      if (hex.size() != 36 || std::erase(hex, '-') != 4) return std::nullopt;
      return coterie::text::HexDecode(hex);
    }
    case TypeId::kInet:
      return ParseInet(text);
    case TypeId::kTimestamp:
      return ParseTimestamp(text).transform([](std::int64_t ms) { return EncodeInteger(ms, 8); });
    case TypeId::kDate:
    case TypeId::kTime:
      return ParseDateOrTime(type, text);
    case TypeId::kDuration:
      return ParseDuration(text).transform(EncodeDuration);
    default:
      return std::string(text);
  }
}

struct DurationUnit {
  std::string_view name;
  std::int64_t CqlDuration::* part;
  std::int64_t factor;
};
/// From the largest to the smallest.
constexpr DurationUnit kUnits[] = {{"y", &CqlDuration::months, 12},
                                   {"mo", &CqlDuration::months, 1},
                                   {"w", &CqlDuration::days, 7},
                                   {"d", &CqlDuration::days, 1},
                                   {"h", &CqlDuration::nanoseconds, kHourNs},
                                   {"m", &CqlDuration::nanoseconds, kMinuteNs},
                                   {"s", &CqlDuration::nanoseconds, kSecondNs},
                                   {"ms", &CqlDuration::nanoseconds, 1'000'000},
                                   {"us", &CqlDuration::nanoseconds, 1000},
                                   {"ns", &CqlDuration::nanoseconds, 1}};

/// Rewrites an ISO 8601 duration, without its "p", in the standard units.
std::string IsoToUnits(std::string_view text) {
  const bool has_separators = text.contains('-');
  constexpr std::string_view kSeparated[] = {"y", "mo", "d", "h", "m", "s"};
  std::string units;
  std::size_t separators = 0;
  bool in_time = false;
  for (const char c : text) {
    in_time |= c == 't';
    if (has_separators && (c < '0' || c > '9')) {
      units += kSeparated[std::min<std::size_t>(separators++, 5)];
    } else if (c != 't') {
      units += c == 'm' && !in_time ? "mo" : std::string(1, c);
    }
  }
  return has_separators ? units + "s" : units;
}

std::string DurationToText(const CqlDuration& duration) {
  const bool negative = duration.months < 0 || duration.days < 0 || duration.nanoseconds < 0;
  std::string text = negative ? "-" : "";
  CqlDuration rest = duration;
  for (const DurationUnit& unit : kUnits) {
    const std::int64_t count = rest.*unit.part / unit.factor;
    if (count == 0 || unit.name == "w") continue;
    text += fmt::format("{}{}", std::abs(count), unit.name);
    rest.*unit.part %= unit.factor;
  }
  return text;
}

std::string DateToText(std::int64_t days) {
  const cctz::civil_day date = kEpoch + days;
  return fmt::format("{}{:04}-{:02}-{:02}",
                     date.year() < 0      ? "-"
                     : date.year() > 9999 ? "+"
                                          : "",
                     std::abs(date.year()), date.month(), date.day());
}

std::string TimeToText(std::int64_t ns) {
  return fmt::format("{:02}:{:02}:{:02}.{:09}", ns / kHourNs, ns / kMinuteNs % 60,
                     ns / kSecondNs % 60, ns % kSecondNs);
}

/// Cassandra takes an IPv4-mapped address [RFC 4291 §2.5.5.2] for the IPv4 address itself.
std::string_view WithoutIpv4Mapping(std::string_view address) {
  constexpr std::string_view kMapped("\0\0\0\0\0\0\0\0\0\0\xff\xff", 12);
  return address.starts_with(kMapped) ? address.substr(kMapped.size()) : address;
}

std::string InetToText(std::string_view bytes) {
  bytes = WithoutIpv4Mapping(bytes);
  std::string text;
  const std::size_t width = bytes.size() == 4 ? 1 : 2;
  for (std::size_t i = 0; i < bytes.size(); i += width) {
    const std::int64_t part = DecodeInteger(bytes.substr(i, width));
    text += width == 1 ? fmt::format(".{}", part & 0xff) : fmt::format(":{:x}", part & 0xffff);
  }
  return text.substr(1);
}

}  // namespace

std::optional<std::string> ParseInet(std::string_view text) {
  const std::string terminated(text);
  char bytes[16];
  if (text.contains('\0')) return std::nullopt;
  if (inet_pton(AF_INET, terminated.c_str(), bytes) == 1) return std::string(bytes, 4);
  if (inet_pton(AF_INET6, terminated.c_str(), bytes) == 1)
    return std::string(WithoutIpv4Mapping(std::string_view(bytes, 16)));
  return std::nullopt;
}

std::optional<CqlDuration> ParseDuration(std::string_view text) {
  const bool negative = text.starts_with('-');
  std::string units = user_text::Lowercase(text.substr(negative ? 1 : 0));
  if (units.starts_with('p')) units = IsoToUnits(std::string_view(units).substr(1));
  CqlDuration duration;
  std::span<const DurationUnit> allowed = kUnits;
  Scanner in{units};
  do {
    const std::int64_t count = in.Number(INT64_MAX);
    std::string_view name = in.rest.substr(0, in.rest.find_first_of("0123456789"));
    in.Skip(name);
    if (name == "µs") name = "us";
    const auto unit = std::ranges::find(allowed, name, &DurationUnit::name);
    if (count < 0 || unit == allowed.end()) return std::nullopt;
    const std::int64_t most = unit->part == &CqlDuration::nanoseconds ? INT64_MAX : INT32_MAX;
    if (count > (most - duration.*unit->part) / unit->factor) return std::nullopt;
    duration.*unit->part += count * unit->factor;
    allowed = {unit + 1, allowed.end()};
  } while (!in.rest.empty());
  return negative ? CqlDuration{-duration.months, -duration.days, -duration.nanoseconds} : duration;
}

CqlResult<std::string> ParseScalar(const Type& type, std::string_view text) {
  if (text.empty() && (type.id == TypeId::kInet || type.id == TypeId::kTimestamp)) return "";
  std::optional<std::string> bytes = ParseOther(type, text);
  if (!bytes) return Invalid("'{}' is not a valid {}", utf8::Prefix(text, 100), ToText(type));
  return Normalize(type, std::move(*bytes));
}

std::string ScalarToText(const Type& type, std::string_view bytes) {
  if (type.id == TypeId::kBlob) return "0x" + Hex(bytes);
  if (bytes.empty() || type.is_text()) return std::string(bytes);
  switch (type.id) {
    case TypeId::kBoolean:
      return bytes.front() != 0 ? "true" : "false";
    case TypeId::kDecimal:
      return ToText(DecodeDecimal(bytes));
    case TypeId::kFloat:
    case TypeId::kDouble:
      return RealToText(bytes);
    case TypeId::kUuid:
    case TypeId::kTimeuuid:
      return Hex(bytes).insert(20, "-").insert(16, "-").insert(12, "-").insert(8, "-");
    case TypeId::kInet:
      return InetToText(bytes);
    case TypeId::kDate:
      return DateToText((DecodeInteger(bytes) & UINT32_MAX) - kEpochDay);
    case TypeId::kTime:
      return TimeToText(DecodeInteger(bytes));
    case TypeId::kTimestamp: {
      const std::int64_t ms = DecodeInteger(bytes);
      return fmt::format("{}T{}Z", DateToText(FloorDivide(ms, kDayMs)),
                         TimeToText((ms % kDayMs + kDayMs) % kDayMs * 1'000'000).substr(0, 12));
    }
    case TypeId::kDuration:
      return DurationToText(DecodeDuration(bytes).value_or(CqlDuration()));
    default:
      return DecodeVarint(bytes).get_str();
  }
}

std::int64_t FloorDivide(std::int64_t dividend, std::int64_t divisor) {
  return dividend / divisor - (dividend % divisor < 0 ? 1 : 0);
}

std::int64_t AddDuration(std::int64_t ms, const CqlDuration& duration) {
  const cctz::civil_day day = kEpoch + FloorDivide(ms, kDayMs);
  const cctz::civil_month month = cctz::civil_month(day) + duration.months;
  const cctz::civil_day moved =
      std::min(cctz::civil_day(month) + (day.day() - 1), cctz::civil_day(month + 1) - 1);
  // Unsigned, so that it wraps around at the ends of the range.
  const auto days = static_cast<std::uint64_t>(moved - day + duration.days);
  return static_cast<std::int64_t>(static_cast<std::uint64_t>(ms) + days * kDayMs +
                                   static_cast<std::uint64_t>(duration.nanoseconds / 1'000'000));
}

std::string MakeTimeuuid(std::int64_t ticks, std::uint64_t clock_and_node) {
  const auto time = static_cast<std::int64_t>(static_cast<std::uint64_t>(ticks) + kUuidEpochTicks);
  std::string bytes = EncodeInteger(time, 4);
  AppendInteger(bytes, time >> 32, 2);
  AppendInteger(bytes, (time >> 48 & 0xfff) | 0x1000, 2);
  AppendInteger(bytes, static_cast<std::int64_t>(clock_and_node), 8);
  return bytes;
}

std::int64_t TimeuuidMs(std::string_view bytes) {
  const std::int64_t time = (DecodeInteger(bytes.substr(6, 2)) & 0xfff) << 48 |
                            (DecodeInteger(bytes.substr(4, 2)) & 0xffff) << 32 |
                            (DecodeInteger(bytes.substr(0, 4)) & UINT32_MAX);
  return time / 10'000 - kUuidEpochTicks / 10'000;
}

}  // namespace coterie::cql

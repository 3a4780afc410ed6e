#include <cctz/time_zone.h>
#include <unicode/ucal.h>

#include <algorithm>
#include <charconv>
#include <unordered_map>

#include "base/user_text.h"
#include "sql/types/reals.h"
#include "sql/types/text_cursor.h"
#include "sql/types/texts.h"
#include "sql/types/times.h"
#include "sql/types/zone_names.h"

namespace coterie::sql {
namespace {

constexpr ZoneAbbreviation kAbbreviations[] = {
#define COT_ZONE(name, east, summer) {name, east, summer},
#define COT_ZONE_BY_DATE(name, zone)
#include "sql/types/zone_abbreviations.inc"
#undef COT_ZONE_BY_DATE
#undef COT_ZONE
};
constexpr std::pair<std::string_view, std::string_view> kAbbreviationsByDate[] = {
#define COT_ZONE(name, east, summer)
#define COT_ZONE_BY_DATE(name, zone) {name, zone},
#include "sql/types/zone_abbreviations.inc"
#undef COT_ZONE_BY_DATE
#undef COT_ZONE
};

using Seconds = cctz::time_point<cctz::seconds>;

Seconds PointOf(std::int64_t timestamptz) {
  const Moment moment = MomentOf(timestamptz);
  return Seconds(cctz::seconds((moment.day - kUnixEpochDay) * kSecondsADay +
                               moment.time / kMicrosecondsASecond));
}

/// "2", "-7", "05:30:10", "0530": in seconds; nothing if it is something else.
std::optional<std::int64_t> OffsetOf(std::string_view text) {
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.remove_prefix(1);
  std::int64_t seconds = 0, unit = 3600;
  const char *at = text.data(), *const end = at + text.size();
  for (; unit > 0; unit /= 60) {
    std::int64_t value = 0;
    const auto read = std::from_chars(at, end, value);
    if (read.ec != std::errc{} || value < 0 || value > (unit == 3600 ? 167 : 59)) {
      return std::nullopt;
    }
    seconds += value * unit;
    at = read.ptr;
    if (at == end) return negative ? -seconds : seconds;
    if (*at++ != ':') return std::nullopt;
  }
  return std::nullopt;
}

/// POSIX's "UTC+3", "<abc>-3" and "+02:00": an optional name and an offset to the west, without
/// rules for summer.
std::optional<ZoneAt> PosixZone(std::string_view zone) {
  TextCursor in(zone);
  const bool quoted = in.Take('<');
  const std::string_view name =
      quoted ? in.TakeWhile([](char c) { return c != '>'; }) : in.TakeLetters();
  if (quoted ? !in.Take('>') : !name.empty() && name.size() < 3) return std::nullopt;
  const auto west = OffsetOf(in.rest());
  if (!west) return std::nullopt;
  return ZoneAt{-*west, false, ToUpper(name)};
}

/// The names of the tz database by their lower case, since cctz only opens files.
const std::unordered_map<std::string, std::string>& KnownZoneNames() {
  static const auto by_lower_case = [] {
    std::unordered_map<std::string, std::string> names;
    UErrorCode status = U_ZERO_ERROR;
    UEnumeration* const all = ucal_openTimeZones(&status);
    while (const char* const name = uenum_next(all, nullptr, &status)) names[ToLower(name)] = name;
    uenum_close(all);
    return names;
  }();
  return by_lower_case;
}

/// A zone without transitions, which needs no file.
std::optional<ZoneAt> FixedZone(std::string_view zone) {
  if (zone == "UTC" || zone == "GMT" || zone == "Etc/UTC") {
    return ZoneAt{0, false, zone == "GMT" ? "GMT" : "UTC"};
  }
  return PosixZone(zone);
}

/// A zone that is newer than ICU's list is found under its exact name.
bool Load(std::string_view zone, cctz::time_zone& loaded) {
  const auto known = KnownZoneNames().find(ToLower(zone));
  if (known != KnownZoneNames().end()) return cctz::load_time_zone(known->second, &loaded);
  // cctz takes other names for paths outside the database.
  const auto is_plain = [](char c) {
    return ascii::IsLetter(c) || c == '/' || c == '_' || c == '-';
  };
  return zone.size() <= 64 && zone.contains('/') && !zone.starts_with('/') &&
         std::ranges::all_of(zone, is_plain) && cctz::load_time_zone(std::string(zone), &loaded);
}

/// The offset that `abbreviation` had when `zone` last used it, or else when it first did. If the
/// zone never used it, the zone's own offset [PG15 §8.5.3].
ZoneAt MeaningOf(std::string_view abbreviation, const cctz::time_zone& zone, Seconds at) {
  const std::string name = ToUpper(abbreviation);
  cctz::time_zone::absolute_lookup found = zone.lookup(at);
  // The tz database has replaced all others of PostgreSQL's list by numbers.
  if (name == "MSK") {
    cctz::time_zone::civil_transition change;
    for (Seconds t = at;
         found.abbr != name && zone.prev_transition(t + cctz::seconds(1), &change);) {
      t = zone.lookup(change.to).trans - cctz::seconds(1);
      found = zone.lookup(t);
    }
    for (Seconds t = at; found.abbr != name && zone.next_transition(t, &change);) {
      t = zone.lookup(change.to).trans;
      found = zone.lookup(t);
    }
  }
  return {found.offset, found.is_dst, name};
}

SqlResult<std::int64_t> Shifted(std::int64_t timestamp, std::int64_t seconds) {
  std::int64_t shifted = 0;
  if (__builtin_add_overflow(timestamp, seconds * kMicrosecondsASecond, &shifted)) {
    return TimestampOutOfRange();
  }
  return shifted;
}

std::unexpected<SqlError> NoZone(std::string_view zone) {
  return Refuse(state::kBadParameter, fmt::format("time zone \"{}\" not recognized", zone));
}

}  // namespace

const ZoneAbbreviation* FindZoneAbbreviation(std::string_view name) {
  const std::string lower = user_text::Lowercase(name);
  const auto at = std::ranges::lower_bound(kAbbreviations, lower, {}, &ZoneAbbreviation::name);
  return at != std::end(kAbbreviations) && at->name == lower ? &*at : nullptr;
}

std::string_view ZoneBehind(std::string_view abbreviation) {
  if (abbreviation.size() > 5) return {};
  const auto* const found = std::ranges::find(kAbbreviationsByDate, ToLower(abbreviation),
                                              [](const auto& row) { return row.first; });
  return found == std::end(kAbbreviationsByDate) ? std::string_view() : found->second;
}

std::string FixedZoneName(std::int64_t east) {
  const std::int64_t size = std::abs(east);
  std::string digits = fmt::format("{:02}", size / 3600);
  if (size % 3600 != 0) digits += fmt::format(":{:02}", size / 60 % 60);
  if (size % 60 != 0) digits += fmt::format(":{:02}", size % 60);
  return fmt::format("<{0}{2}>{1}{2}", east < 0 ? '-' : '+', east < 0 ? '+' : '-', digits);
}

std::optional<std::string> CanonicalZoneName(std::string_view zone) {
  if (!ZoneBehind(zone).empty() || !ZoneOf(zone, 0)) return std::nullopt;
  const auto known = KnownZoneNames().find(ToLower(zone));
  if (known != KnownZoneNames().end()) return known->second;
  return PosixZone(zone) ? ToUpper(zone) : std::string(zone);
}

std::vector<std::string> AllZoneNames() {
  std::vector<std::string> out;
  for (const auto& [lower, name] : KnownZoneNames()) out.push_back(name);
  std::ranges::sort(out);
  return out;
}

std::vector<std::string> AllZoneAbbreviations() {
  std::vector<std::string> out;
  for (const ZoneAbbreviation& one : kAbbreviations) out.emplace_back(one.name);
  for (const auto& [name, zone] : kAbbreviationsByDate) out.emplace_back(name);
  std::ranges::sort(out);
  return out;
}

std::string SessionZone(std::string_view at_zone) {
  const ZoneAbbreviation* const known = FindZoneAbbreviation(at_zone);
  return known != nullptr ? FixedZoneName(known->east) : std::string(at_zone);
}

SqlResult<ZoneAt> ZoneOf(std::string_view zone, std::int64_t timestamptz) {
  if (auto fixed = FixedZone(zone)) return std::move(*fixed);
  cctz::time_zone loaded;
  const std::string_view behind = ZoneBehind(zone);
  if (!Load(behind.empty() ? zone : behind, loaded)) return NoZone(zone);
  if (!behind.empty()) return MeaningOf(zone, loaded, PointOf(timestamptz));
  const auto there = loaded.lookup(PointOf(timestamptz));
  return ZoneAt{there.offset, there.is_dst, there.abbr};
}

SqlResult<std::int64_t> ToLocal(std::string_view zone, std::int64_t timestamptz) {
  if (!IsFiniteTimestamp(timestamptz)) return timestamptz;
  const auto there = ZoneOf(zone, timestamptz);
  if (!there) return std::unexpected(there.error());
  return Shifted(timestamptz, there->east);
}

SqlResult<std::int64_t> FromLocal(std::string_view zone, std::int64_t timestamp) {
  if (!IsFiniteTimestamp(timestamp)) return timestamp;
  if (const auto fixed = FixedZone(zone)) return Shifted(timestamp, -fixed->east);
  cctz::time_zone loaded;
  const std::string_view behind = ZoneBehind(zone);
  if (!Load(behind.empty() ? zone : behind, loaded)) return NoZone(zone);
  const Moment moment = MomentOf(timestamp);
  const CivilDay day = CivilOf(moment.day);
  const std::int64_t second = moment.time / kMicrosecondsASecond;
  const auto found =
      loaded.lookup(cctz::civil_second(day.year, day.month, day.day, 0, 0, 0) + second);
  const Seconds utc =
      found.kind == cctz::time_zone::civil_lookup::REPEATED ? found.post : found.pre;
  if (!behind.empty()) return Shifted(timestamp, -MeaningOf(zone, loaded, utc).east);
  return Shifted(timestamp, (utc - PointOf(timestamp)).count());
}

}  // namespace coterie::sql

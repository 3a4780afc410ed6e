#include "sql/types/jsonpath/date_time.h"

#include <algorithm>
#include <cstdlib>

#include "base/status.h"
#include "sql/types/times.h"

namespace coterie::sql {
namespace {

/// Error: 22007, its fields make no type.
SqlResult<Oid> TypeOfTimeTemplate(std::span<const TimePattern> patterns) {
  using enum TimePattern::Kind;
  bool dated = false, timed = false, zoned = false;
  for (const TimePattern& pattern : patterns) {
    timed = timed || (pattern.kind >= kHour12 && pattern.kind <= kHalfOfDay);
    dated = dated || (pattern.kind >= kEra && pattern.kind <= kQuarter);
    zoned = zoned || pattern.kind >= kZoneName;
  }
  if (timed && dated) return zoned ? type_oid::kTimestamptz : type_oid::kTimestamp;
  if (timed) return zoned ? type_oid::kTimetz : type_oid::kTime;
  if (dated && !zoned) return type_oid::kDate;
  return Refuse(state::kBadDate, dated ? "datetime format is zoned but not timed"
                                       : "datetime format is not dated and not timed");
}

std::vector<std::vector<TimePattern>> IsoTimeTemplates() {
  std::vector<std::vector<TimePattern>> all = {*ReadTimeTemplate("yyyy-mm-dd")};
  for (const std::string_view date : {"", "yyyy-mm-dd ", "yyyy-mm-dd\"T\""}) {
    for (const std::string_view rest : {".USTZH:TZM", ".USTZH", "TZH:TZM", "TZH", ".US", ""})
      all.push_back(*ReadTimeTemplate(fmt::format("{}HH24:MI:SS{}", date, rest)));
  }
  return all;
}

/// Gives a local time the offset of the session's zone: at that time, or today if it has no date.
SqlStatus PlaceInSessionZone(JsonpathDateTime& value, const TextStyle& style) {
  if (!value.has_date()) {
    COT_ASSIGN(const ZoneAt zone, ZoneOf(style.time_zone, style.now));
    value.east = zone.east;
  } else if (CheckedTimestamp(value.local)) {
    const auto local = static_cast<std::int64_t>(value.local);
    COT_ASSIGN(const std::int64_t utc, FromLocal(style.time_zone, local));
    value.east = (local - utc) / kMicrosecondsASecond;
  }
  return {};
}

}  // namespace

std::string JsonpathDateTime::ToJson() const {
  if (type == type_oid::kDate)
    return fmt::format("\"{}\"",
                       DateToText(static_cast<std::int64_t>(local / kMicrosecondsADay), {}));
  const auto time = static_cast<std::int64_t>(local);
  std::string text = has_date() ? TimestampToText(time, false, {}) : TimeToText(time);
  if (has_date()) text[text.find(' ')] = 'T';
  if (has_zone()) {
    const std::int64_t minutes = std::abs(east) / 60;
    text.insert(std::min(text.find(' '), text.size()),  // before BC
                fmt::format("{}{:02}:{:02}", east < 0 ? '-' : '+', minutes / 60, minutes % 60));
  }
  return fmt::format("\"{}\"", text);
}

SqlResult<std::vector<TimePattern>> ReadJsonpathTemplate(std::string_view text) {
  COT_ASSIGN(std::vector<TimePattern> patterns, ReadTimeTemplate(text));
  for (const TimePattern& pattern : patterns) {
    if (pattern.kind != TimePattern::Kind::kLiteral || pattern.quoted) continue;
    if (std::string_view("-./,':; ").contains(pattern.text)) continue;
    return Refuse(state::kBadDate,
                  fmt::format("invalid datetime format separator: \"{}\"", pattern.text));
  }
  return patterns;
}

SqlResult<JsonpathDateTime> ReadJsonpathDateTime(std::string_view text,
                                                 std::span<const TimePattern> patterns) {
  COT_ASSIGN(const ScannedTime scanned, ScanTimeExactly(text, patterns));
  JsonpathDateTime out{.east = scanned.east};
  COT_ASSIGN(out.type, TypeOfTimeTemplate(patterns));
  out.local = (out.has_date() ? __int128{scanned.day} * kMicrosecondsADay : 0) + scanned.time;
  if (out.type == type_oid::kDate) {
    COT_TRY(CheckedDate(scanned.day));
  } else {
    COT_TRY(CheckedTimestamp(out.local));
  }
  return out;
}

SqlResult<JsonpathDateTime> ReadJsonpathDateTime(std::string_view text) {
  static const std::vector<std::vector<TimePattern>> templates = IsoTimeTemplates();
  for (const std::vector<TimePattern>& patterns : templates) {
    if (SqlResult<JsonpathDateTime> value = ReadJsonpathDateTime(text, patterns)) return value;
  }
  return std::unexpected(
      SqlError{.state = "22031",
               .message = fmt::format("datetime format is not recognized: \"{}\"", text),
               .hint = "Use a datetime template argument to specify the input data format."});
}

SqlResult<std::optional<int>> CompareJsonpathDateTimes(JsonpathDateTime a, JsonpathDateTime b,
                                                       const TextStyle* style) {
  if (a.has_date() != b.has_date()) return std::nullopt;
  if (a.has_zone() != b.has_zone()) {
    JsonpathDateTime& plain = a.has_zone() ? b : a;
    if (style == nullptr) {
      return std::unexpected(SqlError{
          .state = state::kNotSupported,
          .message =
              fmt::format("cannot convert value from {} to {} without time zone usage",
                          FindType(plain.type)->name, plain.has_date() ? "timestamptz" : "timetz"),
          .hint = "Use *_tz() function for time zone support."});
    }
    COT_TRY(PlaceInSessionZone(plain, *style));
  }
  // Times of day are equal only in the same zone.
  const auto rank = [](const JsonpathDateTime& value) {
    return std::pair(value.local - (__int128{value.east} * kMicrosecondsASecond),
                     value.has_date() ? 0 : -value.east);
  };
  return static_cast<int>(rank(b) < rank(a)) - static_cast<int>(rank(a) < rank(b));
}

}  // namespace coterie::sql

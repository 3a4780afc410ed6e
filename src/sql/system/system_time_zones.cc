// pg_timezone_names and pg_timezone_abbrevs.
#include <string>
#include <utility>
#include <vector>

#include "sql/run/execution.h"
#include "sql/state/offloader.h"
#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"
#include "sql/types/texts.h"
#include "sql/types/times.h"
#include "sql/types/zone_names.h"

namespace coterie::sql {

namespace {

using NamedZones = std::vector<std::pair<std::string, ZoneAt>>;

NamedZones ZonesAt(std::int64_t now) {
  NamedZones out;
  for (std::string& name : AllZoneNames()) {
    if (SqlResult<ZoneAt> zone = ZoneOf(name, now)) out.emplace_back(std::move(name), *zone);
  }
  return out;
}

NamedZones AbbreviationsAt(std::int64_t now) {
  NamedZones out;
  for (const std::string& name : AllZoneAbbreviations()) {
    const ZoneAbbreviation* const fixed = FindZoneAbbreviation(name);
    const SqlResult<ZoneAt> zone =
        fixed != nullptr ? ZoneAt{fixed->east, fixed->summer, ToUpper(name)} : ZoneOf(name, now);
    if (zone) out.emplace_back("", *zone);
  }
  return out;
}

/// Off the reactor, since the first use of a zone reads its file.
template <NamedZones (*kList)(std::int64_t)>
runtime::Task<SqlStatus> LoadTimeZones(Execution* x, Rows* rows) {
  auto list = [now = x->call.style.now]() -> SqlResult<NamedZones> { return kList(now); };
  COT_CO_ASSIGN(const NamedZones zones, co_await x->session.database.offloader->Run(list));
  for (const auto& [name, zone] : zones) {
    rows->Add({{"name", Text(name)},
               {"abbrev", Text(zone.abbreviation)},
               {"utc_offset", Datum(Interval{.microseconds = zone.east * kMicrosecondsASecond})},
               {"is_dst", Datum(zone.summer)}});
  }
  co_return SqlStatus();
}

}  // namespace

std::span<const SystemRowSource> TimeZoneRowSources() {
  static constexpr SystemRowSource kSources[] = {
      {.table = "pg_timezone_abbrevs", .load = LoadTimeZones<AbbreviationsAt>},
      {.table = "pg_timezone_names", .load = LoadTimeZones<ZonesAt>}};
  return kSources;
}

}  // namespace coterie::sql

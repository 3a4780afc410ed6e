#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::sql {

/// The name of the zone that is always `east` seconds east of Greenwich: "<+02>-02". Names follow
/// POSIX, so a bare "+02:00" is two hours to the west [PG15 App. B.5].
std::string FixedZoneName(std::int64_t east);

/// A zone's name as SHOW TimeZone gives it: "Europe/Berlin" for "europe/berlin". Empty: there is no
/// such zone.
std::optional<std::string> CanonicalZoneName(std::string_view zone);

/// The zone that defines an abbreviation whose offset depends on the date: "Europe/Moscow" for
/// "MSK". Empty for other names. ZoneOf, ToLocal and FromLocal take such abbreviations.
std::string_view ZoneBehind(std::string_view abbreviation);

/// The names that the time zone database may have; ZoneOf refuses those that the system lacks.
std::vector<std::string> AllZoneNames();
/// In lower case.
std::vector<std::string> AllZoneAbbreviations();

}  // namespace coterie::sql

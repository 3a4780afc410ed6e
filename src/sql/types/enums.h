#pragma once

#include <string>
#include <string_view>

#include "sql/types/calls.h"

namespace coterie::sql {

// An enum's value is held as text that sorts as it does among its type's: its place, a blank, its
// label. So it can be compared and stored without the catalog.

std::string HeldEnum(std::string_view place, std::string_view label);
std::string_view EnumLabel(std::string_view held);
/// A place that sorts between two others; `high` "": behind all. Requires: low < high.
std::string PlaceBetween(std::string_view low, std::string_view high);

/// A value by its label, which `style.names` knows. Error: 22P02.
SqlResult<Datum> EnumFromText(Oid type, std::string_view text, const TextStyle& style);

/// As FromBinary in type.h, of the catalog's types too.
SqlResult<Datum> FromBinary(Oid type, std::int32_t modifier, std::string_view bytes,
                            const TextStyle& style);

/// What FormatType says of a type that only the catalog knows. Who tells it to somebody puts the
/// name there: CatalogNames::WithNames.
inline constexpr std::string_view kTypeByNumber = "type#";

}  // namespace coterie::sql

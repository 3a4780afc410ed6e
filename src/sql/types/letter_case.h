#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "sql/types/function.h"

namespace coterie::sql {

/// Maps each character by Unicode's simple case mapping, as the C.UTF-8 locale does. Characters
/// newer than Unicode 15 have no case, so every node gives the same result whatever its ICU.
std::string UnicodeLower(std::string_view text);
std::string UnicodeUpper(std::string_view text);

/// In the collation "C", lower, upper, initcap and ILIKE know only ASCII letters. Returns that
/// variant of `function`, which has an oid of its own, or `function` itself if it has none.
const Function* AsciiVariant(const Function* function);

/// Lets an index on the ASCII variant of lower or upper serve `function`(x) = value. Returns a
/// function of the value, or of an array of values, that gives a text array: the bounds, inclusive
/// and then exclusive, of each range of index keys that may hold such an x. Null for other
/// functions.
const Function* AsciiKeyRanges(const Function& function);

}  // namespace coterie::sql

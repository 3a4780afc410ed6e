#pragma once

#include <unicode/uniset.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "sql/types/patterns.h"

namespace coterie::sql {

/// One bit for each of a few parts of Unicode beyond ASCII; 0 is ASCII alone. All of Unicode's
/// letters take over a thousand RE2 instructions, so a class is cut down to what the text can hold.
using UnicodeParts = std::uint32_t;
UnicodeParts UnicodePartsOf(std::string_view text);

/// The characters of `parts` that are in the set, as ranges for an RE2 bracket expression.
std::string Re2Ranges(const icu::UnicodeSet& members, UnicodeParts parts);

/// Null: there is no class of that name.
const icu::UnicodeSet* FindClass(std::string_view name, RegexDialect dialect);
/// Adds the lower and the upper case of each letter in a range, and returns how many there are.
std::size_t AddOtherCases(UChar32 low, UChar32 high, RegexDialect dialect, icu::UnicodeSet* out);

}  // namespace coterie::sql

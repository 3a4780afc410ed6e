#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace coterie::sql {

/// One bit for each of a few parts of Unicode beyond ASCII; 0 is ASCII alone. All of Unicode's
/// letters take over a thousand RE2 instructions, so a class is cut down to what the text can hold.
using UnicodeParts = std::uint32_t;
UnicodeParts UnicodePartsOf(std::string_view text);

/// The characters of `parts` that are in the class `name` ("alpha") of the C.UTF-8 locale, or with
/// `negated` those that are not, as ranges for an RE2 bracket expression. Empty: no such class.
std::optional<std::string> ClassRanges(std::string_view name, bool negated, UnicodeParts parts);

}  // namespace coterie::sql

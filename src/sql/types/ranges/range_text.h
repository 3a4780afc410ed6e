#pragma once

#include <string>
#include <string_view>

#include "sql/types/type.h"

// The text and the binary form of ranges and multiranges, as TypeMethods.

namespace coterie::sql {

/// Errors: 22P02, 54000, those of MakeRange and those of the bounds.
SqlResult<std::string> RangesFromText(Oid type, std::string_view text, const TextStyle& style);
std::string RangesToText(Oid type, std::string_view value, const TextStyle& style);
/// Errors: also 08P01 and 22P03.
SqlResult<std::string> RangesFromBinary(Oid type, std::string_view bytes, const TextStyle& style);
std::string RangesToBinary(Oid type, std::string_view value);

}  // namespace coterie::sql

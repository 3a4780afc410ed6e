#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/text.h"

namespace coterie::redis {

/// An unsigned number as the array commands take it: leading spaces, zeros and a plus are allowed.
inline std::optional<std::uint64_t> ArrayIndexOf(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  if (text.starts_with('+') || text == "-0") text.remove_prefix(1);
  return text::ParseUnsigned(text);
}

}  // namespace coterie::redis

#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/text.h"

namespace coterie::door::admin {

/// The value of `name` in "a=1&b=2", nullopt if it is not there.
inline std::optional<std::string_view> Parameter(std::string_view query, std::string_view name) {
  while (!query.empty()) {
    const std::size_t end = query.find('&');
    const std::string_view pair = query.substr(0, end);
    query = end == std::string_view::npos ? std::string_view() : query.substr(end + 1);
    const std::size_t equals = pair.find('=');
    if (equals != std::string_view::npos && pair.substr(0, equals) == name)
      return pair.substr(equals + 1);
  }
  return std::nullopt;
}

/// A decimal number; nullopt: it is none.
inline std::optional<std::uint64_t> Number(std::optional<std::string_view> text) {
  return text ? text::ParseUnsigned(*text) : std::nullopt;
}

}  // namespace coterie::door::admin

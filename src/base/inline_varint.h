#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/coding.h"

namespace coterie {

/// GetVarint for loops in which nearly all numbers take one byte. False: the input is damaged.
inline bool GetInlineVarint(std::string_view& in, std::uint64_t& number) {
  if (!in.empty() && static_cast<std::uint8_t>(in.front()) < 0x80) {
    number = static_cast<std::uint8_t>(in.front());
    in.remove_prefix(1);
    return true;
  }
  const std::optional<std::uint64_t> read = GetVarint(in);
  number = read.value_or(0);
  return read.has_value();
}

}  // namespace coterie

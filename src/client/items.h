#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "base/user_text.h"

namespace coterie::cli {

/// "a", "b" of "a,b", "a, b" and "a,b,"; none of "".
inline std::vector<std::string> ItemsIn(std::string_view list) {
  std::vector<std::string> items;
  list = user_text::Trimmed(list);
  while (!list.empty()) {
    const std::size_t comma = std::min(list.find(','), list.size());
    items.emplace_back(user_text::Trimmed(list.substr(0, comma)));
    list.remove_prefix(std::min(comma + 1, list.size()));
  }
  return items;
}

}  // namespace coterie::cli

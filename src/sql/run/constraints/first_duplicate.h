#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "sql/run/spill/entry_sorter.h"

// PostgreSQL reports the first row that repeats a key, and a load meets keys in sorted order. So
// while an entry of a unique storage is being sorted, its value ends with its position in the load.

namespace coterie::sql {

inline constexpr std::size_t kLoadPositionBytes = sizeof(std::uint32_t);

/// Positions begin at 1. A duplicate at 0 repeats a key that is stored already.
inline void AppendLoadPosition(std::uint64_t position, std::string& value) {
  PutFixed32(value, static_cast<std::uint32_t>(std::min<std::uint64_t>(position, UINT32_MAX)));
}
inline std::uint32_t LoadPositionOf(std::string_view value) {
  return LoadFixed32(value.data() + value.size() - kLoadPositionBytes);
}
inline std::string_view WithoutLoadPosition(std::string_view value) {
  return value.substr(0, value.size() - kLoadPositionBytes);
}

/// Reads the rest of `entries`, and returns a value of the key that was repeated first, with the
/// position of that repetition. `key` and `position`: of the entry before them; "": there is none.
/// Errors: those of RunMerger.
inline runtime::Task<SqlResult<std::optional<std::string>>> FindFirstDuplicate(
    RunMerger* entries, std::string key, std::uint32_t position) {
  std::optional<std::string> first;
  COT_CO_TRY(co_await entries->Resume());
  while (entries->valid()) {
    const std::uint32_t next = LoadPositionOf(entries->value());
    if (entries->key() != key) {
      key = entries->key();
      position = next;
    } else {
      // Equal keys come in any order. `position` is their lowest so far.
      const std::uint32_t repeated = std::max(position, next);
      position = std::min(position, next);
      if (!first || repeated < LoadPositionOf(*first)) {
        first = WithoutLoadPosition(entries->value());
        AppendLoadPosition(repeated, *first);
      }
    }
    if (!entries->Next()) COT_CO_TRY(co_await entries->Resume());
  }
  co_return first;
}

}  // namespace coterie::sql

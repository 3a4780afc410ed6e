#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "sql/types/error.h"

// ICU's collators and case mappings, by locale: "de", "und-u-ks-level2", "@colNumeric=yes". Any
// thread may call these functions. Texts are UTF-8.

namespace coterie::sql {

inline constexpr std::size_t kLocaleBytesMax = 255;
inline constexpr std::size_t kCollatedBytesMax = 16U << 20U;
/// Combining characters in a row. ICU's time grows with the square of their number.
inline constexpr std::size_t kCombiningMarksMax = 1000;

/// The version of the locale's rules, as pg_collation shows it. Sort keys can be compared only with
/// those of the same version. Error: 22023, ICU rejects the locale.
SqlResult<std::string> CollatorVersion(std::string_view locale);

/// Bytes that sort as the texts do, and are equal if the collator finds no difference. Only the
/// last one is zero. Errors: 22023; 54000, also if there would be more than `bytes_max`.
SqlResult<std::string> IcuSortKey(std::string_view locale, std::string_view text,
                                  std::size_t bytes_max);

enum class CaseMapping : std::uint8_t { kLower, kUpper, kTitle };
/// By the locale's full mapping, in which "ß" becomes "SS". Error: 54000.
SqlResult<std::string> IcuMapCase(std::string_view locale, std::string_view text,
                                  CaseMapping mapping);

}  // namespace coterie::sql

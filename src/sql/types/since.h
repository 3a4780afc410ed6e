#pragma once

#include <cstdint>

namespace coterie::sql {

/// The format version that introduced a built-in function, type or system relation. A definition
/// or an object from before that version cannot mean it. An operator or a cast is as new as its
/// function and its types.
using Since = std::uint8_t;

/// Of everything that version 10 has, however old it is.
inline constexpr Since kSinceBase = 10;
/// Of the rows that state no version. A row that is added later must state its own.
inline constexpr Since kSinceDefault = 11;

}  // namespace coterie::sql

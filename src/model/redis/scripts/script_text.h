#pragma once

// For this room alone.

#include <cstddef>
#include <string>
#include <string_view>

#include "model/redis/scripts/interpreter.h"

namespace coterie::redis::scripts {

/// The first line of a script, if it begins with "#!".
struct FirstLine {
  std::size_t size = 0;  ///< bytes that are no Lua
  Interpreter::Declared declared;
  std::string error;  ///< Redis's words; "": it is well formed
};
FirstLine ReadFirstLine(std::string_view text);

/// The first line of a library: "#!lua name=...".
struct LibraryHead {
  std::size_t size = 0;  ///< bytes that are no Lua
  std::string name;
  std::string error;  ///< Redis's words; "": it is well formed
};
LibraryHead ReadLibraryHead(std::string_view text);
/// Whether a library or function may be called so.
bool IsFunctionName(std::string_view name);
inline constexpr std::string_view kBadName =
    "Library names can only contain letters, numbers, or underscores(_) and must be at least one "
    "character long";

}  // namespace coterie::redis::scripts

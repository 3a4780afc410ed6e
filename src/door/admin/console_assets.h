#pragma once

#include <span>
#include <string_view>

namespace coterie::door::admin {

struct ConsoleAsset {
  std::string_view path;
  std::string_view type;
  std::string_view plain;
  std::string_view gzip;
};

/// Defined by the source that console/embed.py generates.
std::span<const ConsoleAsset> ConsoleAssets();

}  // namespace coterie::door::admin

#pragma once

#include <fmt/format.h>

#include <concepts>
#include <string>

namespace coterie::cli {

/// "0.5 KiB", "57.2 MiB", "2.5 GiB".
template <std::integral T>
std::string ByteSizeText(T bytes) {
  const double kibibytes = static_cast<double>(bytes) / 1024;
  if (kibibytes < 1024) return fmt::format("{:.1f} KiB", kibibytes);
  const double mebibytes = kibibytes / 1024;
  return mebibytes < 1024 ? fmt::format("{:.1f} MiB", mebibytes)
                          : fmt::format("{:.1f} GiB", mebibytes / 1024);
}

}  // namespace coterie::cli

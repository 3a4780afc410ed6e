#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace coterie::runtime {

/// The newest lines of this process's log are kept in memory, so that `coterie debug bundle` can
/// collect them wherever stderr goes. Both functions may be called from any thread.
inline constexpr std::size_t kRecentLogBytesMax = std::size_t{1} << 20;

/// Keeps a line as it was printed.
void KeepLogLine(std::string_view line);
/// The kept lines, oldest first.
std::string RecentLog();

}  // namespace coterie::runtime

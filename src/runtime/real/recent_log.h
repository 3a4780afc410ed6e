#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace coterie::runtime {

/// The newest lines of this process's log are kept in memory, so that `coterie debug bundle` can
/// collect them wherever stderr goes. Both functions may be called from any thread.
inline constexpr std::size_t kRecentLogBytesMax = std::size_t{1} << 20;

/// Keeps `line`, which is `message` as it was printed. Slow requests and the output of Redis
/// scripts are not kept, because they quote clients' data.
void KeepLogLine(std::string_view module, std::string_view message, std::string_view line);
/// The kept lines, oldest first.
std::string RecentLog();

}  // namespace coterie::runtime

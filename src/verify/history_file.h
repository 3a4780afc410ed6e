#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include "check/history.h"
#include "check/trace.h"
#include "verify/report.h"

namespace coterie::verify {

// With these limits, reading and checking a file takes less than 2 GiB.
inline constexpr std::size_t kHistoryOperationsMax = 1'200'000;
inline constexpr std::size_t kHistoryBytesMax = std::size_t{768} << 20;
inline constexpr std::size_t kHistoryMemoryMax = std::size_t{1} << 30;

/// The contents of a file. It has either a trace or a history.
struct StoredHistory {
  std::string workload{};  ///< empty if the file does not name it
  Model model{};           ///< the level is empty if the file does not name it
  check::Trace trace{};
  check::History history{};  ///< of registers
};

/// JSON Lines: the workload's history if it has one, and otherwise its trace. The first line has
/// the number of the others, by which a truncated file is recognized.
std::string WriteHistory(const WorkloadReport& workload);

/// The file for a workload's history: `first` for the first workload, and a name beside it for each
/// of the others.
std::string HistoryPath(std::string_view first, const Report& report, std::size_t workload);

/// Reads what WriteHistory writes, a history of registers without the first line, or a Jepsen
/// history in EDN. Errors: kInvalidArgument, as "line 3: ..."; kTooLarge.
Result<StoredHistory> ReadHistory(std::string_view text);

}  // namespace coterie::verify

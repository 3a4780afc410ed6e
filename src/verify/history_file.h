#pragma once

#include <string>
#include <string_view>
#include "check/history.h"

namespace coterie::verify {

inline constexpr std::size_t kHistoryOperationsMax = 300'000;
inline constexpr std::size_t kHistoryBytesMax = 128u << 20;

/// JSON Lines as check::ToJsonLines writes them, after a line with their number, by which a
/// truncated file is recognized.
std::string WriteHistory(const check::History& history);

/// That format, with or without the first line; or a Jepsen history in EDN of reads, writes and
/// compare-and-sets of registers. Errors: kInvalidArgument, as "line 3: ..."; kTooLarge.
Result<check::History> ReadHistory(std::string_view text);

}  // namespace coterie::verify

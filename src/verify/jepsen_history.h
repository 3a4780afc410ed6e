#pragma once

#include <string_view>
#include "verify/history_file.h"

namespace coterie::verify {

/// Reads a Jepsen history in EDN: the reads, writes and compare-and-sets of registers that Knossos
/// checks, or the list-append transactions that Elle checks. An invocation without a completion has
/// an unknown outcome. Errors: as ReadHistory.
Result<StoredHistory> ReadJepsenHistory(std::string_view text);

}  // namespace coterie::verify

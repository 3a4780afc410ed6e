#pragma once

#include <cstddef>
#include <string>

#include "base/status.h"
#include "node/kind/ranges.h"

namespace coterie::node {

/// What one transaction has removed.
struct RemovedPart {
  std::size_t records = 0;
  std::string next{};  ///< where it goes on; "": nothing is left
};
/// Removes what is from `begin` on and before `end` ("": all keys' end), `enough` records of it or
/// some more. `removed` begins anew, and outlives the call. Errors: those of RangeTransaction.
runtime::Task<Status> RemoveSome(RangeTransaction* transaction, std::string begin, std::string end,
                                 std::size_t enough, RemovedPart* removed);

}  // namespace coterie::node

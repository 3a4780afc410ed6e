#pragma once

#include <cstddef>
#include <vector>

#include "coterie/txn.pb.h"

namespace coterie::txn {

/// Sorts the spans, and merges those that overlap. Then merges the neighbours that share the
/// longest prefixes until at most `spans_max` are left, which cover all that was covered before.
void Coalesce(std::vector<Span>& spans, std::size_t spans_max);

}  // namespace coterie::txn

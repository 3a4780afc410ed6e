#pragma once

#include <string_view>

#include "model/ranges/store.h"

namespace coterie::ranges {

/// Reads what deciding on `request`, or applying it, will read first, for storage::Prefetch.
/// Ignores all errors.
void PrefetchRequest(const Store& store, const txn::Request& request);
/// The same for a command of the log.
void PrefetchCommand(const Store& store, std::string_view command);

}  // namespace coterie::ranges

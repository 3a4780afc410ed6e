#pragma once

#include <string_view>

namespace coterie::kv {

class Store;

/// Reads what applying `command` will read first, for storage::Prefetch. Ignores all errors.
void PrefetchCommand(const Store& store, std::string_view command);

}  // namespace coterie::kv

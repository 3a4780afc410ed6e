#pragma once

#include <cstdint>
#include <string_view>

namespace coterie::redis::ordered {

class KvTransaction;
class View;

/// What a key counts toward maxmemory, from the first `samples` of its elements (0: many).
/// Requires: the key exists.
std::int64_t EstimateBytes(View& view, std::string_view key, std::int64_t samples);

/// Adds to the stored number of keys that were ever evicted.
void AddEvictedKeys(KvTransaction& kv, std::uint64_t keys);

}  // namespace coterie::redis::ordered

#include "sql/types/scan/bloom_filter.h"

#include <xxhash.h>

namespace coterie::sql::bloom {

std::uint64_t HashOf(std::string_view bytes) { return XXH3_64bits(bytes.data(), bytes.size()); }

}  // namespace coterie::sql::bloom

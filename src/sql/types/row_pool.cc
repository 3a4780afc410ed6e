#include "sql/types/row_pool.h"

#include "runtime/free_lists.h"
#include "sql/types/datum.h"

namespace coterie::sql {
namespace {

// AddressSanitizer finds a use after free only in storage that is really freed.
#if __has_feature(address_sanitizer)
constexpr std::size_t kPooledValuesMax = 0;
#else
constexpr std::size_t kPooledValuesMax = (4U << 20) / sizeof(Datum);
#endif

using RowPool = runtime::FreeLists<sizeof(Datum), kPooledValuesMax>;

}  // namespace

Datum* AllocateValues(std::size_t count) { return static_cast<Datum*>(RowPool::Allocate(count)); }

void FreeValues(Datum* values, std::size_t count) noexcept { RowPool::Free(values, count); }

}  // namespace coterie::sql

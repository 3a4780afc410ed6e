#include "sql/types/row_pool.h"

#include <array>
#include <new>
#include <utility>

#include "sql/types/datum.h"

namespace coterie::sql {
namespace {

// AddressSanitizer finds a use after free only in storage that is really freed.
#if __has_feature(address_sanitizer)
constexpr std::size_t kPooledValuesMax = 0;
#else
constexpr std::size_t kPooledValuesMax = (4U << 20) / sizeof(Datum);
#endif
constexpr std::size_t kPooledWidthMax = 64;

struct FreeRow {
  FreeRow* next;
};

/// It has no destructor, so rows may still be freed while their thread ends.
struct RowPool {
  std::array<FreeRow*, kPooledWidthMax + 1> by_width{};
  std::size_t room = 0;  ///< for so many more values
  bool opened = false;
  bool closed = false;
};
constinit thread_local RowPool row_pool;

void EmptyRowPool() {
  for (FreeRow*& first : row_pool.by_width) {
    while (first != nullptr) ::operator delete(std::exchange(first, first->next));
  }
}

struct RowPoolCloser {
  ~RowPoolCloser() {
    EmptyRowPool();
    row_pool.room = 0;
    row_pool.closed = true;
  }
};

void OpenRowPool() {
  thread_local const RowPoolCloser closer;
  row_pool.opened = true;
  row_pool.room = kPooledValuesMax;
}

}  // namespace

Datum* AllocateValues(std::size_t count) {
  if (count <= kPooledWidthMax) {
    if (FreeRow* const row = row_pool.by_width[count]) {
      row_pool.by_width[count] = row->next;
      row_pool.room += count;
      return static_cast<Datum*>(static_cast<void*>(row));
    }
    if (!row_pool.opened) OpenRowPool();
    // Rows of widths that earlier statements used must not keep out those that are used now.
    if (row_pool.room < count && !row_pool.closed) {
      EmptyRowPool();
      row_pool.room = kPooledValuesMax;
    }
  }
  return static_cast<Datum*>(::operator new(count * sizeof(Datum)));
}

void FreeValues(Datum* values, std::size_t count) noexcept {
  void* const storage = values;
  if (count == 0 || count > kPooledWidthMax || count > row_pool.room) {
    ::operator delete(storage);
    return;
  }
  row_pool.room -= count;
  row_pool.by_width[count] = new (storage) FreeRow{row_pool.by_width[count]};
}

}  // namespace coterie::sql

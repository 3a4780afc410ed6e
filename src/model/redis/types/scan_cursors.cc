#include "model/redis/types/scan_cursors.h"

#include <utility>

#include "base/assert.h"

namespace coterie::redis {
namespace {
constexpr std::uint64_t kNumberBits = 64 - 1 - ScanCursors::kPartBits;  // positive as signed, too
}  // namespace

std::uint64_t ScanCursors::Make(Position position) {
  COT_ASSERT(position.part < (std::uint64_t{1} << kPartBits));
  if (next_ == 0) next_ = 1 + random_.Below(std::uint64_t{1} << (kNumberBits - 1));
  const std::uint64_t number = next_++ & ((std::uint64_t{1} << kNumberBits) - 1);
  if (!position.after.empty()) after_.Add(number, std::move(position.after));
  return position.part << kNumberBits | number;
}

ScanCursors::Position ScanCursors::Find(std::uint64_t cursor) {
  Position position;
  position.part = cursor >> kNumberBits & ((std::uint64_t{1} << kPartBits) - 1);
  const std::string* const found = after_.Use(cursor & ((std::uint64_t{1} << kNumberBits) - 1));
  if (found != nullptr) position.after = *found;
  return position;
}

}  // namespace coterie::redis

#include "model/redis/commands/cursors.h"

#include <utility>

namespace coterie::redis::ordered {

std::uint64_t Cursors::Keep(std::string_view scan, std::string position) {
  kept_.Add(next_, {std::string(scan), std::move(position)});
  return next_++;
}

std::optional<std::string> Cursors::Find(std::string_view scan, std::uint64_t cursor) {
  const Kept* const found = kept_.Use(cursor);
  if (found == nullptr || found->scan != scan) return std::nullopt;
  return found->position;
}

}  // namespace coterie::redis::ordered

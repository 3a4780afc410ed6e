#include "sql/state/snapshot_id.h"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <cstdint>

namespace coterie::sql {

std::string FormatSnapshotId(const SnapshotId& id) {
  return fmt::format("{:X}-{:X}-{:X}-{:d}-{:d}", id.snapshot.at.value, id.snapshot.node.value,
                     id.snapshot.transaction, id.serializable, id.read_only);
}

std::optional<SnapshotId> ParseSnapshotId(std::string_view text) {
  std::array<std::uint64_t, 5> fields{};
  const char* next = text.data();
  const char* const end = next + text.size();
  for (std::uint64_t& field : fields) {
    next = std::from_chars(next, end, field, 16).ptr;
    if (next != end) ++next;
  }
  const SnapshotId id{.snapshot = {.at = clock::HybridTime(fields[0]),
                                   .node = NodeId(fields[1]),
                                   .transaction = fields[2]},
                      .serializable = fields[3] != 0,
                      .read_only = fields[4] != 0};
  return FormatSnapshotId(id) == text ? std::optional(id) : std::nullopt;
}

}  // namespace coterie::sql

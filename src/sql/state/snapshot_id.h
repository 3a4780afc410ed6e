#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "node/kind/ranges.h"

namespace coterie::sql {

/// What pg_export_snapshot returns, and SET TRANSACTION SNAPSHOT takes on any node.
struct SnapshotId {
  node::ExportedSnapshot snapshot{};
  bool serializable = false;  ///< of the exporting transaction
  bool read_only = false;
};

std::string FormatSnapshotId(const SnapshotId& id);
/// nullopt: FormatSnapshotId gives no such text.
std::optional<SnapshotId> ParseSnapshotId(std::string_view text);

}  // namespace coterie::sql

#pragma once

#include <cstdint>
#include <optional>

#include "backup/files.h"
#include "base/status.h"

// The states to which a keyspace can be restored if its archive counts only in whole windows.
// Everything here blocks. Errors: kDamagedBackup, and those of BackupPlace.
namespace coterie::cli {

inline constexpr std::uint64_t kNeverMs = UINT64_MAX / 2;

/// The state after a window.
struct ArchivedState {
  std::uint64_t ended_ms = 0;     ///< it has nothing that was written later
  std::uint64_t complete_ms = 0;  ///< it has all that was acknowledged earlier
};

/// Nullopt: the archive ends too early.
Result<std::optional<ArchivedState>> FirstStateCompleteAt(OpenBackup& backup,
                                                          const BackedUpKeyspace& keyspace,
                                                          std::uint64_t at_ms);
/// Nullopt: the archive begins too late.
Result<std::optional<ArchivedState>> LastStateEndedBy(OpenBackup& backup,
                                                      const BackedUpKeyspace& keyspace,
                                                      std::uint64_t at_ms);

}  // namespace coterie::cli

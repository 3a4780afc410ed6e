#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "backup/manifest.h"
#include "base/status.h"
#include "client/json.h"

// The states of a cluster's users over time, in BackupManifest::user_history. Each has the first
// and the last time at which it was seen. Between two states, only what both allow is certain.
// Pure.
namespace coterie::cli {

/// Beyond either bound, neighboring states are replaced by what they have in common.
inline constexpr std::size_t kUserHistoryStatesMax = 1000;
inline constexpr std::size_t kUserHistoryBytesMax = 2U << 20U;

/// A request that saw the users was sent at `sent_ms`, and had its response at `received_ms`.
struct UsersSeen {
  std::uint64_t sent_ms = 0;
  std::uint64_t received_ms = 0;
};

/// Appends `users`, which has the form of the manifest's. A first call also records the states that
/// the manifest has. Error kDamagedBackup.
Status AppendUserState(BackupManifest& manifest, const Json& users, UsersSeen seen);
/// The last state still held at that time. Requires: there is one.
void ExtendUserState(BackupManifest& manifest, std::uint64_t until_ms);

struct UsersOfMoment {
  Json users{};  ///< as the manifest's
  /// A sentence for the operator if they have fewer rights than they may have had; else "".
  std::string uncertainty{};
  /// The same if the archive of the users ends before the moment.
  std::string shortfall{};
};

/// The users at `at_ms`. For 0, a moment whose time is not known, what all states have in common.
/// Requires: the manifest has users. Error kDamagedBackup.
Result<UsersOfMoment> UsersAt(const BackupManifest& manifest, std::uint64_t at_ms);

}  // namespace coterie::cli

#pragma once

// The settings by which a later restore takes over from an earlier one, running or killed.
namespace coterie::node {

/// Of a keyspace: the only attempt that may fill it in place. A swap removes it.
inline constexpr char kRestoreOwnerSetting[] = "restore_owner";
/// Of the cluster: the number of a run, a space, and its journal. A lower number is refused.
inline constexpr char kRestoreProgressSetting[] = "restore_progress";

}  // namespace coterie::node

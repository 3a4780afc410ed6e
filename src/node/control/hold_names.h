#pragma once

#include <string_view>

// The names of history holds (node/settings/history_hold.h). A hold's name says what it is for.
namespace coterie::node {

/// Before the hold's name, in the name of its setting.
inline constexpr std::string_view kHoldSettingPrefix = "history_hold/";

/// Of a copy that is being read.
inline constexpr std::string_view kCutHoldPrefix = "backup-";
inline constexpr std::string_view kArchiveHoldPrefix = "archive-";
/// Before the name of a logical replication slot.
inline constexpr std::string_view kSlotHoldPrefix = "slot-";
/// Gives an archiver time to start. It normally ends by expiry, and keeps no deleted files.
inline constexpr std::string_view kGraceHoldPrefix = "grace-";
/// Set before a keyspace is dropped, and released when an archiver has read all earlier writes.
inline constexpr std::string_view kDropHold = "grace-drop";

}  // namespace coterie::node

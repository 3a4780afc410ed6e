#pragma once

#include <string_view>

// Rows beside those of consumer groups, which backups copy as they are.
namespace coterie::streams {

/// Followed by the name of an SNS topic (door/queues/sns_store.h).
inline constexpr std::string_view kSnsRows("\0sns/", 5);
/// Followed by the name of a group that has settings (door/kafka/group_settings.h).
inline constexpr std::string_view kGroupSettingsRows("\0cfg/", 5);

inline bool IsMetadataRow(std::string_view name) {
  return name.starts_with(kSnsRows) || name.starts_with(kGroupSettingsRows);
}

}  // namespace coterie::streams

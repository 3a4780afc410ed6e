#pragma once

#include <string_view>

namespace coterie::streams {

/// The group row of an SNS topic has this name, followed by the topic's (door/queues/sns_store.h).
/// Unlike other group rows, these are part of backups.
inline constexpr std::string_view kSnsRows("\0sns/", 5);

}  // namespace coterie::streams

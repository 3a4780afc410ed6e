#pragma once

#include <chrono>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "door/kafka/call.h"

// What members say alike in both kinds of groups whose coordinator shares the work out.
namespace coterie::door::kafka {

inline std::int32_t MsOf(Duration time) {
  return static_cast<std::int32_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(time).count());
}

/// nullopt: this node knows none of that name.
inline std::optional<Consumers::Topic> TopicOf(const Call& call, std::string_view name) {
  const node::StreamInfo* const stream = call.door.streams.Find(name);
  if (stream == nullptr) return std::nullopt;
  return Consumers::Topic{stream->id, static_cast<std::int32_t>(stream->partitions)};
}

/// What a member subscribes to. Error kTopicAuthorizationFailed: it may not read all of that.
inline std::expected<std::vector<std::string>, KafkaError> Subscribed(
    const Call& call, const std::vector<std::string_view>& names) {
  for (const std::string_view name : names) {
    if (!call.May(acl::kDescribeTopic, name))
      return std::unexpected(KafkaError::kTopicAuthorizationFailed);
  }
  return std::vector<std::string>(names.begin(), names.end());
}

}  // namespace coterie::door::kafka

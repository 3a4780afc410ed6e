#pragma once

#include <algorithm>
#include <concepts>
#include <optional>
#include <string_view>

#include "door/kafka/door_state.h"
#include "door/kafka/protocol/messages.h"

namespace coterie::door::kafka {

inline bool IsUnknown(DoorState& door, std::optional<std::string_view> name) {
  return name && !name->empty() && door.streams.Find(*name) == nullptr;
}
inline bool IsUnknown(DoorState& door, const Uuid& id) {
  return id != Uuid() && door.streams.NameOf(id).empty();
}

/// The same of what a request has for each topic, as Kafka's messages call it.
template <class Topic>
bool IsUnknownTopic(DoorState& door, const Topic& topic) {
  if constexpr (std::convertible_to<Topic, std::string_view>) {
    return IsUnknown(door, topic);
  } else {
    constexpr std::int8_t kTopic = 2;  // of all that has settings
    bool unknown = false;
    if constexpr (requires { topic.name; }) unknown = IsUnknown(door, topic.name);
    if constexpr (requires { topic.topic; }) unknown = unknown || IsUnknown(door, topic.topic);
    if constexpr (requires { topic.topic_name; }) unknown = IsUnknown(door, topic.topic_name);
    if constexpr (requires { topic.topic_id; })
      unknown = unknown || IsUnknown(door, topic.topic_id);
    if constexpr (requires { topic.resource_type; })
      unknown = topic.resource_type == kTopic && IsUnknown(door, topic.resource_name);
    return unknown;
  }
}

template <class Topics>
bool AnyUnknown(DoorState& door, const Topics& topics) {
  constexpr std::size_t kLookedUp = 1000;  // in a turn; behind them all are taken to be known
  if constexpr (requires { topics.has_value(); }) {
    return topics && AnyUnknown(door, *topics);
  } else {
    const auto end = topics.begin() + std::min(topics.size(), kLookedUp);
    return std::any_of(topics.begin(), end,
                       [&](const auto& topic) { return IsUnknownTopic(door, topic); });
  }
}

inline bool ListsAllTopics(const MetadataRequest& request, std::int16_t version) {
  return !request.topics || (version == 0 && request.topics->empty());
}

/// Whether a request is about a topic that this node does not know: another node may have made it a
/// moment ago.
template <class Request>
bool NamesUnknownTopic(DoorState& door, const Request& request) {
  bool unknown = false;
  if constexpr (!std::same_as<Request, CreateTopicsRequest>) {
    if constexpr (requires { request.topics; }) unknown = AnyUnknown(door, request.topics);
    if constexpr (requires { request.topic_data; }) unknown = AnyUnknown(door, request.topic_data);
    if constexpr (requires { request.topic_names; })
      unknown = unknown || AnyUnknown(door, request.topic_names);
    if constexpr (requires { request.resources; }) unknown = AnyUnknown(door, request.resources);
    if constexpr (requires { request.subscribed_topic_names; })
      unknown = AnyUnknown(door, request.subscribed_topic_names);
  }
  if constexpr (std::same_as<Request, OffsetFetchRequest>) {
    // Consumers ask about one group, and only they name topics that may just have been created.
    if (!request.groups.empty()) unknown = AnyUnknown(door, request.groups.front().topics);
  }
  if constexpr (std::same_as<Request, ElectLeadersRequest>)
    unknown = AnyUnknown(door, request.topic_partitions);
  return unknown;
}

}  // namespace coterie::door::kafka

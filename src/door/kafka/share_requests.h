#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "door/kafka/call.h"
#include "door/kafka/share_session.h"
#include "model/streams/settings.h"

// What the two requests of a share group's member have in common: a session, and what the member
// says of records.
namespace coterie::door::kafka {

/// The session that a request goes on with, or opens if that request may. Good until it is closed.
std::expected<ShareSession*, KafkaError> SessionOf(Call& call,
                                                   std::optional<std::string_view> group,
                                                   std::optional<std::string_view> member,
                                                   std::int32_t epoch, bool may_open);
/// What the member still has is free for others.
void Close(Call& call, const ShareSession* session);

/// What a group does with records of a topic is what the stream says of its queues.
streams::QueueLimits LimitsOf(const DoorState& door, const ShareSession& session,
                              const std::string& stream);
/// For how long a member has what it is given; of several topics the least.
std::int32_t LockMsOf(DoorState& door, const ShareSession& session);

/// A partition that a request names, and what it says of records there.
struct Said {
  Uuid topic{};
  node::StreamPartition partition{};
  std::vector<ShareSession::Batch> batches{};  ///< view the request
  KafkaError error = KafkaError::kNone;
};
/// Of nobody's topic and of one that is not the client's to read it says so.
Said SaidOf(const Call& call, const Uuid& topic, std::int32_t partition);
template <class Topics>
std::vector<Said> AllSaid(const Call& call, const Topics& topics) {
  std::vector<Said> all;
  for (const auto& topic : topics) {
    const Said nothing = SaidOf(call, topic.topic_id, 0);
    for (const auto& partition : topic.partitions) {
      Said& said = all.emplace_back(nothing);
      said.partition.number = static_cast<std::uint32_t>(partition.partition_index);
      for (const auto& batch : partition.acknowledgement_batches)
        said.batches.push_back({batch.first_offset, batch.last_offset, batch.acknowledge_types});
    }
  }
  return all;
}
/// Does as the member says, and leaves an error where it could not. `renews`: it may say so.
runtime::Task<void> SettleAll(Call* call, ShareSession* session, bool renews,
                              std::vector<Said>* all);

template <class Response>
Response Refused(const Call& call, KafkaError error) {
  Response response;
  response.error_code = call.Tell(error);
  response.error_message = NameOf(error);
  return response;
}

}  // namespace coterie::door::kafka

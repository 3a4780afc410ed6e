#include "door/kafka/share_requests.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <span>
#include <utility>

namespace coterie::door::kafka {

using node::Queues;
using runtime::Task;

std::expected<ShareSession*, KafkaError> SessionOf(Call& call,
                                                   std::optional<std::string_view> group,
                                                   std::optional<std::string_view> member,
                                                   std::int32_t epoch, bool may_open) {
  constexpr std::size_t kMemberIdMax = 36;
  const std::pair key(std::string(group.value_or("")), std::string(member.value_or("")));
  if (key.second.empty() || key.second.size() > kMemberIdMax)
    return std::unexpected(KafkaError::kInvalidRequest);
  const KafkaError refused = call.CheckGroup(key.first);
  if (refused != KafkaError::kNone) return std::unexpected(refused);
  auto& sessions = call.client.shares;
  auto session = sessions.find(key);
  if (epoch == ShareSession::kOpens) {
    if (!may_open) return std::unexpected(KafkaError::kInvalidShareSessionEpoch);
    if (session == sessions.end() && sessions.size() >= ShareSession::kSessionsMax)
      return std::unexpected(KafkaError::kShareSessionLimitReached);
    DoorState& door = call.door;
    session =
        sessions.try_emplace(key, door.world, *door.options.queues, door.returns, key.first).first;
    session->second.Open();
    return &session->second;
  }
  if (session == sessions.end()) return std::unexpected(KafkaError::kShareSessionNotFound);
  if (epoch != ShareSession::kCloses && !session->second.GoOn(epoch))
    return std::unexpected(KafkaError::kInvalidShareSessionEpoch);
  return &session->second;
}

void Close(Call& call, const ShareSession* session) {
  std::erase_if(call.client.shares, [session](const auto& one) { return &one.second == session; });
}

streams::QueueLimits LimitsOf(const DoorState& door, const ShareSession& session,
                              const std::string& stream) {
  const node::StreamInfo* const info = door.streams.Find(stream);
  return WithGroupSettings(
      streams::QueueLimitsOf(info == nullptr ? streams::Settings() : info->settings),
      session.settings());
}

std::int32_t LockMsOf(DoorState& door, const ShareSession& session) {
  std::optional<std::uint64_t> least;
  for (const auto& [topic, partitions] : session.partitions()) {
    const std::uint64_t lock_ms = LimitsOf(door, session, door.streams.NameOf(topic)).lock_ms;
    least = std::min(least.value_or(lock_ms), lock_ms);
  }
  return static_cast<std::int32_t>(least.value_or(streams::QueueLimitsOf({}).lock_ms));
}

Said SaidOf(const Call& call, const Uuid& topic, std::int32_t partition) {
  Said said{.topic = topic,
            .partition = {call.door.streams.NameOf(topic), static_cast<std::uint32_t>(partition)}};
  if (said.partition.stream.empty()) {
    said.error = KafkaError::kUnknownTopicId;
  } else if (!call.May(acl::kReadTopic, said.partition.stream)) {
    said.error = KafkaError::kTopicAuthorizationFailed;
  }
  return said;
}

namespace {

/// Neighbours in a request that are of one stream.
Task<void> SettleSome(Call* call, ShareSession* session, bool renews, std::span<Said> all) {
  const std::string stream = all.front().partition.stream;
  const Duration lock = std::chrono::milliseconds(LimitsOf(call->door, *session, stream).lock_ms);
  std::vector<Queues::Settlement> settled;
  for (Said& one : all) {
    if (one.error == KafkaError::kNone && !one.batches.empty())
      one.error = session->Judge(one.partition, one.batches, renews, lock, settled);
  }
  if (settled.empty()) co_return;
  auto late = co_await call->door.options.queues->Settle({stream, session->group()}, settled,
                                                         call->Until());
  std::set<std::uint32_t> partitions;  // with records that somebody else may have by now
  if (late) {
    session->Forget(stream, settled, call->door.world.Now());
    for (Queues::Settlement& one : *late) {
      one.what = Queues::Do::kAccept;  // nor is it renewed
      partitions.insert(one.partition);
    }
    session->Forget(stream, *late, call->door.world.Now());
  }
  for (Said& one : all) {
    if (one.error != KafkaError::kNone || one.batches.empty()) continue;
    if (!late) one.error = ErrorOf(late.error());
    if (partitions.contains(one.partition.number)) one.error = KafkaError::kInvalidRecordState;
  }
}

}  // namespace

Task<void> SettleAll(Call* call, ShareSession* session, bool renews, std::vector<Said>* all) {
  for (auto begin = all->begin(); begin != all->end();) {
    const auto end = std::find_if(begin, all->end(), [begin](const Said& one) {
      return one.partition.stream != begin->partition.stream;
    });
    co_await SettleSome(call, session, renews, std::span(begin, end));
    begin = end;
  }
}

/// Whoever leads the partition by now: what was given here can be settled here.
Task<ShareAcknowledgeResponse> Handle(Call* call, ShareAcknowledgeRequest request) {
  const std::int32_t epoch = request.share_session_epoch;
  const auto found =
      SessionOf(*call, request.group_id, request.member_id, epoch, /*may_open=*/false);
  if (!found) co_return Refused<ShareAcknowledgeResponse>(*call, found.error());
  ShareSession* const session = *found;
  std::vector<Said> all = AllSaid(*call, request.topics);
  co_await SettleAll(call, session, request.is_renew_ack, &all);
  ShareAcknowledgeResponse response;
  response.acquisition_lock_timeout_ms = LockMsOf(call->door, *session);
  for (const Said& one : all) {
    if (response.responses.empty() || response.responses.back().topic_id != one.topic)
      response.responses.push_back({one.topic, {}});
    auto& answer = response.responses.back().partitions.emplace_back();
    answer.partition_index = static_cast<std::int32_t>(one.partition.number);
    answer.error_code = call->Tell(one.error);
  }
  if (epoch == ShareSession::kCloses) Close(*call, session);
  co_return response;
}

}  // namespace coterie::door::kafka

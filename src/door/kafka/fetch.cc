// Records on their way to who reads them, and where they begin and end.
#include "door/kafka/fetch.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>

#include "base/knob.h"
#include "door/kafka/changes.h"
#include "door/kafka/epochs.h"
#include "door/kafka/leaders.h"
#include "door/kafka/time_search.h"
#include "model/streams/store.h"
#include "node/kind/change_topics.h"
#include "runtime/at_once.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

using Wanted = FetchRequest::FetchPartition;
using Answered = FetchResponse::PartitionData;

constexpr std::int8_t kReadCommitted = 1;
/// Looked at before others have their turn.
constexpr Knob kPartitionsOfTurn("kafka_partitions_of_turn", 64);
/// So many unchanged partitions take about as long as one read.
constexpr std::size_t kUnchangedPerRead = 32;
/// Fewer partitions cost less to read than to watch.
constexpr std::size_t kWatchedPartitionsMin = 8;
/// Watches are dropped when they outnumber a request's partitions so many times.
constexpr std::size_t kWatchedPerNamedMax = 4;
/// A client that has left so many sessions unused does not implement them.
constexpr std::size_t kUnusedSessionsMax = 3;
/// Partitions whose ends one request asks for at a time: each asks whether its leader still leads.
constexpr Knob kAtOnce("kafka_offsets_at_once", 64);

/// Who wants more than one batch at a time gets what comes within a moment by one look.
constexpr Duration kGather = 5ms;

/// What a fetch gets while memory is short. It keeps the request in a small account.
constexpr std::size_t kReducedFetchBytes = 16u << 10;
/// A request that takes much memory itself must not keep it for minutes.
constexpr Duration kLargeFetchWaitMax = 5s;

void Show(const node::Streams::Extent& extent, Answered& answer) {
  answer.high_watermark = extent.end;
  answer.last_stable_offset = extent.stable;
  answer.log_start_offset = extent.start;
}

/// How many bytes to read of a partition. They are reserved unless the pass is `reduced`.
std::size_t RoomFor(Call& call, const FetchRequest& request, const Wanted& wanted,
                    FetchPass& pass) {
  const auto left_of = [&](std::size_t most) { return most - std::min(most, pass.bytes); };
  const auto asked = static_cast<std::size_t>(std::max(request.max_bytes, 0));
  const std::size_t room = std::min(
      {left_of(std::min(asked, call.door.options.limits.fetch_bytes_max)),
       static_cast<std::size_t>(std::max(wanted.partition_max_bytes, 0)), streams::kReadBytesMax});
  const std::size_t held = left_of(call.held.bytes());
  if (room <= held || call.held.TryGrowOptional(room - held)) return room;
  pass.reduced = true;
  return std::min(room, std::max(held, left_of(kReducedFetchBytes)));
}

/// The next records for one partition, if there is room for them; else where it ends.
Task<KafkaError> Read(Call* call, const FetchRequest* request, node::StreamPartition partition,
                      const Wanted* wanted, FetchPass* look, Answered* answer) {
  DoorState& door = call->door;
  const bool committed_only = request->isolation_level == kReadCommitted;
  const std::size_t room = RoomFor(*call, *request, *wanted, *look);
  const Instant deadline = call->Until();
  door.partition_reads.Add();
  node::Streams::Extent extent;
  if (room > 0 || look->bytes == 0) {
    ChangeTopics* const changes = door.options.changes;
    const std::int64_t from = wanted->fetch_offset;
    const bool is_feed = changes != nullptr && !node::KeyspaceOfChanges(partition.stream).empty();
    auto fetch = is_feed
                     ? changes->FetchChanges(call, partition, from, room)
                     : door.streams.FetchShared(partition, from, room, committed_only, deadline);
    auto read = co_await std::move(fetch);
    // The topic cannot show all records. Clients pass this error on to the application.
    if (!read && is_feed && read.error().code == ErrorCode::kQuota)
      co_return KafkaError::kPolicyViolation;
    if (!read && is_feed && read.error().code == ErrorCode::kPermissionDenied)
      co_return KafkaError::kTopicAuthorizationFailed;
    if (!read) co_return ReadErrorOf(read.error());
    extent = read->extent;
    // A read returns at least one batch, however large.
    const std::size_t total = look->bytes + read->batches.size();
    if (total > call->held.bytes() && !call->held.TryGrow(total - call->held.bytes())) {
      look->reduced = true;
      look->lacked = std::max(look->lacked, read->batches.size());
      *read = {};
    }
    answer->records = std::move(read->batches);
    if (committed_only) answer->aborted_transactions.emplace();
    for (const auto& aborted : read->aborted)
      answer->aborted_transactions->push_back({aborted.producer, aborted.first});
  } else {
    const auto found = co_await door.streams.ExtentOf(partition, deadline);
    if (!found) co_return ReadErrorOf(found.error());
    extent = *found;
  }
  const KafkaError stale = CheckEpoch(wanted->current_leader_epoch, extent.epoch);
  if (stale != KafkaError::kNone) {
    answer->records.Clear();
    co_return stale;
  }
  Show(extent, *answer);
  look->bytes += answer->records.size();
  look->extents.emplace_back(std::move(partition), extent);
  co_return KafkaError::kNone;
}

/// Answers as Read would if the consumer has all that it may read. False: Read must answer.
bool AnswerUnchanged(const FetchRequest& request, const Wanted& wanted,
                     const std::optional<node::Streams::Extent>& extent, Answered& answer) {
  if (!extent || CheckEpoch(wanted.current_leader_epoch, extent->epoch) != KafkaError::kNone)
    return false;
  const bool committed_only = request.isolation_level == kReadCommitted;
  if (wanted.fetch_offset != (committed_only ? extent->stable : extent->end)) return false;
  if (committed_only) answer.aborted_transactions.emplace();
  Show(*extent, answer);
  return true;
}

std::size_t CountPartitions(const FetchRequest& request) {
  std::size_t count = 0;
  for (const auto& topic : request.topics) count += topic.partitions.size();
  return count;
}

void ShowError(const Call& call, KafkaError error, const std::string& topic, FetchPass& pass,
               Answered& answer) {
  pass.failed = true;
  answer.error_code = call.Tell(error);
  answer.high_watermark = -1;
  if (error != KafkaError::kNotLeaderOrFollower) return;
  const Leader leader =
      LeaderElsewhere(call.door, {topic, static_cast<std::uint32_t>(answer.partition_index)});
  answer.current_leader = {leader.id, leader.epoch};
  pass.moved = pass.moved || leader.id >= 0;
}

}  // namespace

bool FetchPass::Satisfies(const FetchRequest& request) const {
  return std::cmp_greater_equal(bytes, request.min_bytes) || failed || (reduced && bytes > 0);
}

Task<FetchPass> ReadPartitions(Call* call, const FetchRequest* request,
                               const WatchedExtents* watched) {
  FetchPass look;
  std::size_t work = 0;
  for (const auto& topic : request->topics) {
    const bool by_id = call->version >= 13;
    const std::string name =
        by_id ? call->door.streams.NameOf(topic.topic_id) : std::string(topic.topic);
    auto& answered = look.response.responses.emplace_back();
    answered.topic = topic.topic;
    answered.topic_id = topic.topic_id;
    const bool allowed = name.empty() || call->May(acl::kReadTopic, name);
    const WatchedExtents::Topic* const known =
        watched != nullptr ? watched->FindTopic(name) : nullptr;
    answered.partitions.reserve(topic.partitions.size());
    for (const Wanted& wanted : topic.partitions) {
      if (++work > kUnchangedPerRead * kPartitionsOfTurn.value()) {
        work = 0;
        co_await runtime::Yield(call->door.world.executor());
      }
      Answered& answer = answered.partitions.emplace_back();
      answer.partition_index = wanted.partition;
      const auto number = static_cast<std::uint32_t>(wanted.partition);
      if (allowed && known != nullptr &&
          AnswerUnchanged(*request, wanted, watched->Find(*known, number), answer)) {
        ++look.unchanged;
        continue;
      }
      work += kUnchangedPerRead;
      KafkaError error = KafkaError::kTopicAuthorizationFailed;
      if (name.empty()) {
        error = by_id ? KafkaError::kUnknownTopicId : KafkaError::kUnknownTopicOrPartition;
      } else if (wanted.partition < 0) {
        error = KafkaError::kUnknownTopicOrPartition;
      } else if (allowed) {
        error = co_await Read(call, request, {name, number}, &wanted, &look, &answer);
      }
      if (error != KafkaError::kNone) ShowError(*call, error, name, look, answer);
    }
  }
  call->held.Resize(look.bytes);
  co_return look;
}

Instant FetchDeadline(const Call& call, const FetchRequest& request) {
  const Duration asked = std::chrono::milliseconds(std::max(request.max_wait_ms, 0));
  const Duration wait = std::min(asked, call.door.options.limits.fetch_wait_max);
  return call.door.world.Now() + (call.account.large() ? std::min(wait, kLargeFetchWaitMax) : wait);
}

Task<void> GatherRecords(Call* call, std::size_t bytes_before, Instant until) {
  runtime::World& world = call->door.world;
  call->door.wakeups.Add();
  if (bytes_before > 0)
    co_await runtime::SleepUntil(world.executor(), std::min(until, world.Now() + kGather));
}

bool ReadsChanges(const DoorState& door, const FetchRequest& request) {
  return std::ranges::any_of(request.topics, [&door](const auto& topic) {
    const std::string name =
        topic.topic.empty() ? door.streams.NameOf(topic.topic_id) : std::string(topic.topic);
    return !node::KeyspaceOfChanges(name).empty();
  });
}

bool IsWorthWatching(const Call& call, const FetchRequest& request) {
  const bool wants_session = request.session_epoch == FetchSession::kOpens &&
                             call.client.unused_sessions < kUnusedSessionsMax;
  return !wants_session && CountPartitions(request) >= kWatchedPartitionsMin &&
         !ReadsChanges(call.door, request);
}

namespace {

/// Creates or drops the connection's WatchedExtents, as a full fetch needs.
void PrepareWatches(Call& call, const FetchRequest& request) {
  std::unique_ptr<WatchedExtents>& watched = call.client.extents;
  if (!IsWorthWatching(call, request)) return watched.reset();
  if (watched != nullptr && watched->size() <= kWatchedPerNamedMax * CountPartitions(request))
    return;
  DoorState& door = call.door;
  watched =
      std::make_unique<WatchedExtents>(door.world.executor(), door.streams, door.fetch_sessions);
}

Task<void> AwaitRecords(Call& call, const FetchRequest& request, FetchPass& pass, Instant until) {
  if (call.client.extents != nullptr) return call.client.extents->AwaitChange(until);
  std::vector<std::pair<node::StreamPartition, std::int64_t>> ends;
  ends.reserve(pass.extents.size());
  for (auto& [partition, extent] : pass.extents) {
    ends.emplace_back(std::move(partition),
                      request.isolation_level == kReadCommitted ? extent.stable : extent.end);
  }
  return call.door.streams.AwaitMore(std::move(ends), until);
}

Task<FetchResponse> FetchFully(Call* call, FetchRequest request) {
  DoorState& door = call->door;
  CloseFetchSession(*call, request);
  PrepareWatches(*call, request);
  std::unique_ptr<WatchedExtents>& watched = call->client.extents;
  const bool opens = request.session_epoch == FetchSession::kOpens && watched == nullptr;
  const Instant until = FetchDeadline(*call, request);
  if (watched != nullptr) co_await watched->Refresh();
  for (;;) {
    if (watched != nullptr) watched->BeginPass();
    const CachedSession::Versions versions = VersionsOf(*call);
    FetchPass pass = co_await ReadPartitions(call, &request, watched.get());
    if (watched != nullptr && !watched->Add(pass.extents)) watched.reset();
    const bool names_none = pass.extents.empty() && pass.unchanged == 0;
    if (pass.Satisfies(request) || names_none || door.world.Now() >= until) {
      if (pass.moved) AddEndpoints(door, pass.response);
      if (opens) OpenFetchSession(*call, request, versions, pass);
      co_return std::move(pass.response);
    }
    pass.response = {};
    call->held.Resize(0);
    if (watched == nullptr && pass.unchanged > 0) continue;  // those have just lost their watches
    const Waiting waiting(*call);
    if (pass.lacked > 0) {
      std::ignore = co_await call->held.Admit(pass.lacked, until);
      continue;
    }
    co_await AwaitRecords(*call, request, pass, until);
    if (door.world.Now() < until) co_await GatherRecords(call, pass.bytes, until);
  }
}

}  // namespace

Task<FetchResponse> Handle(Call* call, FetchRequest request) {
  const std::int32_t epoch = request.session_epoch;
  if (epoch == FetchSession::kOpens || epoch == FetchSession::kCloses)
    return FetchFully(call, std::move(request));
  return FetchIncrementally(call, std::move(request));
}

namespace {

/// Where a partition begins or ends, or has a time.
Task<KafkaError> FindOffset(Call* call, const ListOffsetsRequest* request, node::StreamPartition of,
                            const ListOffsetsRequest::ListOffsetsPartition* wanted,
                            ListOffsetsResponse::ListOffsetsPartitionResponse* answer) {
  constexpr std::int64_t kEnd = -1;
  constexpr std::int64_t kStart = -2;
  constexpr std::int64_t kMaxTimestamp = -3;  // since version 7
  constexpr std::int64_t kLocalStart = -4;    // since 8
  constexpr std::int64_t kTieredEnd = -5;     // since 9; nothing is tiered here
  const std::int64_t time_ms = wanted->timestamp;
  if (time_ms < std::clamp<std::int64_t>(4 - call->version, kTieredEnd, kStart))
    co_return KafkaError::kUnsupportedVersion;
  const Instant deadline = call->Until(request->timeout_ms);
  const auto extent = co_await call->door.streams.ExtentOf(of, deadline);
  if (!extent) co_return ReadErrorOf(extent.error());
  const KafkaError stale = CheckEpoch(wanted->current_leader_epoch, extent->epoch);
  if (stale != KafkaError::kNone) co_return stale;
  const bool committed_only = request->isolation_level == kReadCommitted;
  if (time_ms == kEnd) {
    answer->offset = committed_only ? extent->stable : extent->end;
  } else if (time_ms == kStart || time_ms == kLocalStart) {
    answer->offset = extent->start;
  } else if (time_ms != kTieredEnd) {
    auto search = time_ms == kMaxTimestamp ? FindNewestRecord(call, std::move(of), deadline)
                                           : FindRecordAt(call, std::move(of), time_ms, deadline);
    const auto found = co_await std::move(search);
    if (!found) co_return ReadErrorOf(found.error());
    if (committed_only && found->offset >= extent->stable) co_return KafkaError::kNone;
    answer->offset = found->offset;
    answer->timestamp = found->time_ms;
  }
  if (answer->offset >= 0) answer->leader_epoch = EpochOf(extent->epoch);
  co_return KafkaError::kNone;
}

/// Clients ask it to find out whether what they have read was taken back by another leader. What
/// can be read here never is, so every epoch that has been ends where the partition does.
Task<KafkaError> FindEnd(Call* call, node::StreamPartition of,
                         const OffsetForLeaderEpochRequest::OffsetForLeaderPartition* wanted,
                         OffsetForLeaderEpochResponse::EpochEndOffset* answer) {
  const auto extent = co_await call->door.streams.ExtentOf(std::move(of), call->Until());
  if (!extent) co_return ReadErrorOf(extent.error());
  const KafkaError stale = CheckEpoch(wanted->current_leader_epoch, extent->epoch);
  if (stale != KafkaError::kNone) co_return stale;
  if (wanted->leader_epoch <= EpochOf(extent->epoch)) {
    answer->leader_epoch = wanted->leader_epoch;
    answer->end_offset = extent->end;
  }
  co_return KafkaError::kNone;
}

/// A partition that a request names, and where its answer goes.
template <class Wanted, class Answered>
struct Asked {
  std::string_view topic;
  bool allowed;
  const Wanted* wanted;
  Answered* answer;

  node::StreamPartition partition(std::int32_t number) const {
    return {std::string(topic), static_cast<std::uint32_t>(number)};
  }
};

}  // namespace

Task<ListOffsetsResponse> Handle(Call* call, ListOffsetsRequest request) {
  ListOffsetsResponse response;
  std::vector<Asked<ListOffsetsRequest::ListOffsetsPartition,
                    ListOffsetsResponse::ListOffsetsPartitionResponse>>
      all;
  response.topics.resize(request.topics.size());
  for (std::size_t i = 0; i < request.topics.size(); ++i) {
    const auto& topic = request.topics[i];
    response.topics[i].name = topic.name;
    response.topics[i].partitions.resize(topic.partitions.size());
    const bool allowed = call->May(acl::kDescribeTopic, topic.name);
    for (std::size_t n = 0; n < topic.partitions.size(); ++n)
      all.push_back({topic.name, allowed, &topic.partitions[n], &response.topics[i].partitions[n]});
  }
  const auto find = [&](std::size_t i) -> Task<void> {
    const auto& one = all[i];
    const std::int32_t number = one.wanted->partition_index;
    one.answer->partition_index = number;
    KafkaError error =
        one.allowed ? KafkaError::kUnknownTopicOrPartition : KafkaError::kTopicAuthorizationFailed;
    if (one.allowed && number >= 0)
      error = co_await FindOffset(call, &request, one.partition(number), one.wanted, one.answer);
    if (error != KafkaError::kNone) one.answer->error_code = call->Tell(error);
  };
  co_await runtime::ForEachAtOnce(&call->door.world.executor(), all.size(), kAtOnce.value(), &find);
  co_return response;
}

Task<OffsetForLeaderEpochResponse> Handle(Call* call, OffsetForLeaderEpochRequest request) {
  OffsetForLeaderEpochResponse response;
  std::vector<Asked<OffsetForLeaderEpochRequest::OffsetForLeaderPartition,
                    OffsetForLeaderEpochResponse::EpochEndOffset>>
      all;
  response.topics.resize(request.topics.size());
  for (std::size_t i = 0; i < request.topics.size(); ++i) {
    const auto& topic = request.topics[i];
    response.topics[i].topic = topic.topic;
    response.topics[i].partitions.resize(topic.partitions.size());
    const bool allowed = call->May(acl::kDescribeTopic, topic.topic);
    for (std::size_t n = 0; n < topic.partitions.size(); ++n)
      all.push_back(
          {topic.topic, allowed, &topic.partitions[n], &response.topics[i].partitions[n]});
  }
  const auto find = [&](std::size_t i) -> Task<void> {
    const auto& one = all[i];
    const std::int32_t number = one.wanted->partition;
    one.answer->partition = number;
    KafkaError error =
        one.allowed ? KafkaError::kUnknownTopicOrPartition : KafkaError::kTopicAuthorizationFailed;
    if (one.allowed && number >= 0)
      error = co_await FindEnd(call, one.partition(number), one.wanted, one.answer);
    if (error != KafkaError::kNone) one.answer->error_code = call->Tell(error);
  };
  co_await runtime::ForEachAtOnce(&call->door.world.executor(), all.size(), kAtOnce.value(), &find);
  co_return response;
}

}  // namespace coterie::door::kafka

// Records that the members of a share group (KIP-932) are given. A group's deliveries of a topic
// are the queue of its name on that stream.
#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "base/coding.h"
#include "door/kafka/leaders.h"
#include "door/kafka/share_requests.h"
#include "model/streams/batch.h"
#include "model/streams/records.h"
#include "runtime/scope.h"
#include "runtime/sync.h"

namespace coterie::door::kafka {

using node::Queues;
using runtime::Task;

namespace {

/// Looked at before others have their turn.
constexpr std::size_t kPartitionsOfTurn = 64;
constexpr std::int32_t kRecordsMax = 500;
/// A look at a stream finds about so much at most.
constexpr std::size_t kBytesMax = 4u << 20;

using Answered = ShareFetchResponse::PartitionData;

/// Partitions of a stream that this node leads.
struct Source {
  Uuid topic{};
  std::string stream;
  Queues::Wish wish;
};

/// A member's look for records, in all that it reads.
struct Look {
  Answered& At(const Uuid& topic, std::int32_t partition) {
    Answered& answer = answers[{topic, partition}];
    answer.partition_index = partition;
    return answer;
  }

  std::map<std::pair<Uuid, std::int32_t>, Answered> answers;  // of which there is something to say
  std::size_t bytes = 0;
  std::size_t records = 0;
  bool failed = false;  // somewhere: the client is to know at once
  bool moved = false;   // some is led elsewhere
  // The first fetch fixes where a group begins, so none may run with guessed settings.
  KafkaError settings_error = KafkaError::kNone;
};

/// Applies share.auto.offset.reset=latest, once for each partition of a session.
Task<KafkaError> PositionNewGroup(Call* call, ShareSession* session, const Source* source,
                                  std::int32_t partition) {
  if (session->positioned()[source->topic].contains(partition)) co_return KafkaError::kNone;
  const Status moved = co_await call->door.options.queues->Move(
      {source->stream, session->group()}, static_cast<std::uint32_t>(partition), Queues::kEndIfNew,
      call->Until());
  if (!moved) co_return ReadErrorOf(moved.error());
  session->positioned()[source->topic].insert(partition);
  co_return KafkaError::kNone;
}

/// Tells of those that cannot be read here.
Task<std::vector<Source>> SourcesOf(Call* call, ShareSession* session, Look* look) {
  DoorState& door = call->door;
  std::vector<Source> sources;
  std::size_t looked = 0;
  const bool latest = StartsAtLatest(session->settings());
  for (const auto& [topic, numbers] : session->partitions()) {
    const Said of_all = SaidOf(*call, topic, 0);
    Source source{.topic = topic, .stream = of_all.partition.stream};
    const node::StreamInfo* const stream = door.streams.Find(source.stream);
    const std::uint32_t partitions = stream == nullptr ? 0 : stream->partitions;
    const streams::QueueLimits limits = LimitsOf(door, *session, source.stream);
    source.wish = {.lock = std::chrono::milliseconds(limits.lock_ms),
                   .deliveries_max = limits.deliveries_max,
                   .delay = std::chrono::milliseconds(limits.delay_ms)};
    for (const std::int32_t number : numbers) {
      if (++looked % kPartitionsOfTurn == 0) co_await runtime::Yield(door.world.executor());
      const node::StreamPartition partition{source.stream, static_cast<std::uint32_t>(number)};
      KafkaError error = of_all.error;
      if (error == KafkaError::kNone && partition.number >= partitions)
        error = KafkaError::kUnknownTopicOrPartition;
      if (error == KafkaError::kNone && door.streams.PlaceOf(partition).leader != door.options.self)
        error = KafkaError::kNotLeaderOrFollower;
      if (error == KafkaError::kNone) error = look->settings_error;
      if (error == KafkaError::kNone && latest)
        error = co_await PositionNewGroup(call, session, &source, number);
      if (error == KafkaError::kNone) {
        source.wish.partitions.push_back(partition.number);
        continue;
      }
      look->failed = true;
      Answered& answer = look->At(topic, number);
      answer.error_code = call->Tell(error);
      if (error != KafkaError::kNotLeaderOrFollower) continue;
      const Leader leader = LeaderElsewhere(door, partition);
      answer.current_leader = {leader.id, leader.epoch};
      look->moved = look->moved || leader.id >= 0;
    }
    if (!source.wish.partitions.empty()) sources.push_back(std::move(source));
  }
  co_return sources;
}

/// The record of a message in a batch that spans only its offset. Queues deliver it under the
/// header of the batch that it was produced in. After such a batch franz-go skips the rest of that
/// range, and acknowledges the skipped records as gaps.
std::string OwnBatch(const Queues::Message& message) {
  const auto head = streams::ReadHead(message.record);
  const auto record = head ? streams::RecordReader(message.record).Next() : std::nullopt;
  if (!record) return {};
  std::string_view fields = record->bytes;
  (void)GetVarint(fields);  // length
  fields.remove_prefix(1);  // attributes
  (void)GetVarint(fields);  // timestamp delta
  (void)GetVarint(fields);  // offset delta
  constexpr std::string_view kNoDeltas("\0\0\0", 3);
  std::string rebased;
  PutVarint(rebased, 2 * (kNoDeltas.size() + fields.size()));  // zigzag
  rebased.append(kNoDeltas).append(fields);

  const streams::NewRecord timed{.time_ms = head->stamped() ? head->newest_ms
                                                            : head->TimeAt(record->time_delta)};
  const std::int64_t sequence = (std::int64_t{head->sequence} + record->offset_delta) & INT32_MAX;
  const streams::Writer writer{
      .producer = head->producer,
      .epoch = head->producer_epoch,
      .sequence = head->sequence < 0 ? -1 : static_cast<std::int32_t>(sequence),
      .attributes = head->attributes};
  std::string batch = streams::WithRecords(streams::MakeBatch({&timed, 1}, writer), rebased, 1, 0);
  streams::PlaceBatch(batch, message.offset, head->epoch);
  return batch;
}

/// Neighbours that were given equally often are told of together.
void Show(Answered& answer, Queues::Message& message) {
  const auto deliveries =
      static_cast<std::int16_t>(std::min<std::uint32_t>(message.deliveries, INT16_MAX));
  auto& ranges = answer.acquired_records;
  if (!ranges.empty() && ranges.back().last_offset + 1 == message.offset &&
      ranges.back().delivery_count == deliveries) {
    ++ranges.back().last_offset;
  } else {
    ranges.push_back({message.offset, message.offset, deliveries});
  }
  answer.records.Adopt(OwnBatch(message));
}

/// Up to `max` records of a stream, as soon as there are some.
Task<void> Receive(Call* call, ShareSession* session, const Source* source, std::size_t max,
                   Instant until, Look* look) {
  DoorState& door = call->door;
  Queues::Wish wish = source->wish;
  wish.max = static_cast<std::uint32_t>(max);
  runtime::Reservation memory(call->account);
  wish.memory = &memory;
  wish.door = "kafka";
  auto given =
      co_await door.options.queues->Receive({source->stream, session->group()}, std::move(wish),
                                            until, std::max(call->Until(), until + 1s));
  // The permission may have ended during the wait. The records come again when their lock expires.
  const bool allowed = call->May(acl::kReadTopic, source->stream);
  if (given && allowed) {
    session->Take(source->stream, *given, door.world.Now() + source->wish.lock);
    std::ranges::sort(*given, {},
                      [](const auto& one) { return std::pair(one.partition, one.offset); });
    for (Queues::Message& one : *given) {
      look->bytes += one.record.size();
      Show(look->At(source->topic, static_cast<std::int32_t>(one.partition)), one);
    }
    look->records += given->size();
    call->held.Resize(look->bytes);
  } else {
    look->failed = true;
    for (const std::uint32_t number : source->wish.partitions) {
      look->At(source->topic, static_cast<std::int32_t>(number)).error_code =
          call->Tell(allowed ? ReadErrorOf(given.error()) : KafkaError::kTopicAuthorizationFailed);
    }
  }
}

/// Streams that are waited for at the same time.
struct Waits {
  explicit Waits(runtime::Executor& executor) : ended(executor) {}
  std::size_t under_way = 0;
  runtime::Slot<bool> ended;
};

/// The first that has something ends it for all.
Task<void> Await(Call* call, ShareSession* session, const Source* source, std::size_t max,
                 Instant until, Look* look, Waits* waits) {
  co_await Receive(call, session, source, max, until, look);
  if (--waits->under_way == 0 || look->records > 0 || look->failed) waits->ended.Set(true);
}

Task<void> LookForRecords(Call* call, ShareSession* session, const ShareFetchRequest* request,
                          Look* look) {
  DoorState& door = call->door;
  std::vector<Source> sources = co_await SourcesOf(call, session, look);
  const Instant now = door.world.Now();
  const Duration patience = std::chrono::milliseconds(std::max(request->max_wait_ms, 0));
  const Instant until = now + std::min(patience, door.options.limits.fetch_wait_max);
  // Each time another topic comes first.
  if (!sources.empty()) {
    std::ranges::rotate(
        sources, sources.begin() + session->epoch() % static_cast<std::ptrdiff_t>(sources.size()));
  }
  const std::int32_t wanted = request->max_records > 0 ? request->max_records : kRecordsMax;
  const std::size_t max =
      std::min(static_cast<std::size_t>(std::min(wanted, kRecordsMax)), session->Room(now));
  const auto bytes_max = static_cast<std::size_t>(std::max(request->max_bytes, 0));
  for (const Source& source : sources) {
    if (look->records >= max || look->bytes >= std::min(bytes_max, kBytesMax)) break;
    co_await Receive(call, session, &source, max - look->records, now, look);
  }
  if (look->records > 0 || look->failed) co_return;
  const Waiting waiting(*call);
  if (sources.empty() || max == 0) {
    co_await runtime::SleepUntil(door.world.executor(), until);
    co_return;
  }
  Waits waits(door.world.executor());
  waits.under_way = sources.size();
  runtime::Scope scope;  // who is not awaited to the end has been given nothing
  for (const Source& source : sources)
    scope.Spawn(Await(call, session, &source, max, until, look, &waits));
  co_await waits.ended.Wait();
}

/// What a request changes of the partitions that its session has. False: they would be too many.
bool Change(ShareSession& session, const ShareFetchRequest& request) {
  Share more;
  for (const auto& topic : request.topics) {
    for (const auto& partition : topic.partitions)
      more[topic.topic_id].insert(partition.partition_index);
  }
  const bool fits = session.Add(more);
  for (const auto& topic : request.forgotten_topics_data) {
    for (const std::int32_t partition : topic.partitions) session.Remove(topic.topic_id, partition);
  }
  return fits;
}

}  // namespace

Task<ShareFetchResponse> Handle(Call* call, ShareFetchRequest request) {
  DoorState& door = call->door;
  const std::int32_t epoch = request.share_session_epoch;
  std::vector<Said> all = AllSaid(*call, request.topics);
  std::erase_if(all, [](const Said& one) { return one.batches.empty(); });
  if (epoch == ShareSession::kOpens && !all.empty())
    co_return Refused<ShareFetchResponse>(*call, KafkaError::kInvalidRequest);
  const auto found =
      SessionOf(*call, request.group_id, request.member_id, epoch, /*may_open=*/true);
  if (!found) co_return Refused<ShareFetchResponse>(*call, found.error());
  ShareSession* const session = *found;
  auto settings = co_await door.group_settings.CachedOrRead(session->group(), call->Until());
  Look look;
  if (settings) {
    session->set_settings(std::move(*settings));
  } else {
    look.settings_error = ReadErrorOf(settings.error());
  }
  co_await SettleAll(call, session, request.is_renew_ack, &all);
  ShareFetchResponse response;
  if (epoch == ShareSession::kCloses) {
    response.acquisition_lock_timeout_ms = LockMsOf(door, *session);
    Close(*call, session);
  } else if (!Change(*session, request)) {
    Close(*call, session);
    co_return Refused<ShareFetchResponse>(*call, KafkaError::kInvalidRequest);
  } else {
    response.acquisition_lock_timeout_ms = LockMsOf(door, *session);
    if (!request.is_renew_ack) co_await LookForRecords(call, session, &request, &look);
  }
  for (const Said& one : all) {
    look.At(one.topic, static_cast<std::int32_t>(one.partition.number)).acknowledge_error_code =
        call->Tell(one.error);
  }
  for (auto& [place, answer] : look.answers) {
    if (response.responses.empty() || response.responses.back().topic_id != place.first)
      response.responses.push_back({place.first, {}});
    response.responses.back().partitions.push_back(std::move(answer));
  }
  if (look.moved) AddEndpoints(door, response);
  co_return response;
}

}  // namespace coterie::door::kafka

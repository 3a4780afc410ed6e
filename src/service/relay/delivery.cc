#include "service/relay/delivery.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "clock/wall_interval.h"
#include "keyspace/streams.h"
#include "model/events/names.h"
#include "model/streams/batch.h"
#include "model/streams/relay_producer.h"
#include "model/streams/settings.h"
#include "node/kind/events.h"
#include "node/kind/key_commands.h"
#include "node/kind/queues.h"
#include "node/kind/streams.h"
#include "node/route/directory.h"
#include "node/route/stream_append.h"
#include "runtime/at_once.h"

namespace coterie::relay {

using runtime::Task;

namespace {

constexpr Duration kDeliveryTimeout = 5s;
constexpr std::size_t kStreamsOfAppendMax = 100;
/// An event's sequence number is that of its batch, followed by so many bits of its position there.
constexpr unsigned kEventPositionBits = 16;
constexpr std::size_t kInvalidationsAtOnce = 64;
constexpr const char* kInvalidationScript =
    "#!lua flags=allow-oom\nredis.call('SET', KEYS[1], '') return redis.call('DEL', KEYS[1])";

/// A restore leaves an event without its ID in a batch if that event is already undelivered.
bool IsGap(const effects::Effect& effect) {
  return effect.has_event() && effect.event().id().empty();
}

/// One attempt at a batch.
class DeliveryAttempt {
 public:
  DeliveryAttempt(const Host& host, const SealedBatch& sealed)
      : host_(host), sealed_(sealed), effects_(sealed.batch.effects()) {}

  Task<Status> Run();
  std::vector<effects::Undelivered> TakeRefused() { return std::move(refused_); }

 private:
  Instant Deadline() const { return host_.world->Now() + kDeliveryTimeout; }
  Status CheckNotRestoring(const std::string& keyspace) const;
  Status CheckStreamsNotRestoring() const;
  /// Whether the destination will never accept what has failed so. This node may merely not have
  /// heard of it yet, so it first catches up.
  Task<Result<bool>> IsFinal(Error error, std::string name);
  void Refuse(const effects::Effect& effect, const Error& why);

  Task<Status> SendToStreams();
  Task<Status> AppendRecords();
  Task<Status> CommitOffsets();
  Task<Status> SettleMessages();
  Task<Status> AppendEvents();
  /// Of the events from `begin` on, how many one append can take in their order.
  int CountOfAppend(int begin) const;
  Task<Result<events::Reply>> AppendRange(int begin, int count);
  /// False: the keyspace is gone, and the rest of the batch is refused too.
  Task<Result<bool>> AppendSingly(int begin, int count);
  Task<Status> Invalidate();
  Task<void> InvalidateOne(const effects::Effect* effect, Status* failure);

  const Host& host_;
  const SealedBatch& sealed_;
  const google::protobuf::RepeatedPtrField<effects::Effect>& effects_;
  std::vector<effects::Undelivered> refused_;
};

Task<Status> DeliveryAttempt::Run() {
  if (effects_.empty()) co_return Ok();
  auto sent = effects_[0].has_event()          ? AppendEvents()
              : effects_[0].has_invalidation() ? Invalidate()
                                               : SendToStreams();
  co_return co_await std::move(sent);
}

Status DeliveryAttempt::CheckNotRestoring(const std::string& keyspace) const {
  if (!host_.directory->control().IsBeingRestored(keyspace)) return Ok();
  return Fail(ErrorCode::kBeingRestored, keyspace);
}

// A topic that is being restored is not listed, so its keyspace is unknown.
Status DeliveryAttempt::CheckStreamsNotRestoring() const {
  const placement::ClusterMapPtr map = host_.directory->map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (keyspace::HoldsStreams(keyspace.promise)) COT_TRY(CheckNotRestoring(name));
  }
  return CheckNotRestoring(std::string(keyspace::kStreamKeyspace));
}

Task<Result<bool>> DeliveryAttempt::IsFinal(Error error, std::string name) {
  if (error.code == ErrorCode::kNoStream) {
    COT_CO_TRY(co_await host_.streams->CatchUp(Deadline()));
    COT_CO_TRY(CheckStreamsNotRestoring());
    const node::StreamInfo* const topic = host_.streams->Find(name);
    const auto is_beyond = [topic](const effects::Effect& one) {
      return std::max({one.record().partition(), one.offset().partition(),
                       one.ack().partition()}) >= topic->partitions;
    };
    co_return topic == nullptr || std::ranges::any_of(effects_, is_beyond);
  }
  if (error.code == ErrorCode::kNoKeyspace) {
    COT_CO_TRY(co_await host_.directory->control().Newest(Deadline()));
    COT_CO_TRY(CheckNotRestoring(name));
    co_return host_.directory->map()->Find(name) == nullptr;
  }
  co_return error.code == ErrorCode::kTooLarge || error.code == ErrorCode::kBadBatch ||
      error.code == ErrorCode::kInvalidArgument || error.code == ErrorCode::kUnimplemented;
}

void DeliveryAttempt::Refuse(const effects::Effect& effect, const Error& why) {
  if (IsGap(effect)) return;
  effects::Undelivered& one = refused_.emplace_back();
  *one.mutable_effect() = effect;
  one.set_reason(Describe(why));
  one.set_time_ms(clock::MiddleMs(host_.world->DateNow()));
}

Task<Status> DeliveryAttempt::SendToStreams() {
  COT_CO_TRY(CheckStreamsNotRestoring());
  const effects::Effect& first = effects_[0];
  auto sending = first.has_record()   ? AppendRecords()
                 : first.has_offset() ? CommitOffsets()
                                      : SettleMessages();
  const Status sent = co_await std::move(sending);
  if (sent || sent.error().code == ErrorCode::kNoKeyspace) co_return sent;
  const std::string& topic = first.has_record()   ? first.record().topic()
                             : first.has_offset() ? first.offset().topic()
                                                  : first.ack().topic();
  COT_CO_ASSIGN(const bool is_final, co_await IsFinal(sent.error(), topic));
  if (!is_final) co_return sent;
  // The offsets and messages of a deleted topic are gone with it.
  if (!first.has_record() && sent.error().code == ErrorCode::kNoStream) co_return Ok();
  for (const effects::Effect& effect : effects_) Refuse(effect, sent.error());
  co_return Ok();
}

Task<Status> DeliveryAttempt::AppendRecords() {
  const effects::Record& first = effects_[0].record();
  std::string batch =
      EncodeRecords(sealed_.batch, streams::RelayWriter(sealed_.batch.producer(), sealed_.number));
  node::StreamPartition partition{.stream = first.topic(), .number = first.partition()};
  COT_CO_TRY(co_await node::AppendWithRetries(&host_.world->executor(), host_.streams,
                                              std::move(partition), std::move(batch), Deadline()));
  co_return Ok();
}

Task<Status> DeliveryAttempt::CommitOffsets() {
  node::Streams::Positions positions;
  const auto now_ms = static_cast<std::int64_t>(clock::MiddleMs(host_.world->DateNow()));
  for (const effects::Effect& effect : effects_) {
    const effects::GroupOffset& one = effect.offset();
    positions[{.stream = one.topic(), .number = one.partition()}] = {.offset = one.offset(),
                                                                     .committed_ms = now_ms};
  }
  co_return co_await host_.streams->CommitPositions(effects_[0].offset().group(),
                                                    std::move(positions), Deadline());
}

// A message whose receipt has expired is delivered again, and then acknowledged again.
Task<Status> DeliveryAttempt::SettleMessages() {
  std::vector<node::Queues::Settlement> all;
  all.reserve(static_cast<std::size_t>(effects_.size()));
  for (const effects::Effect& effect : effects_) {
    const effects::Ack& one = effect.ack();
    all.push_back({.partition = one.partition(), .offset = one.offset(), .receipt = one.receipt()});
  }
  node::Queues::Queue queue{.stream = effects_[0].ack().topic(), .name = effects_[0].ack().queue()};
  COT_CO_TRY(co_await host_.queues->Settle(std::move(queue), std::move(all), Deadline()));
  co_return Ok();
}

int DeliveryAttempt::CountOfAppend(int begin) const {
  std::set<std::string_view> streams{effects_[begin].event().stream()};
  int end = begin + 1;
  for (; end < effects_.size() && streams.size() < kStreamsOfAppendMax; ++end) {
    const effects::Event& event = effects_[end].event();
    const effects::Event& before = effects_[end - 1].event();
    if (event.user() != before.user() || IsGap(effects_[end])) break;
    if (event.stream() != before.stream() && !streams.insert(event.stream()).second) break;
  }
  return end - begin;
}

Task<Result<events::Reply>> DeliveryAttempt::AppendRange(int begin, int count) {
  events::Request request;
  events::Append& append = *request.mutable_append();
  append.set_door("sql");
  append.set_user(effects_[begin].event().user());
  append.set_producer(static_cast<std::uint64_t>(sealed_.batch.producer()));
  append.set_sequence((sealed_.number << kEventPositionBits) + static_cast<std::uint64_t>(begin));
  for (int i = begin; i < begin + count; ++i) {
    const effects::Event& event = effects_[i].event();
    if (i == begin || event.stream() != effects_[i - 1].event().stream()) {
      events::Write& write = *append.add_writes();
      write.set_stream(event.stream());
      write.set_expected(events::kAnything);
    }
    events::NewEvent& added = *append.mutable_writes()->rbegin()->add_events();
    added.set_id(event.id());
    added.set_type(event.type());
    added.set_json(event.json());
    added.set_data(event.data());
    added.set_metadata(event.metadata());
  }
  co_return co_await host_.events->Ask(effects_[0].event().keyspace(), std::move(request),
                                       Deadline());
}

Task<Status> DeliveryAttempt::AppendEvents() {
  const std::string& keyspace = effects_[0].event().keyspace();
  for (int begin = 0, count = 0; begin < effects_.size(); begin += count) {
    COT_CO_TRY(CheckNotRestoring(keyspace));
    count = IsGap(effects_[begin]) ? 1 : CountOfAppend(begin);
    if (IsGap(effects_[begin])) continue;
    const auto reply = co_await AppendRange(begin, count);
    if (reply && !reply->has_conflict()) continue;
    if (!reply) {
      COT_CO_ASSIGN(const bool is_final, co_await IsFinal(reply.error(), keyspace));
      if (!is_final) co_return std::unexpected(reply.error());
    }
    // An append fails as a whole if one event is refused, or if only some are already there.
    COT_CO_ASSIGN(const bool goes_on, co_await AppendSingly(begin, count));
    if (!goes_on) break;
  }
  co_return Ok();
}

Task<Result<bool>> DeliveryAttempt::AppendSingly(int begin, int count) {
  for (int i = begin; i < begin + count; ++i) {
    const auto reply = co_await AppendRange(i, 1);
    if (reply && !reply->has_conflict()) continue;
    if (reply) {
      Refuse(effects_[i],
             Fail(ErrorCode::kInvalidArgument, "The stream is permanently deleted.").error());
      continue;
    }
    COT_CO_ASSIGN(const bool is_final,
                  co_await IsFinal(reply.error(), effects_[i].event().keyspace()));
    if (!is_final) co_return std::unexpected(reply.error());
    Refuse(effects_[i], reply.error());
    // Every other refusal recurs. If a new keyspace took a later event, this one would pass for a
    // duplicate at the next attempt, and be lost.
    if (reply.error().code != ErrorCode::kNoKeyspace) continue;
    while (++i < effects_.size()) Refuse(effects_[i], reply.error());
    co_return false;
  }
  co_return true;
}

Task<Status> DeliveryAttempt::Invalidate() {
  const std::string& keyspace = effects_[0].invalidation().keyspace();
  COT_CO_TRY(CheckNotRestoring(keyspace));
  if (host_.key_commands() == nullptr)
    co_return Fail(ErrorCode::kUnimplemented, "The relay's node has no Redis listener.");
  Status failure = Ok();
  const auto one = [&](std::size_t i) {
    return InvalidateOne(&effects_[static_cast<int>(i)], &failure);
  };
  co_await runtime::ForEachAtOnce(&host_.world->executor(),
                                  static_cast<std::size_t>(effects_.size()), kInvalidationsAtOnce,
                                  &one);
  if (failure || failure.error().code != ErrorCode::kNoKeyspace) co_return failure;
  // A dropped cache has nothing stale.
  COT_CO_ASSIGN(const bool is_dropped, co_await IsFinal(failure.error(), keyspace));
  co_return is_dropped ? Ok() : failure;
}

Task<void> DeliveryAttempt::InvalidateOne(const effects::Effect* effect, Status* failure) {
  if (!*failure) co_return;
  const effects::Invalidation& one = effect->invalidation();
  const auto is_refusal = [](const auto& result) {
    return !result && (result.error().code == ErrorCode::kInvalidArgument ||
                       result.error().code == ErrorCode::kUnimplemented);
  };
  // Unlike DEL alone, this also aborts a client that watches the absent key to fill it. A keyspace
  // that has no scripts has no WATCH either.
  node::KeyCommands::Asked command{.keyspace = one.keyspace(),
                                   .words = {"EVAL", kInvalidationScript, "1", one.key()}};
  auto done = co_await host_.key_commands()->RunIn(nullptr, command);
  if (is_refusal(done) || (!done && (done.error().code == ErrorCode::kQuota ||
                                     done.error().code == ErrorCode::kDiskFull))) {
    command.words = {"DEL", one.key()};
    done = co_await host_.key_commands()->RunIn(nullptr, command);
  }
  if (is_refusal(done)) {
    Refuse(*effect, done.error());
  } else if (!done) {
    *failure = std::unexpected(done.error());
  }
}

}  // namespace

std::string EncodeRecords(const effects::Batch& batch, streams::Writer writer) {
  std::vector<streams::NewRecord> records;
  records.reserve(static_cast<std::size_t>(batch.effects_size()));
  for (const effects::Effect& effect : batch.effects()) {
    const effects::Record& from = effect.record();
    streams::NewRecord& record = records.emplace_back();
    record.time_ms = from.time_ms();
    if (from.has_key()) record.key = from.key();
    if (from.has_value()) record.value = from.value();
    for (const effects::Header& header : from.headers()) {
      record.headers.emplace_back(header.name(), std::nullopt);
      if (header.has_value()) record.headers.back().second = header.value();
    }
  }
  return streams::MakeBatch(records, writer);
}

std::size_t BytesBeyond(const effects::Effect& record, std::size_t limit) {
  if (streams::kBatchHeadBytes + BatchBytesOf(record.record()) <= limit) return 0;
  effects::Batch alone;
  *alone.add_effects() = record;
  const std::size_t bytes = EncodeRecords(alone, {}).size();
  return bytes > limit ? bytes : 0;
}

std::size_t BatchLimitOf(const node::Streams& all, const std::string& topic) {
  const node::StreamInfo* const found = all.Find(topic);
  return found == nullptr ? SIZE_MAX : streams::LimitsOf(found->settings).batch_bytes_max;
}

Task<Result<std::vector<effects::Undelivered>>> Deliver(const Host* host,
                                                        const SealedBatch* sealed) {
  DeliveryAttempt attempt(*host, *sealed);
  COT_CO_TRY(co_await attempt.Run());
  co_return attempt.TakeRefused();
}

}  // namespace coterie::relay

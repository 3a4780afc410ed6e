// Records on their way into the log. Whatever `acks` says, an answer means a quorum's disks.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "door/kafka/batch_validation.h"
#include "door/kafka/call.h"
#include "door/kafka/leaders.h"
#include "model/streams/batch.h"
#include "node/kind/stream_admin.h"
#include "runtime/scope.h"
#include "runtime/span.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

using Answered = ProduceResponse::PartitionProduceResponse;

constexpr int kZstd = 4;
constexpr int kZstdSince = 7;
/// What inflates to more than that is looked into off the reactor.
constexpr std::size_t kInflatedHere = 128u << 10;

/// Up to so much is inflated without waiting for memory. The pool's threads bound how many are.
constexpr std::size_t kInflatedFreely = 8u << 20;

/// One partition's batch, and where its answer goes.
struct Part {
  node::StreamPartition partition;
  Buffer batch;
  Answered* answer;
  std::size_t in_sync_min = 1;
  bool lacks_memory = false;  ///< to check it, so Store refuses it
  bool misrouted = false;     ///< its transaction was not checked, so Store refuses it
  std::string traceparent{};  ///< of its records, if the node traces
};

/// The transaction that a request is of; nullopt: it is of none.
using OfTransaction = std::optional<Transactions::Answer<Transaction>>;

/// Records of a transaction go only where its coordinator knows of them: else nobody would end it.
KafkaError CheckTransaction(const streams::BatchHead& head, const OfTransaction& of,
                            const node::StreamPartition& partition) {
  if (!head.transactional()) return KafkaError::kNone;
  if (!of) return KafkaError::kInvalidTxnState;
  if (!*of) return of->error();
  const Transaction& transaction = **of;
  if (transaction.producer.id != head.producer || transaction.producer.epoch != head.producer_epoch)
    return KafkaError::kInvalidProducerEpoch;
  const bool added = transaction.state == Transaction::State::kOngoing &&
                     transaction.partitions.contains(partition);
  return added ? KafkaError::kNone : KafkaError::kInvalidTxnState;
}

struct Gathering {
  explicit Gathering(runtime::Executor& executor) : all(executor) {}
  std::size_t left = 0;
  runtime::Notification all;
};

/// `charges`: the caller has not reserved the memory to inflate `most` bytes.
Task<BatchVerdict> ValidateOffReactor(Call* call, Part* part, streams::Limits limits,
                                      std::size_t most, bool charges) {
  struct Work {
    Buffer batch;
    runtime::MemoryCharge charge;
    BatchVerdict verdict{};
    std::string traceparent{};
  };
  const bool traces = call->door.world.tracer().enabled();
  const std::int64_t now_ms = call->door.world.DateNow().latest_ns / 1'000'000;
  const auto work = std::make_shared<Work>(
      std::move(part->batch), call->door.world.memory().Charge(runtime::MemoryConsumer::kKafka));
  co_await call->door.world.Offload([=] {
    if (charges) work->charge.Resize(2 * most);
    work->verdict =
        ValidateBatch(work->batch, limits, now_ms, most, traces ? &work->traceparent : nullptr);
    work->charge.Resize(0);
    // The log would refuse it, and a request must not hold many batches that have grown.
    if (work->batch.size() <= limits.batch_bytes_max) return;
    work->batch = {};
    work->verdict = {KafkaError::kMessageTooLarge,
                     "In the topic's compression.type, the batch exceeds max.message.bytes."};
  });
  part->batch = std::move(work->batch);
  part->traceparent = std::move(work->traceparent);
  co_return std::move(work->verdict);
}

/// A batch does not say how large it is when inflated, so the limit is raised in steps.
Task<BatchVerdict> Validate(Call* call, Part* part, streams::Limits limits) {
  const std::int64_t now_ms = call->door.world.DateNow().latest_ns / 1'000'000;
  if (!limits.codec || *limits.codec == streams::ReadHead(part->batch)->codec()) {
    std::string* const traceparent =
        call->door.world.tracer().enabled() ? &part->traceparent : nullptr;
    BatchVerdict verdict = ValidateBatch(part->batch, limits, now_ms, kInflatedHere, traceparent);
    if (verdict.inflates) co_return verdict;
  }
  const std::size_t most = call->door.options.limits.inflated_bytes_max;
  BatchVerdict verdict = co_await ValidateOffReactor(
      call, part, limits, std::min(most, kInflatedFreely), /*charges=*/true);
  if (verdict.inflates || most <= kInflatedFreely) co_return verdict;
  runtime::Reservation inflated(call->account);
  const Status granted = co_await inflated.Grow(2 * most, call->Until());
  part->lacks_memory = !granted;
  if (!granted) co_return BatchVerdict();
  co_return co_await ValidateOffReactor(call, part, limits, most, /*charges=*/false);
}

/// Checks the batch against its topic's settings, and converts it to the topic's codec.
Task<KafkaError> ApplySettings(Call* call, Part* part, streams::Limits limits) {
  const std::size_t bytes = part->batch.size();
  if (bytes > limits.batch_bytes_max) {
    part->answer->error_message = fmt::format("A batch of {} bytes; max.message.bytes allows {}.",
                                              bytes, limits.batch_bytes_max);
    co_return KafkaError::kMessageTooLarge;
  }
  const BatchVerdict verdict = co_await Validate(call, part, limits);
  const std::size_t grown = part->batch.size() - std::min(part->batch.size(), bytes);
  if (grown > 0 && !call->Reserve(grown)) co_return KafkaError::kMessageTooLarge;
  if (verdict.error == KafkaError::kNone) co_return verdict.error;
  part->answer->error_message = std::string(verdict.message);
  for (const std::int32_t index : verdict.records) part->answer->record_errors.push_back({index});
  co_return verdict.error;
}

/// Raft itself needs a majority. As in Kafka, a minimum above the number of replicas means all.
bool NeedsMoreThanMajority(const Part& part, const node::StreamPlace& place) {
  return std::min(part.in_sync_min, place.replicas.size()) > place.replicas.size() / 2 + 1;
}

bool LacksReplicas(const DoorState& door, const Part& part, const node::StreamPlace& place) {
  return NeedsMoreThanMajority(part, place) &&
         InSyncReplicas(door, ReachedBrokers(door), part.partition, place).size() <
             std::min(part.in_sync_min, place.replicas.size());
}

/// Whether the batch may go to its partition; what is damaged is found there.
Task<KafkaError> Check(Call* call, const OfTransaction* transaction, Part* part,
                       std::int16_t acks) {
  if (!call->May(acl::kWriteTopic, part->partition.stream))
    co_return KafkaError::kTopicAuthorizationFailed;
  const node::StreamInfo* const stream = call->door.streams.Find(part->partition.stream);
  const bool exists = stream != nullptr && part->partition.number < stream->partitions;
  if (part->answer->index < 0) co_return KafkaError::kUnknownTopicOrPartition;
  const auto head = streams::ReadHead(part->batch);
  if (!head) co_return KafkaError::kCorruptMessage;
  const int compression = head->codec();
  if (compression > kZstd || (compression == kZstd && call->version < kZstdSince))
    co_return exists ? KafkaError::kUnsupportedCompressionType
                     : KafkaError::kUnknownTopicOrPartition;
  if (head->bytes != part->batch.size())
    co_return exists ? KafkaError::kInvalidRecord : KafkaError::kUnknownTopicOrPartition;
  if (acks < -1 || acks > 1) co_return KafkaError::kInvalidRequiredAcks;
  const KafkaError open =
      part->misrouted ? KafkaError::kNone : CheckTransaction(*head, *transaction, part->partition);
  if (open != KafkaError::kNone) co_return open;
  static const streams::Limits kDefaults = streams::LimitsOf({});
  streams::Limits limits =
      exists && !stream->settings.empty() ? streams::LimitsOf(stream->settings) : kDefaults;
  // Store refuses it, and the batches that follow it, unless the topic appears meanwhile.
  if (!exists) limits.batch_bytes_max = SIZE_MAX;
  if (acks == -1) part->in_sync_min = limits.in_sync_min;
  const KafkaError error = co_await ApplySettings(call, part, limits);
  DoorState& door = call->door;
  if (door.options.lag != nullptr && part->in_sync_min > 1 &&
      NeedsMoreThanMajority(*part, door.streams.PlaceOf(part->partition)))
    co_await door.options.lag->RefreshLag(door.world.Now());  // a leader need not wait for it
  co_return error;
}

/// Whether clients send a batch again that was refused so.
bool ComesAgain(KafkaError error) {
  switch (error) {
    case KafkaError::kUnknownTopicOrPartition:
    case KafkaError::kNotLeaderOrFollower:
    case KafkaError::kRequestTimedOut:
    case KafkaError::kNotEnoughReplicas:
    case KafkaError::kKafkaStorageError:
      return true;
    default:
      return false;
  }
}

std::unexpected<Error> RefuseForEarlier() {
  return Fail(ErrorCode::kNotLeader, "a batch before this one is to be sent again");
}

bool IsNotLeader(const DoorState& door, const node::StreamPlace& place) {
  return !place.replicas.empty() && place.leader != door.options.self;
}

/// Only who leads takes records: what is passed on may overtake what was refused.
Task<Result<node::Streams::Appended>> Store(Call* call, Part* part, streams::BatchHead head,
                                            Instant deadline) {
  node::Streams& streams = call->door.streams;
  RefusedBatches& refused = call->client.refused;
  if (refused.Precede(part->partition, head, call->place)) co_return RefuseForEarlier();
  refused.Forget(part->partition);
  const node::StreamPlace place = streams.PlaceOf(part->partition);
  if (part->misrouted || IsNotLeader(call->door, place)) co_return Fail(ErrorCode::kNotLeader);
  if (part->lacks_memory)
    co_return Fail(ErrorCode::kOverloaded, "There is no memory to check the batch.");
  if (LacksReplicas(call->door, *part, place))
    co_return Fail(ErrorCode::kTooFewReplicas, "Fewer than min.insync.replicas are in sync.");
  auto appended = co_await streams.AppendShared(part->partition, std::move(part->batch), deadline);
  const bool lacks_earlier = !appended && appended.error().code == ErrorCode::kOutOfSequence &&
                             refused.Precede(part->partition, head, call->place);
  if (lacks_earlier) co_return RefuseForEarlier();
  co_return appended;
}

Task<void> Append(Call* call, Part* part, Instant deadline, Gathering* gathering) {
  const streams::BatchHead head = *streams::ReadHead(part->batch);
  runtime::World& world = call->door.world;
  runtime::Waits waits;
  runtime::Span span;
  if (world.tracer().enabled()) {
    span.StartRequest(world, waits, "kafka", runtime::ParseTraceParent(part->traceparent),
                      world.Now());
    span.SetOperation("Produce");
    span.Set("messaging.destination.name", part->partition.stream);
    span.SetNumber("coterie.partition", part->partition.number);
  }
  auto store = Store(call, part, head, deadline);
  if (span) store.WorkFor(&waits);
  const auto appended = co_await std::move(store);
  span.FailIfError(appended);
  Answered& answer = *part->answer;
  if (appended) {
    answer.base_offset = appended->first;
    answer.log_start_offset = appended->log_start;
    answer.log_append_time_ms = appended->time_ms;
  } else {
    answer.error_code = call->Tell(appended.error());
    answer.error_message = Describe(appended.error());
    answer.base_offset = -1;
    if (ComesAgain(KafkaError(answer.error_code)))
      call->client.refused.Note(part->partition, head, call->place);
    if (answer.error_code == Code(KafkaError::kNotLeaderOrFollower)) {
      const Leader leader = LeaderElsewhere(call->door, part->partition);
      answer.current_leader = {leader.id, leader.epoch};
    }
  }
  if (--gathering->left == 0) gathering->all.NotifyAll();
}

bool NamesLeader(const ProduceResponse& response) {
  return std::ranges::any_of(response.responses, [](const auto& topic) {
    return std::ranges::any_of(topic.partition_responses, [](const Answered& partition) {
      return partition.current_leader.leader_id >= 0;
    });
  });
}

/// Empty answers in the request's order, and what each is about.
std::vector<Part> PartsOf(const Buffer& bytes, const ProduceRequest& request,
                          ProduceResponse& response) {
  std::vector<Part> parts;
  response.responses.reserve(request.topic_data.size());
  for (const auto& topic : request.topic_data) {
    auto& answers = response.responses.emplace_back(std::string(topic.name)).partition_responses;
    answers.reserve(topic.partition_data.size());
    for (const auto& partition : topic.partition_data) {
      answers.push_back({.index = partition.index});
      parts.push_back({{std::string(topic.name), static_cast<std::uint32_t>(partition.index)},
                       bytes.SliceOrCopy(partition.records.value_or("")),
                       &answers.back()});
    }
  }
  return parts;
}

}  // namespace

Task<ProduceResponse> Handle(Call* call, ProduceRequest request) {
  ProduceResponse response;
  for (const auto& topic : request.topic_data) {
    // Each partition has a copy of the name, and its error may repeat it.
    const std::size_t bytes = sizeof(Part) + sizeof(Answered) + 2 * topic.name.size();
    if (call->Reserve(topic.partition_data.size() * bytes)) continue;
    co_await call->client.produces.Turn(call->place);
    call->client.produces.Leave();
    co_return response;
  }
  const Instant deadline = call->Until(request.timeout_ms);
  std::vector<Part> parts = PartsOf(call->bytes, request, response);
  OfTransaction transaction;
  if (request.transactional_id) {
    // Without a majority the lookup lasts until the deadline. If librdkafka aborts meanwhile and
    // its batch is then refused, it waits for message.timeout.ms. So only a leader looks.
    for (Part& part : parts)
      part.misrouted = IsNotLeader(call->door, call->door.streams.PlaceOf(part.partition));
    if (!std::ranges::all_of(parts, &Part::misrouted)) {
      transaction =
          co_await call->door.transactions.Find(std::string(*request.transactional_id), deadline);
    }
  }
  for (Part& part : parts) {
    const KafkaError error = co_await Check(call, &transaction, &part, request.acks);
    if (error == KafkaError::kNone) continue;
    part.answer->error_code = call->Tell(error);
    part.answer->base_offset = -1;
  }
  co_await call->client.produces.Turn(call->place);
  {
    Gathering gathering(call->door.world.executor());
    runtime::Scope appending;  // destroyed before what its tasks write to
    std::erase_if(parts, [](const Part& part) { return part.answer->error_code != 0; });
    gathering.left = parts.size();
    for (Part& part : parts) appending.Spawn(Append(call, &part, deadline, &gathering));
    call->client.produces.Leave();
    while (gathering.left > 0) co_await gathering.all.Wait();
  }
  if (NamesLeader(response)) AddEndpoints(call->door, response);
  if (request.acks != 0) co_return response;
  // Who wants no answer learns by the connection's end that something went wrong.
  call->silent = true;
  for (const auto& topic : response.responses) {
    for (const Answered& partition : topic.partition_responses)
      call->closes = call->closes || partition.error_code != 0;
  }
  co_return response;
}

}  // namespace coterie::door::kafka

// What producers ask of the coordinator of their transactions.
#include <utility>

#include "door/kafka/call.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

bool MayUse(const Call& call, std::string_view id) {
  return !id.empty() && call.May(acl::kWriteTransaction, id);
}

/// As the version has it: older ones know one error for an old epoch.
std::int16_t TellEpoch(const Call& call, KafkaError error, int fenced_since) {
  const bool old = error == KafkaError::kProducerFenced && call.version < fenced_since;
  return call.Tell(old ? KafkaError::kInvalidProducerEpoch : error);
}

KafkaError CheckPartition(const Call& call, acl::Permission needed, std::string_view topic,
                          std::int32_t partition) {
  if (!call.May(needed, topic)) return KafkaError::kTopicAuthorizationFailed;
  const node::StreamInfo* const stream = call.door.streams.Find(topic);
  const bool known = stream != nullptr && partition >= 0 &&
                     static_cast<std::uint32_t>(partition) < stream->partitions;
  return known ? KafkaError::kNone : KafkaError::kUnknownTopicOrPartition;
}

node::StreamPartition PartitionOf(std::string_view topic, std::int32_t number) {
  return {std::string(topic), static_cast<std::uint32_t>(number)};
}

}  // namespace

/// With a name a producer is the only one of that name; without, it gets a number of its own, and
/// may get another one at any time.
Task<InitProducerIdResponse> Handle(Call* call, InitProducerIdRequest request) {
  constexpr int kFencedSince = 4;
  InitProducerIdResponse response;
  Transactions::Answer<Transactions::Producer> producer;
  if (!request.transactional_id) {
    const auto made = co_await call->door.streams.NewProducer("", call->Until());
    if (made) {
      // The count starts again after a restore. If a producer from before it had the same ID,
      // one's batches would be dropped as repetitions of the other's. IDs stay below 2^53.
      constexpr std::uint64_t kCatalogsApart = 8191, kCountBits = 40;
      const std::uint64_t catalog = call->door.options.catalog_identity() % kCatalogsApart;
      producer = *made;
      producer->id += static_cast<std::int64_t>(catalog << kCountBits);
    } else {  // any node will do: Java's producers would look for a coordinator of no name
      producer = std::unexpected(KafkaError::kCoordinatorLoadInProgress);
    }
  } else if (!MayUse(*call, *request.transactional_id)) {
    producer = std::unexpected(KafkaError::kTransactionalIdAuthorizationFailed);
  } else if (request.transaction_timeout_ms <= 0 ||
             request.transaction_timeout_ms >
                 call->door.options.defaults->transaction_timeout_max_ms) {
    producer = std::unexpected(KafkaError::kInvalidTransactionTimeout);
  } else {
    producer = co_await call->door.transactions.Begin(
        std::string(*request.transactional_id), request.transaction_timeout_ms,
        {request.producer_id, request.producer_epoch}, call->Until());
  }
  if (!producer) response.error_code = TellEpoch(*call, producer.error(), kFencedSince);
  response.producer_id = producer ? producer->id : -1;
  response.producer_epoch = producer ? producer->epoch : std::int16_t{-1};
  co_return response;
}

/// All partitions or none: if one cannot be, the others are not tried.
Task<AddPartitionsToTxnResponse> Handle(Call* call, AddPartitionsToTxnRequest request) {
  constexpr int kFencedSince = 2;
  AddPartitionsToTxnResponse response;
  std::set<node::StreamPartition> partitions;
  bool all = true;
  for (const auto& topic : request.topics) {
    auto& answered = response.results_by_topic.emplace_back(std::string(topic.name));
    for (const std::int32_t number : topic.partitions) {
      const KafkaError error = CheckPartition(*call, acl::kWriteTopic, topic.name, number);
      all = all && error == KafkaError::kNone;
      answered.results_by_partition.push_back({number, Code(error)});
      if (error == KafkaError::kNone) partitions.insert(PartitionOf(topic.name, number));
    }
  }
  KafkaError error = KafkaError::kOperationNotAttempted;
  if (!MayUse(*call, request.transactional_id)) {
    error = KafkaError::kTransactionalIdAuthorizationFailed;
  } else if (all) {
    error = co_await call->door.transactions.Add(
        std::string(request.transactional_id), {request.producer_id, request.producer_epoch},
        std::move(partitions), {}, call->client.number, call->Until());
  }
  for (auto& topic : response.results_by_topic) {
    for (auto& partition : topic.results_by_partition) {
      const KafkaError own = KafkaError(partition.partition_error_code);
      partition.partition_error_code =
          TellEpoch(*call, own == KafkaError::kNone ? error : own, kFencedSince);
    }
  }
  co_return response;
}

Task<AddOffsetsToTxnResponse> Handle(Call* call, AddOffsetsToTxnRequest request) {
  constexpr int kFencedSince = 2;
  AddOffsetsToTxnResponse response;
  KafkaError error = KafkaError::kNone;
  if (!MayUse(*call, request.transactional_id)) {
    error = KafkaError::kTransactionalIdAuthorizationFailed;
  } else if (!call->May(acl::kReadGroup, request.group_id)) {
    error = KafkaError::kGroupAuthorizationFailed;
  } else {
    error = co_await call->door.transactions.Add(
        std::string(request.transactional_id), {request.producer_id, request.producer_epoch}, {},
        {std::string(request.group_id)}, call->client.number, call->Until());
  }
  response.error_code = TellEpoch(*call, error, kFencedSince);
  co_return response;
}

Task<EndTxnResponse> Handle(Call* call, EndTxnRequest request) {
  constexpr int kFencedSince = 2;
  EndTxnResponse response;
  KafkaError error = KafkaError::kTransactionalIdAuthorizationFailed;
  if (MayUse(*call, request.transactional_id)) {
    using Verdict = Transactions::Verdict;
    const Verdict abort =
        call->client.librdkafka.resumes_commits() ? Verdict::kAbortUncommitted : Verdict::kAbort;
    const Verdict verdict = request.committed ? Verdict::kCommit : abort;
    error = co_await call->door.transactions.End(std::string(request.transactional_id),
                                                 {request.producer_id, request.producer_epoch},
                                                 verdict, call->client.number, call->Until());
  }
  response.error_code = TellEpoch(*call, error, kFencedSince);
  co_return response;
}

/// The group's coordinator says whether its member may; what it says is held back until the end.
Task<TxnOffsetCommitResponse> Handle(Call* call, TxnOffsetCommitRequest request) {
  TxnOffsetCommitResponse response;
  node::Streams::Positions positions;
  for (const auto& topic : request.topics) {
    auto& answered = response.topics.emplace_back(std::string(topic.name));
    for (const auto& partition : topic.partitions) {
      KafkaError error =
          CheckPartition(*call, acl::kReadTopic, topic.name, partition.partition_index);
      const std::size_t metadata_bytes = partition.committed_metadata.value_or("").size();
      if (error == KafkaError::kNone && metadata_bytes > kOffsetMetadataBytesMax)
        error = KafkaError::kOffsetMetadataTooLarge;
      answered.partitions.push_back({partition.partition_index, Code(error)});
      if (error != KafkaError::kNone) continue;
      positions[PartitionOf(topic.name, partition.partition_index)] = {
          partition.committed_offset, partition.committed_leader_epoch,
          std::string(partition.committed_metadata.value_or(""))};
    }
  }
  const std::string group(request.group_id);
  const Transactions::Producer producer{request.producer_id, request.producer_epoch};
  KafkaError all = KafkaError::kNone;
  if (!MayUse(*call, request.transactional_id)) {
    all = KafkaError::kTransactionalIdAuthorizationFailed;
  } else if (group.empty() || !call->May(acl::kReadGroup, group)) {
    all = KafkaError::kGroupAuthorizationFailed;
  } else if (request.generation_id >= 0 || !request.member_id.empty()) {  // older ones do not say
    MemberName member{std::string(request.member_id), std::nullopt};
    if (request.group_instance_id) member.instance = *request.group_instance_id;
    all = co_await call->door.coordinator.Commit(group, std::move(member), request.generation_id,
                                                 {}, call->Until());
    // As Kafka has it: who does not know its new share yet may still say how far the old one was.
    if (all == KafkaError::kRebalanceInProgress) all = KafkaError::kNone;
    // Producers do not know the other one, and would never begin another transaction.
    if (all == KafkaError::kStaleMemberEpoch) all = KafkaError::kIllegalGeneration;
  }
  if (all == KafkaError::kNone) {
    const auto transaction =
        co_await call->door.transactions.Find(std::string(request.transactional_id), call->Until());
    if (!transaction) {
      all = transaction.error();
    } else if (transaction->producer.id != producer.id ||
               transaction->producer.epoch != producer.epoch) {
      all = KafkaError::kInvalidProducerEpoch;
    } else if (transaction->state != Transaction::State::kOngoing ||
               !transaction->groups.contains(group)) {
      all = KafkaError::kInvalidTxnState;
    }
  }
  if (all == KafkaError::kNone) {
    all =
        co_await call->door.transactions.Keep(group, producer, std::move(positions), call->Until());
  }
  for (auto& topic : response.topics) {
    for (auto& partition : topic.partitions) {
      const KafkaError own = KafkaError(partition.error_code);
      partition.error_code = call->Tell(own == KafkaError::kNone ? all : own);
    }
  }
  co_return response;
}

}  // namespace coterie::door::kafka

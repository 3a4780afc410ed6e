// The requests of kafka-transactions.sh (KIP-664): transactions, producers, and aborts by hand.
#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <utility>

#include "base/knob.h"
#include "door/kafka/call.h"
#include "node/kind/stream_admin.h"
#include "runtime/at_once.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

/// In the order of Transaction::State. The last two are Kafka's alone, and valid in filters.
constexpr std::array<std::string_view, 8> kTransactionStateNames = {
    "Empty",          "Ongoing",       "PrepareCommit",     "PrepareAbort",
    "CompleteCommit", "CompleteAbort", "PrepareEpochFence", "Dead"};
constexpr Knob kTransactionsAtOnce("kafka_transactions_at_once", 64);
constexpr Knob kProducersInPage("kafka_producers_in_page", 1000);
constexpr std::size_t kIdPatternBytesMax = 1024;

std::string_view StateNameOf(const Transaction& transaction) {
  return kTransactionStateNames.at(std::to_underlying(transaction.state));
}

std::int64_t StartTimeOf(const Transaction& transaction) {
  return transaction.state == Transaction::State::kNone ? -1 : transaction.began_ms;
}

Task<KafkaError> ListProducers(Call* call, node::StreamPartition partition,
                               DescribeProducersResponse::Partition* result) {
  if (!call->May(acl::kReadTopic, partition.stream))
    co_return KafkaError::kTopicAuthorizationFailed;
  node::PartitionAdmin* const admin = call->door.options.admin;
  if (admin == nullptr) co_return KafkaError::kUnsupportedVersion;
  for (std::int64_t from = 0;;) {
    const auto page =
        co_await admin->ProducersOf(partition, from, kProducersInPage.value(), call->Until());
    co_await runtime::Yield(call->door.world.executor());
    if (!page) co_return ReadErrorOf(page.error());
    if (!call->Reserve(page->size() * sizeof(DescribeProducersResponse::Producer)))
      co_return KafkaError::kMessageTooLarge;
    for (const auto& one : *page) {
      result->active_producers.push_back({one.id, one.epoch, one.last_sequence, one.last_ms,
                                          /*coordinator_epoch=*/-1, one.transaction_start});
    }
    if (page->size() < kProducersInPage.value()) co_return KafkaError::kNone;
    from = page->back().id + 1;
  }
}

/// Aborts the producer's open transaction in one partition, without its coordinator.
Task<KafkaError> AbortInPartition(Call* call, const WriteTxnMarkersRequest::Marker* marker,
                                  node::StreamPartition partition) {
  if (!call->May(acl::kOperateTopic, partition.stream))
    co_return KafkaError::kTopicAuthorizationFailed;
  // Only a coordinator commits, and coordinators here do not use this request.
  if (marker->transaction_result) co_return KafkaError::kInvalidRequest;
  node::PartitionAdmin* const admin = call->door.options.admin;
  if (admin == nullptr) co_return KafkaError::kUnsupportedVersion;
  const Instant deadline = call->Until();
  const auto found = co_await admin->ProducersOf(partition, marker->producer_id, 1, deadline);
  if (!found) co_return ReadErrorOf(found.error());
  if (found->empty() || found->front().id != marker->producer_id) co_return KafkaError::kNone;
  if (found->front().epoch != marker->producer_epoch) co_return KafkaError::kInvalidProducerEpoch;
  if (found->front().transaction_start < 0) co_return KafkaError::kNone;
  const Status ended = co_await call->door.streams.EndTransaction(
      std::move(partition), {marker->producer_id, marker->producer_epoch}, {}, deadline);
  co_return ended ? KafkaError::kNone : ErrorOf(ended.error());
}

}  // namespace

Task<ListTransactionsResponse> Handle(Call* call, ListTransactionsRequest request) {
  ListTransactionsResponse response;
  const std::set states(request.state_filters.begin(), request.state_filters.end());
  const std::set producers(request.producer_id_filters.begin(), request.producer_id_filters.end());
  for (const std::string_view state : states) {
    if (std::ranges::find(kTransactionStateNames, state) == kTransactionStateNames.end())
      response.unknown_state_filters.emplace_back(state);
  }
  const std::string_view expression = request.transactional_id_pattern.value_or("");
  std::optional<RE2> pattern;
  if (!expression.empty() && expression.size() <= kIdPatternBytesMax)
    pattern.emplace(std::string(expression), RE2::Quiet);
  if (!expression.empty() && !(pattern && pattern->ok())) {
    response.error_code = call->Tell(KafkaError::kInvalidRegularExpression);
    co_return response;
  }
  const Instant deadline = call->Until();
  const auto rows = co_await call->door.streams.Groups(deadline);
  const std::int64_t now_ms = call->door.world.DateNow().latest_ns / 1'000'000;
  bool failed = !rows;
  // NOLINTNEXTLINE(cppcoreguidelines-avoid-capturing-lambda-coroutines): awaited in this scope
  const auto list = [&](std::size_t i) -> Task<void> {
    const auto id = TransactionOf((*rows)[i]);
    if (!id || failed || !call->May(acl::kDescribeTransaction, *id)) co_return;
    if (pattern && !RE2::FullMatch(*id, *pattern)) co_return;
    const auto found = co_await call->door.transactions.Find(*id, deadline);
    // kInvalidTxnState: the ID expired after it was listed.
    if (!found && found.error() != KafkaError::kInvalidTxnState) failed = true;
    if (!found) co_return;
    const bool wanted =
        (states.empty() || states.contains(StateNameOf(*found))) &&
        (producers.empty() || producers.contains(found->producer.id)) &&
        (request.duration_filter < 0 || now_ms - StartTimeOf(*found) > request.duration_filter);
    if (!wanted || !call->Reserve(sizeof(ListTransactionsResponse::Listed) + id->size())) co_return;
    response.transaction_states.push_back(
        {*id, found->producer.id, std::string(StateNameOf(*found))});
  };
  co_await runtime::ForEachAtOnce(&call->door.world.executor(), rows ? rows->size() : 0,
                                  kTransactionsAtOnce.value(), &list);
  if (failed) {  // the only error at which the Java client retries
    response.error_code = call->Tell(KafkaError::kCoordinatorLoadInProgress);
    response.transaction_states.clear();
  }
  co_return response;
}

Task<DescribeTransactionsResponse> Handle(Call* call, DescribeTransactionsRequest request) {
  DescribeTransactionsResponse response;
  response.transaction_states.resize(request.transactional_ids.size());
  const Instant deadline = call->Until();
  // NOLINTNEXTLINE(cppcoreguidelines-avoid-capturing-lambda-coroutines): awaited in this scope
  const auto describe = [&](std::size_t i) -> Task<void> {
    auto& result = response.transaction_states[i];
    const std::string& id = result.transactional_id = request.transactional_ids[i];
    Transactions::Answer<Transaction> found =
        std::unexpected(KafkaError::kTransactionalIdAuthorizationFailed);
    if (id.empty()) {
      found = std::unexpected(KafkaError::kInvalidRequest);
    } else if (call->May(acl::kDescribeTransaction, id)) {
      found = co_await call->door.transactions.Find(id, deadline);
    }
    if (!found) {
      const bool unknown = found.error() == KafkaError::kInvalidTxnState;
      result.error_code =
          call->Tell(unknown ? KafkaError::kTransactionalIdNotFound : found.error());
      co_return;
    }
    result.transaction_state = StateNameOf(*found);
    result.transaction_timeout_ms = found->timeout_ms;
    result.transaction_start_time_ms = StartTimeOf(*found);
    result.producer_id = found->producer.id;
    result.producer_epoch = found->producer.epoch;
    for (const auto& [topic, number] : found->partitions) {
      if (call->OperationsOn(topic) == 0) continue;
      if (!call->Reserve(sizeof(DescribeTransactionsResponse::Topic) + topic.size())) co_return;
      if (result.topics.empty() || result.topics.back().topic != topic)
        result.topics.push_back({.topic = topic});
      result.topics.back().partitions.push_back(static_cast<std::int32_t>(number));
    }
  };
  co_await runtime::ForEachAtOnce(&call->door.world.executor(), request.transactional_ids.size(),
                                  kTransactionsAtOnce.value(), &describe);
  co_return response;
}

Task<DescribeProducersResponse> Handle(Call* call, DescribeProducersRequest request) {
  DescribeProducersResponse response;
  for (const auto& topic : request.topics) {
    auto& results = response.topics.emplace_back(std::string(topic.name)).partitions;
    for (const std::int32_t number : topic.partition_indexes) {
      auto& result = results.emplace_back(number);
      const KafkaError error = co_await ListProducers(
          call, {std::string(topic.name), static_cast<std::uint32_t>(number)}, &result);
      if (call->overflows) co_return response;
      result.error_code = call->Tell(error);
      if (error != KafkaError::kNone) result.active_producers.clear();
    }
  }
  co_return response;
}

Task<WriteTxnMarkersResponse> Handle(Call* call, WriteTxnMarkersRequest request) {
  WriteTxnMarkersResponse response;
  for (const auto& marker : request.markers) {
    auto& topics = response.markers.emplace_back(marker.producer_id).topics;
    for (const auto& topic : marker.topics) {
      auto& results = topics.emplace_back(std::string(topic.name)).partitions;
      for (const std::int32_t number : topic.partition_indexes) {
        const KafkaError error = co_await AbortInPartition(
            call, &marker, {std::string(topic.name), static_cast<std::uint32_t>(number)});
        results.push_back({number, call->Tell(error)});
        call->Note("abort transaction", topic.name, Code(error));
        co_await runtime::Yield(call->door.world.executor());
      }
    }
  }
  co_return response;
}

}  // namespace coterie::door::kafka

#include "verify/protocols/kafka_producer.h"

#include <fmt/format.h>
#include <algorithm>
#include <vector>
#include "base/text.h"
#include "check/log.h"
#include "model/streams/records.h"
#include "verify/workloads/log.h"

namespace coterie::verify {
namespace {

constexpr std::int32_t kKafkaTransactionTimeoutMs = 10'000;
constexpr std::uint16_t kKafkaTransactionalBatch = 0x10;
constexpr int kKafkaProduceAttempts = 3;
/// The share of acknowledged batches that are sent again, as if the response had been lost.
constexpr double kKafkaResendShare = 0.125;

bool IsKafkaCoordinatorBusy(std::int16_t code) {
  return code == kafka::Code(kafka::KafkaError::kConcurrentTransactions) ||
         code == kafka::Code(kafka::KafkaError::kCoordinatorLoadInProgress);
}

}  // namespace

std::int32_t KafkaPartitionOf(const check::Action& action) {
  return static_cast<std::int32_t>(text::ParseUnsigned(action.key).value_or(0));
}

Task<Status> KafkaProducer::Initialize(KafkaClient* client) {
  id_ = -1;
  kafka::InitProducerIdRequest request{.transaction_timeout_ms = kKafkaTransactionTimeoutMs};
  if (!name_.empty()) request.transactional_id = name_;
  auto finding = name_.empty()
                     ? client->LeaderOf(0)
                     : client->CoordinatorOf(KafkaClient::Coordinator::kTransaction, name_);
  COT_CO_ASSIGN(const runtime::Address broker, co_await std::move(finding));
  for (;;) {
    const auto response = co_await client->Call(broker, request);
    if (!response) co_return Fail(response.error().code, response.error().message);
    bool retries = IsKafkaCoordinatorBusy(response->error_code);
    if (retries) retries = co_await client->Pause();
    if (retries) continue;
    COT_CO_TRY(KafkaStatus("InitProducerId", response->error_code));
    id_ = response->producer_id;
    epoch_ = response->producer_epoch;
    sequences_.clear();
    in_transaction_ = false;
    co_return Ok();
  }
}

Task<Status> KafkaProducer::Send(KafkaClient* client, check::Call* call) {
  if (id_ < 0) COT_CO_TRY(co_await Initialize(client));
  auto sending = name_.empty() ? SendBatch(client, call, call->actions) : Transact(client, call);
  Status sent = co_await std::move(sending);
  // A request may still be in flight. With a new ID or epoch it cannot affect the next call.
  if (!sent && !call->rejected) id_ = -1;
  co_return sent;
}

Task<Status> KafkaProducer::AddPartitions(KafkaClient* client, runtime::Address coordinator,
                                          const check::Call* call) {
  std::vector<std::int32_t> partitions;
  for (const check::Action& action : call->actions) {
    const std::int32_t partition = KafkaPartitionOf(action);
    if (action.f == check::kLogSend && std::ranges::count(partitions, partition) == 0)
      partitions.push_back(partition);
  }
  const kafka::AddPartitionsToTxnRequest request{
      .transactional_id = name_,
      .producer_id = id_,
      .producer_epoch = epoch_,
      .topics = {{.name = client->target().scratch, .partitions = partitions}}};
  for (;;) {
    COT_CO_ASSIGN(auto response, co_await client->Call(coordinator, request));
    COT_CO_ASSIGN(const auto topic, OnlyElement(std::move(response.results_by_topic)));
    std::int16_t code = 0;
    for (const auto& result : topic.results_by_partition) {
      if (code == 0 || code == kafka::Code(kafka::KafkaError::kOperationNotAttempted))
        code = result.partition_error_code;
    }
    bool retries = IsKafkaCoordinatorBusy(code);
    if (retries) retries = co_await client->Pause();
    if (!retries) co_return KafkaStatus("AddPartitionsToTxn", code);
  }
}

Task<Status> KafkaProducer::Transact(KafkaClient* client, check::Call* call) {
  COT_CO_ASSIGN(const runtime::Address coordinator,
                co_await client->CoordinatorOf(KafkaClient::Coordinator::kTransaction, name_));
  const bool commits = call->actions.back().f != check::kLogAbort;
  in_transaction_ = true;
  Status written = co_await AddPartitions(client, coordinator, call);
  std::span<check::Action> left(call->actions.data(), call->actions.size() - (commits ? 0 : 1));
  while (written && !left.empty()) {
    std::size_t size = 1;
    while (size < left.size() && left[size].key == left.front().key) ++size;
    written = co_await SendBatch(client, call, left.first(size));
    left = left.subspan(size);
  }
  // Nothing can commit without the request below.
  if (!written) co_return Fail(written.error().code, written.error().message);
  // It is not retried, because a late copy could end the next transaction (KIP-890).
  const kafka::EndTxnRequest request{.transactional_id = name_,
                                     .producer_id = id_,
                                     .producer_epoch = epoch_,
                                     .committed = commits};
  const auto response = co_await client->Call(coordinator, request);
  Status ended =
      response ? KafkaStatus("EndTxn", response->error_code) : std::unexpected(response.error());
  if (!ended) {
    const bool sent = response || response.error().outcome == Outcome::kUnknown;
    ended.error().outcome = commits && sent ? Outcome::kUnknown : Outcome::kNotApplied;
    co_return ended;
  }
  in_transaction_ = false;
  if (commits) co_return Ok();
  call->rejected = true;
  co_return Fail(ErrorCode::kContended, "The client aborted the transaction.");
}

Task<Status> KafkaProducer::SendBatch(KafkaClient* client, check::Call* call,
                                      std::span<check::Action> sends) {
  runtime::World& world = *client->target().world;
  const std::int32_t partition = KafkaPartitionOf(sends.front());
  std::vector<std::string> values;
  values.reserve(sends.size());
  for (const check::Action& action : sends)
    values.push_back(std::to_string(action.value.value_or(0)));
  std::vector<streams::NewRecord> records;
  records.reserve(values.size());
  for (const std::string& value : values)
    records.push_back({.value = value, .time_ms = world.WallNow().earliest_ns / 1'000'000});
  const std::string batch = streams::MakeBatch(
      records, {.producer = id_,
                .epoch = epoch_,
                .sequence = sequences_[partition],
                .attributes = name_.empty() ? std::uint16_t{0} : kKafkaTransactionalBatch});
  Result<std::int64_t> offset = co_await Produce(client, partition, batch);
  bool unknown = false;
  for (int attempt = 1; !offset; ++attempt) {
    unknown = unknown || offset.error().outcome == Outcome::kUnknown;
    bool retries = attempt < kKafkaProduceAttempts;
    if (retries) retries = co_await client->Pause();
    if (!retries) {
      offset.error().outcome = unknown ? Outcome::kUnknown : Outcome::kNotApplied;
      co_return std::unexpected(std::move(offset.error()));
    }
    client->ForgetLeaders();
    offset = co_await Produce(client, partition, batch);
  }
  if (world.random().Chance(kKafkaResendShare)) {
    const Result<std::int64_t> again = co_await Produce(client, partition, batch);
    if (again && *again != *offset)
      call->wrong_reply =
          fmt::format("A batch got offset {}, and offset {} when it was resent.", *offset, *again);
    if (again) offset = again;
  }
  sequences_[partition] += static_cast<std::int32_t>(sends.size());
  for (check::Action& action : sends) action.position = (*offset)++;
  co_return Ok();
}

Task<Result<std::int64_t>> KafkaProducer::Produce(KafkaClient* client, std::int32_t partition,
                                                  std::string batch) {
  COT_CO_ASSIGN(const runtime::Address leader, co_await client->LeaderOf(partition));
  kafka::ProduceRequest request{
      .acks = -1,
      .timeout_ms = kKafkaServerTimeoutMs,
      .topic_data = {{.name = client->target().scratch,
                      .partition_data = {{.index = partition, .records = batch}}}}};
  if (!name_.empty()) request.transactional_id = name_;
  COT_CO_ASSIGN(auto response, co_await client->Call(leader, std::move(request)));
  COT_CO_ASSIGN(auto topic, OnlyElement(std::move(response.responses)));
  COT_CO_ASSIGN(const auto result, OnlyElement(std::move(topic.partition_responses)));
  if (Status stored = KafkaStatus("Produce", result.error_code); !stored) {
    // Coterie uses one code for an unknown outcome. Kafka may return most codes after the append.
    if (!client->target().keyspace ||
        result.error_code == kafka::Code(kafka::KafkaError::kRequestTimedOut))
      stored.error().outcome = Outcome::kUnknown;
    co_return std::unexpected(std::move(stored.error()));
  }
  if (result.base_offset < 0 || result.base_offset > kLogOffsetMax)
    co_return FailUnknown(ErrorCode::kMalformed, "Produce returned an invalid offset.");
  co_return result.base_offset;
}

}  // namespace coterie::verify

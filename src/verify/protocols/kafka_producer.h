#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <utility>
#include "check/trace.h"
#include "verify/protocols/kafka_client.h"

namespace coterie::verify {

/// The partition of a log of workloads/log.h.
std::int32_t KafkaPartitionOf(const check::Action& action);

/// An idempotent producer, which is also transactional if it has an ID. It outlives connections.
class KafkaProducer {
 public:
  explicit KafkaProducer(std::string transactional_id) : name_(std::move(transactional_id)) {}

  /// Gets a new producer ID or epoch, which aborts a transaction that is still open.
  Task<Status> Initialize(KafkaClient* client);
  /// Performs a call of sends: one batch, or a transaction with one batch for each partition.
  Task<Status> Send(KafkaClient* client, check::Call* call);

  /// A failed call may have left its transaction open.
  bool in_transaction() const { return in_transaction_; }

 private:
  Task<Status> Transact(KafkaClient* client, check::Call* call);
  Task<Status> AddPartitions(KafkaClient* client, runtime::Address coordinator,
                             const check::Call* call);
  Task<Status> SendBatch(KafkaClient* client, check::Call* call, std::span<check::Action> sends);
  /// Returns the offset of the batch.
  Task<Result<std::int64_t>> Produce(KafkaClient* client, std::int32_t partition,
                                     std::string batch);

  const std::string name_;
  std::int64_t id_ = -1;  // -1: the next call initializes it
  std::int16_t epoch_ = 0;
  std::map<std::int32_t, std::int32_t> sequences_;  // the next one of each partition
  bool in_transaction_ = false;
};

}  // namespace coterie::verify

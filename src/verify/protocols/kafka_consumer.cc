#include "verify/protocols/kafka_consumer.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include "check/log.h"
#include "model/streams/aborted.h"
#include "model/streams/batch.h"
#include "model/streams/compression.h"
#include "model/streams/records.h"
#include "verify/protocols/kafka_producer.h"
#include "verify/workloads/log.h"

namespace coterie::verify {
namespace {

constexpr std::int32_t kKafkaFetchBytes = 32 << 10;
/// A poll ends at the first batch after this many uncompressed bytes.
constexpr std::size_t kKafkaPollBytesMax = 256u << 10;

/// The high watermark, which is also beyond the records of open transactions.
Task<Result<std::int64_t>> FindKafkaLogEnd(KafkaClient* client, runtime::Address leader,
                                           std::int32_t partition) {
  const kafka::ListOffsetsRequest request{
      .replica_id = -1,
      .topics = {{.name = client->target().scratch,
                  .partitions = {{.partition_index = partition, .timestamp = -1}}}}};
  COT_CO_ASSIGN(auto response, co_await client->Call(std::move(leader), request));
  COT_CO_ASSIGN(auto topic, OnlyElement(std::move(response.topics)));
  COT_CO_ASSIGN(const auto result, OnlyElement(std::move(topic.partitions)));
  COT_CO_TRY(KafkaStatus("ListOffsets", result.error_code));
  co_return result.offset;
}

/// As a consumer does, it drops markers, aborted records, records before the requested offset, and
/// a batch that the broker cut short.
Status DecodeKafkaRecords(const kafka::FetchResponse::PartitionData& fetched, check::Action& poll) {
  auto damaged = Fail(ErrorCode::kMalformed, "Fetch returned a damaged batch.");
  streams::AbortedBatches aborted;
  if (fetched.aborted_transactions) {
    for (const auto& one : *fetched.aborted_transactions)
      aborted.Add(one.producer_id, one.first_offset);
  }
  const std::int64_t from = poll.position.value_or(0);
  std::int64_t end = from;
  const std::string batches = fetched.records.ToString();
  std::string_view left = batches;
  for (std::size_t bytes = 0; bytes < kKafkaPollBytesMax;) {
    const auto head = streams::ReadHead(left);
    if (!head) break;
    const std::string_view batch = left.substr(0, head->bytes);
    left.remove_prefix(head->bytes);
    if (!streams::HasRightSum(batch) || head->base < 0 || head->base > kLogOffsetMax)
      return damaged;
    end = std::max(end, head->next());
    if (aborted.IsAborted(*head) || head->control()) continue;
    if (batch.size() > kKafkaPollBytesMax) return damaged;
    COT_ASSIGN(const std::string plain, streams::Decompressed(batch, kKafkaPollBytesMax));
    bytes += plain.size();
    streams::RecordReader records(plain);
    while (const auto record = records.Next()) {
      const std::int64_t offset = head->base + record->offset_delta;
      if (offset < from) continue;
      poll.positions.push_back(offset);
      poll.values.push_back(ParseLogValue(record->value.value_or("")));
    }
    if (!records.whole()) return damaged;
  }
  poll.value = end;
  return Ok();
}

}  // namespace

Task<Status> KafkaPoll(KafkaClient* client, check::Action* poll, bool read_committed) {
  const std::int32_t partition = KafkaPartitionOf(*poll);
  COT_CO_ASSIGN(const runtime::Address leader, co_await client->LeaderOf(partition));
  // A fetch may lag behind the log, so a read first finds out how far it has to get.
  std::int64_t log_end = 0;
  if (poll->f == check::kLogRead) {
    COT_CO_ASSIGN(log_end, co_await FindKafkaLogEnd(client, leader, partition));
  }
  const kafka::FetchRequest request{
      .max_bytes = kKafkaFetchBytes,
      .isolation_level = static_cast<std::int8_t>(read_committed ? 1 : 0),
      .topics = {{.topic = client->target().scratch,
                  .partitions = {{.partition = partition,
                                  .fetch_offset = poll->position.value_or(0),
                                  .partition_max_bytes = kKafkaFetchBytes}}}}};
  COT_CO_ASSIGN(auto response, co_await client->Call(leader, request));
  COT_CO_TRY(KafkaStatus("Fetch", response.error_code));
  COT_CO_ASSIGN(auto topic, OnlyElement(std::move(response.responses)));
  COT_CO_ASSIGN(const auto fetched, OnlyElement(std::move(topic.partitions)));
  COT_CO_TRY(KafkaStatus("Fetch", fetched.error_code));
  COT_CO_TRY(DecodeKafkaRecords(fetched, *poll));
  if (poll->value < log_end) poll->f = check::kLogPoll;
  co_return Ok();
}

Task<Status> KafkaCommitOffset(KafkaClient* client, std::string group, std::int64_t offset) {
  COT_CO_ASSIGN(const runtime::Address coordinator,
                co_await client->CoordinatorOf(KafkaClient::Coordinator::kGroup, group));
  const kafka::OffsetCommitRequest request{
      .group_id = group,
      .topics = {{.name = client->target().scratch,
                  .partitions = {{.committed_offset = offset, .committed_metadata = ""}}}}};
  COT_CO_ASSIGN(auto response, co_await client->Call(coordinator, request));
  COT_CO_ASSIGN(auto topic, OnlyElement(std::move(response.topics)));
  COT_CO_ASSIGN(const auto result, OnlyElement(std::move(topic.partitions)));
  Status committed = KafkaStatus("OffsetCommit", result.error_code);
  if (!committed) committed.error().outcome = Outcome::kUnknown;
  co_return committed;
}

Task<Result<std::optional<std::int64_t>>> KafkaFetchOffset(KafkaClient* client, std::string group) {
  COT_CO_ASSIGN(const runtime::Address coordinator,
                co_await client->CoordinatorOf(KafkaClient::Coordinator::kGroup, group));
  kafka::OffsetFetchRequest request{.group_id = group};
  request.topics.emplace().push_back({.name = client->target().scratch, .partition_indexes = {0}});
  COT_CO_ASSIGN(auto response, co_await client->Call(coordinator, std::move(request)));
  COT_CO_TRY(KafkaStatus("OffsetFetch", response.error_code));
  COT_CO_ASSIGN(auto topic, OnlyElement(std::move(response.topics)));
  COT_CO_ASSIGN(const auto result, OnlyElement(std::move(topic.partitions)));
  COT_CO_TRY(KafkaStatus("OffsetFetch", result.error_code));
  co_return result.committed_offset < 0 ? std::nullopt : std::optional(result.committed_offset);
}

}  // namespace coterie::verify

#include "door/kafka/batch_validation.h"

#include <algorithm>
#include <utility>

#include "model/streams/batch.h"
#include "model/streams/compression.h"
#include "model/streams/records.h"
#include "runtime/trace_parent.h"

namespace coterie::door::kafka {
namespace {

constexpr std::size_t kRecordErrorsMax = 100;

bool IsTimestampAllowed(std::int64_t time_ms, const streams::Limits& limits, std::int64_t now_ms) {
  if (limits.stamps || time_ms == streams::kNoTimestamp) return true;
  const std::int64_t bound_ms =
      time_ms < now_ms ? limits.timestamp_before_max_ms : limits.timestamp_after_max_ms;
  const std::uint64_t distance_ms = static_cast<std::uint64_t>(std::max(time_ms, now_ms)) -
                                    static_cast<std::uint64_t>(std::min(time_ms, now_ms));
  return bound_ms == INT64_MAX || distance_ms <= static_cast<std::uint64_t>(bound_ms);
}

/// Kafka does not count the varint that holds a record's length.
bool HasRecordOver(std::string_view plain, std::size_t bytes_max) {
  if (plain.size() <= bytes_max) return false;
  streams::RecordReader records(plain);
  while (const auto record = records.Next()) {
    const auto last_of_length = std::ranges::find_if(
        record->bytes, [](char byte) { return static_cast<unsigned char>(byte) < 0x80; });
    if (std::cmp_greater(record->bytes.end() - last_of_length - 1, bytes_max)) return true;
  }
  return false;
}

BatchVerdict JudgeRecords(std::string_view plain, const streams::BatchHead& head,
                          const streams::RecordSummary& summary, const streams::Limits& limits,
                          std::int64_t now_ms) {
  BatchVerdict verdict;
  // The allowed times are an interval, so the records are read again only to name those at fault.
  const bool timely =
      IsTimestampAllowed(std::min(summary.oldest_ms, summary.newest_ms), limits, now_ms) &&
      IsTimestampAllowed(summary.newest_ms, limits, now_ms);
  if (timely && !(limits.compacts && summary.lacks_key)) return verdict;
  streams::RecordReader records(plain);
  while (const auto record = records.Next()) {
    const std::int64_t time_ms = head.TimeAt(record->time_delta);
    const bool lacks_key = limits.compacts && !record->key;
    if (!lacks_key && IsTimestampAllowed(time_ms, limits, now_ms)) continue;
    if (verdict.records.size() < kRecordErrorsMax) verdict.records.push_back(record->offset_delta);
    if (!lacks_key) {
      verdict.error = KafkaError::kInvalidTimestamp;
      verdict.message =
          "A timestamp is outside message.timestamp.before.max.ms or "
          "message.timestamp.after.max.ms.";
    } else if (verdict.error == KafkaError::kNone) {
      verdict.error = KafkaError::kInvalidRecord;
      verdict.message = "A compacted topic accepts no record without a key.";
    }
  }
  return verdict;
}

std::string_view FindTraceParent(std::string_view plain) {
  std::string_view first;
  streams::RecordReader records(plain);
  while (const auto record = records.Next()) {
    if (!record->header_bytes.contains(runtime::kTraceParentName)) continue;
    for (const auto& [name, value] : streams::HeadersOf(*record).value_or(streams::Headers())) {
      if (name != runtime::kTraceParentName || !value) continue;
      const auto parent = runtime::ParseTraceParent(*value);
      if (parent && parent->sampled) return *value;
      if (parent && first.empty()) first = *value;
    }
  }
  return first;
}

}  // namespace

BatchVerdict ValidateBatch(Buffer& batch, const streams::Limits& limits, std::int64_t now_ms,
                           std::size_t inflated_bytes_max, std::string* traceparent) {
  const streams::BatchHead head = *streams::ReadHead(batch);
  // The log verifies the checksum. Here that is needed only before a refusal or a rewrite.
  const auto unless_corrupt = [&batch](BatchVerdict verdict) {
    if (streams::HasRightSum(batch)) return verdict;
    return BatchVerdict{KafkaError::kCorruptMessage, "The batch's checksum is wrong."};
  };
  std::string inflated;
  if (head.compressed()) {
    auto plain = streams::Decompressed(batch, inflated_bytes_max);
    if (!plain) {
      return unless_corrupt({.error = KafkaError::kInvalidRecord,
                             .message = "The batch is damaged, or too large when decompressed.",
                             .inflates = false});
    }
    inflated = std::move(*plain);
  }
  const std::string_view plain = head.compressed() ? std::string_view(inflated) : batch.view();
  if (traceparent != nullptr) *traceparent = FindTraceParent(plain);
  const auto summary = streams::SummarizeRecords(plain);
  if (!summary && !head.compressed()) return {};
  if (!summary) {
    return unless_corrupt(
        {KafkaError::kInvalidRecord, "The compressed records do not match the batch's header."});
  }
  if (head.compressed() && HasRecordOver(plain, limits.decompressed_record_bytes_max)) {
    return unless_corrupt(
        {KafkaError::kInvalidRecord, "A record exceeds max.decompressed.message.bytes."});
  }
  const bool recompresses = limits.codec && *limits.codec != head.codec();
  // Some clients, such as Sarama, leave the newest timestamp to the broker.
  const bool retimes = !head.stamped() && summary->newest_ms != head.newest_ms;
  BatchVerdict verdict = JudgeRecords(plain, head, *summary, limits, now_ms);
  if (verdict.error == KafkaError::kNone && !recompresses && !retimes) return verdict;
  verdict = unless_corrupt(std::move(verdict));
  if (verdict.error != KafkaError::kNone) return verdict;
  std::string changed =
      recompresses && head.compressed() ? std::move(inflated) : std::string(batch.view());
  if (recompresses)
    changed = streams::CompressedBy(*limits.codec, limits.compression_level, std::move(changed));
  if (retimes) streams::SetNewestTime(changed, summary->newest_ms);
  batch = Buffer(std::move(changed));
  return verdict;
}

}  // namespace coterie::door::kafka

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
constexpr std::int64_t kNoTimestamp = -1;

bool IsTimestampAllowed(std::int64_t time_ms, const streams::Limits& limits, std::int64_t now_ms) {
  if (limits.stamps || time_ms == kNoTimestamp) return true;
  const std::int64_t bound_ms =
      time_ms < now_ms ? limits.timestamp_before_max_ms : limits.timestamp_after_max_ms;
  const std::uint64_t distance_ms = static_cast<std::uint64_t>(std::max(time_ms, now_ms)) -
                                    static_cast<std::uint64_t>(std::min(time_ms, now_ms));
  return bound_ms == INT64_MAX || distance_ms <= static_cast<std::uint64_t>(bound_ms);
}

struct RecordScan {
  bool whole = false;  ///< the records are those that the head announces
  std::int64_t newest_ms = kNoTimestamp;
  BatchVerdict verdict{};
};

RecordScan ScanRecords(std::string_view plain, const streams::BatchHead& head,
                       const streams::Limits& limits, std::int64_t now_ms) {
  RecordScan scan;
  BatchVerdict& verdict = scan.verdict;
  streams::RecordReader records(plain);
  std::int32_t seen = 0;
  while (const auto record = records.Next()) {
    if (record->offset_delta != seen++) return scan;
    const std::int64_t time_ms = head.TimeAt(record->time_delta);
    scan.newest_ms = std::max(scan.newest_ms, time_ms);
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
  scan.whole = records.whole() && seen == head.records;
  return scan;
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

BatchVerdict ValidateBatch(std::string& batch, const streams::Limits& limits, std::int64_t now_ms,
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
  if (traceparent != nullptr) *traceparent = FindTraceParent(head.compressed() ? inflated : batch);
  RecordScan scan = ScanRecords(head.compressed() ? inflated : batch, head, limits, now_ms);
  if (!scan.whole && !head.compressed()) return {};
  if (!scan.whole) {
    return unless_corrupt(
        {KafkaError::kInvalidRecord, "The compressed records do not match the batch's header."});
  }
  const bool recompresses = limits.codec && *limits.codec != head.codec();
  // Some clients, such as Sarama, leave the newest timestamp to the broker.
  const bool retimes = !head.stamped() && scan.newest_ms != head.newest_ms;
  if (scan.verdict.error == KafkaError::kNone && !recompresses && !retimes) return {};
  BatchVerdict verdict = unless_corrupt(std::move(scan.verdict));
  if (verdict.error != KafkaError::kNone) return verdict;
  if (recompresses) {
    if (head.compressed()) batch = std::move(inflated);
    batch = streams::CompressedBy(*limits.codec, limits.compression_level, std::move(batch));
  }
  if (retimes) streams::SetNewestTime(batch, scan.newest_ms);
  return verdict;
}

}  // namespace coterie::door::kafka

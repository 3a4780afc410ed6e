#include "model/streams/contents.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/coding.h"
#include "model/streams/batch.h"
#include "model/streams/in_order.h"
#include "model/streams/layout.h"
#include "model/streams/records.h"

namespace coterie::streams {

using layout::SlotKey;

namespace {

constexpr int kRowsAtOnce = 1000;
constexpr std::size_t kBytesAtOnce = 256u << 10;
constexpr std::size_t kSlotEnd = 9;  // of a key: its space and its slot
constexpr std::array kSpaces = {layout::kBatches, layout::kAborted, layout::kQueues,
                                layout::kGiven,   layout::kDead,    layout::kPostponed};

std::unexpected<Error> Corrupt(const char* what) { return Fail(ErrorCode::kCorruptState, what); }

/// Bytes behind a queue's name in the rest of a key.
std::optional<std::size_t> BehindQueue(std::string_view rest) {
  const auto name = GetLengthPrefixed(rest);
  if (!name || !rest.starts_with('\0')) return std::nullopt;
  return rest.size() - 1;
}

template <class Record>
bool Parses(std::string_view bytes) {
  return Record().ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

bool IsSound(const ContentRow& row) {
  switch (row.space) {
    case layout::kPartitions: {
      PartitionRecord extent;
      return row.rest.empty() &&
             extent.ParseFromArray(row.value.data(), static_cast<int>(row.value.size())) &&
             extent.first() >= 0 && extent.first() <= extent.start() &&
             extent.first() <= extent.end();
    }
    case layout::kBatches: {
      const auto head = ReadHead(row.value);
      return row.rest.size() == 8 && head && head->bytes == row.value.size() && head->base >= 0 &&
             head->last_delta >= 0 && HasRightSum(row.value);
    }
    case layout::kAborted:
      return row.rest.size() == 8 && Parses<Aborted>(row.value);
    case layout::kQueues:
      return BehindQueue(row.rest) == 0 && Parses<QueueRecord>(row.value);
    case layout::kGiven:
    case layout::kDead:
      return BehindQueue(row.rest) == 8 && Parses<DeliveryRecord>(row.value);
    case layout::kPostponed:
      return BehindQueue(row.rest) == 16 && Parses<DeliveryRecord>(row.value);
    default:
      return false;
  }
}

}  // namespace

void Append(const ContentRow& row, std::string& out) {
  out += row.space;
  PutLengthPrefixed(out, row.rest);
  PutLengthPrefixed(out, row.value);
}

std::optional<ContentRow> NextRow(std::string_view& rows) {
  if (rows.empty()) return std::nullopt;
  ContentRow row{.space = rows.front()};
  rows.remove_prefix(1);
  const auto rest = GetLengthPrefixed(rows);
  const auto value = rest ? GetLengthPrefixed(rows) : std::nullopt;
  if (!value) return std::nullopt;
  row.rest = *rest;
  row.value = *value;
  return IsSound(row) ? std::optional(row) : std::nullopt;
}

Result<bool> ContentsReader::ReadSome(const Visit& visit) {
  if (!partition_) {
    COT_ASSIGN(const auto bytes, engine_.Get(layout::Key(layout::kPartitions, name_), view_));
    if (!bytes) return false;  // nothing was ever written to it
    if (!partition_.emplace().ParseFromString(*bytes)) return Corrupt("streams: partition");
    for (const OpenTransaction& open : partition_->open())
      omitted_.try_emplace(open.producer(), open.first());
    next_ = SlotKey(kSpaces.front(), partition_->slot(), from_);
  }
  const std::uint64_t slot = partition_->slot();
  int rows = 0;
  std::size_t bytes = 0;
  const auto at = engine_.Iterate(next_, SlotKey(kSpaces[space_], slot + 1), view_);
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    if (++rows > kRowsAtOnce || bytes > kBytesAtOnce) {
      next_ = at->key();
      return true;
    }
    bytes += at->key().size() + at->value().size();
    COT_TRY(Give(at->key(), at->value(), visit));
  }
  COT_TRY(at->status());
  if (kSpaces[space_] == layout::kBatches) GiveExtent(partition_->end(), visit);
  if (++space_ == kSpaces.size()) return false;
  next_ = SlotKey(kSpaces[space_], slot, kSpaces[space_] == layout::kAborted ? from_ : 0);
  return true;
}

Status ContentsReader::Give(std::string_view key, std::string_view value, const Visit& visit) {
  if (key.front() == layout::kBatches) return GiveBatch(value, visit);
  const std::string_view rest = key.substr(kSlotEnd);
  if (key.front() != layout::kGiven) {
    visit({key.front(), rest, value});
    return Ok();
  }
  DeliveryRecord delivery;
  if (!delivery.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
    return Corrupt("streams: delivery");
  }
  // What a leader holds back counts as given, though nobody has had it.
  const bool held = delivery.until_ms() >= kHeldUntilMs && delivery.count() > 0;
  if (held) delivery.set_count(delivery.count() - 1);
  delivery.clear_receipt();
  delivery.clear_until_ms();
  visit({key.front(), rest, delivery.SerializeAsString()});
  return Ok();
}

Status ContentsReader::GiveBatch(std::string_view value, const Visit& visit) {
  const auto head = ReadHead(value);
  if (!head) return Corrupt("streams: batch");
  const auto from = omitted_.find(head->producer);
  const bool omitted = head->transactional() && !head->control() && from != omitted_.end() &&
                       from->second <= head->base;
  if (omitted && head->next() != partition_->end()) return Ok();
  // A consumer that reads up to the end waits for a batch that ends there. A marker is one that
  // every client skips.
  std::string batch = omitted
                          ? MakeMarker(head->producer, head->producer_epoch, true, head->newest_ms)
                          : std::string(value);
  const std::int64_t base = omitted ? head->next() - 1 : head->base;
  if (!first_) GiveExtent(first_.emplace(base), visit);
  PlaceBatch(batch, base, 0);  // the leader's epoch is this log's
  const std::string key = SlotKey(layout::kBatches, partition_->slot(), base);
  visit({layout::kBatches, std::string_view(key).substr(kSlotEnd), batch});
  return Ok();
}

void ContentsReader::GiveExtent(std::int64_t end, const Visit& visit) const {
  PartitionRecord extent;
  extent.set_start(partition_->start());
  extent.set_first(std::min(partition_->start(), first_.value_or(partition_->end())));
  extent.set_end(end);
  visit({layout::kPartitions, {}, extent.SerializeAsString()});
}

}  // namespace coterie::streams

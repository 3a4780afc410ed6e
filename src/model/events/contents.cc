#include "model/events/contents.h"

#include <fmt/format.h>

#include <optional>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "model/events/layout.h"
#include "model/events/runs.h"
#include "model/streams/layout.h"

namespace coterie::events {

namespace {

constexpr std::size_t kRowsAtOnce = 1000;
constexpr std::size_t kBytesAtOnce = 256u << 10;
constexpr std::size_t kStreamsMax = 10'000;  // that are remembered

template <class Record>
Result<Record> Parse(std::string_view bytes) {
  Record record;
  if (record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return record;
  return Fail(ErrorCode::kCorruptState, "events: record");
}

/// Without what is only so in this log.
Result<std::string> ValueOf(std::string_view key, std::string_view value) {
  if (key.front() == layout::kMeta) {
    COT_ASSIGN(auto shard, Parse<ShardRecord>(value));
    shard.clear_index();
    shard.clear_term();
    return shard.SerializeAsString();
  }
  if (key.front() == streams::layout::kGiven) {
    COT_ASSIGN(auto delivery, Parse<streams::DeliveryRecord>(value));
    delivery.clear_receipt();
    delivery.clear_until_ms();
    return delivery.SerializeAsString();
  }
  return std::string(value);
}

}  // namespace

Result<bool> ContentsReader::Stays(const Event& event) {
  auto found = streams_.find(event.stream());
  if (found == streams_.end()) {
    if (streams_.size() == kStreamsMax) streams_.clear();
    const std::string key = layout::NameKey(layout::kStreams, event.stream());
    COT_ASSIGN(const auto bytes, engine_.Get(key, view_));
    COT_ASSIGN(StreamRecord stream, Parse<StreamRecord>(bytes.value_or("")));
    found = streams_.emplace(event.stream(), std::move(stream)).first;
  }
  const StreamRecord& stream = found->second;
  return stream.limits().max_age_ms() == 0 && event.revision() >= stream.first();
}

std::string ContentsReader::KeyAfterSkipped(std::string_view key) const {
  if (!skipped_) return "";
  const char space = key.front();
  if (space == layout::kIds || space == layout::kPlaces) return {static_cast<char>(space + 1)};
  if (space != layout::kEvents || layout::NumberIn(key) > *skipped_) return "";
  return layout::EventKey(*skipped_) + '\0';
}

Status ContentsReader::VisitRow(std::string_view key, std::string_view stored, const Visit& visit) {
  std::string row, name;
  PutLengthPrefixed(row, key);
  COT_ASSIGN(const std::string value, ValueOf(key, stored));
  PutLengthPrefixed(row, value);
  // Of the others some go with events that are let go.
  bool stays = key.front() == layout::kMeta;
  if (key.front() == layout::kEvents) {
    name = fmt::format("event {}", layout::NumberIn(key));
    COT_ASSIGN(const auto record, Parse<EventRecord>(value));
    COT_ASSIGN(const auto event, Parse<Event>(record.event()));
    COT_ASSIGN(stays, record.event().empty() ? Result<bool>(true) : Stays(event));
  }
  visit(name, {.kind = storage::BackupKind::kEventRow, .passing = !stays, .bytes = row});
  return Ok();
}

Result<std::size_t> ContentsReader::VisitRecord(std::string_view key, std::string_view value,
                                                const Visit& visit) {
  if (key.front() == layout::kEvents) {
    std::vector<std::string_view> records;
    COT_TRY(DecodePack(layout::NumberIn(key), value, records));
    std::uint64_t position = layout::NumberIn(key) - records.size();
    for (const std::string_view record : records) {
      if (++position > skipped_.value_or(0))
        COT_TRY(VisitRow(layout::EventKey(position), record, visit));
    }
    return records.size();
  }
  if (key.front() == layout::kPlaces) {
    std::vector<Place> places;
    COT_TRY(DecodePlaces(layout::NumberIn(key), value, places));
    std::uint64_t number = layout::NumberIn(key) + 1 - places.size();
    const std::string prefix(key.substr(0, key.size() - sizeof number));
    for (const Place& place : places) {
      const std::string own_key = prefix + layout::Number(number++);
      COT_TRY(VisitRow(own_key, layout::Number(place.position), visit));
    }
    return places.size();
  }
  COT_TRY(VisitRow(key, value, visit));
  return std::size_t{1};
}

Result<bool> ContentsReader::ReadSome(const Visit& visit) {
  const auto at = engine_.Iterate(next_, {}, view_);
  std::size_t bytes = 0;
  std::size_t rows = 0;
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    if (rows >= kRowsAtOnce || bytes > kBytesAtOnce) {
      next_ = at->key();
      return true;
    }
    if (std::string after = KeyAfterSkipped(at->key()); !after.empty()) {
      next_ = std::move(after);
      return true;
    }
    if (at->key().front() == layout::kImports) continue;
    if (at->key().front() == layout::kMeta) {
      COT_ASSIGN(const auto shard, Parse<ShardRecord>(at->value()));
      if (shard.slots() == 0) continue;  // nothing ever happened
    }
    COT_ASSIGN(const std::size_t count, VisitRecord(at->key(), at->value(), visit));
    rows += count;
    bytes += at->key().size() + at->value().size();
  }
  COT_TRY(at->status());
  return false;
}

}  // namespace coterie::events

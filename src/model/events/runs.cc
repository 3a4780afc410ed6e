#include "model/events/runs.h"

#include <utility>

#include "base/coding.h"
#include "base/varint_reader.h"
#include "model/events/layout.h"

namespace coterie::events {

namespace {
constexpr char kPackMark = 0;  // no protobuf message begins with it
}

void PackBuilder::Add(const EventRecord& record) {
  if (count_ == 1) {
    std::string head(1, kPackMark);
    PutVarint(head, value_.size());
    value_.insert(0, head);
  }
  const std::size_t size = record.ByteSizeLong();
  if (++count_ > 1) PutVarint(value_, size);
  const std::size_t at = value_.size();
  value_.resize(at + size);
  record.SerializeWithCachedSizesToArray(reinterpret_cast<std::uint8_t*>(value_.data() + at));
}

std::string PackBuilder::Take() {
  count_ = 0;
  return std::exchange(value_, {});
}

Status DecodePack(std::uint64_t last, std::string_view value,
                  std::vector<std::string_view>& records) {
  records.clear();
  if (!value.starts_with(kPackMark)) {
    records.push_back(value);
    return Ok();
  }
  records.reserve(kRunMax);
  VarintReader in(value.substr(1));
  do {
    records.push_back(in.View());
  } while (!in.rest().empty() && records.size() < kRunMax);
  if (in.Finished() && records.size() <= last) return Ok();
  records.clear();
  return Fail(ErrorCode::kCorruptState, "events: packed events");
}

// The first position, then two varints for each place: the distance from the previous position,
// and the distance to its pack. A single place for which both are zero omits them.
std::string EncodePlaces(std::span<const Place> places) {
  std::uint64_t previous = places.front().position;
  std::string value = layout::Number(previous);
  if (places.size() == 1 && places.front().pack == previous) return value;
  for (const Place& place : places) {
    PutVarint(value, place.position - previous);
    PutVarint(value, place.pack - place.position);
    previous = place.position;
  }
  return value;
}

Status DecodePlaces(std::uint64_t last, std::string_view value, std::vector<Place>& places) {
  places.clear();
  const auto first = GetBigEndian64(value);
  if (!first) return Fail(ErrorCode::kCorruptState, "events: places");
  std::uint64_t position = *first;
  if (value.empty()) {
    places.push_back({position, position});
    return Ok();
  }
  places.reserve(kRunMax);
  VarintReader in(value);
  while (!in.rest().empty() && places.size() < kRunMax) {
    position += in.Varint();
    places.push_back({position, position + in.Varint()});
  }
  if (in.Finished() && places.size() - 1 <= last) return Ok();
  places.clear();
  return Fail(ErrorCode::kCorruptState, "events: places");
}

}  // namespace coterie::events

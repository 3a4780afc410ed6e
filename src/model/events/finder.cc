#include "model/events/finder.h"

#include <utility>

#include "model/events/layout.h"

namespace coterie::events {

namespace {
std::unexpected<Error> DamagedEvent() { return Fail(ErrorCode::kCorruptState, "events: event"); }
}  // namespace

Result<std::span<const Place>> Finder::PlacesFrom(std::uint64_t slot, std::uint64_t number) {
  if (slot != slot_ || number < searched_from_ || number >= places_end_) {
    COT_TRY(LoadPlaces(slot, number));
  }
  const std::uint64_t count = places_end_ - number;
  return std::span<const Place>(places_).last(count <= places_.size() ? count : 0);
}

// A point read comes first: it finds what was appended alone, and costs much less than a seek.
Status Finder::LoadPlaces(std::uint64_t slot, std::uint64_t number) {
  places_.clear();
  places_end_ = 0;
  std::string key = layout::PlaceKey(slot, number);
  COT_ASSIGN(const auto value, engine_.Get(key));
  std::uint64_t last = number;
  if (value) {
    COT_TRY(DecodePlaces(last, *value, places_));
  } else {
    // The bound limits the deleted records that the seek passes. Without a record before it, only
    // the first half of the range is known to be empty.
    const std::uint64_t bound = number + kRunMax + kRunMax;
    const auto at = engine_.Iterate(std::move(key), layout::PlaceKey(slot, bound));
    at->SeekToFirst();
    COT_TRY(at->status());
    last = at->Valid() ? layout::NumberIn(at->key()) : number + kRunMax;
    if (at->Valid()) COT_TRY(DecodePlaces(last, at->value(), places_));
  }
  slot_ = slot;
  searched_from_ = number;
  places_end_ = last + 1;
  return Ok();
}

Status Finder::LoadPack(Place place) {
  const bool among_packs = records_.size() > 1;
  records_.clear();
  if (place.pack != 0 || !among_packs) {
    pack_ = place.pack != 0 ? place.pack : place.position;
    COT_ASSIGN(auto value, engine_.Get(layout::EventKey(pack_)));
    if (value) {
      value_ = std::move(*value);
      return DecodePack(pack_, value_, records_);
    }
    if (place.pack != 0) return DamagedEvent();
  }
  if (!packs_) packs_ = engine_.Iterate(layout::EventKey(0), std::string(1, layout::kEvents + 1));
  packs_->Seek(layout::EventKey(place.position));
  COT_TRY(packs_->status());
  if (!packs_->Valid()) return DamagedEvent();
  pack_ = layout::NumberIn(packs_->key());
  return DecodePack(pack_, packs_->value(), records_);
}

Result<const EventRecord*> Finder::RecordAt(Place place) {
  const auto is_loaded = [&] {
    return place.position <= pack_ && pack_ - place.position < records_.size();
  };
  if (!is_loaded()) COT_TRY(LoadPack(place));
  if (!is_loaded()) return DamagedEvent();
  const std::string_view bytes = records_[records_.size() - 1 - (pack_ - place.position)];
  if (!record_.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return DamagedEvent();
  return &record_;
}

Result<std::optional<Event>> Finder::EventAt(Place place) {
  COT_ASSIGN(const EventRecord* const record, RecordAt(place));
  std::optional<Event> event;
  if (record->event().empty()) return event;
  if (!event.emplace().ParseFromString(record->event())) return DamagedEvent();
  return event;
}

}  // namespace coterie::events

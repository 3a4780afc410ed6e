#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "coterie/events.pb.h"
#include "model/events/runs.h"
#include "storage/engine.h"

namespace coterie::events {

/// Looks up single events and places. It keeps the last record of each sort, so that neighbors cost
/// no engine read. The engine must not change while it exists. Errors: kCorruptState, kIo.
class Finder {
 public:
  explicit Finder(const storage::Engine& engine) : engine_(engine) {}
  Finder(const Finder&) = delete;
  Finder& operator=(const Finder&) = delete;

  /// The place at `number` and the later ones of its record; empty if there is none at `number`.
  /// Valid until the next call of this function.
  Result<std::span<const Place>> PlacesFrom(std::uint64_t slot, std::uint64_t number);
  /// `place.pack` is 0 if the caller does not know it. Valid until the next event is looked up.
  Result<const EventRecord*> RecordAt(Place place);
  /// nullopt: the event was removed.
  Result<std::optional<Event>> EventAt(Place place);

 private:
  Status LoadPlaces(std::uint64_t slot, std::uint64_t number);
  Status LoadPack(Place place);

  const storage::Engine& engine_;

  // The slot has no places in [searched_from_, places_end_) but `places_`, which end that range.
  std::uint64_t slot_ = 0;
  std::uint64_t searched_from_ = 0;
  std::uint64_t places_end_ = 0;
  std::vector<Place> places_;

  std::uint64_t pack_ = 0;
  std::string value_;
  std::unique_ptr<storage::Iterator> packs_;
  std::vector<std::string_view> records_;  // into `value_` or `packs_`
  EventRecord record_;
};

}  // namespace coterie::events

#pragma once

#include <cstdint>
#include <string>
#include <string_view>

// The records of a keyspace of events in its Engine; README.md lists them. Deliveries are those of
// model/streams, whose spaces are d, p, q and x.
namespace coterie::events::layout {

/// Told apart by a record's first byte.
inline constexpr char kEvents = 'e';
inline constexpr char kIds = 'i';
inline constexpr char kImports = 'b';
inline constexpr char kAging = 'l';
inline constexpr char kMeta = 'm';
inline constexpr char kSnapshots = 'n';
inline constexpr char kPlaces = 'r';
inline constexpr char kStreams = 's';
inline constexpr char kTrimmed = 'v';
inline constexpr char kSubscriptions = 'u';
inline constexpr char kProducers = 'w';

/// The record that ends with this position, or with this number of a stream (runs.h).
std::string EventKey(std::uint64_t position);
std::string PlaceKey(std::uint64_t slot, std::uint64_t number);
std::string IdKey(std::uint64_t slot, std::string_view id);
/// The number at the end of an EventKey or a PlaceKey, or all of a value that is one.
std::uint64_t NumberIn(std::string_view key);
std::string Number(std::uint64_t number);

inline std::string NameKey(char space, std::string_view name) {
  return std::string(1, space).append(name);
}
/// Those of one stream lie one after the other, behind GroupKey(stream, "").
std::string GroupKey(std::string_view stream, std::string_view group);

}  // namespace coterie::events::layout

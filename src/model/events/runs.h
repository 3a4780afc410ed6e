#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "coterie/events.pb.h"

// The values of `e` and `r` records. Each holds entries with consecutive numbers, and its key has
// the number of the last one. So a forward seek finds any entry, and the key stays when the first
// entries are removed. The records of format version 11 are those with one entry.
namespace coterie::events {

/// No record has more entries. This is part of the format: readers search no further.
inline constexpr std::uint32_t kRunMax = 128;

/// Builds the value of an `e` record: one EventRecord, or a zero byte and several with their
/// lengths.
class PackBuilder {
 public:
  void Reserve(std::size_t bytes) { value_.reserve(bytes); }
  void Add(const EventRecord& record);
  bool empty() const { return count_ == 0; }
  std::size_t bytes() const { return value_.size(); }
  /// Leaves the builder empty.
  std::string Take();

 private:
  std::string value_;
  std::size_t count_ = 0;
};

/// Replaces `records` with views of the EventRecords in `value`, at least one. `last` is the
/// position in the key. Errors: kCorruptState.
Status DecodePack(std::uint64_t last, std::string_view value,
                  std::vector<std::string_view>& records);

/// An entry of a stream or an index.
struct Place {
  std::uint64_t position = 0;
  std::uint64_t pack = 0;  ///< the position in the key of the `e` record that has the event
};

/// The value of an `r` record. Requires: at least one place, and ascending positions.
std::string EncodePlaces(std::span<const Place> places);
/// Replaces `places` with at least one. `last` is the number in the key. Errors: kCorruptState.
Status DecodePlaces(std::uint64_t last, std::string_view value, std::vector<Place>& places);

}  // namespace coterie::events

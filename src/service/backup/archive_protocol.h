#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "base/varint_reader.h"

// What an archiver and the nodes exchange about streams, events and tables, which have no common
// order of writes. Pure. A request carries a cursor, and the cut has these records:
//
//   streams  Those of a backup, without the batches before each partition's cursor. The archiver
//            derives the next cursor from the partitions' extents.
//   events   The new events, and all rows that cannot be derived from events; none if the log has
//            not moved. Then a kMoment with the next cursor.
//   tables   A kLogRow for each written record: its time in milliseconds (fixed 64), and a
//            kTableRow. Then the schema, and a kMoment with the next cursor.
namespace coterie::node::backup {

/// As the cursor of tables: begin with the writes that a replica has not applied yet. An empty
/// cursor begins with those that some replica lacked at the request's time.
inline constexpr std::string_view kCursorNow = "now";
/// As the cursor of a range keyspace: also the writes to the cluster's own records.
inline constexpr std::string_view kCursorWithInternal = "internal";

struct PartitionCursor {
  std::uint64_t incarnation = 0;  ///< differs for a stream that is created again
  std::int64_t offset = 0;        ///< all earlier batches are archived
};
/// By the partition as the records of a backup name it.
using StreamCursor = std::map<std::string, PartitionCursor, std::less<>>;

inline std::string EncodeStreamCursor(const StreamCursor& cursor) {
  std::string bytes;
  for (const auto& [partition, at] : cursor) {
    PutLengthPrefixed(bytes, partition);
    PutVarint(bytes, at.incarnation);
    PutVarint(bytes, static_cast<std::uint64_t>(at.offset));
  }
  return bytes;
}

inline std::optional<StreamCursor> DecodeStreamCursor(std::string_view bytes) {
  StreamCursor cursor;
  VarintReader in(bytes);
  while (!in.rest().empty()) {
    PartitionCursor& at = cursor[in.Bytes()];
    at = {.incarnation = in.Varint(), .offset = in.Signed()};
    if (at.offset < 0) return std::nullopt;
  }
  if (!in.Finished()) return std::nullopt;
  return cursor;
}

}  // namespace coterie::node::backup

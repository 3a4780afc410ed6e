#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "model/tables/keys.h"

// The value of one field of a record. Its bytes sort as Cassandra resolves conflicts: by timestamp,
// then a deletion over a value with a TTL over one without, then by expiry, then by the value.
namespace coterie::tables {

/// Microseconds, chosen by the client.
using Timestamp = std::int64_t;
/// Below every timestamp that a write may have.
inline constexpr Timestamp kNoTimestamp = std::numeric_limits<Timestamp>::min();

// The fields of a record.
inline constexpr std::uint32_t kDeletionField = 0;  ///< of the row, range or partition
inline constexpr std::uint32_t kLiveField = 1;      ///< a row's marker, or an element's value
/// A column's value; of a collection, the deletion of all its elements.
constexpr std::uint32_t FieldOf(ColumnId column) { return column + 2; }
constexpr ColumnId ColumnOf(std::uint32_t field) { return field - 2; }

/// Columns from this ID on annotate a row. They are read with it, but do not keep it alive.
inline constexpr ColumnId kFirstAnnotation = 1U << 27;

struct CellView {
  enum class State : std::uint8_t { kLive = 0, kExpiring = 1, kDeleted = 2 };
  Timestamp timestamp = 0;
  State state = State::kLive;
  std::uint64_t ends_s = 0;  ///< when it expires or was deleted, in seconds since the epoch
  std::string_view value;

  bool IsLive(std::uint64_t now_s) const {
    return state == State::kLive || (state == State::kExpiring && now_s < ends_s);
  }
};

/// An expired cell without its value. It has the expiry 0, so it loses only to cells that beat the
/// original or have expired before it.
std::string EncodeEmptied(const CellView& expired);
/// When a cell that is not live expired or was deleted, also if it has been emptied.
std::uint64_t EndOf(const CellView& cell);

std::string EncodeCell(const CellView& cell);
/// nullopt: it is malformed.
std::optional<CellView> DecodeCell(std::string_view bytes);

}  // namespace coterie::tables

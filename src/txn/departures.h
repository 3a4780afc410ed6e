#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "coterie/txn.pb.h"

/// A write, its intent and its version list the rows that the transaction has taken from the key,
/// in the order of their write numbers (README.md, "Moved rows").
namespace coterie::txn {

/// A longer list keeps its first and its latest entries, with an UNKNOWN one between them.
inline constexpr std::size_t kDeparturesMax = 64;
inline constexpr std::size_t kDeparturesBytesMax = 16U << 10;
/// A move to a longer key is listed as UNKNOWN.
inline constexpr std::size_t kDestinationBytesMax = 6U << 10;

/// A list of one entry.
std::string EncodeDeparture(Departure::Kind kind, std::uint64_t number,
                            std::string_view destination);
/// Appends the entries of `more` that are later than all of `list`, so it may be repeated.
void AppendDepartures(std::string_view more, std::string& list);
/// Removes the entries with the number `from` or a higher one.
void UndoDepartures(std::uint64_t from, std::string& list);
/// The first entry with a number above `after`.
std::optional<Departure> FirstDeparture(std::string_view list, std::uint64_t after);

/// The rows that a lock is meant for, by key. Taking the lock fills in their departures.
struct TrackedRows {
  struct Row {
    RowOrigin origin;
    std::optional<Departure> departure{};
  };
  std::map<std::string, Row> rows;
};

/// Prepares a blocked Lock for its next try. `is_confirmed`: a quorum has confirmed the leader that
/// has replied, or will confirm it before a departure is reported.
void AdvanceOrigin(const Reply& blocked, bool is_confirmed, Request& request);
/// Tells the next try of a Lock that its blocker had not committed when the lock was first wanted.
void NoteUncommitted(const Id& blocker, Request& request);

}  // namespace coterie::txn

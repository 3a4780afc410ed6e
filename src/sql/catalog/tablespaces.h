#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "coterie/sql.pb.h"
#include "coterie/txn.pb.h"
#include "keyspace/placement.h"
#include "sql/error.h"

// A tablespace is a block of storage numbers whose keys are in shards with one placement. All
// tables with that placement share it, so only the first one waits for shards to split and move.
namespace coterie::sql {

inline constexpr std::uint32_t kFirstTablespaceStorage = 1U << 30;
inline constexpr std::uint32_t kTablespaceStorages = 1U << 22;
/// Storage numbers stay below 2^31, because relfilenode uses that bit for indexes.
inline constexpr std::uint32_t kTablespacesMax = 256;

/// The storage parameters of a table that make up its placement.
inline constexpr std::string_view kConfineToOption = "confine_to";
inline constexpr std::string_view kLeadersInOption = "leaders_in";
inline constexpr std::string_view kNonVotersOption = "non_voters";
bool IsPlacementOption(std::string_view name);

/// What a relation's options say; the default if it has none. Error: 22023.
SqlResult<keyspace::Placement> PlacementOfOptions(const catalog::Relation& relation);

/// The keys of the rows, index entries, large rows and statistics of the tablespace that has
/// `storage`. Requires: it is in one.
std::vector<txn::Span> SpansOfTablespace(std::uint32_t storage);

/// Takes `count` consecutive storage numbers for a placement, and returns the first. nullopt: none
/// of its tablespaces has that many left, or for the default placement, the database has not.
std::optional<std::uint32_t> TakeStorages(catalog::Storages& storages,
                                          const keyspace::Placement& placement,
                                          std::uint32_t count);
/// False: the database can have no more.
bool AddTablespace(catalog::Storages& storages, const keyspace::Placement& placement);

}  // namespace coterie::sql

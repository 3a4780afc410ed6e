#pragma once

/// What the planner takes work to cost. The unit is one row of a sequential scan, read and tested
/// at its shard.
namespace coterie::sql::cost {

inline constexpr double kRequest = 40;    ///< one round trip to a shard
inline constexpr double kFetchedRow = 1;  ///< that a scan sends, beside reading it
inline constexpr double kLookup = 5;      ///< a row that is asked for by its key, among others
inline constexpr double kSeek = 12;       ///< a span of an index that is asked for among others
/// The keys of a join lie far apart, so they share few blocks and few marks of what was read.
inline constexpr double kJoinLookupFactor = 2.5;
inline constexpr double kRow = 0.3;        ///< a row that a step passes on
inline constexpr double kCondition = 0.1;  ///< one test of one row
inline constexpr double kHashBuild = 1.2;
inline constexpr double kHashProbe = 0.4;
inline constexpr double kComparison = 0.1;  ///< of two rows that are sorted
inline constexpr double kSubquery = 100;    ///< one run of a correlated subquery
/// Of a method that a setting such as enable_seqscan turns off. It is still used if there is no
/// other.
inline constexpr double kDisabled = 1e10;

}  // namespace coterie::sql::cost

#pragma once

#include "sql/types/function.h"

// Ordered-set and hypothetical-set aggregates [PG15 §9.21], in two parts: an aggregate packs the
// group's values into a bytea, and a function computes the result from that and from the direct
// arguments. So several percentiles share one sort, and the direct arguments are ordinary
// expressions over the group.

namespace coterie::sql {

/// (value): the values that are not NULL, in the order in which they come.
extern const Aggregate kPackedValues;
/// (value), or (value, what it is compared by), in sorted order: the first of the most frequent.
extern const Aggregate kMode;

/// (a fraction or an array of them, sorted packed values). A third type is that of the values.
/// Error: 22003.
extern const Function kPercentileDisc, kPercentileCont;

/// The bits of a character of kOrderingKey's first argument.
inline constexpr char kOrderingBase = '0', kOrderingDescends = 1, kOrderingNullsFirst = 2;
/// (a character for each value, value, ...): a bytea that sorts as ORDER BY sorts the values.
extern const Function kOrderingKey;
/// (the ordering key of a hypothetical row, the packed ordering keys of the group)
extern const Function kHypotheticalRank, kHypotheticalPercentRank, kHypotheticalCumeDist;

}  // namespace coterie::sql

#pragma once

#include <optional>

#include "coterie/feed.pb.h"
#include "replication/leaderless/changes.h"

namespace coterie::node {

/// A changed cell as people read it: a row of the "table" that is its object's type, as rows of
/// databases are told. `before` is the row's key alone, for each replica has passed through values
/// of its own; absent if it was `scanned`. `after` has besides:
///   string       {"key":K}              "value":TEXT
///   hash         {"key":K,"field":F}    "value":TEXT
///   set          {"key":K,"member":M}
///   zset         {"key":K,"member":M}   "score":NUMBER, or "inf", "-inf"
///   stream       {"key":K,"id":"MS-N"}  "fields":[NAME,VALUE,..]
///   hyperloglog  {"key":K}
/// nullopt: it is no cell.
std::optional<feed::Change> RowOfCell(const leaderless::ChangesReply::Change& cell, bool scanned);

}  // namespace coterie::node

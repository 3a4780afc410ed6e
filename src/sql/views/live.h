#pragma once

#include <optional>
#include <string>

#include "node/views/views.h"

namespace coterie::sql {

/// A view's row, as JSON, computed from what it is made from: with all that was acknowledged
/// before, and of each keyspace whole transactions. nullopt: there is none with that key. It reads
/// all of them, but for events that are grouped by their stream alone: then only that one.
/// Errors: kUnimplemented (a join), kTooLarge (some 100,000 groups or values to choose from),
/// kTimedOut, and those of a RowSource.
runtime::Task<Result<std::optional<std::string>>> ComputeRow(node::ViewHost host,
                                                             view::Definition definition,
                                                             std::string key, Instant deadline);

}  // namespace coterie::sql

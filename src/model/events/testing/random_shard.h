#pragma once

#include <cstdint>
#include <string>

namespace coterie::events::testing {

/// Gives a store and the plainest thing that can be right the same random commands, in random
/// groups, with reloads in between, and compares what both answer and what can be read then.
/// Appends have random layouts, and a second store, without runs, must give the same replies and
/// backups. Answers the first difference; "": there was none.
std::string RunRandomShard(std::uint64_t seed, int steps);

}  // namespace coterie::events::testing

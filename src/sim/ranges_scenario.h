#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"

namespace coterie::sim {

/// What a run covered, to prove that it is not idle.
struct RangesCoverage {
  std::uint64_t committed = 0, refused = 0, splits = 0, merges = 0;
  std::uint64_t scans = 0, mgets = 0, watched_transfers = 0, compared_scans = 0;
  Duration simulated{};
};

/// Three or four whole processes and a keyspace of 20 range shards. Clients of all nodes append to
/// lists, read them and transfer money, each time in one transaction over several shards, while
/// shards split, merge and change hands, and nodes die, freeze, are cut off and have their clocks
/// set. Tells what must not be: a history that no order explains; money made or lost; a client that
/// is not answered though nobody is at fault. Every fifth seed starts with three shards, and splits
/// and merges one of them at one key; its replicas must then agree on a historical scan.
std::vector<std::string> RunRanges(std::uint64_t seed, RangesCoverage* coverage = nullptr,
                                   std::function<void(std::string_view line)> log = {});

}  // namespace coterie::sim

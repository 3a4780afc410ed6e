#pragma once

// A store is an engine or a log. It is named by its directory, relative to the data directory:
// "groups", "lanes/2/wal". A rebuild replaces whole stores while the node restarts.

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::node {

using Stores = std::set<std::string>;

// In the data directory.
inline constexpr char kRebuildPlanFile[] = "rebuild-plan";
inline constexpr char kDamagedDir[] = "damaged";  ///< exists until the rebuild is complete

/// A disk that needs more within a day is failing, and each rebuild reduces redundancy.
inline constexpr std::size_t kRebuildsInADayMax = 20;

/// The stores whose paths occur in the text of an error. An error without a path, such as a
/// malformed command, would recur in a new copy.
Stores StoresNamedIn(std::string_view text, const std::string& data_dir);

/// The times of the rebuilds of the last day, in milliseconds since 1970.
runtime::Task<std::vector<std::uint64_t>> ReadRebuildTimes(runtime::World* world,
                                                           std::string data_dir);
bool IsWithinADay(runtime::World& world, std::uint64_t time_ms);

/// Whether this node's disk allows a plan. Errors: kOverloaded (kRebuildsInADayMax), kIo,
/// kDiskFull.
runtime::Task<Status> CheckRebuildPlan(runtime::World* world, std::string data_dir, Stores stores);
/// Has the next start replace `stores`. Requires: CheckRebuildPlan. Errors: kIo, kDiskFull.
/// `loss` tells the operator which writes may be lost; "": none.
runtime::Task<Status> WriteRebuildPlan(runtime::World* world, std::string data_dir, Stores stores,
                                       std::string loss);
/// The `loss` of the last plan.
runtime::Task<std::string> ReadRebuildLoss(runtime::World* world, std::string data_dir);
/// Marks every log as cut, so that all replicas catch up before they vote or serve, and then moves
/// the plan's stores into kDamagedDir. It is repeated after a crash. Requires: no store is open.
runtime::Task<Status> ExecuteRebuildPlan(runtime::World* world, std::string data_dir);
/// The directories into which unfinished rebuilds have moved `store`.
runtime::Task<Result<std::vector<std::string>>> DamagedCopiesOf(runtime::Disk* disk,
                                                                std::string data_dir,
                                                                std::string store);

}  // namespace coterie::node

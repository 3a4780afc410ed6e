#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>
#include "cli/verify/nemesis.h"
#include "cli/verify/scratch_keyspace.h"
#include "cli/verify/verify_options.h"
#include "client/admin_session.h"
#include "verify/guarantees/availability.h"
#include "verify/run/target.h"

namespace coterie::cli {

struct PlannedWorkload {
  const verify::WorkloadType* type = nullptr;
  std::string name{};
  std::optional<std::size_t> subject{};  ///< in RunPlan::subjects; nullopt for another server
  const ScratchKeyspace* scratch = nullptr;
  verify::Target target{};
  verify::Workload workload{};
  verify::ServiceClaim claim{};
  /// The read level of its keyspace. nullopt: --level has changed what it is checked against.
  std::optional<keyspace::ReadLevel> level{};
};

/// Everything that a run needs. Destroying it drops the scratch keyspaces.
struct RunPlan {
  std::string subject{};
  std::string declared{};
  std::vector<verify::Subject> subjects{};
  std::deque<ScratchKeyspace> scratch{};
  std::unique_ptr<AdminSession> session{};
  std::deque<PlannedWorkload> workloads{};  ///< their drivers refer to their targets
  std::uint32_t rate = 0;                   ///< of each workload
  std::optional<Nemesis> nemesis{};
};

/// Chooses the workloads and creates their scratch keyspaces. Blocks.
Status PlanRun(const VerifyOptions& options, SignalWatch& signals, RunPlan& plan);

}  // namespace coterie::cli

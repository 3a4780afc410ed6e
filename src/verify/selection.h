#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "verify/run/target.h"

// Which workloads run on which keyspaces. Pure.
namespace coterie::verify {

using WorkloadTypes = std::vector<const WorkloadType*>;

/// The rest of a scratch keyspace's name is random. CQL cannot spell a digit after the hyphen.
inline constexpr std::string_view kScratchKeyspacePrefix = "verify-k";

/// The workloads to run with one keyspace's settings.
struct Selection {
  Subject subject{};
  WorkloadTypes workloads{};
};

/// The consistency of the keyspace's reads, unless a client asks for another.
keyspace::ReadConsistency DeclaredLevel(const Subject& subject);

/// The types with these names; "sql" stands for all that start with "sql-". Without names, all
/// types. Error kInvalidArgument: a name is unknown.
Result<WorkloadTypes> FindWorkloads(const std::vector<std::string>& names);

/// The keyspace of that name that a cluster of `nodes` nodes creates on first use, if there is one.
std::optional<Subject> SubjectOnFirstUse(std::string_view name, std::uint32_t nodes);

/// Those of `types` that suit the keyspace.
Selection SelectFor(Subject subject, const WorkloadTypes& types);

/// Those of `types` that suit any of the keyspaces. A workload that runs in a scratch keyspace runs
/// once for all keyspaces with the same settings.
std::vector<Selection> SelectForAll(std::vector<Subject> existing, const WorkloadTypes& types);

/// Each of `types` with the keyspace that its protocol's clients use by default, or else with the
/// first that it suits. That keyspace may not exist yet; then it has no description.
std::vector<Selection> SelectDefaultKeyspaces(const std::vector<Subject>& existing,
                                              const WorkloadTypes& types, std::uint32_t nodes);

}  // namespace coterie::verify

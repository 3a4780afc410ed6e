#include "verify/selection.h"

#include <fmt/format.h>
#include <algorithm>
#include <array>
#include <utility>
#include "keyspace/events.h"
#include "keyspace/files.h"
#include "keyspace/leaderless.h"
#include "keyspace/redis_database.h"
#include "keyspace/sites.h"
#include "keyspace/streams.h"
#include "keyspace/tables.h"
#include "mesh/keys.h"
#include "verify/catalog.h"

namespace coterie::verify {
namespace {

using FirstUse = std::pair<std::string_view, keyspace::Partition>;
constexpr std::array kCreatedOnFirstUse = {
    FirstUse{"postgres", keyspace::Partition::kRange},
    FirstUse{keyspace::kStreamKeyspace, keyspace::Partition::kByStream},
    FirstUse{keyspace::kEventKeyspace, keyspace::Partition::kByAggregate},
    FirstUse{keyspace::kFilesKeyspace, keyspace::Partition::kRange},
    FirstUse{mesh::kMeshKeyspace, keyspace::Partition::kUsual},
    FirstUse{keyspace::kRedisKeyspace, keyspace::Partition::kBySlot}};

std::uint32_t DefaultReplicaCount(std::uint32_t nodes) { return std::clamp(nodes, 1u, 3u); }

bool HaveSameSettings(const Subject& first, const Subject& second) {
  const auto settings = [](keyspace::Promise promise) {
    promise.name.clear();
    promise.redis_database = 0;
    promise.split_at.clear();
    if (promise.partition == keyspace::Partition::kRange) promise.shards = 0;
    return promise;
  };
  return settings(first.promise) == settings(second.promise) &&
         DeclaredLevel(first) == DeclaredLevel(second) && first.strict == second.strict;
}

/// `main` comes first, then the other keyspaces that clients use by default.
void SortDefaultsFirst(std::vector<Subject>& subjects) {
  std::ranges::sort(subjects, {}, [](const Subject& subject) {
    const auto* const found =
        std::ranges::find(kCreatedOnFirstUse, subject.promise.name, &FirstUse::first);
    const std::string& name = subject.promise.name;
    return std::pair(name == "main" ? -1 : found - kCreatedOnFirstUse.begin(), name);
  });
}

bool LacksWorkloads(const Selection& selection) { return selection.workloads.empty(); }

}  // namespace

keyspace::ReadConsistency DeclaredLevel(const Subject& subject) {
  if (const auto chosen = keyspace::ParseReadConsistency(subject.described["read_level"].Text()))
    return *chosen;
  if (keyspace::IsLeaderless(subject.promise)) return {keyspace::ReadLevel::kEventual};
  if (keyspace::HasSites(subject.promise)) return {keyspace::ReadLevel::kCausal};
  return {};
}

Result<WorkloadTypes> FindWorkloads(const std::vector<std::string>& names) {
  const auto matches = [](const WorkloadType& type, const std::string& name) {
    // The name of a workload stands for that one alone, also if it is the start of another's.
    if (std::ranges::count(Catalog(), name, &WorkloadType::name) > 0) return type.name == name;
    return type.name.starts_with(name + '-');
  };
  WorkloadTypes types;
  if (names.empty()) {
    for (const WorkloadType& type : Catalog()) types.push_back(&type);
  }
  for (const std::string& name : names) {
    bool known = false;
    for (const WorkloadType& type : Catalog()) {
      if (!matches(type, name)) continue;
      known = true;
      if (std::ranges::count(types, &type) == 0) types.push_back(&type);
    }
    if (!known)
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("There is no workload '{}'; `coterie verify --list` shows them.",
                              cli::Printable(name)));
  }
  return types;
}

std::optional<Subject> SubjectOnFirstUse(std::string_view name, std::uint32_t nodes) {
  const auto* const found = std::ranges::find(kCreatedOnFirstUse, name, &FirstUse::first);
  if (found == kCreatedOnFirstUse.end()) return std::nullopt;
  const auto promise = keyspace::Complete({.name = std::string(name),
                                           .replicas = DefaultReplicaCount(nodes),
                                           .partition = found->second});
  return promise ? std::optional(Subject{*promise}) : std::nullopt;
}

Selection SelectFor(Subject subject, const WorkloadTypes& types) {
  // Clients reach these keyspaces only through the protocol whose data they hold.
  const bool reserved = subject.promise.name == keyspace::kFilesKeyspace ||
                        subject.promise.name == mesh::kMeshKeyspace;
  Selection selection{std::move(subject)};
  for (const WorkloadType* const type : types) {
    if (type->applies(selection.subject) && !(reserved && type->scratch_keyspace))
      selection.workloads.push_back(type);
  }
  return selection;
}

std::vector<Selection> SelectForAll(std::vector<Subject> existing, const WorkloadTypes& types) {
  SortDefaultsFirst(existing);
  std::vector<Selection> selections;
  for (Subject& subject : existing) {
    if (subject.promise.name.starts_with(kScratchKeyspacePrefix)) continue;
    Selection selection = SelectFor(std::move(subject), types);
    for (const Selection& earlier : selections) {
      if (!HaveSameSettings(earlier.subject, selection.subject)) continue;
      std::erase_if(selection.workloads, [&earlier](const WorkloadType* type) {
        return type->scratch_keyspace && std::ranges::count(earlier.workloads, type) > 0;
      });
    }
    selections.push_back(std::move(selection));
  }
  std::erase_if(selections, LacksWorkloads);
  return selections;
}

std::vector<Selection> SelectDefaultKeyspaces(const std::vector<Subject>& existing,
                                              const WorkloadTypes& types, std::uint32_t nodes) {
  std::vector<Subject> subjects = existing;
  for (const auto& [name, partition] : kCreatedOnFirstUse) {
    const auto named = [name](const Subject& subject) { return subject.promise.name == name; };
    std::optional<Subject> subject = SubjectOnFirstUse(name, nodes);
    if (subject && std::ranges::none_of(existing, named)) subjects.push_back(std::move(*subject));
  }
  SortDefaultsFirst(subjects);
  // No cluster creates these kinds by itself, so only their scratch copies will exist.
  const std::uint32_t replicas = DefaultReplicaCount(nodes);
  for (const keyspace::Promise& kind :
       {keyspace::TablesPromise("tables", replicas, keyspace::Durability::kQuorumFsync),
        keyspace::LastWriterWinsPromise("lww", replicas)}) {
    if (const auto promise = keyspace::Complete(kind)) subjects.push_back({*promise});
  }
  WorkloadTypes left = types;
  std::vector<Selection> selections;
  for (Subject& subject : subjects) {
    if (subject.promise.name.starts_with(kScratchKeyspacePrefix)) continue;
    selections.push_back(SelectFor(std::move(subject), left));
    for (const WorkloadType* const type : selections.back().workloads) std::erase(left, type);
  }
  std::erase_if(selections, LacksWorkloads);
  return selections;
}

}  // namespace coterie::verify

#include "backup/cluster_plan.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "backup/effects.h"
#include "backup/past.h"
#include "client/listed.h"
#include "keyspace/streams.h"

namespace coterie::cli {
namespace {

/// An archive that is further behind the others has stalled, and does not hold them back.
constexpr std::uint64_t kArchiveRoundMs = 3000;
/// More than the longest pause between two passes over a keyspace.
constexpr std::uint64_t kArchiveStalledMs = 60'000;

std::uint64_t DeclaredMs(const BackedUpKeyspace& keyspace, std::string_view name) {
  return static_cast<std::uint64_t>(keyspace.declared[name].Int());
}

bool IsArchivedByTime(const BackedUpKeyspace& keyspace) {
  return keyspace.archived.at_ms != 0 && keyspace.declared["partition"].Text() == "range";
}

/// The backup alone has no write after this time.
std::uint64_t CopiedAtMs(const BackedUpKeyspace& keyspace) {
  std::uint64_t at_ms = EarliestMoment(keyspace).at_ms;
  for (const BackupPart& part : keyspace.parts) at_ms = std::max(at_ms, part.at_ms);
  return at_ms;
}

ClusterRestoreTimes EndOfArchive(const BackupManifest& manifest) {
  ClusterRestoreTimes times;
  std::uint64_t newest_ms = 0;
  for (const BackedUpKeyspace& each : manifest.keyspaces) {
    times.limit_ms = std::max(
        {times.limit_ms, each.archived.at_ms, CopiedAtMs(each), DeclaredMs(each, "dropped_ms")});
    if (IsArchivedByTime(each)) newest_ms = std::max(newest_ms, each.archived.at_ms);
  }
  times.ranges_ms = newest_ms;
  for (const BackedUpKeyspace& each : manifest.keyspaces) {
    if (IsArchivedByTime(each) && DeclaredMs(each, "dropped_ms") == 0 &&
        each.archived.at_ms + kArchiveRoundMs >= newest_ms)
      times.ranges_ms = std::min(times.ranges_ms, each.archived.at_ms - 1);
  }
  return times;
}

void AddArchivedStep(const BackedUpKeyspace& keyspace, const ClusterRestoreTimes& times,
                     ClusterRestorePlan& plan) {
  const std::uint64_t begin_ms = CopiedAtMs(keyspace), end_ms = keyspace.archived.at_ms;
  const std::uint64_t until_ms = IsArchivedByTime(keyspace)
                                     ? std::max(begin_ms, std::min(times.ranges_ms, end_ms - 1))
                                     : times.limit_ms;
  plan.steps.push_back({&keyspace, until_ms, std::max(begin_ms, std::min(until_ms, end_ms))});
  const std::uint64_t allowed_ms = plan.goal.at_ms == 0 ? kArchiveStalledMs : 0;
  if (end_ms + allowed_ms >= times.limit_ms) return;
  plan.shortfalls.push_back(
      fmt::format("The archive of '{}' ends early, at {}.", keyspace.name, TimeText(end_ms)));
}

/// Of users or settings. For a given time, UsersAt has the last word on the users.
const Json& StateAtGoal(const Json& saved, const ClusterRestoreGoal& goal) {
  const Json& later = saved["archived"];
  const bool in_time = goal.at_ms == 0 || std::cmp_less_equal(later["at_ms"].Int(), goal.at_ms);
  // NOLINTNEXTLINE(bugprone-return-const-ref-from-parameter): both are parts of the manifest
  return goal.use_archive && !later.IsNull() && in_time ? later : saved;
}

std::string StateSourceText(const Json& state) {
  if (state.IsNull()) return "not in the backup";
  if (!state["archived"].IsNull()) return "as in the backup, without the changes since";
  if (state["at_ms"].IsNull()) return "as in the backup";
  return "as archived at " + TimeText(static_cast<std::uint64_t>(state["at_ms"].Int()));
}

std::uint64_t ArchivedBytes(const BackedUpKeyspace& keyspace) {
  std::uint64_t bytes = 0;
  for (const BackupPart& part : keyspace.changes) bytes += part.bytes;
  return bytes;
}

}  // namespace

Result<ClusterRestoreTimes> ChooseRestoreTimes(const BackupManifest& manifest,
                                               const ClusterRestoreGoal& goal) {
  if (goal.at_ms == 0) return EndOfArchive(manifest);
  std::uint64_t begin_ms = 0, end_ms = 0;
  for (const BackedUpKeyspace& each : manifest.keyspaces) {
    if (!WasAddedByArchive(each)) begin_ms = std::max(begin_ms, CopiedAtMs(each));
    end_ms = std::max(end_ms, each.archived.at_ms);
  }
  if (end_ms == 0)
    return Fail(ErrorCode::kInvalidArgument, "The backup has no archive. Omit --at to restore it.");
  if (goal.at_ms < begin_ms || goal.at_ms > end_ms) {
    return Fail(ErrorCode::kInvalidArgument, fmt::format("The cluster is archived from {} to {}.",
                                                         TimeText(begin_ms), TimeText(end_ms)));
  }
  return ClusterRestoreTimes{goal.at_ms, goal.at_ms};
}

ClusterRestorePlan PlanClusterRestore(const BackupManifest& manifest,
                                      const ClusterRestoreGoal& goal,
                                      const ClusterRestoreTimes& times) {
  ClusterRestorePlan plan{.goal = goal};
  for (const BackedUpKeyspace& each : manifest.keyspaces) {
    if (&each != KeyspaceAt(manifest, each.name, goal.use_archive ? times.limit_ms : 0)) continue;
    const std::uint64_t dropped_ms = DeclaredMs(each, "dropped_ms");
    if (WasAddedByArchive(each) && (!goal.use_archive || CopiedAtMs(each) > times.limit_ms)) {
      plan.later.push_back(each.name);
    } else if (goal.use_archive && dropped_ms != 0 && dropped_ms <= times.limit_ms) {
      plan.dropped.push_back(each.name);
      if (!each.declared["recreated"].Bool()) continue;
      plan.shortfalls.push_back(
          fmt::format("'{0}' was created again, and the archive lacks the new keyspace. "
                      "--keyspace {0} restores the old one.",
                      each.name));
    } else if (goal.use_archive && each.archived.at_ms != 0) {
      AddArchivedStep(each, times, plan);
    } else {
      plan.steps.push_back({&each, 0, CopiedAtMs(each)});
    }
  }
  for (const Json& name : manifest.settings["later_keyspaces"].items()) {
    if (manifest.Find(name.Text()) == nullptr) plan.later.push_back(name.Text());
  }
  // `main` is the likeliest to be refused, which should precede any change. `streams` lists the
  // topics of all keyspaces, and restoring another one would create it with default settings. A
  // relay needs the destinations of its database.
  std::ranges::sort(plan.steps, {}, [](const ClusterRestorePlan::Step& step) {
    return std::tuple(step.keyspace->name != "main",
                      step.keyspace->name != keyspace::kStreamKeyspace,
                      HasEffects(step.keyspace->declared), step.keyspace);
  });
  plan.cluster.users = StateAtGoal(manifest.users, goal);
  plan.cluster.settings = StateAtGoal(manifest.settings, goal);
  // The archive does not say when a certificate was revoked.
  const Json& revocations = manifest.settings["archived"]["revocations"];
  if (goal.use_archive && !revocations.IsNull())
    plan.cluster.settings.Replace("revocations", revocations);
  std::string identity = fmt::format("{} {} {}", manifest.id, goal.at_ms, goal.use_archive);
  for (const auto& step : plan.steps) identity += " " + step.keyspace->name;
  plan.id = XXH3_64bits(identity.data(), identity.size()) | 1U;
  return plan;
}

std::string RestorePlanText(const ClusterRestorePlan& plan) {
  constexpr std::string_view kRow = "  {:{}}  {:>10}  {:27}  {}\n";
  std::size_t width = std::string_view("KEYSPACE").size();
  for (const auto& step : plan.steps) width = std::max(width, step.keyspace->name.size());
  std::string text = "Plan:\n" + fmt::format(kRow, "KEYSPACE", width, "MiB", "UP TO", "FROM");
  std::vector<std::string> unarchived;
  for (const auto& [from, until_ms, reaches_ms] : plan.steps) {
    const std::uint64_t bytes = from->bytes() + (until_ms == 0 ? 0 : ArchivedBytes(*from));
    text += fmt::format(kRow, from->name, width,
                        fmt::format("{:.1f}", static_cast<double>(bytes) / (1U << 20)),
                        reaches_ms == 0 ? "not recorded" : TimeText(reaches_ms),
                        until_ms == 0 ? "backup" : "backup and archive");
    if (from->archived.at_ms == 0) unarchived.push_back(from->name);
  }
  text += fmt::format("Users: {}. Settings: {}.\n", StateSourceText(plan.cluster.users),
                      StateSourceText(plan.cluster.settings));
  if (!unarchived.empty())
    text +=
        fmt::format("No archive, so without writes after the backup: {}.\n", Listed(unarchived));
  if (!plan.dropped.empty())
    text += fmt::format("Dropped after the backup, and left out: {}.\n", Listed(plan.dropped));
  if (!plan.later.empty())
    text += fmt::format("Created after the backup, and left out: {}.\n", Listed(plan.later));
  for (const auto& step : plan.steps) {
    if (step.until_ms == 0) text += UnusedArchiveText(*step.keyspace);
  }
  return text;
}

Json RestorePlanJson(const ClusterRestorePlan& plan) {
  Json steps = Json::Array();
  for (const auto& step : plan.steps) {
    Json one = Json::Object();
    one.Set("name", step.keyspace->name)
        .Set("archive", step.until_ms != 0)
        .Set("until_ms", step.reaches_ms == 0 ? Json() : Json(step.reaches_ms));
    steps.Push(std::move(one));
  }
  return steps;
}

const BackedUpKeyspace* KeyspaceAt(const BackupManifest& manifest, const std::string& name,
                                   std::uint64_t at_ms) {
  const BackedUpKeyspace* found = nullptr;
  for (const BackedUpKeyspace& each : manifest.keyspaces) {
    if (each.name == name && (found == nullptr || (at_ms != 0 && CopiedAtMs(each) <= at_ms)))
      found = &each;
  }
  return found;
}

bool WasAddedByArchive(const BackedUpKeyspace& keyspace) {
  return DeclaredMs(keyspace, "added_ms") != 0;
}

std::string UnusedArchiveText(const BackedUpKeyspace& keyspace) {
  const std::uint64_t begin_ms = CopiedAtMs(keyspace), end_ms = keyspace.archived.at_ms;
  if (keyspace.changes.empty() || end_ms <= begin_ms) return "";
  return fmt::format(
      "Note: the archive of '{}' is not used. It would add {} s of writes ({} bytes), with --at "
      "'{}'.\n",
      keyspace.name, (end_ms - begin_ms + 999) / 1000, ArchivedBytes(keyspace),
      TimeText(end_ms - 1));
}

}  // namespace coterie::cli

#include "backup/effects_cut.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "backup/archived_states.h"
#include "backup/cluster_plan.h"
#include "backup/effects.h"
#include "backup/past.h"
#include "client/listed.h"

namespace coterie::cli {
namespace {

/// Twice the longest pause between two windows. An archive that is further behind has stalled, and
/// does not hold the databases back.
constexpr std::uint64_t kEffectsStalledMs = 20'000;

/// A keyspace, and the times of the databases with which it can be restored.
struct EffectsCandidate {
  const BackedUpKeyspace* keyspace = nullptr;
  std::uint64_t earliest_ms = kNeverMs;
  std::uint64_t latest_ms = 0;

  bool Covers(std::uint64_t at_ms) const { return earliest_ms <= at_ms && at_ms <= latest_ms; }
};

/// `copied_ms`: from when the writes of all databases are archived.
Result<EffectsCandidate> CandidateOf(OpenBackup& backup, const BackedUpKeyspace& keyspace,
                                     std::uint64_t copied_ms) {
  // A cache needs no archive. It must only be older than the rows from which it was filled.
  if (IsCache(keyspace.declared))
    return EffectsCandidate{&keyspace, EndOfCacheCopy(keyspace) + kEffectsMarginMs, kNeverMs};
  const std::uint64_t end_ms = keyspace.archived.at_ms;
  if (end_ms <= kEffectsMarginMs) return EffectsCandidate{&keyspace};
  if (HasEffects(keyspace.declared)) {
    if (!keyspace.declared["archives_internal"].Bool()) return EffectsCandidate{&keyspace};
    return EffectsCandidate{&keyspace, keyspace.moment().at_ms, end_ms - 1};
  }
  // Events that were delivered after their state are found in the archives of the databases.
  const bool events = ArchiveModelOf(keyspace.declared) == ArchiveModel::kEvents;
  COT_ASSIGN(const auto first,
             FirstStateCompleteAt(backup, keyspace, events ? copied_ms + kEffectsMarginMs : 0));
  if (!first) return EffectsCandidate{&keyspace};
  return EffectsCandidate{&keyspace, first->ended_ms + kEffectsMarginMs,
                          events ? end_ms + kEffectsMarginMs : end_ms - kEffectsMarginMs};
}

/// 0: there is none.
Result<std::uint64_t> ChooseCommonTime(const std::vector<EffectsCandidate>& candidates,
                                       const EffectsGoal& goal) {
  if (goal.time == EffectsGoal::Time::kResumed ||
      (goal.time == EffectsGoal::Time::kGiven && goal.at_ms == 0))
    return goal.at_ms;
  std::uint64_t wanted_ms = goal.at_ms;
  for (const EffectsCandidate& each : candidates) {
    if (goal.time == EffectsGoal::Time::kLatest && HasEffects(each.keyspace->declared))
      wanted_ms = std::max(wanted_ms, each.latest_ms);
  }
  std::uint64_t earliest_ms = 0, latest_ms = kNeverMs;
  for (const EffectsCandidate& each : candidates) {
    if (each.earliest_ms > each.latest_ms || each.latest_ms + kEffectsStalledMs < wanted_ms)
      continue;
    if (!WasAddedByArchive(*each.keyspace) || goal.time == EffectsGoal::Time::kGiven)
      earliest_ms = std::max(earliest_ms, each.earliest_ms);
    latest_ms = std::min(latest_ms, each.latest_ms);
  }
  if (goal.time == EffectsGoal::Time::kEarliest) return earliest_ms;
  if (goal.time == EffectsGoal::Time::kLatest) return std::min(wanted_ms, latest_ms);
  if (earliest_ms > latest_ms || (earliest_ms <= wanted_ms && wanted_ms <= latest_ms))
    return wanted_ms;
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("The databases with effects and their topics, queues and events can be "
                          "restored together only to a time {} {}.",
                          wanted_ms < earliest_ms ? "from" : "up to",
                          TimeText(wanted_ms < earliest_ms ? earliest_ms : latest_ms)));
}

/// For each cache, the time from which the databases must repeat their invalidations.
Result<EffectRows::Repeats> RepeatsForCaches(OpenBackup& backup, const EffectsCut& cut) {
  const std::uint64_t before_ms = cut.at_ms - kEffectsMarginMs;
  EffectRows::Repeats repeats;
  for (const BackedUpKeyspace* const cache : cut.caches) {
    COT_ASSIGN(const auto state, LastStateEndedBy(backup, *cache, before_ms));
    repeats.caches_since_ms[cache->name] =
        state ? std::min(state->complete_ms, before_ms) - kEffectsMarginMs : 0;
  }
  return repeats;
}

/// The archive of a database has only the invalidations that followed its copy.
void WarnOfEarlyCaches(const BackedUpKeyspace& database, const EffectRows& rows,
                       const EffectRows::Repeats& repeats, EffectsCut& cut) {
  for (const BackedUpKeyspace* const cache : cut.caches) {
    // The manifest has the keyspaces in the order of their copies.
    const bool is_early =
        cache < &database && repeats.caches_since_ms.at(cache->name) < database.moment().at_ms;
    if (!is_early || std::ranges::count(rows.copied_caches(), cache->name) == 0) continue;
    cut.warnings.push_back(
        fmt::format("'{}' was copied before '{}', so it may have stale values. Delete its cached "
                    "keys.",
                    cache->name, database.name));
  }
}

/// Sets the times of the destinations, and reads the rows of the databases.
Status ReadMembers(OpenBackup& backup, EffectsCut& cut) {
  const std::uint64_t before_ms = cut.at_ms - kEffectsMarginMs;
  std::uint64_t complete_ms = before_ms;
  for (auto& [keyspace, member] : cut.members) {
    member.until_ms = HasEffects(keyspace->declared) ? cut.at_ms : before_ms;
    if (HasEffects(keyspace->declared) || IsCache(keyspace->declared)) continue;
    COT_ASSIGN(const auto earlier, LastStateEndedBy(backup, *keyspace, before_ms));
    if (earlier) complete_ms = std::min(complete_ms, earlier->complete_ms);
    if (ArchiveModelOf(keyspace->declared) != ArchiveModel::kStreams) continue;
    COT_ASSIGN(const auto later,
               FirstStateCompleteAt(backup, *keyspace, cut.at_ms + kEffectsMarginMs));
    if (!later) return Fail(ErrorCode::kDamagedBackup, "the archive lacks its last window");
    member.until_ms = later->ended_ms;
  }
  COT_ASSIGN(EffectRows::Repeats repeats, RepeatsForCaches(backup, cut));
  repeats.since_ms = complete_ms - kEffectsMarginMs;
  for (auto& [keyspace, member] : cut.members) {
    if (!HasEffects(keyspace->declared)) continue;
    COT_ASSIGN(const EffectRows rows, EffectRows::Read(backup, *keyspace, cut.at_ms, repeats));
    member.changes = rows.Redelivery();
    cut.last_numbers[RelayProducerIn(backup.manifest, *keyspace)] = rows.last_number();
    rows.AddConsumedEnds(cut.consumed);
    WarnOfEarlyCaches(*keyspace, rows, repeats, cut);
    if (keyspace->declared["clocks_differ"].Bool())
      cut.warnings.push_back(ClocksDifferText(keyspace->name));
  }
  return Ok();
}

/// Names the keyspaces of the backup that take part in effects, and are not restored.
void WarnOfAbsent(const BackupManifest& manifest,
                  const std::vector<const BackedUpKeyspace*>& restored, EffectsCut& cut) {
  std::vector<std::string> databases, absent_databases, absent_destinations;
  bool has_destination = false;
  for (const BackedUpKeyspace* const each : restored) {
    if (HasEffects(each->declared)) databases.push_back(each->name);
    has_destination = has_destination || MayReceiveEffects(each->declared);
  }
  for (const BackedUpKeyspace& each : manifest.keyspaces) {
    if (std::ranges::count(restored, each.name, &BackedUpKeyspace::name) > 0 ||
        each.declared["dropped_ms"].Int() != 0 || WasAddedByArchive(each))
      continue;
    if (HasEffects(each.declared)) absent_databases.push_back(each.name);
    if (MayReceiveEffects(each.declared)) absent_destinations.push_back(each.name);
  }
  if (has_destination && !absent_databases.empty()) {
    cut.warnings.push_back(fmt::format(
        "These databases have effects, and are not restored with their destinations: {}. Their "
        "records and events may be missing, their consumed offsets may be ahead of the topics, and "
        "cached values may be stale.",
        Listed(absent_databases)));
  }
  if (!databases.empty() && (!has_destination || !absent_destinations.empty())) {
    cut.warnings.push_back(fmt::format(
        "These databases have effects, and are restored without {}: {}. Records and events there "
        "may be missing, repeated or without their rows, messages may be lost or repeated, and "
        "cached values may be stale.",
        has_destination ? Listed(absent_destinations) : "their topics, queues and events",
        Listed(databases)));
  }
}

}  // namespace

Result<EffectsCut> ChooseEffectsCut(OpenBackup& backup,
                                    const std::vector<const BackedUpKeyspace*>& restored,
                                    const EffectsGoal& goal) {
  EffectsCut cut;
  WarnOfAbsent(backup.manifest, restored, cut);
  const auto has_both = [](const auto& keyspaces) {
    return std::ranges::any_of(keyspaces, HasEffects, &BackedUpKeyspace::declared) &&
           std::ranges::any_of(keyspaces, MayReceiveEffects, &BackedUpKeyspace::declared);
  };
  if (!has_both(restored)) return cut;
  std::uint64_t copied_ms = 0;
  for (const BackedUpKeyspace* const each : restored) {
    if (HasEffects(each->declared)) copied_ms = std::max(copied_ms, each->moment().at_ms);
  }
  std::vector<EffectsCandidate> candidates;
  for (const BackedUpKeyspace* const each : restored) {
    if (!TakesPartInEffects(each->declared)) continue;
    COT_ASSIGN(candidates.emplace_back(), CandidateOf(backup, *each, copied_ms));
  }
  COT_ASSIGN(const std::uint64_t at_ms, ChooseCommonTime(candidates, goal));
  std::vector<const BackedUpKeyspace*> members;
  for (const EffectsCandidate& each : candidates) {
    if (each.Covers(at_ms)) members.push_back(each.keyspace);
  }
  if (!has_both(members)) members.clear();
  std::vector<std::string> apart;
  for (const EffectsCandidate& each : candidates) {
    if (std::ranges::count(members, each.keyspace) == 0) apart.push_back(each.keyspace->name);
  }
  if (!apart.empty()) {
    cut.warnings.push_back(
        fmt::format("These keyspaces cannot be restored to a common time, so effects of "
                    "transactions may be lost, repeated or without their rows in them: {}.",
                    Listed(apart)));
  }
  if (members.empty()) return cut;
  cut.at_ms = at_ms;
  for (const BackedUpKeyspace* const each : members) {
    if (IsCache(each->declared)) cut.caches.push_back(each);
    if (!IsCache(each->declared) || !each->changes.empty()) cut.members.try_emplace(each);
  }
  COT_TRY(ReadMembers(backup, cut));
  return cut;
}

Result<EffectsCut> CutWithoutPendingEffects(OpenBackup& backup, const BackedUpKeyspace& database,
                                            std::uint64_t at_ms) {
  EffectsCut cut{.at_ms = at_ms != 0 ? at_ms : database.moment().at_ms};
  // The archive repeats the millisecond of the backup, and may go beyond the backup in it.
  const std::uint64_t until_ms = at_ms != 0 ? at_ms : 1;
  COT_ASSIGN(const EffectRows rows, EffectRows::Read(backup, database, until_ms, {}));
  if (RowChanges changes = rows.WithoutPending(); !changes.empty())
    cut.members[&database] = {until_ms, std::move(changes)};
  return cut;
}

bool IsArchiveUsedUp(const EffectsCut& cut, const BackedUpKeyspace& keyspace) {
  return cut.members.contains(&keyspace) &&
         keyspace.archived.at_ms < cut.at_ms + 10 * kEffectsMarginMs;
}

std::string EffectsCutText(const EffectsCut& cut) {
  std::vector<std::string> names;
  names.reserve(cut.members.size());
  for (const auto& [keyspace, member] : cut.members) names.push_back(keyspace->name);
  for (const BackedUpKeyspace* const cache : cut.caches) {
    if (!cut.members.contains(cache)) names.push_back(cache->name);
  }
  if (names.empty()) return "";
  return fmt::format("Restoring together as of {}, with each effect exactly once: {}.\n",
                     TimeText(cut.at_ms), Listed(names));
}

std::string ClocksDifferText(const std::string& database) {
  return fmt::format(
      "The clocks of the cluster and of the machine that archived '{}' differed by more than {} "
      "ms, so a restore may lose or repeat effects of its transactions.",
      database, kEffectsMarginMs);
}

}  // namespace coterie::cli

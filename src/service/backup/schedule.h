#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "coterie/backup.pb.h"

// The rules of backup schedules: their options, when a run is due, and what its end changes. Times
// are milliseconds since the epoch. Pure.
namespace coterie::node {

inline constexpr int kScheduleRunsKept = 10;

/// Error kInvalidArgument.
Status CheckScheduleName(std::string_view name);
schedules::Plan DefaultPlan();
using PlanOptions = std::map<std::string, std::string, std::less<>>;
/// Sets the options that are named, and checks the whole plan. Error kInvalidArgument.
Status ApplyPlanOptions(const PlanOptions& options, schedules::Plan& plan);
/// Replaces the plan. If the archive cannot go on with the last backup, another one becomes due.
void ChangePlan(schedules::Schedule& schedule, schedules::Plan plan, std::uint64_t now_ms);

/// Null: no run is in progress.
const schedules::Run* RunInProgress(const schedules::Schedule& schedule);
/// When the next run begins; it may be in the past. nullopt: the schedule is paused.
std::optional<std::uint64_t> NextRunMs(const schedules::Schedule& schedule);

/// Requires: no run is in progress.
void BeginRun(schedules::Schedule& schedule, std::string_view name, const std::string& node,
              std::uint64_t now_ms);
/// Ends the run in progress with a worker's `result`. `archives`: that worker goes on to archive.
void EndRun(schedules::Schedule& schedule, const schedules::Run& result, bool archives,
            std::uint64_t now_ms);
void InterruptRun(schedules::Schedule& schedule, std::uint64_t now_ms);

// What an operator must know, as a sentence; "": nothing.
std::string FailureOf(const schedules::Schedule& schedule);
std::string DelayOf(const schedules::Schedule& schedule, std::uint64_t now_ms);
std::string ArchiveProblemOf(const schedules::Schedule& schedule, std::uint64_t now_ms);

/// The last part of a backup's path: "nightly-20261231T020000Z-1a2b3c4d-17".
std::string BackupNameOf(std::string_view name, std::uint64_t id, const schedules::Run& run);
/// The number of the run in such a name; nullopt: it is not of this schedule.
std::optional<std::uint64_t> RunNumberOf(std::string_view backup_name, std::string_view name,
                                         std::uint64_t id);

}  // namespace coterie::node

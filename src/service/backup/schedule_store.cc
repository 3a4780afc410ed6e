#include "service/backup/schedule_store.h"

#include <fmt/format.h>

#include <utility>

#include "coterie/control.pb.h"

namespace coterie::node {

std::optional<schedules::Schedule> FindSchedule(const Policy& policy, const std::string& name) {
  const auto found = policy.backup_schedules.find(name);
  schedules::Schedule schedule;
  if (found == policy.backup_schedules.end() || !schedule.ParseFromString(found->second))
    return std::nullopt;
  return schedule;
}

runtime::Task<Result<std::optional<schedules::Schedule>>> UpdateSchedule(Control* control,
                                                                         OperatorControl* operators,
                                                                         std::string name,
                                                                         ScheduleEdit edit,
                                                                         Instant deadline) {
  constexpr int kAttemptsMax = 100;
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    COT_CO_TRY(co_await control->Newest(deadline));
    const PolicyPtr policy = operators->policy();
    std::optional<schedules::Schedule> schedule = FindSchedule(*policy, name);
    COT_CO_TRY(edit(schedule));
    control::Command command;
    control::StoredSchedule& change = *command.mutable_change_backup_schedule();
    change.set_name(name);
    if (schedule) change.set_value(schedule->SerializeAsString());
    if (policy->backup_schedules.contains(name))
      change.set_expected(policy->backup_schedules.at(name));
    Status stored = co_await control->ProposeCommand(command.SerializeAsString(), deadline);
    if (stored) co_return schedule;
    if (stored.error().code != ErrorCode::kStaleEpoch)
      co_return std::unexpected(std::move(stored.error()));
  }
  co_return Fail(ErrorCode::kContended, fmt::format("Schedule '{}' keeps changing.", name));
}

Status CheckBackupEncryption(const schedules::Plan& plan, const NodeConfig& config) {
  if (!HasEncryptionKey(config) || !plan.key_file().empty()) return Ok();
  return Fail(
      ErrorCode::kInvalidArgument,
      fmt::format("Node {} encrypts its data, so the schedule needs --key-file.", config.name));
}

}  // namespace coterie::node

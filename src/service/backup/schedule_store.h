#pragma once

#include <functional>
#include <optional>
#include <string>

#include "node/control/control.h"
#include "node/control/operator_control.h"
#include "node/host/config.h"
#include "service/backup/schedule.h"

// Backup schedules in the control group.
namespace coterie::node {

std::optional<schedules::Schedule> FindSchedule(const Policy& policy, const std::string& name);

/// nullopt stands for no schedule, before and after. An error changes nothing.
using ScheduleEdit = std::function<Status(std::optional<schedules::Schedule>& schedule)>;
/// Applies `edit` to the newest record, and again if that has changed meanwhile. Returns what it
/// stored. Errors: those of `edit` and of Control.
runtime::Task<Result<std::optional<schedules::Schedule>>> UpdateSchedule(Control* control,
                                                                         OperatorControl* operators,
                                                                         std::string name,
                                                                         ScheduleEdit edit,
                                                                         Instant deadline);

/// A node that encrypts its own files writes no backup in plain text. Error kInvalidArgument.
Status CheckBackupEncryption(const schedules::Plan& plan, const NodeConfig& config);

}  // namespace coterie::node

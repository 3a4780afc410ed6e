#pragma once

#include "door/admin/call.h"

namespace coterie::door::admin {

Handler ListBackupSchedules, CreateBackupSchedule, GetBackupSchedule, AlterBackupSchedule;
Handler DropBackupSchedule, RunBackupSchedule, PauseBackupSchedule, ResumeBackupSchedule;

}  // namespace coterie::door::admin

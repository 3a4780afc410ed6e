#include "door/admin/restore_progress.h"

#include "door/admin/cluster_json.h"
#include "node/control/operator_control.h"
#include "node/control/restore_settings.h"
#include "node/node.h"

namespace coterie::door::admin {

AsyncResponse GetRestoreProgress(Call* call) {
  // With an old value, the command would restore a keyspace twice.
  COT_CO_TRY(co_await call->parts.control->Newest(call->deadline));
  const node::PolicyPtr policy = call->node.operators().policy();
  const auto found = policy->settings.find({"", node::kRestoreProgressSetting});
  const std::string progress = found == policy->settings.end() ? "" : found->second;
  const node::AccessControl* const access = call->parts.access;
  const bool authentication = access != nullptr && access->users().enabled;
  const std::uint64_t users_version = access != nullptr ? access->users().revision : 0;
  co_return JsonReply({{"progress", progress},
                       {"authentication", authentication},
                       {"users_version", users_version}});
}

AsyncResponse SetRestoreProgress(Call* call) {
  COT_CO_ASSIGN(auto texts, ParseTexts(call->request.body));
  if (!texts.contains("progress"))
    co_return Fail(ErrorCode::kInvalidArgument, "'progress' is needed.");
  const node::SettingName setting{"", node::kRestoreProgressSetting};
  const std::string progress = texts["progress"];
  COT_CO_TRY(co_await call->node.operators().Set(setting, progress, call->deadline));
  co_return JsonReply({{"progress", progress}});
}

}  // namespace coterie::door::admin

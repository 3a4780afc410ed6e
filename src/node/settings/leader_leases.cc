#include "node/settings/leader_leases.h"

#include <fmt/format.h>

#include "keyspace/traits.h"
#include "node/settings/setting_text.h"

namespace coterie::node {

bool WantsLeaderLeases(const Policy& policy, const std::string& keyspace) {
  const auto found = policy.settings.find({keyspace, std::string(kLeaderLeasesSetting)});
  return found != policy.settings.end() && found->second == "yes";
}

Result<std::string> CheckedLeaderLeases(const keyspace::Promise& promise, std::string_view value) {
  const keyspace::Traits& traits = keyspace::TraitsOf(promise);
  if (traits.agreement != keyspace::Agreement::kLog || traits.appointed) {
    return Fail(
        ErrorCode::kUnimplemented,
        fmt::format("Keyspace '{}' does not use Raft, which leader_leases needs.", promise.name));
  }
  if (value.empty()) return std::string();
  const Result<bool> enabled = ParseBool(value);
  if (!enabled) {
    return Fail(ErrorCode::kInvalidConfig,
                fmt::format("leader_leases = '{}': it must be yes or no.", value));
  }
  return std::string(*enabled ? "yes" : "no");
}

}  // namespace coterie::node

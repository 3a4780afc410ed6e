// Settings that change online, quotas and revoked certificates.
#include <fmt/format.h>

#include "base/feature.h"
#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "keyspace/quota.h"
#include "keyspace/traits.h"
#include "node/control/large_cluster.h"
#include "node/control/operator_control.h"
#include "node/control/user_store.h"
#include "node/host/join.h"
#include "node/node.h"
#include "node/settings/leader_leases.h"
#include "node/settings/live_settings.h"
#include "node/settings/range_settings.h"
#include "node/settings/read_default.h"
#include "node/settings/redis_cluster.h"
#include "node/settings/setting_text.h"
#include "node/settings/split_bytes.h"

namespace coterie::door::admin {
namespace {

using node::QuotaSetting;

constexpr std::string_view kOptional = "optional";
constexpr std::string_view kHelpOfReadLevel = "what reads ask for whose client does not say";

bool AlwaysNeedsJoinToken(const Call& call) {
  return node::AuthenticationNeedsJoinToken(call.node.config(), call.node.users().users()->enabled);
}

/// Whether new machines need a token: of the cluster alone, no node's configuration has it.
json::Object JoinTokenJson(const node::Policy& policy, bool always_required) {
  const std::string_view usual = always_required ? node::kRequired : kOptional;
  const auto set = policy.settings.find({"", node::kJoinTokenSetting});
  const bool cluster = set != policy.settings.end();
  return {{"name", node::kJoinTokenSetting},
          {"value", cluster ? std::string_view(set->second) : usual},
          {"default", usual},
          {"range", "optional, required"},
          {"form", "WORD"},
          {"help", "whether a new machine needs a join token"},
          {"origin", cluster ? "cluster" : "default"}};
}

json::Object YesNoSettingJson(std::string_view name, std::string_view help, bool enabled) {
  return {{"name", name},
          {"value", enabled ? "yes" : "no"},
          {"default", "no"},
          {"range", "yes, no"},
          {"form", "WORD"},
          {"help", help},
          {"origin", enabled ? "cluster" : "default"}};
}

json::Object SettingJson(const node::LiveSettings::InForce& one) {
  return {{"name", one.setting->name},     {"value", one.value},        {"default", one.usual},
          {"range", one.setting->range()}, {"form", one.setting->form}, {"help", one.setting->help},
          {"origin", one.origin}};
}

/// Those of a keyspace that are no quotas.
json::Array OtherSettingsJson(const node::Policy& policy, const std::string& keyspace) {
  json::Array list;
  const std::pair<std::string_view, std::string_view> all[] = {
      {node::kHistorySetting, node::HelpOfRangeSetting(node::kHistorySetting)},
      {node::kStrictSetting, node::HelpOfRangeSetting(node::kStrictSetting)},
      {node::kReadLevelSetting, kHelpOfReadLevel},
      {node::kRedisClusterSetting, node::kRedisClusterHelp},
      {node::kSplitBytesSetting, node::kSplitBytesHelp},
      {node::kLeaderLeasesSetting, node::kLeaderLeasesHelp}};
  for (const auto& [name, help] : all) {
    const auto set = policy.settings.find({keyspace, std::string(name)});
    if (set == policy.settings.end()) continue;
    list.Add({{"name", name},
              {"value", set->second},
              {"max", 0},
              {"used", json::Value()},
              {"help", help}});
  }
  return list;
}

/// "used" is null where another node counts it.
void AddQuotas(const node::Quota& quota, const std::optional<node::QuotaUse>& use,
               json::Array& list) {
  for (const QuotaSetting& setting : node::QuotaSettings()) {
    const std::uint64_t most = quota.*setting.field;
    if (most == 0) continue;
    json::Value used;
    if (use && setting.field == &node::Quota::bytes) used = use->bytes;
    if (use && setting.field == &node::Quota::keys) used = use->keys;
    list.Add({{"name", setting.name},
              {"value", node::QuotaText(setting, most)},
              {"max", most},
              {"used", used},
              {"help", setting.help}});
  }
}

Result<std::string> CheckedClusterSetting(const std::string& name, const std::string& value) {
  if (name == node::kJoinTokenSetting) {
    const bool known = value.empty() || value == kOptional || value == node::kRequired;
    if (known) return value == node::kRequired ? value : std::string();
    return Fail(ErrorCode::kInvalidConfig, "join_token: it must be required or optional.");
  }
  if (name == node::kLargeClusterSetting) {
    if (value == "yes") return value;
    if (value.empty() || value == "no") return std::string();
    return Fail(ErrorCode::kInvalidConfig, "large_cluster: it must be yes or no.");
  }
  if (value.empty() && node::FindTunable(name) != nullptr) return std::string();
  return node::CheckedSetting(name, value);
}

/// The value as the log is to have it; "": the usual one. Errors: of CheckedSetting and
/// CheckedQuota; kNoKeyspace; kUnimplemented: nobody could count that.
Result<std::string> Checked(const placement::ClusterMap& map, const node::SettingName& of,
                            const std::string& value) {
  if (of.keyspace.empty()) return CheckedClusterSetting(of.name, value);
  const placement::Keyspace* const keyspace = map.Find(of.keyspace);
  if (keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, of.keyspace);
  if (of.name == node::kReadLevelSetting) return node::CheckedReadLevel(keyspace->promise, value);
  if (of.name == node::kSplitBytesSetting) return node::CheckedSplitBytes(keyspace->promise, value);
  if (of.name == node::kRedisClusterSetting) {
    return node::CheckedRedisCluster(keyspace->promise, value);
  }
  if (of.name == node::kLeaderLeasesSetting) {
    return node::CheckedLeaderLeases(keyspace->promise, value);
  }
  const keyspace::Traits& traits = keyspace::TraitsOf(keyspace->promise);
  if (traits.model == keyspace::Model::kRanges && !node::HelpOfRangeSetting(of.name).empty()) {
    return value.empty() ? std::string() : node::CheckedRangeSetting(of.name, value);
  }
  const QuotaSetting* const quota = node::FindQuotaSetting(of.name);
  if (quota == nullptr) return node::CheckedQuota(of.name, value);
  const keyspace::Boundable& bounds = keyspace::BoundableOf(keyspace->promise);
  if (!bounds.bytes) {
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("'{}' is {}. {}", of.keyspace, traits.name, bounds.how));
  }
  const bool bounded = quota->field == &node::Quota::bytes  ? bounds.bytes
                       : quota->field == &node::Quota::keys ? bounds.keys
                                                            : bounds.writes_per_second;
  if (!bounded) {
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("Of '{}' bytes are counted: bytes_max bounds it.", of.keyspace));
  }
  return value.empty() ? std::string() : node::CheckedQuota(of.name, value);
}

}  // namespace

AsyncResponse GetSettings(Call* call) {
  node::Node& node = call->node;
  const placement::ClusterMapPtr map = call->parts.control->map();
  const node::PolicyPtr policy = node.operators().policy();
  json::Array settings = json::ArrayOf(node.settings().all(), SettingJson);
  settings.Add(JoinTokenJson(*policy, AlwaysNeedsJoinToken(*call)));
  settings.Add(YesNoSettingJson(node::kLargeClusterSetting, node::kLargeClusterHelp, map->large));
  json::Array keyspaces, revocations;
  for (const auto& [name, keyspace] : map->keyspaces) {
    json::Array list = OtherSettingsJson(*policy, name);
    if (const node::Quota quota = node::QuotaOf(*policy, name); quota != node::Quota()) {
      auto use = node.QuotaUseOf(keyspace.shards.front().id);
      if (!use) use = node.settings().UseOf(name);
      AddQuotas(quota, use, list);
    }
    if (!list.empty()) keyspaces.Add({{"name", name}, {"settings", list}});
  }
  for (const auto& [name, before_s] : policy->revocations) {
    revocations.Add({{"name", name}, {"before_s", fmt::to_string(before_s)}});
  }
  co_return JsonReply({{"node", node.config().name},
                       {"version", map->version},
                       {"settings", settings},
                       {"keyspaces", keyspaces},
                       {"revocations", revocations}});
}

AsyncResponse RevokeCertificates(Call* call) {
  COT_CO_ASSIGN(auto texts, ParseTexts(call->request.body));
  const std::string name = texts["name"];
  const std::uint64_t before_s = Number(texts["before_s"]).value_or(0);
  if (name.empty() || before_s == 0) {
    co_return Fail(ErrorCode::kInvalidArgument, "'name' and 'before_s' are needed.");
  }
  COT_CO_TRY(co_await call->node.operators().Revoke(name, before_s, call->deadline));
  co_return JsonReply({{"revoked", name}});
}

AsyncResponse ChangeSetting(Call* call) {
  COT_CO_ASSIGN(auto texts, ParseTexts(call->request.body));
  const node::SettingName of{texts["keyspace"], texts["name"]};
  if (of.name == node::kJoinTokenSetting && texts["value"] == kOptional &&
      AlwaysNeedsJoinToken(*call)) {
    co_return Fail(ErrorCode::kInvalidConfig,
                   "join_token: with authentication, it can be optional only if nodes must show "
                   "certificates.");
  }
  // The keyspace may just have been created through another node.
  if (!of.keyspace.empty() && call->parts.control->map()->Find(of.keyspace) == nullptr)
    COT_CO_TRY(co_await call->parts.control->Newest(call->deadline));
  COT_CO_ASSIGN(const std::string value, Checked(*call->parts.control->map(), of, texts["value"]));
  COT_CO_TRY(co_await call->node.operators().Set(of, value, call->deadline));
  co_return JsonReply(
      {{"keyspace", of.keyspace}, {"name", of.name}, {"value", json::OrNull(value)}});
}

}  // namespace coterie::door::admin

#include "node/control/apply_policy.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "node/control/apply_alter.h"
#include "node/control/apply_replace.h"
#include "node/control/default_replicas.h"
#include "node/control/expected.h"
#include "node/control/large_cluster.h"
#include "node/control/removed_accounts.h"
#include "node/control/restore_settings.h"
#include "node/control/voters.h"

namespace coterie::node {
namespace {

ControlOutcome Refused(ErrorCode code, std::string message) {
  return {.status = Fail(code, std::move(message)), .node = {}, .changed = false};
}

/// Puts `next` in the place of the policy, if that is another.
ControlOutcome Replace(ControlData& data, Policy next) {
  if (next == *data.policy) return {};
  data.policy = std::make_shared<const Policy>(std::move(next));
  return {.status = Ok(), .node = {}, .changed = true};
}

bool Fits(const std::string& text) { return !text.empty() && text.size() <= kSettingBytesMax; }

ControlOutcome Set(ControlData& data, const control::Setting& command) {
  if (!command.keyspace().empty() && data.map.Find(command.keyspace()) == nullptr) {
    return Refused(ErrorCode::kNoKeyspace, command.keyspace());
  }
  Policy next = *data.policy;
  const SettingName of{command.keyspace(), command.name()};
  if (command.value().empty()) {
    next.settings.erase(of);
    return Replace(data, std::move(next));
  }
  if (!Fits(command.name()) || !Fits(command.value())) {
    return Refused(
        ErrorCode::kInvalidArgument,
        fmt::format("a setting's name and value have at most {} bytes each", kSettingBytesMax));
  }
  if (IsRemovalMark(of) && data.map.active_version >= 12) {
    AddRemovalMark(next, of.name, ParseRemovalDate(command.value()));
  } else {
    next.settings[of] = command.value();
  }
  if (next.settings.size() > kSettingsMax) {
    return Refused(ErrorCode::kInvalidArgument,
                   fmt::format("a cluster has at most {} settings", kSettingsMax));
  }
  return Replace(data, std::move(next));
}

bool IsFromSupersededRestore(const Policy& policy, const control::Setting& command) {
  if (command.name() != kRestoreProgressSetting || command.value().empty()) return false;
  const auto run_of = [](std::string_view value) {
    return text::ParseUnsigned(text::Cut(value, ' ')).value_or(0);
  };
  const auto stored = policy.settings.find({command.keyspace(), command.name()});
  return stored != policy.settings.end() && run_of(command.value()) < run_of(stored->second);
}

}  // namespace

void ToProto(const Policy& policy, control::Policy* out) {
  for (const auto& [of, value] : policy.settings) {
    control::Setting* const setting = out->add_settings();
    setting->set_keyspace(of.keyspace);
    setting->set_name(of.name);
    setting->set_value(value);
  }
  for (const auto& [digest, until_s] : policy.join_tokens) {
    control::JoinToken* const token = out->add_join_tokens();
    token->set_digest(digest);
    token->set_until_s(until_s);
  }
  for (const auto& [name, value] : policy.backup_schedules) {
    control::StoredSchedule* const schedule = out->add_backup_schedules();
    schedule->set_name(name);
    schedule->set_value(value);
  }
  for (const auto& [name, before_s] : policy.revocations) {
    control::Revocation* const revocation = out->add_revocations();
    revocation->set_name(name);
    revocation->set_before_s(before_s);
  }
}

Policy FromProto(const control::Policy& from) {
  Policy policy;
  for (const control::Setting& one : from.settings()) {
    policy.settings[{one.keyspace(), one.name()}] = one.value();
  }
  for (const control::JoinToken& one : from.join_tokens()) {
    policy.join_tokens[one.digest()] = one.until_s();
  }
  for (const control::Revocation& one : from.revocations()) {
    policy.revocations[one.name()] = one.before_s();
  }
  for (const control::StoredSchedule& one : from.backup_schedules()) {
    policy.backup_schedules[one.name()] = one.value();
  }
  return policy;
}

ControlOutcome Apply(ControlData& data, const control::Setting& command) {
  if (IsExpectation(command)) return ApplyExpectation(data, command);
  if (command.name() == kLargeClusterSetting && command.keyspace().empty() &&
      MayBeLarge(data.map)) {
    return SetLargeCluster(data.map, command);
  }
  if (command.name() == kPromiseSetting) return AlterPromise(data, command);
  if (command.name() == kNameSetting) return RenameKeyspace(data, command);
  if (command.name() == kNameWithGrantsSetting && data.map.active_version >= 12) {
    return RenameWithGrants(data, command);
  }
  if (command.name() == kReplacesSetting && data.map.active_version >= 12) {
    return ApplyReplacement(data, command);
  }
  if (command.name() == kRaiseReplicasSetting && data.map.active_version >= 11) {
    return RaiseDefaultReplicas(data.map, command);
  }
  if (data.map.active_version >= 12 && IsFromSupersededRestore(*data.policy, command)) {
    return Refused(ErrorCode::kBeingRestored, "Another restore of the cluster has taken over.");
  }
  ControlOutcome outcome = Set(data, command);
  if (outcome.changed && command.name() == kWantedAck) PrepareAnew(data, command.keyspace());
  return outcome;
}

ControlOutcome Apply(ControlData& data, const control::JoinToken& command) {
  Policy next = *data.policy;
  std::erase_if(next.join_tokens, [&](const auto& one) { return one.second <= command.now_s(); });
  if (next.join_tokens.size() >= kJoinTokensMax) {
    return Refused(ErrorCode::kInvalidArgument,
                   fmt::format("{} join tokens are waiting to be used", kJoinTokensMax));
  }
  next.join_tokens[command.digest()] = command.until_s();
  return Replace(data, std::move(next));
}

ControlOutcome Apply(ControlData& data, const control::Revocation& command) {
  Policy next = *data.policy;
  std::uint64_t& before_s = next.revocations[command.name()];
  before_s = std::max(before_s, command.before_s());
  if (next.revocations.size() > kRevocationsMax || !Fits(command.name())) {
    return Refused(ErrorCode::kInvalidArgument, "a name of at most 256 bytes, and 10000 of them");
  }
  return Replace(data, std::move(next));
}

ControlOutcome Apply(ControlData& data, const control::StoredSchedule& command) {
  Policy next = *data.policy;
  std::string& value = next.backup_schedules[command.name()];
  // A proposal that is repeated after a lost response succeeds again.
  if (value != command.expected() && value != command.value())
    return Refused(ErrorCode::kStaleEpoch, "the backup schedule has changed");
  value = command.value();
  if (value.empty()) next.backup_schedules.erase(command.name());
  if (next.backup_schedules.size() > kBackupSchedulesMax) {
    return Refused(ErrorCode::kInvalidArgument,
                   fmt::format("A cluster has at most {} backup schedules.", kBackupSchedulesMax));
  }
  return Replace(data, std::move(next));
}

Status TakeJoinToken(ControlData& data, const control::AddNode& command) {
  const auto wanted = data.policy->settings.find({"", kJoinTokenSetting});
  const bool required = wanted != data.policy->settings.end() && wanted->second == kRequired;
  if (command.join_token().empty()) {
    if (!required) return Ok();
    return Fail(ErrorCode::kPermissionDenied,
                "New nodes need a join token. Create one with `coterie node token`, and pass it "
                "with --join-token.");
  }
  const auto found = data.policy->join_tokens.find(command.join_token());
  if (found == data.policy->join_tokens.end() || found->second <= command.now_s()) {
    return Fail(ErrorCode::kPermissionDenied,
                "The join token is none of this cluster's, was used, or has expired.");
  }
  Policy next = *data.policy;
  next.join_tokens.erase(command.join_token());
  data.policy = std::make_shared<const Policy>(std::move(next));
  return Ok();
}

void ForgetSettings(ControlData& data, const std::string& keyspace) {
  Policy next = *data.policy;
  std::erase_if(next.settings, [&](const auto& one) { return one.first.keyspace == keyspace; });
  Replace(data, std::move(next));
}

}  // namespace coterie::node

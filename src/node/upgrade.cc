// The part of ControlKeyspace that activates and holds format versions.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <string>

#include "base/feature.h"
#include "coterie/control.pb.h"
#include "node/control/default_replicas.h"
#include "node/control/version_hold.h"
#include "node/control_keyspace.h"
#include "resilience/backoff.h"

namespace coterie::node {
namespace {

constexpr Duration kHoldTimeout = 5s;
/// A node that has just started reports its version within this time.
constexpr Duration kVersionReportTime = 3s;

SettingName HoldSetting() { return {.keyspace = "", .name = kHeldVersionSetting}; }

std::uint32_t StoredHold(const Policy& policy) {
  const auto found = policy.settings.find(HoldSetting());
  if (found == policy.settings.end()) return 0;
  const std::string& text = found->second;
  std::uint32_t version = 0;
  std::from_chars(text.data(), text.data() + text.size(), version);
  return version;
}

}  // namespace

std::uint32_t ControlKeyspace::held_version() const {
  const std::uint32_t active = state_.map()->active_version;
  if (const std::uint32_t stored = StoredHold(*state_.policy()); stored >= active) return stored;
  return config_.hold_version >= active ? static_cast<std::uint32_t>(config_.hold_version) : 0;
}

runtime::Task<Status> ControlKeyspace::ActivateVersion(std::uint32_t version, Instant deadline) {
  const placement::ClusterMapPtr map = state_.map();
  control::Command command;
  command.set_raise_version(version);
  for (const std::string& name : FindUnmarkedDefaults(*map, config_.default_keyspaces))
    command.add_default_replicas(name);
  COT_CO_TRY(co_await ProposeCommand(command.SerializeAsString(), deadline));
  world_.log().Info("control", "version {} is active", version);
  co_return Ok();
}

// This node hears only its own release, so a barrier shows that a majority of the voters runs it.
// The version rises no further than kPreviousVersion: the next step needs every node, as always.
runtime::Task<Status> ControlKeyspace::RaiseOldVersion(Instant deadline) {
  const Status newest = co_await Newest(deadline);
  const std::uint32_t active = state_.map()->active_version;
  if (active >= kPreviousVersion) co_return Ok();
  if (!newest) {
    co_return Fail(ErrorCode::kOldFormat,
                   fmt::format("This node's data has format version {}. It waits until a majority "
                               "of the voters runs this release. Until then, you can put its "
                               "earlier release back, or install the one that the other nodes run.",
                               active));
  }
  // The admin API has no users yet, so the operator's consent comes from the configuration.
  if (config_.hold_version != 0 && StoredHold(*state_.policy()) < kPreviousVersion) {
    COT_CO_TRY(co_await Set(HoldSetting(), std::to_string(config_.hold_version), deadline));
  }
  if (const std::uint32_t held = held_version(); held != 0 && held < kPreviousVersion) {
    co_return Fail(
        ErrorCode::kOldFormat,
        fmt::format("The cluster is held at format version {}, which this release cannot serve. To "
                    "finalize, restart one node with hold_version = {}, and then run `coterie "
                    "upgrade finalize`. To go back, put the earlier release back.",
                    held, kPreviousVersion));
  }
  if (group_.replica().status().leading)
    co_return co_await ActivateVersion(kPreviousVersion, deadline);
  co_return Ok();
}

runtime::Task<Status> ControlKeyspace::AdvanceVersion(Instant deadline) {
  const std::uint32_t active = state_.map()->active_version;
  if (active < kPreviousVersion || held_version() == active) co_return Ok();
  std::uint32_t wanted = known_by_all_(*state_.map());
  if (wanted <= active) co_return Ok();
  // A new leader may not have applied a hold yet.
  COT_CO_TRY(co_await Newest(deadline));
  if (const std::uint32_t held = held_version(); held != 0) wanted = std::min(wanted, held);
  if (wanted > state_.map()->active_version) COT_CO_TRY(co_await ActivateVersion(wanted, deadline));
  co_return Ok();
}

runtime::Task<Status> ControlKeyspace::HoldVersion(Instant deadline) {
  const std::uint32_t active = state_.map()->active_version;
  // The state machine cannot refuse a raise, because the previous release stops at that entry
  // either way. A raise that the leader proposed before it applied the first of these two entries
  // precedes the second, so the check below sees it.
  for (int entry = 0; entry < 2; ++entry) {
    COT_CO_TRY(co_await Set(HoldSetting(), std::to_string(active), deadline));
  }
  if (const std::uint32_t now = state_.map()->active_version; now != active) {
    co_return Fail(ErrorCode::kInvalidArgument,
                   fmt::format("Format version {} became active before the hold.", now));
  }
  co_return Ok();
}

runtime::Task<Status> ControlKeyspace::FinalizeUpgrade(Instant deadline) {
  COT_CO_TRY(co_await Newest(deadline));
  const Instant last_try = state_.map()->large ? deadline : world_.Now() + kVersionReportTime;
  resilience::Backoff backoff(resilience::kPeerRetry);
  while (state_.map()->active_version < config_.version) {
    if (known_by_all_(*state_.map()) >= config_.version) {
      COT_CO_TRY(co_await ActivateVersion(config_.version, deadline));
      break;
    }
    if (world_.Now() >= std::min(last_try, deadline)) {
      co_return Fail(ErrorCode::kInvalidArgument,
                     fmt::format("A node is down or does not support format version {}. "
                                 "`coterie upgrade status` lists the nodes.",
                                 config_.version));
    }
    co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
  if (StoredHold(*state_.policy()) != 0) COT_CO_TRY(co_await Set(HoldSetting(), "", deadline));
  co_return Ok();
}

// A configured hold is stored in the cluster, so that it also binds a leader that lacks it.
runtime::Task<void> ControlKeyspace::HoldLoop() {
  resilience::Backoff backoff(resilience::kPeerRetry);
  for (;;) {
    const std::uint32_t held = held_version();
    if (held != 0 && held < config_.version) {
      world_.Raise(ConditionKind::kVersionHeld, {},
                   fmt::format("format version {} is held, and this node supports {}", held,
                               config_.version));
    } else {
      world_.Clear(ConditionKind::kVersionHeld);
    }
    // The next entries of a log that is being replayed may end the hold.
    const bool replaying = state_.map()->active_version < kPreviousVersion;
    if (held == 0 || held == StoredHold(*state_.policy()) || replaying) {
      co_await state_.changed().Wait();
      continue;
    }
    const Status stored =
        co_await Set(HoldSetting(), std::to_string(held), world_.Now() + kHoldTimeout);
    if (!stored) co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
}

}  // namespace coterie::node

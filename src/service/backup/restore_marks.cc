#include "service/backup/restore_marks.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "clock/wall_interval.h"
#include "keyspace/staging.h"
#include "node/control/restore_settings.h"
#include "resilience/backoff.h"

namespace coterie::node {
namespace {

/// A mark that is younger is not renewed: the command sends its request to every node.
constexpr Duration kMarkFreshFor = std::chrono::minutes(5);
constexpr Duration kMarkExpiryInterval = std::chrono::minutes(1);
constexpr Duration kMarkRemovalTimeout = std::chrono::seconds(10);

std::uint64_t Milliseconds(Duration duration) {
  return static_cast<std::uint64_t>(duration / std::chrono::milliseconds(1));
}

/// 0: the keyspace has no mark.
std::uint64_t MarkedUntilMs(const Policy& policy, const std::string& keyspace) {
  const auto found = policy.settings.find({keyspace, kRestoringSetting});
  return found == policy.settings.end() ? 0 : text::ParseUnsigned(found->second).value_or(0);
}

}  // namespace

RestoreMarks::RestoreMarks(runtime::World& world, Control& control, OperatorControl& operators)
    : world_(world), control_(control), operators_(operators) {
  scope_.Spawn(ExpiryLoop());
}

std::uint64_t RestoreMarks::NowMs() const { return clock::MiddleMs(world_.DateNow()); }

runtime::Task<Status> RestoreMarks::Set(std::string keyspace, Instant deadline) {
  COT_CO_TRY(co_await control_.Newest(deadline));
  const std::uint64_t before_ms = MarkedUntilMs(*operators_.policy(), keyspace);
  const std::uint64_t until_ms = NowMs() + Milliseconds(kLease);
  if (before_ms + Milliseconds(kMarkFreshFor) > until_ms) co_return Ok();
  const SettingName setting{keyspace, kRestoringSetting};
  COT_CO_TRY(co_await operators_.Set(setting, std::to_string(until_ms), deadline));
  if (before_ms == 0)
    world_.log().Info("backup", "{}: background work is paused for a restore", keyspace);
  co_return Ok();
}

runtime::Task<Status> RestoreMarks::Remove(std::string keyspace, Instant deadline) {
  // It will never be complete, and its sagas must not run.
  if (keyspace::IsStaged(keyspace)) co_return co_await control_.DropKeyspace(keyspace, deadline);
  const SettingName setting{keyspace, kRestoringSetting};
  COT_CO_TRY(co_await operators_.Set(setting, "", deadline));
  world_.log().Info("backup", "{}: background work resumes", keyspace);
  co_return Ok();
}

runtime::Task<Status> RestoreMarks::Claim(std::string keyspace, std::uint64_t attempt,
                                          Instant deadline) {
  COT_CO_TRY(co_await control_.Newest(deadline));
  const SettingName setting{std::move(keyspace), kRestoreOwnerSetting};
  COT_CO_TRY(co_await operators_.Set(setting, std::to_string(attempt), deadline));
  co_return Ok();
}

runtime::Task<Result<RestoreMarks::Admission>> RestoreMarks::Admit(std::string keyspace,
                                                                   std::uint64_t attempt,
                                                                   Instant deadline) {
  // It is listed before the check, so a block either sees a claim or is awaited by its Drain.
  std::erase_if(admitted_, [](const auto& each) { return each.second.expired(); });
  Admission admission = std::make_shared<const int>();
  admitted_.emplace(keyspace, admission);
  COT_CO_TRY(co_await control_.Newest(deadline));
  const PolicyPtr policy = operators_.policy();
  const auto owner = policy->settings.find({keyspace, kRestoreOwnerSetting});
  if (owner == policy->settings.end() || owner->second != std::to_string(attempt))
    co_return Fail(ErrorCode::kBeingRestored, "Another restore has taken over '" + keyspace + "'.");
  co_return admission;
}

runtime::Task<Status> RestoreMarks::Drain(std::string keyspace, Instant deadline) {
  const auto is_writing = [&keyspace](const auto& each) {
    return each.first == keyspace && !each.second.expired();
  };
  resilience::Backoff backoff(resilience::kRoutingRetry);
  while (std::ranges::any_of(admitted_, is_writing)) {
    if (world_.Now() >= deadline)
      co_return Fail(ErrorCode::kTimedOut, "Another restore is still writing.");
    co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
  co_return Ok();
}

runtime::Task<void> RestoreMarks::ExpiryLoop() {
  for (;;) {
    bool marked = false;
    const PolicyPtr policy = operators_.policy();
    for (const auto& setting : policy->settings) {
      if (setting.first.name != kRestoringSetting) continue;
      marked = true;
      const std::string& keyspace = setting.first.keyspace;
      if (MarkedUntilMs(*policy, keyspace) > NowMs()) continue;
      // A node that was cut off may have missed a renewal.
      const Instant deadline = world_.Now() + kMarkRemovalTimeout;
      const Status newest = co_await control_.Newest(deadline);
      const std::uint64_t until_ms = MarkedUntilMs(*operators_.policy(), keyspace);
      if (!newest || until_ms == 0 || until_ms > NowMs()) continue;
      world_.log().Warn("backup", "{}: its restore was abandoned", keyspace);
      (void)co_await Remove(keyspace, deadline);
    }
    if (marked) {
      co_await runtime::Sleep(world_.executor(), kMarkExpiryInterval);
    } else {
      co_await operators_.changed().Wait();
    }
  }
}

}  // namespace coterie::node

#include "service/backup/history_holds.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "clock/wall_interval.h"
#include "node/control/hold_names.h"
#include "node/settings/range_settings.h"

namespace coterie::node {
namespace {

constexpr Duration kCutHoldLease = 600s;
constexpr Duration kCutHoldRenewal = 180s;
constexpr Duration kHoldChangeTimeout = 10s;
constexpr Duration kHoldExpiryInterval = 10s;
constexpr int kHoldReleaseAttempts = 3;
/// The rest of the cluster's settings is left to operators.
constexpr std::size_t kHistoryHoldsMax = kSettingsMax / 2;
constexpr Duration kDroppedHoldShownFor = std::chrono::hours(1);

bool IsSlotHold(const HistoryHold& hold) { return hold.name.starts_with(kSlotHoldPrefix); }

/// Whether an archiver relies on it for longer than one command.
bool IsLastingHold(const HistoryHold& hold) {
  return !hold.name.starts_with(kCutHoldPrefix) && !hold.name.starts_with(kGraceHoldPrefix) &&
         !IsSlotHold(hold);
}

/// Shows a condition for each replication slot that is far behind, or has just lost its hold.
class AbandonedSlots {
 public:
  explicit AbandonedSlots(runtime::World& world) : world_(world) {}
  bool empty() const { return shown_until_.empty(); }

  void AddDropped(const HistoryHold& hold, std::string_view reason) {
    if (!IsSlotHold(hold)) return;
    shown_until_[SubjectOf(hold)] = world_.Now() + kDroppedHoldShownFor;
    world_.Raise(ConditionKind::kSlotAbandoned, SubjectOf(hold),
                 fmt::format("Its history hold was dropped, because {}. The slot is lost unless "
                             "its consumer catches up at once.",
                             reason));
  }

  void Update(const Policy& policy, std::uint64_t now_ms) {
    constexpr std::uint64_t kBehindMaxMs = 3'600'000;
    std::set<std::string> behind;
    for (const HistoryHold& hold : HistoryHoldsOf(policy)) {
      if (!IsSlotHold(hold)) continue;
      if (const auto shown = shown_until_.find(SubjectOf(hold)); shown != shown_until_.end())
        shown->second = Instant();
      if (now_ms < hold.from + std::min(kBehindMaxMs, (hold.expires_ms - hold.from) / 2)) continue;
      behind.insert(SubjectOf(hold));
      shown_until_.try_emplace(SubjectOf(hold));
      world_.Raise(ConditionKind::kSlotAbandoned, SubjectOf(hold),
                   fmt::format("It is {} s behind, and loses its history in {} s.",
                               (now_ms - hold.from) / 1000,
                               (std::max(hold.expires_ms, now_ms) - now_ms) / 1000));
    }
    std::erase_if(shown_until_, [&](const auto& one) {
      if (behind.contains(one.first) || world_.Now() < one.second) return false;
      world_.Clear(ConditionKind::kSlotAbandoned, one.first);
      return true;
    });
  }

 private:
  static std::string SubjectOf(const HistoryHold& hold) {
    return fmt::format("slot {} of database {}", hold.name.substr(kSlotHoldPrefix.size()),
                       hold.keyspace);
  }

  runtime::World& world_;
  std::map<std::string, Instant> shown_until_;
};

/// Shows a condition for each keyspace that has lost its last such hold.
class DroppedHolds {
 public:
  explicit DroppedHolds(runtime::World& world) : world_(world) {}
  bool empty() const { return shown_until_.empty(); }

  void Add(const HistoryHold& hold, std::string_view reason, const Policy& policy) {
    if (!IsLastingHold(hold)) return;
    world_.log().Warn("backup", "{}: dropped the history hold {}, because {}", hold.keyspace,
                      hold.name, reason);
    if (IsHeld(policy, hold.keyspace)) return;
    shown_until_[hold.keyspace] = world_.Now() + kDroppedHoldShownFor;
    world_.Raise(ConditionKind::kArchiveStalled, SubjectOf(hold.keyspace),
                 fmt::format("The history hold {} was dropped, because {}. Check that the archiver "
                             "runs; it may need a new backup.",
                             hold.name, reason));
  }

  void ClearOutdated(const placement::ClusterMap& map, const Policy& policy) {
    std::erase_if(shown_until_, [&](const auto& one) {
      const auto& [keyspace, until] = one;
      if (world_.Now() < until && map.Find(keyspace) != nullptr && !IsHeld(policy, keyspace))
        return false;
      world_.Clear(ConditionKind::kArchiveStalled, SubjectOf(keyspace));
      return true;
    });
  }

 private:
  static bool IsHeld(const Policy& policy, const std::string& keyspace) {
    return std::ranges::any_of(HistoryHoldsOf(policy, keyspace), IsLastingHold);
  }
  /// Schedules raise the same condition under their names.
  static std::string SubjectOf(const std::string& keyspace) { return "keyspace " + keyspace; }

  runtime::World& world_;
  std::map<std::string, Instant> shown_until_;
};

}  // namespace

std::uint64_t HistoryHolds::NowMs() const { return clock::MiddleMs(world_.DateNow()); }

// A running backup ends by itself, and is most needed when a disk is full.
bool HistoryHolds::MeetsFullDisk(const HistoryHold& hold) const {
  return world_.conditions().Holds(ConditionKind::kDiskFull) &&
         !hold.name.starts_with(kCutHoldPrefix);
}

runtime::Task<Status> HistoryHolds::Set(HistoryHold hold, Duration lease, Instant deadline) {
  if (MeetsFullDisk(hold)) co_return Fail(ErrorCode::kDiskFull, "History cannot be held.");
  const PolicyPtr policy = operators_.policy();
  if (!policy->settings.contains(hold.setting()) &&
      HistoryHoldsOf(*policy).size() >= kHistoryHoldsMax) {
    co_return Fail(ErrorCode::kOverloaded,
                   fmt::format("A cluster has at most {} history holds.", kHistoryHoldsMax));
  }
  hold.expires_ms = NowMs() + static_cast<std::uint64_t>(lease / 1ms);
  co_return co_await operators_.Set(hold.setting(), hold.value(), deadline);
}

runtime::Task<Status> HistoryHolds::Release(HistoryHold hold, Instant deadline) {
  co_return co_await operators_.Set(hold.setting(), "", deadline);
}

runtime::Task<void> HistoryHolds::ReleaseInBackground(HistoryHold hold) {
  co_await runtime::Yield(world_.executor());  // the node may be shutting down
  for (int attempt = 0; attempt < kHoldReleaseAttempts; ++attempt) {
    const Instant deadline = world_.Now() + kHoldChangeTimeout;
    const Status released = co_await Release(hold, deadline);
    if (released || released.error().code == ErrorCode::kNoKeyspace) break;
    co_await runtime::SleepUntil(world_.executor(), deadline);
  }
}

runtime::Task<void> HistoryHolds::ExpiryLoop() {
  const auto must_end = [this](const HistoryHold& hold) {
    return hold.expires_ms <= NowMs() || MeetsFullDisk(hold);
  };
  AbandonedSlots slots(world_);
  for (DroppedHolds dropped(world_);;) {
    while (dropped.empty() && slots.empty() && HistoryHoldsOf(*operators_.policy()).empty())
      co_await operators_.changed().Wait();
    co_await runtime::Sleep(world_.executor(), kHoldExpiryInterval);
    dropped.ClearOutdated(*control_.map(), *operators_.policy());
    slots.Update(*operators_.policy(), NowMs());
    if (std::ranges::none_of(HistoryHoldsOf(*operators_.policy()), must_end)) continue;
    // A node that was cut off may have missed a renewal.
    const Instant deadline = world_.Now() + kHoldChangeTimeout;
    const Status newest = co_await control_.Newest(deadline);
    if (!newest) continue;
    const std::vector<HistoryHold> holds = HistoryHoldsOf(*operators_.policy());
    for (const HistoryHold& hold : holds) {
      if (!must_end(hold)) continue;
      const Status released = co_await Release(hold, deadline);
      if (!released) break;
      const std::string_view reason =
          hold.expires_ms <= NowMs() ? "it expired" : "the disk is full";
      dropped.Add(hold, reason, *operators_.policy());
      slots.AddDropped(hold, reason);
    }
  }
}

CutHold::CutHold(HistoryHolds& holds, std::string keyspace, std::uint64_t from_ms)
    : holds_(holds),
      hold_{.keyspace = std::move(keyspace),
            .name = fmt::format("{}{:016x}", kCutHoldPrefix, holds.world_.random().Next()),
            .from = from_ms} {}

CutHold::~CutHold() {
  if (may_be_stored_) holds_.scope_.Spawn(holds_.ReleaseInBackground(hold_));
}

runtime::Task<void> CutHold::RenewIfDue() {
  const Instant now = holds_.world_.Now();
  if (now < renew_at_) co_return;
  renew_at_ = now + kCutHoldRenewal;
  may_be_stored_ = true;
  std::ignore = co_await holds_.Set(hold_, kCutHoldLease, now + kHoldChangeTimeout);
}

}  // namespace coterie::node

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

#include "clock/wall_interval.h"
#include "node/leaderless/state.h"

// This machine's clock beside those of the others. What they would refuse is not stamped.
namespace coterie::node {

namespace {
constexpr std::int64_t kNsPerMs = 1'000'000;
std::int64_t Ms(Duration duration) { return duration / std::chrono::milliseconds(1); }
}  // namespace

/// How far `ms` is ahead of the date that this node goes by; nullopt: nothing is known of it.
std::optional<std::int64_t> LeaderlessReplicas::State::AheadOf(NodeId node, std::uint64_t ms) {
  const auto by =
      world.date().AheadOfDate(node, static_cast<std::int64_t>(ms) * kNsPerMs, world.BootNow());
  return by ? std::optional(Ms(*by)) : std::nullopt;
}

/// The same of this machine's clock and that node's.
std::optional<std::int64_t> LeaderlessReplicas::State::ClockAheadOf(NodeId node) {
  const WallInterval now = world.WallNow();
  const auto by = world.date().AheadOfWall(node, std::midpoint(now.earliest_ns, now.latest_ns),
                                           world.BootNow());
  return by ? std::optional(Ms(*by)) : std::nullopt;
}

/// Error kClockTooFarAhead: half of the replicas or more would not take what is stamped so.
Status LeaderlessReplicas::State::CheckStamp(Slot& slot, HybridTime time) {
  const std::pair checked(clock::PhysicalMs(time), date_read_at.value_or(Instant()));
  if (slot.stamp_checked == checked) return Ok();
  std::size_t refusing = 0;
  std::int64_t furthest = 0;
  for (const Remote& remote : slot.others) {
    const auto ahead = AheadOf(remote.node, clock::PhysicalMs(time));
    if (!ahead || *ahead <= Ms(options.drift_max)) continue;
    ++refusing;
    furthest = std::max(furthest, *ahead);
  }
  if (refusing == 0 || 2 * refusing < slot.others.size() + 1) {
    slot.stamp_checked = checked;
    return Ok();
  }
  return coterie::Fail(
      ErrorCode::kClockTooFarAhead,
      fmt::format("this node's clock is {} ms ahead of those of {} of the other {} replicas, which "
                  "would refuse its timestamps; the limit is {} ms",
                  furthest, refusing, slot.others.size(), Ms(options.drift_max)));
}

/// The time by the clock, for others to know; it binds this node to nothing that they would refuse.
HybridTime LeaderlessReplicas::State::TimeToTell() {
  const WallInterval& now = Turn();
  const std::uint64_t ms = clock::MiddleMs(now);
  const bool ahead = std::ranges::any_of(links, [&](const auto& each) {
    const auto by = AheadOf(each.first, ms);
    return by && *by > Ms(options.drift_max);
  });
  if (!ahead) return clock.Next(now);
  return std::max(clock.last(), clock::MakeHybridTime(ms, 0));
}

/// Makes the clock ready for a stamp. What it gave while it was ahead, and nobody used, is taken
/// back once it is right again.
Status LeaderlessReplicas::State::PrepareClock() {
  const WallInterval& now = Turn();
  clock::HybridClock limit(options.drift_max);
  if (limit.Observe(clock.last(), now)) return Ok();
  COT_TRY(limit.Observe(used, now));
  clock = limit;
  return Ok();
}

/// The time of a mutation; `time` unless that is 0.
Result<HybridTime> LeaderlessReplicas::State::Stamp(Slot& slot, HybridTime time) {
  COT_TRY(PrepareClock());
  const WallInterval& now = Turn();
  if (time != HybridTime()) {
    COT_TRY(clock.Observe(time, now));
    COT_TRY(CheckStamp(slot, time));
    return time;
  }
  COT_TRY(CheckStamp(slot, std::max(clock.last(), clock::MakeHybridTime(clock::MiddleMs(now), 0))));
  return clock.Next(now);
}

void LeaderlessReplicas::State::WatchClocks() {
  if (world.WallNow().synchronized) {
    world.Clear(ConditionKind::kClockUnsynchronized);
  } else {
    world.Raise(
        ConditionKind::kClockUnsynchronized, {},
        fmt::format("the clock error is unknown; leaderless keyspaces accept timestamps up to "
                    "{} ms ahead of this clock",
                    Ms(options.drift_max)));
  }
  (void)Turn();
  if (world.date().alone()) {
    world.Raise(ConditionKind::kClockAlone, {}, "no other node's clock is known");
  } else {
    world.Clear(ConditionKind::kClockAlone);
  }
  for (const auto& [node, link] : links) {
    const auto ahead = ClockAheadOf(node);
    const std::string subject = fmt::format("node {}", node.value);
    if (!ahead || std::abs(*ahead) <= Ms(options.drift_max)) {
      world.Clear(ConditionKind::kClockSkew, subject);
      continue;
    }
    world.Raise(ConditionKind::kClockSkew, subject,
                fmt::format("this clock is {:.1f} s {} it; the limit is {:.1f} s; {} writes and {} "
                            "mutations of others were refused for it",
                            static_cast<double>(std::abs(*ahead)) / 1000,
                            *ahead > 0 ? "ahead of" : "behind",
                            static_cast<double>(Ms(options.drift_max)) / 1000, stats.clock_writes,
                            stats.clock_refused));
  }
}

LeaderlessReplicas::Clocks LeaderlessReplicas::clocks() const {
  const WallInterval now = state_->world.WallNow();
  Clocks clocks{
      .drift_max_ms = Ms(state_->options.drift_max),
      .ahead_of_date_ms = (now.earliest_ns - state_->world.DateNow().earliest_ns) / kNsPerMs,
      .writes_refused = state_->stats.clock_writes,
      .mutations_refused = state_->stats.clock_refused,
      .ahead_ms = {}};
  for (const auto& [node, link] : state_->links) {
    if (const auto ahead = state_->ClockAheadOf(node)) clocks.ahead_ms.emplace_back(node, *ahead);
  }
  return clocks;
}

}  // namespace coterie::node

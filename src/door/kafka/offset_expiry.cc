#include "door/kafka/offset_expiry.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "door/kafka/door_state.h"
#include "node/kind/stream_admin.h"
#include "runtime/jobs.h"

namespace coterie::door::kafka {
namespace {

constexpr Duration kOffsetPassIntervalMin = 10s;
constexpr Duration kOffsetPassIntervalMax = std::chrono::minutes(10);
constexpr Duration kOffsetExpiryTimeout = 10s;

/// Share groups and rows that cannot be read never count as empty.
bool IsEmptyGroupRow(DoorState& door, const node::Streams::GroupRow& row) {
  if (row.version == 0) return true;
  const GroupLimits& limits = door.options.limits.groups;
  if (const auto consumers = Consumers::Decode(row.value, limits, door.world.Now()))
    return consumers->empty() && !consumers->together();
  const auto group = Group::Decode(row.value, limits, door.world.Now());
  return group && group->idle();
}

runtime::Task<Status> ExpireOffsetsOf(DoorState* door, std::string group, Instant deadline) {
  COT_CO_ASSIGN(const auto row, co_await door->streams.ReadGroup(group, deadline));
  if (!IsEmptyGroupRow(*door, row)) {
    // Members that died with the last coordinator time out only once this one has loaded the group.
    std::ignore = co_await door->coordinator.Describe(std::move(group), deadline);
    co_return Ok();
  }
  // If an open transaction aborts, its consumer goes back to the committed offsets.
  const auto undecided = co_await PendingPartitions(&door->streams, group, deadline);
  if (!undecided || !undecided->empty()) co_return Ok();
  if (row.version != 0) {
    COT_CO_ASSIGN(const auto positions, co_await door->streams.PositionsOf(group, deadline));
    if (positions.empty()) {
      node::Streams::GroupRow removal{row.version, ""};
      COT_CO_TRY(co_await door->streams.WriteGroup(std::move(group), std::move(removal), deadline));
      co_return Ok();
    }
  }
  const Duration retention = door->options.defaults->offsets_retention;
  if (retention == Duration::zero()) co_return Ok();
  co_return co_await door->options.admin->ExpirePositions(std::move(group), row.version, retention,
                                                          deadline);
}

/// A group that fails is left to the next pass.
runtime::Task<void> PassOverGroups(DoorState* door, runtime::Job* job) {
  const auto groups = co_await door->streams.Groups(door->world.Now() + kOffsetExpiryTimeout);
  if (!groups) co_return;
  std::size_t left = groups->size();
  for (const std::string& group : *groups) {
    --left;
    if (group.starts_with(kOwnRows) || !door->options.reactors.share().Owns(group)) continue;
    const Instant deadline = door->world.Now() + kOffsetExpiryTimeout;
    const auto purged = co_await door->options.admin->PurgePositions(group, deadline);
    std::ignore = co_await ExpireOffsetsOf(door, group, deadline);
    co_await job->Pace({.done = purged.value_or(0),
                        .backlog = left,
                        .position = fmt::format("{} groups left", left)});
  }
}

}  // namespace

runtime::Task<void> RunOffsetExpiry(DoorState* door) {
  runtime::Job job(door->world, {.kind = runtime::JobKind::kExpiry,
                                 .subject = fmt::format("kafka offsets on reactor {}",
                                                        door->options.reactors.index())});
  for (Instant last = door->world.Now();;) {
    job.Idle({});
    co_await runtime::Sleep(door->world.executor(), kOffsetPassIntervalMin);
    const Duration retention = door->options.defaults->offsets_retention;
    const Duration interval = retention == Duration::zero()
                                  ? kOffsetPassIntervalMax
                                  : std::min(retention / 4, kOffsetPassIntervalMax);
    if (door->world.Now() < last + interval) continue;
    co_await PassOverGroups(door, &job);
    last = door->world.Now();
  }
}

}  // namespace coterie::door::kafka

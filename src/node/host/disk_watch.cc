#include "node/host/disk_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/host/mutants.h"

namespace coterie::node {

namespace {
constexpr Duration kLook = 1s;
constexpr std::uint64_t kMiB = 1u << 20;
constexpr std::uint64_t kReserveMax = 1024 * kMiB;
constexpr std::uint64_t kWarningMax = 20 * 1024 * kMiB;
constexpr std::uint64_t kSegmentsReserved = 4;
}  // namespace

DiskBounds BoundsOf(std::uint64_t total, std::uint64_t asked, std::uint64_t segment_bytes) {
  std::uint64_t reserve = asked;
  if (reserve == 0) {
    reserve = std::min(total / 20, kReserveMax);
    reserve = std::max(reserve, kSegmentsReserved * segment_bytes);
  }
  reserve = std::min(reserve, total / 4);
  return {.reserve = reserve, .warning = std::max(std::min(total / 10, kWarningMax), 2 * reserve)};
}

DiskWatch::DiskWatch(runtime::World& world, std::string dir, std::uint64_t asked,
                     std::uint64_t segment_bytes, std::function<void(bool full)> looked)
    : world_(world),
      dir_(std::move(dir)),
      asked_(asked),
      segment_bytes_(segment_bytes),
      looked_(std::move(looked)),
      told_(world.metrics().AddSource([this](MetricSamples& out) {
        out.Add(Metric::kDiskFree, space_.free);
        out.Add(Metric::kDiskSize, space_.total);
      })) {
  scope_.Spawn(Loop());
}

runtime::Task<void> DiskWatch::Loop() {
  bool told = false;
  for (;;) {
    auto space = co_await world_.disk().Space(dir_);
    if (space) {
      Judge(*space);
      if (looked_) looked_(full_);
    } else if (!std::exchange(told, true)) {
      world_.log().Warn("node", "the disk's space is not known: {}", Describe(space.error()));
    }
    co_await runtime::Sleep(world_.executor(), kLook);
  }
}

void DiskWatch::Judge(const runtime::DiskSpace& space) {
  space_ = space;
  const DiskBounds bounds = BoundsOf(space.total, asked_, segment_bytes_);
  Judge(ConditionKind::kDiskNearlyFull, nearly_full_, bounds.warning, space);
  Judge(ConditionKind::kDiskFull, full_, bounds.reserve, space);
}

void DiskWatch::Judge(ConditionKind kind, bool& holds, std::uint64_t bound,
                      const runtime::DiskSpace& space) {
  if (holds && COT_NODE_MUTANT(kDiskStaysFull)) return;
  holds = space.free < (holds ? bound + bound / 4 : bound);
  if (!holds) return world_.Clear(kind, dir_);
  world_.Raise(kind, dir_,
               fmt::format("{} of {} MiB are free; the limit is {} MiB", space.free / kMiB,
                           space.total / kMiB, bound / kMiB));
}

Status CheckDiskSpace(const runtime::World& world) {
  const auto& all = world.conditions().all();
  const auto found = all.lower_bound({ConditionKind::kDiskFull, std::string()});
  if (found == all.end() || found->first.first != ConditionKind::kDiskFull) return Ok();
  return Fail(ErrorCode::kDiskFull, found->first.second + ": " + found->second.text);
}

}  // namespace coterie::node

// The sizes of leaderless shards, and deciding when one splits.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/prefix_end.h"
#include "model/cells/layout.h"
#include "node/leaderless/splits.h"
#include "node/settings/split_bytes.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {
namespace {

constexpr Duration kSizeCheckInterval = 1s;
constexpr Duration kSplitRetry = 15s;
/// Each half must get at least this fraction of the limit. One large key would otherwise be copied
/// again and again.
constexpr std::uint64_t kSmallerHalfDivisor = 8;
/// A shard is not estimated again before it can have reached the limit at this rate.
constexpr std::uint64_t kGrowthBytesPerSecond = 256U << 20;

class ShardSizes {
 public:
  explicit ShardSizes(LeaderlessReplicas::State& state) : state_(state) {}

  Task<void> Check() {
    const placement::ClusterMapPtr map = state_.host.control.map();
    PolicyPtr policy = state_.host.policy ? state_.host.policy() : nullptr;
    if (policy != nullptr && policy != policy_) {
      policy_ = std::move(policy);
      for (auto& [id, known] : known_) known.changed_at = state_.world.Now();
    }
    std::erase_if(known_, [this](const auto& each) { return state_.Find(each.first) == nullptr; });
    if (!state_.splits->empty()) co_return;
    for (const auto& [id, slot] : state_.slots) {
      if (!slot->proposes_splits || !slot->active() || !IsTooLarge(*slot, *map)) continue;
      const placement::ShardList& shards = map->KeyspaceOf(id)->shards;
      const auto range = placement::HashRangeOf(shards, shards.Locate(id).position());
      co_await MeasureAndPropose(id, slot->epoch, range.middle());
      co_return;
    }
  }

 private:
  struct Known {
    VersionVector applied;
    Instant changed_at;
    Instant retry_at{};
    Instant estimate_at{};
    std::uint64_t limit = 0;
    std::uint64_t estimate = 0;
    std::uint64_t measure_at = 0;  ///< the estimate from which the shard is measured
  };

  bool IsTooLarge(const Slot& slot, const placement::ClusterMap& map) {
    const Instant now = state_.world.Now();
    const auto [entry, is_new] = known_.try_emplace(slot.id);
    Known& known = entry->second;
    if (is_new || known.applied != slot.tracker.applied()) {
      known.applied = slot.tracker.applied();
      known.changed_at = now;
    }
    // The engine learns of a change only with the next write-back.
    const bool may_grow = now - known.changed_at <= 2 * state_.options.write_back_interval;
    const bool was_large = known.limit != 0 && known.estimate >= known.measure_at;
    if ((!may_grow && !was_large) || now < known.retry_at) return false;
    const placement::Keyspace* const keyspace = map.KeyspaceOf(slot.id);
    if (keyspace == nullptr || keyspace->shards.size() >= keyspace::kRangeShardsMax) return false;
    const std::uint64_t limit = SplitBytesOf(*policy_, keyspace->promise);
    if (std::exchange(known.limit, limit) != limit) {
      known.measure_at = limit;
      known.estimate_at = now;
    }
    if (limit == 0 || now < known.estimate_at) return false;
    known.estimate = state_.ApproximateBytes(slot);
    const std::uint64_t remaining = limit - std::min(limit, known.estimate);
    known.estimate_at = now + std::min<Duration>(state_.options.write_back_interval,
                                                 std::chrono::seconds(std::min<std::uint64_t>(
                                                     remaining / kGrowthBytesPerSecond, 3600)));
    const bool at_rest = std::ranges::all_of(slot.others, [](const Remote& remote) {
      return remote.phase == placement::Phase::kActive;
    });
    return known.estimate >= known.measure_at && at_rest && state_.splits->Obstacle(slot).empty();
  }

  // The estimate includes overwritten data, and does not tell how the halves compare.
  Task<void> MeasureAndPropose(ShardId id, Epoch epoch, std::uint64_t middle) {
    Known& known = known_.at(id);
    runtime::Job job(state_.world,
                     {.kind = runtime::JobKind::kStatistics,
                      .subject = fmt::format("size of leaderless shard {}", id.value)});
    std::array<std::uint64_t, 2> halves{};
    std::string from;
    const auto read = [&]() -> Result<CellPage> {
      const Slot* const slot = state_.Find(id);
      if (slot == nullptr || slot->epoch != epoch) return Fail(ErrorCode::kNotReplica);
      return ReadCellPage(state_, *slot, from);
    };
    for (;;) {
      Result<CellPage> page = co_await storage::ReadWithoutBlocking(read);
      const Slot* const slot = state_.Find(id);
      if (!page || slot == nullptr) co_return;
      for (const auto& [key, cell] : page->cells) {
        halves[HashOfCell(*slot, key) < middle ? 0 : 1] += key.size() + cell.size();
      }
      if (halves[0] + halves[1] >= known.limit &&
          std::ranges::min(halves) >= known.limit / kSmallerHalfDivisor) {
        break;
      }
      if (!page->next) {
        known.measure_at = known.estimate + (known.estimate / 4);
        co_return;
      }
      from = std::move(*page->next);
      co_await job.Pace({.done = page->cells.size(), .backlog = page->cells.size()});
    }
    known.retry_at = state_.world.Now() + kSplitRetry;
    std::ignore = co_await state_.splits->Propose(id, epoch, ShardId(), NodeId());
  }

  LeaderlessReplicas::State& state_;
  PolicyPtr policy_ = std::make_shared<const Policy>();
  std::map<ShardId, Known> known_;
};

}  // namespace

std::uint64_t LeaderlessReplicas::State::ApproximateBytes(const Slot& slot) const {
  if (slot.tables) return tables.ApproximateBytes(slot.id);
  const std::string prefix = cells::SpaceKey(cells::kCellSpace, slot.id);
  return engine->ApproximateBytes(prefix, PrefixEnd(prefix));
}

Result<std::uint64_t> LeaderlessReplicas::ApproximateBytes(ShardId shard) const {
  const Slot* const slot = state_->Find(shard);
  if (slot == nullptr || !slot->placed || state_->damaged()) return Fail(ErrorCode::kNotReplica);
  return state_->ApproximateBytes(*slot);
}

Task<void> WatchShardSizes(LeaderlessReplicas::State* state) {
  ShardSizes sizes(*state);
  for (;;) {
    co_await runtime::Sleep(state->world.executor(), kSizeCheckInterval);
    co_await sizes.Check();
  }
}

}  // namespace coterie::node

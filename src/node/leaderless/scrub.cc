// Scrubbing compares each shard with another replica from time to time, since disks lose data too.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/leaderless/state.h"
#include "storage/job_position.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {
namespace {

constexpr std::size_t kScrubSliceCells = 1000;
/// A shard whose parts fail so often in a row is left until the next cycle.
constexpr int kScrubAttemptsMax = 3;

class Scrubber {
 public:
  // The file is beside the engine's directory, which each reactor has in a folder of its own.
  explicit Scrubber(LeaderlessReplicas::State& state)
      : state_(state),
        position_(state.world, state.host.dir.substr(0, state.host.dir.rfind('/')),
                  "leaderless-scrub") {}

  Task<void> Run() {
    // The position is a shard's ID, and in the middle of a shard a space and the next cell's key.
    const std::string stored = co_await position_.Load();
    const std::size_t space = stored.find(' ');
    shard_ = ShardId(text::ParseUnsigned(stored.substr(0, space)).value_or(0));
    if (space != std::string::npos) from_ = stored.substr(space + 1);
    runtime::World& world = state_.world;
    for (Instant began = world.Now();; ++round_) {
      co_await runtime::SleepUntil(world.executor(), began + Interval());
      began = world.Now();
      auto at = state_.slots.lower_bound(shard_);
      if (at == state_.slots.end()) at = state_.slots.begin();
      if (at == state_.slots.end()) continue;
      if (std::exchange(shard_, at->first) != at->first) from_.clear();
      const bool finished = co_await ScrubShard();
      if (!finished && !from_.empty() && ++failures_ < kScrubAttemptsMax) continue;
      failures_ = 0;
      from_.clear();
      ++shard_;
      co_await Save();
    }
  }

 private:
  /// From the beginning of one shard to that of the next.
  Duration Interval() const {
    const auto shards = std::max<Duration::rep>(std::ssize(state_.slots), 1);
    return std::min(state_.options.scrub_interval, state_.options.scrub_cycle / shards);
  }

  Task<void> Save() {
    return position_.Save(std::to_string(shard_.value) + (from_.empty() ? "" : " " + from_));
  }

  /// Null: the shard cannot be scrubbed now.
  Slot* Scrubbed() {
    Slot* const slot = state_.Find(shard_);
    // Where sites order their own writes, cells must not arrive before their mutations.
    const bool may = slot != nullptr && slot->active() && !slot->repairing && !slot->site &&
                     !slot->others.empty();
    return may ? slot : nullptr;
  }

  Task<bool> ScrubShard() {
    if (Scrubbed() == nullptr) co_return false;
    CellTransfer job(state_.world, runtime::JobKind::kScrub, shard_);
    const std::uint64_t before = state_.stats.reconciled;
    Status status;
    do {
      status = co_await ScrubPart(&job);
      if (status && !from_.empty()) co_await Save();
    } while (status && !from_.empty());
    if (!status || state_.stats.reconciled != before) {
      state_.world.log().Info(
          "leaderless", "shard {}: compared with another replica: {}", shard_.value,
          status ? fmt::format("{} cells differed", state_.stats.reconciled - before)
                 : Describe(status.error()));
    }
    co_return status.has_value();
  }

  /// Compares the cells from `from_` on, and advances it; to "" at the end of the shard.
  Task<Status> ScrubPart(CellTransfer* job) {
    const std::size_t part_cells = state_.options.scrub_part_cells;
    std::string end = from_;
    std::size_t cells = 0;
    do {
      const std::size_t wanted = std::min(kScrubSliceCells, part_cells - cells);
      COT_CO_ASSIGN(Slice slice,
                    co_await storage::ReadWithoutBlocking([&] { return Skip(end, wanted); }));
      cells += slice.cells;
      end = std::move(slice.end);
      co_await job->Pace(0, 0, 1);
    } while (!end.empty() && cells < part_cells);
    Slot* const slot = Scrubbed();
    const std::vector<NodeId> others =
        slot != nullptr ? state_.Others(*slot) : std::vector<NodeId>();
    if (others.empty())
      co_return Fail(ErrorCode::kNotReplica, "the shard is being repaired or moved");
    const SlotFlag repairing(state_, *slot, &Slot::repairing);
    leaderless::KeyRange range{from_, end};
    COT_CO_TRY(co_await state_.Reconcile(shard_, others[round_ % others.size()], std::move(range),
                                         true, nullptr, Instant::max(), job));
    state_.stats.scrubbed += cells;
    failures_ = 0;
    from_ = std::move(end);
    co_return Ok();
  }

  struct Slice {
    std::size_t cells = 0;
    std::string end;  ///< "": that of the shard
  };
  Result<Slice> Skip(const std::string& from, std::size_t cells) {
    const Slot* const slot = state_.Find(shard_);
    if (slot == nullptr) return Fail(ErrorCode::kNotReplica, "the shard has left this node");
    Slice slice;
    const auto visit = [&](std::string_view key, std::string_view) {
      if (slice.cells == cells) {
        slice.end = key;
        return false;
      }
      ++slice.cells;
      return true;
    };
    COT_TRY(state_.StoreOf(*slot).VisitCells(shard_, from, "", visit));
    return slice;
  }

  LeaderlessReplicas::State& state_;
  storage::JobPosition position_;
  ShardId shard_;
  std::string from_;
  std::uint64_t round_ = 0;
  int failures_ = 0;
};

}  // namespace

Task<void> LeaderlessReplicas::State::ScrubLoop() {
  Scrubber scrubber(*this);
  co_await scrubber.Run();
}

}  // namespace coterie::node

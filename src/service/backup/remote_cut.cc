// Cuts of shards that are on other reactors than the first.

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "node/route/shard_client.h"
#include "runtime/remote.h"
#include "service/backup/cut.h"

namespace coterie::node::backup {

using runtime::Task;

namespace {

/// Holds a cut on the reactor that it reads from.
struct CutHolder {
  struct Opened {
    std::string moment;
    std::int64_t revision = 0;
    bool redis_model = false;
  };
  struct Filled {
    storage::BackupBlockWriter block;
    Result<bool> more;
  };

  Task<Result<Opened>> Open(Place place, OpenCut open_cut, std::vector<ShardId> shards) {
    job.emplace(place.world, BackupJobSpec("shards for a backup of keyspace " + place.keyspace));
    place.job = &*job;
    const IdleAtExit step(*job);
    COT_CO_ASSIGN(cut, co_await open_cut(std::move(place), std::move(shards)));
    co_return Opened{cut->moment(), cut->revision(), cut->redis_model()};
  }
  Task<Result<Filled>> Read(storage::BackupBlockWriter block) {
    const IdleAtExit step(*job);
    Result<bool> more = co_await cut->Read(&block);
    co_return Filled{std::move(block), std::move(more)};
  }

  std::optional<runtime::Job> job;
  CutPtr cut;
};

/// The cuts of several reactors, one after the other.
class ReactorCuts final : public Cut {
 public:
  explicit ReactorCuts(Place place) : place_(std::move(place)) {}

  Task<Status> Add(std::size_t index, std::vector<ShardId> shards, OpenCut open_cut) {
    const ShardLocator& locator = *place_.directory.locator();
    const Reactor* const there = &locator.reactor(index);
    for (const ShardId shard : shards) reactors_[shard] = index;
    parts_.push_back(std::make_unique<runtime::Remote<CutHolder>>(
        locator.reactor(0).lane, there->lane, [] { return std::make_unique<CutHolder>(); }));
    auto begin = [there, place = place_, open_cut = std::move(open_cut),
                  shards](CutHolder& holder) {
      return holder.Open(PlaceOn(*there, place), open_cut, shards);
    };
    COT_CO_ASSIGN(const CutHolder::Opened opened, co_await parts_.back()->Call<CutHolder::Opened>(
                                                      Instant::max(), std::move(begin)));
    moment_ += (moment_.empty() ? "" : " and ") + opened.moment;
    revision_ = opened.revision;
    redis_model_ = opened.redis_model;
    co_return Ok();
  }

  std::string moment() const override { return moment_; }
  std::int64_t revision() const override { return revision_; }
  bool redis_model() const override { return redis_model_; }
  bool IsHere() const override {
    return std::ranges::all_of(reactors_, [this](const auto& entry) {
      return IsOnReactor(place_, entry.first, entry.second);
    });
  }

  Task<Result<bool>> Read(storage::BackupBlockWriter* block) override {
    while (!block->full()) {
      // A read that was cancelled has taken the block along.
      if (reading_) co_return Fail(ErrorCode::kNotFound, "a read of this backup was interrupted");
      if (next_ == parts_.size()) co_return false;
      reading_ = true;
      auto read = [given = std::exchange(*block, {})](CutHolder& holder) mutable {
        return holder.Read(std::move(given));
      };
      COT_CO_ASSIGN(CutHolder::Filled filled, co_await parts_[next_]->Call<CutHolder::Filled>(
                                                  Instant::max(), std::move(read)));
      reading_ = false;
      *block = std::move(filled.block);
      COT_CO_ASSIGN(const bool more, std::move(filled.more));
      if (!more) ++next_;
    }
    co_return true;
  }

 private:
  const Place place_;
  std::vector<std::unique_ptr<runtime::Remote<CutHolder>>> parts_;
  std::map<ShardId, std::size_t> reactors_;
  std::string moment_;
  std::int64_t revision_ = 0;
  bool redis_model_ = false;
  std::size_t next_ = 0;
  bool reading_ = false;
};

std::map<std::size_t, std::vector<ShardId>> ShardsByReactor(const Directory& directory,
                                                            const std::vector<ShardId>& shards) {
  std::map<std::size_t, std::vector<ShardId>> groups;
  for (const ShardId shard : shards) groups[directory.ReactorOf(shard)].push_back(shard);
  return groups;
}

Task<Status> RestoreCopy(Place place, Returned returned, std::string bytes, RestoreBlock restore,
                         Instant deadline) {
  COT_CO_ASSIGN(returned.block, storage::ReadBackupBlock(bytes));
  co_return co_await restore(&place, &returned, deadline);
}

}  // namespace

Place PlaceOn(const Reactor& reactor, const Place& first) {
  return {.world = reactor.lane->world(),
          .shards = *reactor.shards,
          .directory = reactor.shards->directory(),
          .operators = first.operators,
          .ordered = *reactor.ordered,
          .keyspace = first.keyspace,
          .alone = first.alone};
}

bool IsOnReactor(const Place& place, ShardId shard, std::size_t reactor) {
  const placement::ClusterMapPtr map = place.directory.map();
  const placement::Keyspace* const keyspace = map->KeyspaceOf(shard);
  return keyspace != nullptr && place.directory.ReactorOf(shard) == reactor &&
         place.directory.IsOpen(*keyspace, *map->FindShard(shard));
}

Task<Result<CutPtr>> CutOnReactors(Place place, std::vector<ShardId> shards, OpenCut open_cut) {
  const auto groups = ShardsByReactor(place.directory, shards);
  if (groups.empty() || groups.rbegin()->first == 0) {
    co_return co_await open_cut(std::move(place), std::move(shards));
  }
  auto cuts = std::make_unique<ReactorCuts>(std::move(place));
  for (const auto& [reactor, some] : groups)
    COT_CO_TRY(co_await cuts->Add(reactor, some, open_cut));
  co_return CutPtr(std::move(cuts));
}

Task<Status> RestoreOnReactors(const Place* place, Returned returned, const std::string* bytes,
                               RestoreBlock restore, Instant deadline) {
  for (auto& [reactor, some] : ShardsByReactor(place->directory, returned.shards)) {
    Returned part = returned;
    part.shards = std::move(some);
    if (reactor == 0) {
      COT_CO_TRY(co_await restore(place, &part, deadline));
      continue;
    }
    // The other reactor gets its own bytes, because this request may be cancelled meanwhile.
    auto work = [first = *place, part, bytes = *bytes, restore,
                 deadline](const Reactor& there) mutable {
      return RestoreCopy(PlaceOn(there, first), std::move(part), std::move(bytes), restore,
                         deadline);
    };
    COT_CO_TRY(co_await place->directory.locator()->Ask<void>(reactor, deadline, std::move(work)));
  }
  co_return Ok();
}

}  // namespace coterie::node::backup

#include "server/lanes.h"

#include <utility>

#include "node/route/directory.h"
#include "node/route/shard_client.h"
#include "runtime/turns.h"

namespace coterie::server {

using runtime::Task;

namespace {

constexpr Duration kOpenPatience = 60s;

/// What a lane's doors ask where keyspaces are: one kind's, as far as they are on the lane.
struct LaneRoutes {
  LaneRoutes(runtime::World& world, const OpenLanes::Parts& parts)
      : kinds(KindsOf(parts)),
        directory(parts.self, *parts.control, kinds, parts.detector),
        router(world, directory, parts.peers, parts.detector) {}
  static node::Kinds KindsOf(const OpenLanes::Parts& parts) {
    node::Kinds kinds;
    kinds.Add(parts.replication, *parts.kind);
    return kinds;
  }
  const node::Kinds kinds;
  const node::Directory directory;
  node::ShardClient router;
};

Task<Result<node::ShardClient*>> OpenRoutes(runtime::Lane* lane, OpenLanes::Parts parts) {
  auto routes = std::make_shared<LaneRoutes>(lane->world(), parts);
  node::ShardClient* const router = &routes->router;
  lane->Keep(std::move(routes));
  co_return router;
}

}  // namespace

Result<std::unique_ptr<OpenLanes>> OpenLanes::Make(const runtime::NewGround& grounds,
                                                   std::size_t reactors, std::size_t lanes) {
  std::unique_ptr<OpenLanes> made(new OpenLanes(reactors));
  for (std::size_t i = 0; i < lanes; ++i) {
    COT_ASSIGN(auto ground, grounds(i > 0 && i < reactors));
    made->lanes_.push_back(std::make_unique<runtime::Lane>(std::move(ground)));
  }
  return made;
}

// The last first, and the first one's tasks at the end: the others may still ask for something.
void OpenLanes::End() {
  for (auto lane = lanes_.rbegin(); lane != lanes_.rend(); ++lane) (*lane)->End();
}

std::vector<runtime::Lane*> OpenLanes::all() const {
  std::vector<runtime::Lane*> all;
  for (const auto& lane : lanes_) all.push_back(lane.get());
  return all;
}

Task<Status> OpenLanes::Add(Parts parts) {
  runtime::Lane* const lane = lanes_[beside_.size() + 1].get();
  COT_CO_ASSIGN(node::ShardClient* const router,
                co_await runtime::Ask<node::ShardClient*>(
                    lanes_.front().get(), lane, first().world().Now() + kOpenPatience,
                    [lane, parts] { return OpenRoutes(lane, parts); }));
  const bool own = beside_.size() + 1 < reactors_;
  beside_.push_back({lane, router, parts.peers, parts.shards, own});
  co_return Ok();
}

std::vector<node::LaneLoad> OpenLanes::loads() const {
  const runtime::TurnStats& turns = runtime::Turns();
  std::vector<node::LaneLoad> loads;
  loads.push_back({.lane = 0,
                   .busy = turns.wall.sum(),
                   .longest = turns.longest,
                   .at = lanes_.front()->world().Now()});
  for (const auto& [lane, report] : places_.reports->all()) {
    loads.push_back({.lane = lane,
                     .busy = report.turns.wall.sum(),
                     .longest = report.turns.longest,
                     .at = report.at});
  }
  return loads;
}

}  // namespace coterie::server

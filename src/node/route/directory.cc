#include "node/route/directory.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace coterie::node {

View Directory::Find(std::string_view name, std::uint32_t read, std::uint32_t write) const {
  View view{.map = map(), .keyspace = nullptr, .read = read, .write = write};
  const placement::Keyspace* const declared = view.map->Find(name);
  if (declared == nullptr) return view;
  if (read == 0 && write == 0) {
    view.keyspace = {view.map, declared};
    return view;
  }
  const auto own = std::make_shared<placement::Keyspace>(*declared);
  if (read > 0) own->promise.read = read;
  if (write > 0) own->promise.write = write;
  view.keyspace = own;
  return view;
}

KvKeyspace* Directory::kv(std::string_view name) const {
  const placement::ClusterMapPtr map = control_.map();
  const placement::Keyspace* const keyspace = map->Find(name);
  // A caller that knows only the name must not take one shard for the whole keyspace.
  if (keyspace == nullptr || keyspace->shards.size() > 1) return nullptr;
  Kind* const kind = kinds_.Of(keyspace->promise);
  return kind == nullptr ? nullptr : kind->kv(keyspace->shards.front().id);
}

runtime::Task<Result<LostWrites>> Directory::Lost(std::string name) const {
  const placement::ClusterMapPtr known = control_.map();
  const placement::Keyspace* const keyspace = known->Find(name);
  if (keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, std::move(name));
  Kind* const kind = kinds_.Of(keyspace->promise);
  if (kind == nullptr) co_return Fail(ErrorCode::kUnimplemented, std::move(name));
  auto lost = co_await kind->Lost(*keyspace);
  co_return lost;
}

bool Directory::Serves(const placement::Keyspace& keyspace, const placement::Shard& shard) const {
  const Kind* const kind = kinds_.Of(keyspace.promise);
  return kind != nullptr && kind->Serves(shard);
}

bool Directory::IsOpen(const placement::Keyspace& keyspace, const placement::Shard& shard) const {
  if (Serves(keyspace, shard) || (lanes_ != nullptr && lanes_->Find(shard.id) != nullptr))
    return true;
  return locator_ != nullptr &&
         (locator_->FindSibling(shard.id) != nullptr || locator_->IsHeld(shard.id));
}

std::size_t Directory::ReactorOf(ShardId shard) const {
  if (IsBeside(shard)) return lanes_->LaneOf(shard);
  return locator_ == nullptr ? 0 : locator_->ReactorOf(shard);
}

std::vector<NodeId> Directory::Others(const placement::Shard& shard) const {
  const std::size_t here = locator_ == nullptr ? 0 : locator_->index();
  const bool beside =
      here == 0 ? IsBeside(shard.id) : locator_->reactor(here).cell_lanes->LaneOf(shard.id) != here;
  std::vector<NodeId> others;
  for (const placement::ShardReplica& replica : shard.replicas) {
    const bool active = replica.phase == placement::Phase::kActive;
    if (active && (replica.node != self_ || beside)) others.push_back(replica.node);
  }
  if (detector_ != nullptr) {
    std::ranges::sort(others, {}, [this](NodeId node) {
      return std::tuple(node != self_, detector_->Cost(node), node);
    });
  }
  return others;
}

}  // namespace coterie::node

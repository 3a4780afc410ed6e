// The range shards of a node among each other: which one has the keys of a shard that is to come of
// a split, and what that has left of it.

#include <algorithm>
#include <iterator>
#include <utility>

#include "consensus/raft/configuration.h"
#include "node/control/apply.h"
#include "node/control/codec.h"
#include "node/ordered/snapshot_transfer.h"
#include "node/settings/history_hold.h"
#include "node/settings/range_settings.h"
#include "node/shards/raft_groups.h"
#include "node/shards/range_group.h"

namespace coterie::node {

using placement::Shard;

RangeGroup* RaftGroups::FindRange(ShardId shard) const {
  ModelGroup* const here = Find(shard);
  return here == nullptr ? nullptr : here->range();
}

RangeReplica* RaftGroups::range(ShardId shard) {
  if (shard == kControlShard) return control_ == nullptr ? nullptr : borders_.get();
  if (RangeGroup* const here = FindRange(shard)) return here;
  const auto border = control_state_.borders().find(shard);
  const bool splits =
      border != control_state_.borders().end() && border->second.work == Border::Work::kSplit;
  return splits ? BeforeSplit(shard) : nullptr;
}

RangeGroup* RaftGroups::OpenPredecessor(ShardId shard) const {
  const placement::ClusterMapPtr map = control_state_.map();
  const placement::Keyspace* const keyspace = map->KeyspaceOf(shard);
  if (keyspace == nullptr || keyspace->promise.partition != keyspace::Partition::kRange) {
    return nullptr;
  }
  const Founders founders = control_state_.FoundersOf(shard);
  if (!founders.nodes.empty() && founders.birth == Epoch()) return nullptr;  // of the first ones
  // It may lag behind several splits.
  auto here = keyspace->shards.Locate(shard);
  while (here != keyspace->shards.begin()) {
    if (RangeGroup* const left = FindRange((--here)->id)) return left;
  }
  return nullptr;
}

RangeGroup* RaftGroups::BeforeSplit(ShardId shard) const {
  const auto border = control_state_.borders().find(shard);
  const bool merges =
      border != control_state_.borders().end() && border->second.work == Border::Work::kMerge;
  RangeGroup* const left = merges ? nullptr : OpenPredecessor(shard);
  if (left == nullptr) return nullptr;
  return left->store().Has(control_state_.map()->FindShard(shard)->begin) ? left : nullptr;
}

// A left replica lacks the keys both after the split and before such a merge. In the second case an
// empty group would take the place of the split's right side, perhaps on every node.
bool RaftGroups::MayLagBehindMerge(ShardId shard) {
  const auto splits = [this](ShardId right) {
    const auto border = control_state_.borders().find(right);
    return border != control_state_.borders().end() && border->second.work == Border::Work::kSplit;
  };
  std::erase_if(left_caught_up_, [&](const auto& one) { return !splits(one.first); });
  if (!splits(shard)) return false;
  const placement::ClusterMapPtr map = control_state_.map();
  const ShardId left = std::prev(map->KeyspaceOf(shard)->shards.Locate(shard))->id;
  if (FindRange(left) == nullptr) return false;
  if (!started_) return true;
  const auto [caught_up, is_new] = left_caught_up_.try_emplace(shard, false);
  if (!is_new) return !caught_up->second;
  scope_.Spawn(CatchUpLeftOf(shard, left));
  return true;
}

// RangeBorders::Split keeps asking for the shard to be opened, which also retries this.
runtime::Task<void> RaftGroups::CatchUpLeftOf(ShardId shard, ShardId left) {
  constexpr Duration kBarrierTimeout = 2s;
  Status done = Fail(ErrorCode::kNotReplica);
  if (RangeGroup* const group = FindRange(left))
    done = co_await group->group().replica().ReadBarrier(host_.world.Now() + kBarrierTimeout);
  left_caught_up_.erase(shard);
  if (done) left_caught_up_.emplace(shard, true);
}

void RaftGroups::AnswerBeforeSplit(ShardId shard) {
  host_.transport.OnShardCall(shard, Method::kRange,
                              [this, shard](NodeId, std::string body, Instant deadline) {
                                return OnAskBeforeSplit(shard, std::move(body), deadline);
                              });
}

runtime::Task<Result<std::string>> RaftGroups::OnAskBeforeSplit(ShardId shard, std::string body,
                                                                Instant deadline) {
  txn::Request request;
  if (!request.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "range request");
  RangeGroup* const left = BeforeSplit(shard);
  // The requests of a merge name no key, so the left shard would take them for its own.
  const bool merges = request.has_freeze() || request.has_page() || request.has_absorb();
  if (left == nullptr || merges) co_return Fail(ErrorCode::kNotReplica);
  COT_CO_ASSIGN(const txn::Reply reply, co_await left->Ask(std::move(request), deadline));
  co_return reply.SerializeAsString();
}

Result<bool> RaftGroups::HasState(ShardId shard) {
  const auto engine = space_->Find(shard.value);
  if (engine == nullptr) return false;
  COT_ASSIGN(const auto meta, engine->Get(ranges::kMetaRecord));
  return meta.has_value();
}

// A state that is there is that of a split which is applied once more, or of a group that has gone
// on since: in both cases it is to stay.
Result<std::unique_ptr<storage::Engine>> RaftGroups::BeginRightSide(const txn::Split& split) {
  const ShardId shard(split.shard());
  // It has moved since, and this is the split applied once more.
  const ShardTable::Entry* const entry = locator_.table()->Find(shard);
  const bool elsewhere = entry != nullptr && entry->reactor != locator_.index();
  if (elsewhere || importing_.contains(shard)) return nullptr;
  COT_ASSIGN(const bool made, HasState(shard));
  if (made || groups_.contains(shard) || retired_.contains(shard)) return nullptr;
  COT_ASSIGN(auto engine, space_->Replace(shard.value));
  return engine;
}

runtime::Task<Status> RaftGroups::OpenRange(ShardId shard, GroupStart start) {
  const placement::ClusterMapPtr map = control_state_.map();
  if (map->FindShard(shard) == nullptr) co_return Ok();  // dropped meanwhile
  RangeStart among{
      .begin = map->FindShard(shard)->begin,
      .end = control_state_.FoundersOf(shard).end,
      .clock = &clock_,
      .scans = &scans_,
      .converted_file = &converted_file_,
      .new_engine = [this](const txn::Split& split) { return BeginRightSide(split); },
      .moved = [this] { control_state_.changed().NotifyAll(); },
      .inquire = [this,
                  shard](txn::Owner owner) { return borders_->Inquire(shard, std::move(owner)); },
      .push = [this, shard](
                  txn::Owner owner,
                  std::uint64_t after) { return borders_->Push(shard, std::move(owner), after); }};
  if (RangeGroup* const left = OpenPredecessor(shard))
    among.first_locks = left->TakeLocksFor(shard);
  COT_CO_ASSIGN(auto home, co_await HomeOf(shard));
  if (const auto engine = space_->Find(shard.value)) {
    COT_CO_ASSIGN(const bool made, HasState(shard));
    if (made && !recovered_.contains(shard)) {
      // It promises nothing before a restart would find what a split has left here; and then the
      // shard before is split, too.
      COT_CO_TRY(co_await engine->Flush());
      COT_CO_ASSIGN(const auto bytes, engine->Get(SnapshotMarkKey()));
      const auto mark = DecodeMark(bytes.value_or(""));
      if (mark) start.first = mark->configuration;
    } else if (!made) {
      COT_CO_ASSIGN(const auto empty, space_->Replace(shard.value));
    }
  }
  COT_CO_ASSIGN(auto opened,
                co_await RangeGroup::Open(&host_, shard, std::move(home), TakeRecovered(shard),
                                          std::move(start), std::move(among)));
  // Before it may lead: it would say that its history is as long as usual.
  const PolicyPtr policy = control_state_.policy();
  const std::string& name = map->KeyspaceOf(shard)->promise.name;
  const RangeSettings told = RangeSettingsOf(*policy, name);
  opened->SetHistory(told.history_ms, told.held_until_ms, HeldFromMs(*policy, name));
  groups_[shard] = std::move(opened);
  co_return Ok();
}

}  // namespace coterie::node

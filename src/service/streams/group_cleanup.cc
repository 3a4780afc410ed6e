// Removes the positions and producer names that are no longer used.
#include <algorithm>
#include <utility>

#include "clock/wall_interval.h"
#include "node/kind/change_topics.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {

namespace {
bool AreGroupsBeingRestored(Control& control) {
  const placement::ClusterMapPtr map = control.map();
  const placement::Keyspace* const keyspace = Catalog::DefaultIn(*map);
  return keyspace != nullptr && control.IsBeingRestored(keyspace->promise.name);
}
}  // namespace

runtime::Task<Result<std::size_t>> StreamKeyspaces::PurgePositions(std::string group,
                                                                   Instant deadline) {
  COT_CO_ASSIGN(const ShardId shard, ShardOfGroup(group));
  Request read;
  read.mutable_read_positions()->set_group(group);
  COT_CO_ASSIGN(const Reply stored, co_await AskFirmly(shard, std::move(read), deadline));
  // A restore stores positions before it lists their streams, and may have begun during the read.
  if (AreGroupsBeingRestored(host_.control)) co_return 0;
  // The catalog does not list the topics of change feeds.
  const std::string of_changes(kIdOfChanges.begin(), kIdOfChanges.end());
  const auto is_unlisted = [&](const streams::Position& position) {
    const std::string& id = position.partition().stream();
    return !id.starts_with(of_changes) && catalog_.FindId(id) == nullptr;
  };
  if (std::ranges::none_of(stored.positions(), is_unlisted)) co_return 0;
  // A stream is listed before any commit names it, so one that a later catalog lacks was removed.
  COT_CO_TRY(co_await CatchUp(deadline));
  Request request;
  streams::CommitPositions& removal = *request.mutable_commit_positions();
  removal.set_group(std::move(group));
  constexpr int kRemovedPositionsMax = 10'000;
  for (const streams::Position& position : stored.positions()) {
    if (!is_unlisted(position) || removal.positions_size() == kRemovedPositionsMax) continue;
    streams::Position& removed = *removal.add_positions();
    *removed.mutable_partition() = position.partition();
    removed.set_offset(-1);
  }
  const auto count = static_cast<std::size_t>(removal.positions_size());
  COT_CO_TRY(co_await Ask(shard, std::move(request), deadline));
  co_return count;
}

runtime::Task<Status> StreamKeyspaces::ExpirePositions(std::string group, std::uint64_t version,
                                                       Duration retention, Instant deadline) {
  if (AreGroupsBeingRestored(host_.control)) co_return Ok();
  COT_CO_ASSIGN(const ShardId shard, ShardOfGroup(group));
  // The command checks all of this again. The reads only spare the log an entry without effect.
  Request request;
  request.mutable_read_group()->set_group(group);
  COT_CO_ASSIGN(const Reply row, co_await AskFirmly(shard, request, deadline));
  const std::int64_t before_ms =
      static_cast<std::int64_t>(clock::MiddleMs(host_.world.WallNow())) - (retention / 1ms);
  if (row.version() == 0 || row.time_ms() != 0) {
    if (row.time_ms() >= before_ms) co_return Ok();
    request.mutable_read_positions()->set_group(group);
    COT_CO_ASSIGN(const Reply stored, co_await AskFirmly(shard, request, deadline));
    const auto is_recent = [&](const auto& one) { return one.committed_ms() >= before_ms; };
    if (!stored.positions().empty() && std::ranges::all_of(stored.positions(), is_recent))
      co_return Ok();
  }
  streams::ExpirePositions& expire = *request.mutable_expire_positions();
  expire.set_group(std::move(group));
  expire.set_version(version);
  expire.set_retention_ms(static_cast<std::uint64_t>(retention / 1ms));
  COT_CO_TRY(co_await Ask(shard, std::move(request), deadline));
  co_return Ok();
}

runtime::Task<Status> StreamKeyspaces::ForgetProducerName(std::string name, Producer last,
                                                          Instant deadline) {
  COT_CO_ASSIGN(const ShardId shard, co_await ListShard(deadline));
  Request request;
  streams::ForgetProducerName& forget = *request.mutable_forget_producer_name();
  forget.set_name(std::move(name));
  forget.mutable_last()->set_id(last.id);
  forget.mutable_last()->set_epoch(last.epoch);
  COT_CO_TRY(co_await AskFirmly(shard, std::move(request), deadline));
  co_return Ok();
}

}  // namespace coterie::node

// Groups of consumers: rows and positions in the shards of the default keyspace.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/kind/change_topics.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {

using streams::Reply;
using streams::Request;

namespace {
constexpr Duration kMakeWithin = 5s;
}  // namespace

Result<ShardId> StreamKeyspaces::ShardOfGroup(std::string_view group) const {
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Keyspace* const keyspace = catalog_.HomeIn(*map);
  if (keyspace == nullptr) return Fail(ErrorCode::kNoLeader, "there are no streams yet");
  return keyspace->ShardOf(group).id;
}

// Who asks for a group's coordinator is going to want one, whether or not there are streams.
StreamPlace StreamKeyspaces::PlaceOfGroup(std::string_view group) const {
  const auto shard = ShardOfGroup(group);
  if (shard) return PlaceOfShard(*shard);
  if (!std::exchange(making_default_, true)) {
    scope_.Spawn(const_cast<StreamKeyspaces*>(this)->MakeDefault());
  }
  return {};
}

runtime::Task<void> StreamKeyspaces::MakeDefault() {
  const Instant deadline = host_.world.Now() + kMakeWithin;
  (void)co_await ListShard(deadline);
  making_default_ = false;
}

runtime::Task<Result<Streams::GroupRow>> StreamKeyspaces::ReadGroup(std::string group,
                                                                    Instant deadline) {
  COT_CO_ASSIGN(const ShardId shard, ShardOfGroup(group));
  Request request;
  request.mutable_read_group()->set_group(std::move(group));
  COT_CO_ASSIGN(Reply reply, co_await AskFirmly(shard, std::move(request), deadline));
  co_return GroupRow{reply.version(), std::move(*reply.mutable_value())};
}

runtime::Task<Result<std::uint64_t>> StreamKeyspaces::WriteGroup(std::string group, GroupRow row,
                                                                 Instant deadline) {
  COT_CO_ASSIGN(const ShardId shard, ShardOfGroup(group));
  Request request;
  streams::WriteGroup& write = *request.mutable_write_group();
  write.set_group(std::move(group));
  write.set_version(row.version);
  write.set_value(std::move(row.value));
  COT_CO_ASSIGN(const Reply reply, co_await Ask(shard, std::move(request), deadline));
  co_return reply.version();
}

/// Also of what changes in a keyspace; "": there is none.
std::string StreamKeyspaces::IdOf(const std::string& stream) const {
  if (const Catalog::Entry* const stored = catalog_.Find(stream)) return stored->id;
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Keyspace* const changes = map->Find(KeyspaceOfChanges(stream));
  if (changes == nullptr) return {};
  const StreamId id = IdOfChanges(*changes);
  return {id.begin(), id.end()};
}

std::string StreamKeyspaces::NameOf(const StreamId& id) const {
  return NameOf(std::string_view(reinterpret_cast<const char*>(id.data()), id.size()));
}
std::string StreamKeyspaces::NameOf(std::string_view id) const {
  if (const Catalog::Entry* const stored = catalog_.FindId(id)) return stored->info.name;
  StreamId changes{};
  if (id.size() != changes.size()) return {};
  std::ranges::copy(id, changes.begin());
  return NameOfChanges(*host_.control.map(), changes);
}

runtime::Task<Status> StreamKeyspaces::CommitPositions(std::string group, Positions positions,
                                                       Instant deadline) {
  COT_CO_ASSIGN(const ShardId shard, ShardOfGroup(group));
  Request request;
  streams::CommitPositions& commit = *request.mutable_commit_positions();
  commit.set_group(std::move(group));
  for (auto& [partition, position] : positions) {
    std::string id = IdOf(partition.stream);
    if (id.empty()) co_return Fail(ErrorCode::kNoStream, partition.stream);
    streams::Position& one = *commit.add_positions();
    one.mutable_partition()->set_stream(std::move(id));
    one.mutable_partition()->set_number(partition.number);
    one.set_offset(position.offset);
    one.set_epoch(position.epoch);
    one.set_metadata(std::move(position.metadata));
    one.set_sequence(position.sequence);
  }
  COT_CO_TRY(co_await Ask(shard, std::move(request), deadline));
  co_return Ok();
}

// Positions in streams that were removed are nobody's.
runtime::Task<Result<Streams::Positions>> StreamKeyspaces::PositionsOf(std::string group,
                                                                       Instant deadline) {
  COT_CO_ASSIGN(const ShardId shard, ShardOfGroup(group));
  Request request;
  request.mutable_read_positions()->set_group(std::move(group));
  COT_CO_ASSIGN(const Reply reply, co_await AskFirmly(shard, std::move(request), deadline));
  Positions positions;
  for (const streams::Position& one : reply.positions()) {
    std::string stream = NameOf(one.partition().stream());
    if (stream.empty()) continue;
    positions[{std::move(stream), one.partition().number()}] = {
        one.offset(), one.epoch(), one.metadata(), one.committed_ms(), one.sequence()};
  }
  co_return positions;
}

runtime::Task<Result<std::vector<std::string>>> StreamKeyspaces::Groups(Instant deadline) {
  std::vector<std::string> groups;
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Keyspace* const keyspace = catalog_.HomeIn(*map);
  if (keyspace == nullptr) co_return groups;
  for (const placement::Shard& shard : keyspace->shards) {
    std::string after;
    while (IsLedHere(shard.id)) {
      Request request;
      request.mutable_list_groups()->set_after(after);
      const auto reply = co_await AskHere(shard.id, std::move(request), deadline);
      if (!reply && reply.error().code == ErrorCode::kNotLeader) break;
      if (!reply) co_return std::unexpected(reply.error());
      groups.insert(groups.end(), reply->groups().begin(), reply->groups().end());
      if (!reply->more()) break;
      after = groups.back();
    }
  }
  co_return groups;
}

}  // namespace coterie::node

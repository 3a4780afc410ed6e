#include "service/tables/table_client.h"

#include <algorithm>
#include <map>
#include <utility>

#include "keyspace/tables.h"
#include "model/tables/token.h"
#include "node/kind/cells.h"
#include "placement/data_centers.h"
#include "placement/dead_nodes.h"
#include "placement/hash_range.h"
#include "runtime/scope.h"
#include "service/tables/batch_log.h"

namespace coterie::node {
namespace {

using runtime::Task;

std::string CallHeader(ShardId shard, TableCall call, const Quorums& quorums) {
  std::string header;
  PutVarint(header, shard.value);
  PutVarint(header, static_cast<std::uint64_t>(call));
  PutList(header, quorums, [&header](const leaderless::Quorum& quorum) {
    PutVarint(header, quorum.replicas);
    PutLengthPrefixed(header, quorum.data_center);
  });
  return header;
}

template <class T>
Task<void> Collect(Task<Result<T>> task, std::vector<Result<T>>* results,
                   runtime::Notification* progressed) {
  Result<T> result = co_await std::move(task);
  results->push_back(std::move(result));
  progressed->NotifyAll();
}

/// Runs the tasks concurrently, and returns their results in the order in which they end.
template <class T>
Task<std::vector<Result<T>>> RunAll(runtime::Executor* executor,
                                    std::vector<Task<Result<T>>> tasks) {
  std::vector<Result<T>> results;
  runtime::Notification progressed(*executor);
  runtime::Scope scope;
  const runtime::TraceContext trace = runtime::TraceContextOf(co_await runtime::CurrentWaits());
  for (Task<Result<T>>& task : tasks) {
    scope.Spawn(runtime::Traced(trace, Collect(std::move(task), &results, &progressed)));
  }
  while (results.size() < tasks.size()) co_await progressed.Wait();
  co_return results;
}

/// One write for each shard that holds records of `write`. None if the shard of its `partition`
/// holds them all, which it does unless it has been split.
std::vector<TableWrite> PartsByShard(const placement::Keyspace& keyspace, const TableWrite& write) {
  if (!placement::HasSplit(keyspace.shards)) return {};
  const placement::Shard* const home = &keyspace.ShardOf(write.partition);
  const auto of_record = [&](const tables::RecordUpdate& update) {
    const auto record = tables::ParseRecordKey(update.key);
    const auto owner = record ? tables::OwnerOf(*record) : std::nullopt;
    return owner ? &keyspace.ShardOf(*owner) : home;
  };
  const auto of_counter = [&](const tables::CounterUpdate& update) {
    const std::string_view row = update.row;
    return &keyspace.ShardOf(row.substr(std::min(row.size(), tables::kTableBytes)));
  };
  const tables::WriteRequest& request = write.request;
  const auto is_home = [home](const placement::Shard* shard) { return shard == home; };
  if (std::ranges::all_of(request.records, is_home, of_record) &&
      std::ranges::all_of(request.counters, is_home, of_counter)) {
    return {};
  }
  std::vector<TableWrite> parts;
  std::map<ShardId, std::size_t> positions;
  const auto part_of = [&](const placement::Shard* shard) -> tables::WriteRequest& {
    const auto [entry, is_new] = positions.try_emplace(shard->id, parts.size());
    if (is_new) {
      parts.push_back(
          {write.keyspace, write.first_shard, shard->begin, {request.tables}, write.quorums});
    }
    return parts[entry->second].request;
  };
  for (const auto& update : request.records) part_of(of_record(update)).records.push_back(update);
  for (const auto& update : request.counters)
    part_of(of_counter(update)).counters.push_back(update);
  return parts;
}

}  // namespace

std::string NextShardBound(const placement::Keyspace& keyspace, std::string_view partition) {
  const auto next = keyspace.shards.Locate(keyspace.ShardOf(partition).id).position() + 1;
  if (next == keyspace.shards.size()) return "";
  return placement::HashBound(placement::HashRangeOf(keyspace.shards, next).first);
}

std::uint32_t TableClient::CountReachable(std::string_view keyspace, std::string_view partition,
                                          std::string_view data_center) const {
  const placement::ClusterMapPtr map = directory().map();
  const placement::Keyspace* const found = map->Find(keyspace);
  if (found == nullptr) return 0;
  const placement::Shard& shard = found->ShardOf(partition);
  const auto reachable =
      static_cast<std::uint32_t>(std::ranges::count_if(shard.replicas, [&](const auto& replica) {
        return replica.phase == placement::Phase::kActive &&
               (data_center.empty() || DataCenterOf(*map, replica.node) == data_center) &&
               (replica.node == directory().self() || shards_.IsConnected(replica.node));
      }));
  // The replicas refuse a larger quorum while they wait for a replaced one.
  return std::min(reachable, placement::QuorumMax(found->promise, shard));
}

bool TableClient::ReachesAllNodes() const {
  const placement::ClusterMapPtr map = directory().map();
  return std::ranges::all_of(map->nodes, [&](const auto& node) {
    return node.first == directory().self() || shards_.IsConnected(node.first);
  });
}

tables::Timestamp TableClient::NextTimestamp() {
  const WallInterval wall = world_.DateNow();
  const tables::Timestamp now = (wall.earliest_ns / 2 + wall.latest_ns / 2) / 1000;
  return last_timestamp_ = std::max(now, last_timestamp_ + 1);
}

template <class Reply, class Routed, class Here, class Put, class Get>
Task<Result<Reply>> TableClient::Call(std::string_view keyspace, std::string_view partition,
                                      TableCall call, const Quorums* quorums, Instant deadline,
                                      Routed routed, Here here, Put put, Get get) {
  Retrier retrier(world_.executor(), {.deadline = deadline, .retry = Retry::kIfMisrouted});
  for (;;) {
    const View view = directory().Find(keyspace);
    if (view.keyspace == nullptr || !keyspace::HoldsTables(view.keyspace->promise)) {
      co_return Fail(ErrorCode::kNoKeyspace, std::string(keyspace));
    }
    COT_CO_TRY(routed(*view.keyspace));
    const placement::Shard& shard = view.keyspace->ShardOf(partition);
    // A request for one data center is coordinated there, so that it needs no other.
    const std::string_view only =
        quorums->size() == 1 ? quorums->front().data_center : std::string_view();
    if (directory().Serves(*view.keyspace, shard) &&
        (only.empty() || only == DataCenterOf(*view.map, directory().self()))) {
      Result<Reply> reply = co_await here(*directory().cells()->tables(), shard.id);
      const bool misrouted = !reply && reply.error().code == ErrorCode::kNotReplica &&
                             reply.error().outcome == Outcome::kNotApplied;
      if (!misrouted) co_return reply;
    }
    ForwardedRequest request{
        .method = Method::kTables, .writes = call == TableCall::kWrite, .deadline = deadline};
    request.encode = [&](const placement::Shard& to, std::uint64_t,
                         const std::optional<clock::VersionVector>&) {
      std::string body = CallHeader(to.id, call, *quorums);
      put(body);
      PutVarint(body, to.epoch.value);
      return body;
    };
    placement::Shard among = only.empty() ? shard : WithinDataCenter(*view.map, shard, only);
    Result<std::string> bytes = co_await shards_.PassOn(std::move(request), view, std::move(among));
    if (bytes) {
      VarintReader in(*bytes);
      Reply reply = get(in);
      if (!in.Finished()) co_return FailUnknown(ErrorCode::kMalformed, "a reply from a table");
      co_return reply;
    }
    // A replica of a new keyspace may be about to open here.
    const bool opens_here =
        bytes.error().outcome == Outcome::kNotApplied && retrier.HasTime() &&
        bytes.error().code == ErrorCode::kTooFewReplicas &&
        std::ranges::all_of(*quorums, [&](const leaderless::Quorum& quorum) {
          return CountReachable(keyspace, partition, quorum.data_center) >= quorum.replicas;
        });
    if (!opens_here && !retrier.Allows(bytes.error())) co_return std::unexpected(bytes.error());
    co_await retrier.Pause();
  }
}

Task<Result<TableWriteReply>> TableClient::Write(const TableWrite* write, Instant deadline) {
  std::vector<TableWrite> parts;
  const auto routed = [write, &parts](const placement::Keyspace& keyspace) -> Status {
    if (keyspace.shards.front().id != write->first_shard)
      return Fail(ErrorCode::kNoKeyspace, write->keyspace);
    parts = PartsByShard(keyspace, *write);
    if (!parts.empty()) return Fail(ErrorCode::kStaleEpoch, "the shard was split");
    return Ok();
  };
  Result<TableWriteReply> reply = co_await Call<TableWriteReply>(
      write->keyspace, write->partition, TableCall::kWrite, &write->quorums, deadline, routed,
      [write, deadline](TableReplicas& local, ShardId shard) {
        return local.Write(shard, &write->request, &write->quorums, deadline);
      },
      [write](std::string& out) { tables::Put(out, write->request); },
      [](VarintReader& in) { return TableWriteReply{.loses_to_future = in.Flag()}; });
  if (parts.empty()) co_return reply;
  co_return co_await WriteParts(std::move(parts), write->atomic, deadline);
}

Task<Result<TableWriteReply>> TableClient::WriteParts(std::vector<TableWrite> parts, bool atomic,
                                                      Instant deadline) {
  if (parts.size() == 1) parts.front().atomic = atomic;
  if (parts.size() == 1 || !atomic) co_return co_await WriteAll(&parts, deadline);
  auto logged = co_await WriteLogged(this, &parts, deadline);
  if (!logged) co_return std::unexpected(std::move(logged.error().error));
  co_return *logged;
}

Task<Result<TableWriteReply>> TableClient::WriteAll(const std::vector<TableWrite>* writes,
                                                    Instant deadline) {
  if (writes->size() == 1) co_return co_await Write(&writes->front(), deadline);
  std::vector<Task<Result<TableWriteReply>>> tasks;
  tasks.reserve(writes->size());
  for (const TableWrite& write : *writes) tasks.push_back(Write(&write, deadline));
  const auto results = co_await RunAll(&world_.executor(), std::move(tasks));
  TableWriteReply all;
  std::optional<Error> error;
  bool maybe_applied = false;
  for (const Result<TableWriteReply>& result : results) {
    maybe_applied |= result || result.error().outcome == Outcome::kUnknown;
    if (result) all.loses_to_future |= result->loses_to_future;
    if (!result && !error) error = result.error();
  }
  if (!error) co_return all;
  if (maybe_applied) error->outcome = Outcome::kUnknown;
  co_return std::unexpected(std::move(*error));
}

Task<Result<tables::ReadReply>> TableClient::ReadShard(std::string keyspace, std::string partition,
                                                       const tables::ReadRequest* request,
                                                       Quorums quorums, Instant deadline,
                                                       std::string* shard_end) {
  const auto routed = [shard_end, &partition](const placement::Keyspace& now) {
    if (shard_end != nullptr) *shard_end = NextShardBound(now, partition);
    return Ok();
  };
  co_return co_await Call<tables::ReadReply>(
      keyspace, partition, TableCall::kRead, &quorums, deadline, routed,
      [request, &quorums, deadline](TableReplicas& local, ShardId shard) {
        return local.Read(shard, request, &quorums, deadline);
      },
      [request](std::string& out) { tables::Put(out, *request); }, tables::GetReadReply);
}

Task<Result<tables::ReadReply>> TableClient::Read(std::string keyspace,
                                                  const tables::ReadRequest* request,
                                                  Quorums quorums, Instant deadline) {
  std::string next;
  COT_CO_ASSIGN(tables::ReadReply reply,
                co_await ReadShard(keyspace, request->from, request, std::move(quorums), deadline,
                                   request->single ? nullptr : &next));
  if (request->single || reply.next) co_return reply;
  if (!next.empty() && (request->to.empty() || next < request->to)) reply.next = std::move(next);
  co_return reply;
}

Task<Result<tables::ReadReply>> TableClient::ReadSealed(placement::Shard shard,
                                                        const tables::ReadRequest* request,
                                                        Instant deadline) {
  const Quorums one = AnyReplicas(1);
  std::string body = CallHeader(shard.id, TableCall::kRead, one);
  tables::Put(body, *request);
  PutVarint(body, shard.epoch.value);
  Result<tables::ReadReply> reply = Fail(ErrorCode::kTooFewReplicas, "no replica can be reached");
  for (const placement::ShardReplica& replica : shard.replicas) {
    const bool local = replica.node == directory().self();
    if (local && directory().locator() == nullptr) {
      reply = co_await directory().cells()->tables()->Read(shard.id, request, &one, deadline);
    } else if (local || shards_.IsConnected(replica.node)) {
      const Result<std::string> bytes =
          co_await shards_.CallNode(replica.node, shard.id, Method::kTables, body, deadline);
      if (!bytes) continue;
      VarintReader in(*bytes);
      reply = tables::GetReadReply(in);
      if (!in.Finished()) reply = Fail(ErrorCode::kMalformed, "a reply from a table");
    }
    if (reply) break;
  }
  co_return reply;
}

Task<Status> TableClient::AwaitSchema(std::string keyspace, bool needs_all, Instant deadline) {
  const View view = directory().Find(keyspace);
  if (view.keyspace == nullptr) co_return Ok();
  std::vector<Task<Result<std::string>>> calls;
  for (const placement::Shard& shard : view.keyspace->shards) {
    std::string body = CallHeader(shard.id, TableCall::kAwaitSchema, AnyReplicas(1));
    PutVarint(body, view.keyspace->schema->revision);
    for (const placement::ShardReplica& replica : shard.replicas) {
      const bool local = replica.node == directory().self();
      // With one reactor this node's replicas know what this client knows.
      if (local && directory().locator() == nullptr) continue;
      if (!local && !needs_all && !shards_.IsConnected(replica.node)) continue;
      calls.push_back(shards_.CallNode(replica.node, shard.id, Method::kTables, body, deadline));
    }
  }
  for (const Result<std::string>& result : co_await RunAll(&world_.executor(), std::move(calls))) {
    if (!result && needs_all) co_return std::unexpected(result.error());
  }
  co_return Ok();
}

}  // namespace coterie::node

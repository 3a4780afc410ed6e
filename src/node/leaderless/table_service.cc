#include "node/leaderless/table_service.h"

#include <algorithm>
#include <utility>

#include "base/prefix_end.h"
#include "clock/wall_interval.h"
#include "model/tables/mutants.h"
#include "model/tables/token.h"
#include "node/quota/admission.h"
#include "replication/leaderless/after.h"
#include "resilience/backoff.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

namespace coterie::node {
namespace {

constexpr std::size_t kMutationBytesMax = 31u << 20;
constexpr Duration kSweepInterval = 1s;

std::int64_t MiddleUs(const WallInterval& wall) {
  return (wall.earliest_ns / 2 + wall.latest_ns / 2) / 1000;
}

leaderless::KeyRange RangeOf(const tables::ReadRequest& request) {
  const std::string table = tables::TablePrefix(request.table.id);
  if (request.single) return {table + request.from, PrefixEnd(table + request.from)};
  return {table + request.from, request.to.empty() ? PrefixEnd(table) : table + request.to};
}

/// The token bound at which a shard that came from a split ends; "": there is none.
std::string EndOfHalf(const Slot& slot) {
  return slot.range ? placement::HashBound(slot.range->last + 1) : "";
}

/// Whether the request is for this shard alone. It may have waited here while the shard was split.
bool IsWithinHalf(const Slot& slot, const tables::WriteRequest& request) {
  if (!slot.range) return true;
  const auto has_record = [&](const tables::RecordUpdate& update) {
    const auto record = tables::ParseRecordKey(update.key);
    const auto owner = record ? tables::OwnerOf(*record) : std::nullopt;
    return !owner || slot.range->Contains(placement::HashOfBound(*owner));
  };
  const auto has_counter = [&](const tables::CounterUpdate& update) {
    const std::string_view row = update.row;
    return slot.range->Contains(
        placement::HashOfBound(row.substr(std::min(row.size(), tables::kTableBytes))));
  };
  return std::ranges::all_of(request.records, has_record) &&
         std::ranges::all_of(request.counters, has_counter);
}

/// Index entries of the upper half stay in the lower one until a sweep removes them.
void HideOtherHalf(const Slot& slot, const tables::ReadRequest& request, tables::ReadReply& reply) {
  const std::string end = EndOfHalf(slot);
  if (end.empty()) return;
  for (tables::Partition& partition : reply.partitions) {
    const auto is_beyond = [&](const tables::Row& row) {
      const tables::RecordKey record{
          .table = request.table.id, .partition = partition.id, .clustering = row.clustering};
      return tables::OwnerOf(record).value_or("") >= end;
    };
    // An index's entries sort by their rows' tokens, so none of this shard follows. A view's do
    // not.
    const bool by_token =
        partition.resume && partition.resume->starts_with(tables::kIndexEntryMark);
    if (std::erase_if(partition.rows, is_beyond) > 0 && request.single && by_token)
      partition.resume.reset();
  }
}

}  // namespace

const placement::TableSchema& TableService::SchemaOf(const Slot& slot,
                                                     const placement::ClusterMap& map) const {
  static const placement::SharedTableSchema none;
  const placement::Keyspace* const keyspace = map.Find(slot.keyspace);
  // The name may belong to a new keyspace before this replica has been dropped.
  const bool same = keyspace != nullptr && keyspace->shards.Find(slot.id) != nullptr;
  return same ? *keyspace->schema : *none;
}

Result<Slot*> TableService::Coordinating(ShardId shard,
                                         std::span<const tables::TableVersion> versions,
                                         bool salvage) const {
  Slot* const slot = state_.Find(shard);
  // A sealed replica keeps all of its rows until its halves have replaced it.
  const bool serves =
      slot != nullptr && (slot->active() || (salvage && slot->sealed && slot->placed &&
                                             slot->phase == placement::Phase::kActive));
  if (!serves || !slot->tables || state_.stopping || state_.damaged()) {
    return Fail(ErrorCode::kNotReplica, "the shard is not active here");
  }
  const placement::ClusterMapPtr map = state_.host.control.map();
  const placement::TableSchema& schema = SchemaOf(*slot, *map);
  for (const tables::TableVersion& version : versions) {
    if (version.id == tables::kBatchLogTable || version.revision > schema.revision) continue;
    const auto table = schema.tables.find(version.id);
    if (table == schema.tables.end() || table->second.revision > version.revision) {
      return Fail(ErrorCode::kNotFound, "the table's definition has changed");
    }
  }
  return slot;
}

Result<TableService::Appended> TableService::Append(ShardId shard,
                                                    const tables::WriteRequest& request,
                                                    std::uint32_t replicas,
                                                    TableWriteReply& reply) {
  COT_ASSIGN(Slot* const slot, Coordinating(shard, request.tables));
  if (request.empty()) return Appended();
  if (!IsWithinHalf(*slot, request)) return Fail(ErrorCode::kNotReplica, "the shard was split");
  if (request.Bytes() > kMutationBytesMax) {
    return Fail(ErrorCode::kTooLarge, "A write to one shard exceeds 31 MiB.");
  }
  COT_TRY(state_.CheckRoom(*slot, replicas));
  const clock::Dot dot{slot->actor, slot->last + 1};
  COT_ASSIGN(tables::Store::Prepared prepared,
             state_.tables.Prepare(shard, request, dot, MiddleUs(state_.Turn())));
  // Nothing has changed so far, so a cache miss above repeats all of this. From here on none may.
  if (prepared.adds) COT_TRY(CheckMayAdd(state_.world, state_.host.admission, slot->keyspace));
  COT_ASSIGN(const HybridTime time, state_.Stamp(*slot, {}));
  if (prepared.adds && state_.host.admission != nullptr) {
    state_.host.admission->Count(slot->keyspace);
  }
  const leaderless::Mutation mutation{shard, dot, time, std::move(prepared.cells)};
  leaderless::MutationView view{shard, dot, time, {}};
  view.cells.reserve(mutation.cells.size());
  for (const auto& [key, delta] : mutation.cells) view.cells.push_back({key, delta});
  if (const Status applied = state_.tables.Apply(view); !applied) {
    state_.Fail("writing", applied.error());
    return FailUnknown(ErrorCode::kNotReplica, "the stored state of this node is damaged");
  }
  reply.loses_to_future = prepared.loses_to_future;
  state_.Publish(*slot, mutation, replicas);
  statistics_.CountWrite(shard, mutation.cells);
  return Appended{slot->number, dot.counter};
}

Task<Result<TableWriteReply>> TableService::Write(ShardId shard,
                                                  const tables::WriteRequest* request,
                                                  const Quorums* quorums, Instant deadline) {
  TableWriteReply reply;
  COT_CO_ASSIGN(const Appended appended, co_await storage::ReadWithoutBlocking([&] {
                  return Append(shard, *request, quorums->front().replicas, reply);
                }));
  for (leaderless::Quorum quorum : *quorums) {
    if (COT_TABLES_MUTANT(kAckAtOne)) quorum.replicas = 1;
    if (COT_TABLES_MUTANT(kAckAnywhere)) quorum.data_center.clear();
    COT_CO_TRY(
        co_await state_.AwaitQuorum(appended.slot, appended.counter, std::move(quorum), deadline));
  }
  co_return reply;
}

// Afterwards this replica has everything of the range that `node` had. Usually the vectors show
// that it had already, and no data travels.
Task<Status> TableService::Exchange(QuorumRead* read, NodeId node) {
  COT_CO_ASSIGN(Slot * slot, Coordinating(read->shard, {}));
  const VersionVector mine = slot->tracker.applied();
  COT_CO_ASSIGN(const std::string bytes,
                co_await state_.Ask(
                    node, leaderless::RangeDotsRequest{read->shard, slot->epoch, mine, read->range},
                    read->deadline));
  auto reply = leaderless::DecodeDotsReply(bytes);
  if (!reply) co_return Fail(ErrorCode::kMalformed, "a reply with mutations");
  COT_CO_ASSIGN(slot, Coordinating(read->shard, {}));
  for (const std::string& mutation : reply->mutations) state_.TakePulled(*slot, mutation);
  if (reply->more && !reply->beyond) {
    COT_CO_TRY(co_await state_.PullDots(read->shard, node, nullptr));
    COT_CO_ASSIGN(slot, Coordinating(read->shard, {}));
  }
  const bool touched = reply->beyond || reply->more || !reply->mutations.empty();
  const VersionVector& applied = slot->tracker.applied();
  const bool behind = (touched && !applied.Covers(reply->applied)) ||
                      std::ranges::any_of(applied.entries(), [&](const auto& entry) {
                        const std::uint64_t has = reply->applied.Get(entry.first);
                        return has < std::min(entry.second, mine.Get(entry.first)) &&
                               has >= slot->stable.Get(entry.first) &&
                               !state_.history.Holds(slot->id, entry.first, has);
                      });
  if (behind) {
    // For a scan only the part that was read is compared, afterwards, if this replica is current.
    if (read->single || (touched && !applied.Covers(reply->applied))) {
      if (!read->single) co_return Fail(ErrorCode::kNotReplica, "this replica is catching up");
      COT_CO_TRY(
          co_await state_.Reconcile(read->shard, node, read->range, true, nullptr, read->deadline));
      reply->applied.Join(mine);
    }
  }
  std::erase_if(read->witnesses, [&](const Witness& witness) { return witness.node == node; });
  read->witnesses.push_back({node, std::move(reply->applied), behind});
  co_return Ok();
}

// A value that one read has shown must not be missing from a later read of another quorum.
Task<Status> TableService::WriteBack(QuorumRead* read, VersionVector shown,
                                     std::vector<NodeId> nodes) {
  for (const NodeId node : nodes) {
    const Witness witness = *std::ranges::find(read->witnesses, node, &Witness::node);
    COT_CO_ASSIGN(const Slot* const slot, Coordinating(read->shard, {}));
    if (!state_.Touched(*slot, witness.has, read->range)) continue;
    if (witness.behind) {
      COT_CO_TRY(
          co_await state_.Reconcile(read->shard, node, read->range, true, nullptr, read->deadline));
    } else {
      COT_CO_TRY(co_await state_.Ask(
          node, leaderless::CoverRequest{read->shard, slot->epoch, shown}, read->deadline));
    }
  }
  co_return Ok();
}

// Leaving an entry out shows the write that made it stale, and WriteBack does not cover that row.
VersionVector TableService::SharedWith(const QuorumRead& read, std::span<const NodeId> nodes,
                                       VersionVector applied) {
  for (const NodeId node : nodes) {
    const Witness& witness = *std::ranges::find(read.witnesses, node, &Witness::node);
    if (witness.behind) return {};
    applied.Meet(witness.has);
  }
  return applied;
}

Task<Result<tables::ReadReply>> TableService::Read(ShardId shard,
                                                   const tables::ReadRequest* request,
                                                   const Quorums* quorums, Instant deadline) {
  const std::span<const tables::TableVersion> versions(&request->table, 1);
  QuorumRead read{.shard = shard, .single = request->single, .deadline = deadline};
  std::vector<NodeId> agreed;
  const bool alone = quorums->size() == 1 && quorums->front().replicas == 1;
  COT_CO_ASSIGN(const Slot* const begun, Coordinating(shard, versions, request->salvage));
  // Both halves of a split get new slots.
  const auto has_ended = [this, number = begun->number, salvage = request->salvage] {
    return state_.by_number[number] == nullptr || (state_.by_number[number]->sealed && !salvage);
  };
  if (!alone && !COT_TABLES_MUTANT(kReadAlone)) {
    read.range = RangeOf(*request);
    const auto exchange = [this, &read](NodeId node) { return Exchange(&read, node); };
    for (const leaderless::Quorum& quorum : *quorums) {
      const auto nodes = co_await state_.AskQuorum(shard, quorum, exchange, deadline);
      if (has_ended()) co_return Fail(ErrorCode::kNotReplica, "the shard was split or has moved");
      if (!nodes) co_return std::unexpected(nodes.error());
      agreed.insert(agreed.end(), nodes->begin(), nodes->end());
    }
  }
  VersionVector shown;
  const auto read_here = [&]() -> Result<tables::ReadReply> {
    COT_ASSIGN(const Slot* const slot, Coordinating(shard, versions, request->salvage));
    if (has_ended()) return Fail(ErrorCode::kNotReplica, "the shard was split");
    if (!agreed.empty()) shown = slot->tracker.applied();
    // With all replicas up, the reader gets the stale entries in order to delete them.
    const auto is_down = [this](const Remote& other) {
      return !state_.host.transport.connected(other.node) || state_.IsDead(other.node);
    };
    if (request->entries_of && std::ranges::any_of(slot->others, is_down)) {
      const VersionVector shared = SharedWith(read, agreed, slot->tracker.applied());
      return state_.tables.Read(shard, *request, {}, &shared);
    }
    const placement::ClusterMapPtr map = state_.host.control.map();
    const placement::TableSchema& schema = SchemaOf(*slot, *map);
    const auto table = schema.tables.find(request->table.id);
    if (table == schema.tables.end()) return state_.tables.Read(shard, *request);
    return state_.tables.Read(shard, *request, table->second.dropped_columns);
  };
  COT_CO_ASSIGN(tables::ReadReply reply, co_await storage::ReadWithoutBlocking(read_here));
  if (has_ended()) co_return Fail(ErrorCode::kNotReplica, "the shard was split");
  HideOtherHalf(*state_.Find(shard), *request, reply);
  statistics_.CountRead(shard, *request, reply);
  if (agreed.empty()) co_return reply;
  if (reply.next) read.range.to = tables::TablePrefix(request->table.id) + *reply.next;
  const Status written = co_await WriteBack(&read, std::move(shown), std::move(agreed));
  // A read has no effect, whatever became of its calls, so another replica may try.
  if (has_ended()) co_return Fail(ErrorCode::kNotReplica, "the shard was split or has moved");
  if (!written) co_return Fail(written.error().code, written.error().message);
  co_return reply;
}

Task<Status> TableService::AwaitSchema(ShardId shard, std::uint64_t revision, Instant deadline) {
  for (resilience::Backoff backoff(resilience::kConflictRetry);;) {
    const placement::ClusterMapPtr map = state_.host.control.map();
    const placement::Keyspace* const keyspace = map->KeyspaceOf(shard);
    if (keyspace != nullptr && keyspace->schema->revision >= revision &&
        state_.map_version >= map->version) {
      co_return Ok();
    }
    if (state_.world.Now() >= deadline) co_return Fail(ErrorCode::kTimedOut, "the schema");
    co_await runtime::Sleep(state_.world.executor(), backoff.Next());
  }
}

Status TableService::CheckEpoch(ShardId shard, VarintReader& in) const {
  const Epoch epoch(in.ok() && !in.rest().empty() ? in.Varint() : 0);
  const Slot* const slot = state_.Find(shard);
  if (slot == nullptr || !slot->range || epoch >= slot->epoch) return Ok();
  return Fail(ErrorCode::kStaleEpoch, "the shard may have been split since");
}

Task<Result<std::string>> TableService::OnCall(std::string body, Instant deadline) {
  VarintReader in(body);
  const ShardId shard(in.Varint());
  const auto call = static_cast<TableCall>(in.Varint());
  Quorums quorums(std::clamp<std::uint64_t>(in.Varint(), 1, keyspace::kReplicasMax + 1));
  for (leaderless::Quorum& quorum : quorums) {
    quorum = {std::clamp(in.Varint32(), 1u, keyspace::kReplicasMax), in.Bytes()};
  }
  std::string out;
  if (call == TableCall::kWrite) {
    const tables::WriteRequest request = tables::GetWriteRequest(in);
    COT_CO_TRY(CheckEpoch(shard, in));
    if (in.Finished()) {
      COT_CO_ASSIGN(const TableWriteReply reply,
                    co_await Write(shard, &request, &quorums, deadline));
      PutVarint(out, reply.loses_to_future);
    }
  } else if (call == TableCall::kRead) {
    const tables::ReadRequest request = tables::GetReadRequest(in);
    COT_CO_TRY(CheckEpoch(shard, in));
    if (in.Finished()) {
      COT_CO_ASSIGN(const tables::ReadReply reply,
                    co_await Read(shard, &request, &quorums, deadline));
      tables::Put(out, reply);
    }
  } else if (call == TableCall::kAwaitSchema) {
    const std::uint64_t revision = in.Varint();
    COT_CO_TRY(co_await AwaitSchema(shard, revision, deadline));
    PutVarint(out, revision);
  }
  if (out.empty()) co_return Fail(ErrorCode::kMalformed, "a request to a table");
  co_return out;
}

Result<bool> TableService::Sweep(ShardId shard) {
  const Slot* const slot = state_.Find(shard);
  const bool whole = slot != nullptr && slot->placed && !slot->recovering &&
                     slot->phase != placement::Phase::kJoining && slot->split_copy == nullptr;
  if (!whole || !state_.world.date().settled()) return false;
  if (state_.host.control.IsBeingRestored(slot->keyspace)) return false;
  if (storage::StallOf(state_.world) == storage::WriteStall::kStop) return false;
  const placement::ClusterMapPtr map = state_.host.control.map();
  return state_.tables.Sweep(shard, {.stable = slot->stable,
                                     .schema = SchemaOf(*slot, *map),
                                     .now_s = clock::MiddleMs(state_.Turn()) / 1000,
                                     .end = EndOfHalf(*slot)});
}

Task<Result<runtime::JobStep>> TableService::SweepStep() {
  std::vector<ShardId> shards;
  std::uint64_t backlog = 0;
  for (const auto& [id, slot] : state_.slots) {
    if (!slot->tables || !state_.tables.HasShard(id)) continue;
    shards.push_back(id);
    backlog += state_.tables.SweepBacklog(id);
  }
  std::ranges::rotate(shards, std::ranges::upper_bound(shards, last_swept_));
  const std::uint64_t before = state_.tables.swept_records();
  for (const ShardId shard : shards) {
    const Result<bool> worked = co_await storage::ReadWithoutBlocking([&] { return Sweep(shard); });
    if (!worked) {
      state_.Fail("sweeping", worked.error());
      co_return runtime::JobStep::Finished();
    }
    if (!*worked) continue;
    last_swept_ = shard;
    co_return runtime::JobStep::Continue({.done = state_.tables.swept_records() - before,
                                          .backlog = backlog,
                                          .position = fmt::format("shard {}", shard.value)});
  }
  co_return runtime::JobStep::IdleFor(kSweepInterval, {.backlog = backlog});
}

}  // namespace coterie::node

#include "service/backup/operations.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "keyspace/data_model.h"
#include "keyspace/files.h"
#include "keyspace/pbft.h"
#include "keyspace/streams.h"
#include "keyspace/traits.h"
#include "node/route/kv_client.h"
#include "node/route/shard_client.h"
#include "service/backup/file_status.h"

namespace coterie::node::backup {
namespace {

using runtime::Task;
using CutTask = Task<Result<CutPtr>>;
using PageTask = Task<Result<std::string>>;
using SalvageSource = SalvageMethod::Source;

CutTask RefuseChanges() {
  co_return Fail(ErrorCode::kUnimplemented, "what was changed in such keyspaces");
}

CutTask RefuseSalvageCut() {
  co_return Fail(ErrorCode::kUnimplemented, "a range keyspace is salvaged in pages");
}

PageTask RefuseSalvagePage(std::string keyspace) {
  co_return Fail(ErrorCode::kNotReplica, std::move(keyspace));
}

PageTask ReadRangePage(const Place* place, SalvagePageRequest request, Instant deadline) {
  if (request.stripe) return RefuseSalvagePage(place->keyspace);
  return ReadLocalRange({place->shards, place->ordered, place->keyspace, deadline}, request.shard,
                        std::move(request.body));
}

bool ReachesActiveReplica(const Place& place, const placement::Shard& shard) {
  return std::ranges::any_of(shard.replicas, [&place](const placement::ShardReplica& replica) {
    return replica.phase == placement::Phase::kActive &&
           (replica.node == place.directory.self() || place.shards.IsConnected(replica.node));
  });
}

KeyspaceStatus SurveyShards(const std::string& name, const Operations::SurveyInput& input) {
  KeyspaceStatus status{.keyspace = name};
  const placement::ShardList& shards = input.map->Find(name)->shards;
  for (const placement::Shard& shard : shards) {
    const auto log = input.logs.find(shard.id);
    if (log == input.logs.end()) continue;
    if (!status.logs) status.logs = KeyspaceStatus::Logs{.shards = shards.size()};
    status.logs->led += log->second.leads ? 1 : 0;
    status.logs->leaderless += log->second.leaderless ? 1 : 0;
    status.logs->behind.insert(log->second.behind.begin(), log->second.behind.end());
  }
  // The control group is no keyspace. It is on the same nodes as main.
  const auto control = input.logs.find(ShardId());
  if (name == "main" && status.logs && control != input.logs.end())
    status.logs->behind.insert(control->second.behind.begin(), control->second.behind.end());
  for (const auto& [node, steps] : input.drains) {
    for (const placement::DrainStep& step : steps) {
      if (step.keyspace != name) continue;
      std::string waits_for(placement::ToText(step.wait));
      if (step.copier != NodeId()) waits_for.append(" ").append(input.map->NameOf(step.copier));
      status.drains.push_back({node, step.replicas, std::move(waits_for), "replicas", step.copier});
    }
  }
  return status;
}

/// The nodes that have what a shard has acknowledged.
std::vector<NodeId> CompleteReplicasOf(const placement::Shard& shard) {
  if (!shard.leadership.in_sync.empty()) return shard.leadership.in_sync;
  std::vector<NodeId> nodes;
  for (const placement::ShardReplica& replica : shard.replicas) {
    if (replica.phase != placement::Phase::kJoining) nodes.push_back(replica.node);
  }
  return nodes;
}

std::string FindLastReplicas(const Place& place, NodeId node) {
  const placement::ClusterMapPtr map = place.directory.map();
  const placement::Keyspace* const keyspace = map->Find(place.keyspace);
  if (keyspace == nullptr) return "";
  const auto remains = [&](NodeId other) {
    return other != node && map->nodes.contains(other) &&
           (other == place.directory.self() || place.shards.IsConnected(other));
  };
  const auto lost = std::ranges::count_if(keyspace->shards, [&](const placement::Shard& shard) {
    const std::vector<NodeId> replicas = CompleteReplicasOf(shard);
    return std::ranges::count(replicas, node) > 0 && std::ranges::none_of(replicas, remains);
  });
  return lost == 0 ? "" : fmt::format("{} {}", lost, lost == 1 ? "shard" : "shards");
}

/// A model derives from this to declare that all of its data is in its shards.
class ShardOperations : public Operations {
 public:
  Task<KeyspaceStatus> Survey(const Place* place, const SurveyInput* input) const final {
    co_return SurveyShards(place->keyspace, *input);
  }
  Task<Result<std::string>> FindLastCopies(const Place* place, Removal removal,
                                           Instant) const final {
    co_return FindLastReplicas(*place, removal.node);
  }
};

/// This also declares that its Export needs no quorum if `place.alone` is set.
class CutOperations : public ShardOperations {
 public:
  CutTask Salvage(Place place, Selection selection, Instant deadline) const final {
    return Export(std::move(place), std::move(selection), deadline);
  }
  PageTask ReadSalvagePage(const Place* place, SalvagePageRequest, Instant) const final {
    return RefuseSalvagePage(place->keyspace);
  }
};

/// For a model whose client does not choose the shards.
Task<Status> ImportOnAllShards(const Place* place, Returned returned, const std::string* bytes,
                               RestoreBlock restore, Instant deadline) {
  const View view = place->directory.Find(place->keyspace);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, place->keyspace);
  returned.shards = AllShardsOf(*view.keyspace);
  co_return co_await RestoreOnReactors(place, std::move(returned), bytes, restore, deadline);
}

/// Each shard of a key-value keyspace has revisions of its own, so a request is about one shard.
Result<ShardId> ChooseKvShard(const std::vector<ShardId>& all, const std::vector<ShardId>& named) {
  if (all.size() == 1) return all.front();
  if (named.size() != 1) {
    return Fail(ErrorCode::kInvalidArgument,
                "A Redis database of several shards is copied shard by shard. Use a `coterie` "
                "command of this release.");
  }
  // The client's permission covers only this keyspace.
  if (std::ranges::count(all, named.front()) == 0) return Fail(ErrorCode::kNotReplica);
  return named.front();
}

class KvOperations final : public CutOperations {
 public:
  Reclamation DescribeReclamation(const Place& place) const override {
    const View view = place.directory.Find(place.keyspace);
    if (view.keyspace != nullptr && keyspace::HoldsRedis(view.keyspace->promise))
      return {"Delete keys with DEL or FLUSHDB. Their space returns in the background."};
    Reclamation reclamation{
        "Delete keys. If etcd clients wrote them, also run `etcdctl compact REVISION` and `etcdctl "
        "defrag`."};
    const auto status = KvClient(place.world, place.directory, place.keyspace).status();
    const std::int64_t kept =
        status ? status->revision - std::max<std::int64_t>(status->compact_revision, 1) : 0;
    if (kept > 0) reclamation.pending = fmt::format("{} revisions are not compacted", kept);
    return reclamation;
  }
  SalvageMethod DescribeSalvage(const Place& place) const override {
    const View view = place.directory.Find(place.keyspace);
    const bool sharded =
        view.keyspace != nullptr && keyspace::IsShardedRedis(view.keyspace->promise);
    return {.source = sharded ? SalvageSource::kEachShard : SalvageSource::kOneNode,
            .contents = "keys"};
  }
  CutTask Export(Place place, Selection selection, Instant deadline) const override {
    COT_CO_ASSIGN(const ShardId shard, ChooseKvShard(selection.all_shards, selection.shards));
    const auto open = [shard, revision = selection.revision, importing = selection.importing,
                       deadline](Place at, const std::vector<ShardId>&) {
      return CutKv(std::move(at), shard, revision, importing, deadline);
    };
    std::vector<ShardId> shards(1, shard);
    co_return co_await CutOnReactors(std::move(place), std::move(shards), open);
  }
  CutTask ExportChanges(Place place, Selection selection, std::uint64_t since,
                        Instant deadline) const override {
    if (selection.all_shards.size() > 1) return RefuseChanges();
    const auto open = [since, deadline](Place at, const std::vector<ShardId>&) {
      return CutKvChanges(std::move(at), static_cast<std::int64_t>(since), deadline);
    };
    return CutOnReactors(std::move(place), std::move(selection.all_shards), open);
  }
  Task<Status> Import(const Place* place, Returned returned, const std::string* bytes,
                      Instant deadline) const override {
    const View view = place->directory.Find(place->keyspace);
    if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, place->keyspace);
    COT_CO_ASSIGN(const ShardId shard, ChooseKvShard(AllShardsOf(*view.keyspace), returned.shards));
    returned.shards.assign(1, shard);
    co_return co_await RestoreOnReactors(place, std::move(returned), bytes, RestoreKv, deadline);
  }
};

class RegisterOperations final : public CutOperations {
 public:
  Reclamation DescribeReclamation(const Place&) const override {
    return {"Delete keys. That frees their values; a record of each key stays."};
  }
  SalvageMethod DescribeSalvage(const Place& place) const override {
    const View view = place.directory.Find(place.keyspace);
    if (view.keyspace == nullptr || !keyspace::IsByzantine(view.keyspace->promise))
      return {.source = SalvageSource::kEachShard, .contents = "keys"};
    return {.caveat =
                "only a quorum can certify the state of a pbft keyspace; use `coterie bft load` "
                "with a file from `coterie bft save`"};
  }
  CutTask Export(Place place, Selection selection, Instant) const override {
    if (place.alone) {
      co_return CutSurvivingRegisters(
          std::move(place), selection.shards.empty() ? selection.all_shards : selection.shards);
    }
    co_return CutRegisters(std::move(place));
  }
  CutTask ExportChanges(Place, Selection, std::uint64_t, Instant) const override {
    return RefuseChanges();
  }
  Task<Status> Import(const Place* place, Returned returned, const std::string*,
                      Instant deadline) const override {
    co_return co_await RestoreRegisters(place, &returned, deadline);
  }
};

class CellOperations final : public CutOperations {
 public:
  Reclamation DescribeReclamation(const Place&) const override {
    return {"Delete keys with DEL or FLUSHDB. Their tombstones stay while a replica is down."};
  }
  SalvageMethod DescribeSalvage(const Place&) const override {
    return {.source = SalvageSource::kEachShard, .contents = "keys"};
  }
  CutTask Export(Place place, Selection selection, Instant deadline) const override {
    const auto open = [deadline](Place at, std::vector<ShardId> shards) {
      return CutCells(std::move(at), std::move(shards), deadline);
    };
    return CutOnReactors(std::move(place),
                         selection.shards.empty() ? selection.all_shards : selection.shards, open);
  }
  CutTask ExportChanges(Place, Selection, std::uint64_t, Instant) const override {
    return RefuseChanges();
  }
  Task<Status> Import(const Place* place, Returned returned, const std::string* bytes,
                      Instant deadline) const override {
    return RestoreOnReactors(place, std::move(returned), bytes, RestoreCells, deadline);
  }
};

class RangeOperations final : public ShardOperations {
 public:
  Reclamation DescribeReclamation(const Place&) const override {
    return {
        "Delete keys, or run DELETE, TRUNCATE or DROP. The space returns after the keyspace's "
        "`history`."};
  }
  SalvageMethod DescribeSalvage(const Place&) const override {
    return {.source = SalvageSource::kPages, .contents = "keys"};
  }
  CutTask Salvage(Place, Selection, Instant) const override { return RefuseSalvageCut(); }
  PageTask ReadSalvagePage(const Place* place, SalvagePageRequest request,
                           Instant deadline) const override {
    return ReadRangePage(place, std::move(request), deadline);
  }
  CutTask Export(Place place, Selection, Instant deadline) const override {
    return CutRanges(std::move(place), deadline);
  }
  CutTask ExportChanges(Place place, Selection, std::uint64_t since, Instant) const override {
    return CutRangeChanges(std::move(place), since);
  }
  Task<Status> Import(const Place* place, Returned returned, const std::string*,
                      Instant deadline) const override {
    co_return co_await RestoreRanges(place, &returned, deadline);
  }
};

/// The list of streams and the consumer groups' offsets are in the default stream keyspace.
std::vector<std::string> FindStreamCatalogLosses(const Place& place) {
  std::vector<std::string> losses;
  const View view = place.directory.Find(keyspace::kStreamKeyspace);
  if (view.keyspace == nullptr || view.keyspace->shards.empty()) return losses;
  const placement::ShardList& shards = view.keyspace->shards;
  const auto here = std::ranges::count_if(shards, [&](const placement::Shard& shard) {
    return place.directory.IsOpen(*view.keyspace, shard);
  });
  if (here < std::ssize(shards)) {
    losses.push_back(
        fmt::format("The offsets of some consumer groups may be missing: {} has {} of the {} "
                    "shards that store them.",
                    view.map->NameOf(place.directory.self()), here, shards.size()));
  }
  if (!ReachesActiveReplica(place, shards.front())) {
    losses.emplace_back(
        "The list of streams is lost. Only the streams that a survivor remembers are saved.");
  }
  return losses;
}

class StreamOperations final : public CutOperations {
 public:
  Reclamation DescribeReclamation(const Place&) const override {
    return {"Delete records with `coterie stream trim`, purge queues, or delete streams."};
  }
  SalvageMethod DescribeSalvage(const Place& place) const override {
    return {.source = SalvageSource::kEachShard,
            .contents = "records in the partitions",
            .caveat =
                "Kafka transactions that were open are aborted. One that was committing may be "
                "saved in only some of its partitions.",
            .has_catalog = true,
            .catalog_losses = FindStreamCatalogLosses(place)};
  }
  CutTask Export(Place place, Selection selection, Instant deadline) const override {
    return CutStreams(std::move(place), std::move(selection.shards), deadline);
  }
  CutTask ExportChanges(Place place, Selection selection, std::uint64_t,
                        Instant deadline) const override {
    return CutStreams(std::move(place), std::move(selection.shards), deadline);
  }
  Task<Status> Import(const Place* place, Returned returned, const std::string*,
                      Instant deadline) const override {
    co_return co_await RestoreStreams(place, &returned, deadline);
  }
};

class EventOperations final : public CutOperations {
 public:
  Reclamation DescribeReclamation(const Place&) const override {
    return {"Delete streams. Their events are removed in the background."};
  }
  SalvageMethod DescribeSalvage(const Place&) const override {
    return {.source = SalvageSource::kOneNode, .contents = "events"};
  }
  CutTask Export(Place place, Selection selection, Instant deadline) const override {
    const auto open = [deadline](Place at, const std::vector<ShardId>&) {
      return CutEvents(std::move(at), deadline);
    };
    return CutOnReactors(std::move(place), std::move(selection.all_shards), open);
  }
  CutTask ExportChanges(Place place, Selection selection, std::uint64_t since,
                        Instant deadline) const override {
    const auto open = [since, cursor = place.cursor, deadline](Place at,
                                                               const std::vector<ShardId>&) {
      return CutEventChanges(std::move(at), since, cursor, deadline);
    };
    return CutOnReactors(std::move(place), std::move(selection.all_shards), open);
  }
  Task<Status> Import(const Place* place, Returned returned, const std::string* bytes,
                      Instant deadline) const override {
    return ImportOnAllShards(place, std::move(returned), bytes, RestoreEvents, deadline);
  }
};

class TableOperations final : public CutOperations {
 public:
  Reclamation DescribeReclamation(const Place&) const override {
    return {
        "Run TRUNCATE or DROP. DELETE works too, but leaves tombstones for the table's "
        "gc_grace_seconds."};
  }
  SalvageMethod DescribeSalvage(const Place&) const override {
    return {.source = SalvageSource::kOneNode, .contents = "rows"};
  }
  CutTask Export(Place place, Selection selection, Instant) const override {
    // Without a quorum the cut skips the shards that it cannot reach, so none of those is promised.
    const placement::ClusterMapPtr map = place.directory.map();
    for (const ShardId id : selection.shards) {
      const placement::Shard* const shard = map->FindShard(id);
      if (place.alone && (shard == nullptr || !ReachesActiveReplica(place, *shard)))
        co_return Fail(ErrorCode::kTooFewReplicas, "the surviving nodes do not reach one another");
    }
    co_return CutTables(place);
  }
  CutTask ExportChanges(Place place, Selection, std::uint64_t since,
                        Instant deadline) const override {
    return CutTableChanges(std::move(place), since, deadline);
  }
  Task<Status> Import(const Place* place, Returned returned, const std::string*,
                      Instant deadline) const override {
    co_return co_await RestoreTables(place, &returned, deadline);
  }
};

/// The metadata is in range shards, and the bytes are in chunks. CutRanges reads both.
class FileOperations final : public Operations {
 public:
  Task<KeyspaceStatus> Survey(const Place* place, const SurveyInput* input) const override {
    KeyspaceStatus status = SurveyShards(place->keyspace, *input);
    if (place->files == nullptr) co_return status;
    status.data = co_await SurveyChunks(place, input->recount_until);
    for (DrainStep step : status.data->drains) {
      step.unit = status.data->copy_unit;
      status.drains.push_back(std::move(step));
    }
    co_return status;
  }
  Reclamation DescribeReclamation(const Place& place) const override {
    return {
        "Delete objects and their versions, or abort uploads. The space returns after "
        "`chunk_delete_delay`.",
        place.files == nullptr ? std::string() : DescribeUnusedFragments(place)};
  }
  Task<Result<std::string>> FindLastCopies(const Place* place, Removal removal,
                                           Instant deadline) const override {
    std::string metadata = FindLastReplicas(*place, removal.node);
    if (!metadata.empty() || place->files == nullptr) co_return metadata;
    co_return co_await FindLastFragments(place, removal, deadline);
  }
  CutTask Export(Place place, Selection, Instant deadline) const override {
    return CutRanges(std::move(place), deadline);
  }
  CutTask ExportChanges(Place place, Selection, std::uint64_t since, Instant) const override {
    if (place.files == nullptr) return RefuseChanges();
    return CutRangeChanges(std::move(place), since);
  }
  SalvageMethod DescribeSalvage(const Place&) const override {
    return {.source = SalvageSource::kPages, .contents = "objects"};
  }
  CutTask Salvage(Place, Selection, Instant) const override { return RefuseSalvageCut(); }
  PageTask ReadSalvagePage(const Place* place, SalvagePageRequest request,
                           Instant deadline) const override {
    if (request.stripe && place->files != nullptr) {
      return ReadChunkCells(place->files, std::move(request.chunk), std::move(request.body),
                            *request.stripe);
    }
    return ReadRangePage(place, std::move(request), deadline);
  }
  Task<Status> Import(const Place* place, Returned returned, const std::string*,
                      Instant deadline) const override {
    co_return co_await RestoreRanges(place, &returned, deadline);
  }
};

template <class Implementation>
const Operations& InstanceOf() {
  static const Implementation instance{};
  return instance;
}

}  // namespace

const Operations& OperationsOf(const placement::Keyspace& keyspace) {
  // Without a default label, a new model does not compile until it has a case.
  switch (keyspace::TraitsOf(keyspace.promise).model) {
    case keyspace::Model::kKv:
      return InstanceOf<KvOperations>();
    case keyspace::Model::kRegisters:
      return InstanceOf<RegisterOperations>();
    case keyspace::Model::kCells:
      return InstanceOf<CellOperations>();
    case keyspace::Model::kRanges:
      if (keyspace.promise.name == keyspace::kFilesKeyspace) return InstanceOf<FileOperations>();
      return InstanceOf<RangeOperations>();
    case keyspace::Model::kStreams:
      return InstanceOf<StreamOperations>();
    case keyspace::Model::kEvents:
      return InstanceOf<EventOperations>();
    case keyspace::Model::kTables:
      return InstanceOf<TableOperations>();
  }
  std::unreachable();
}

std::vector<ShardId> AllShardsOf(const placement::Keyspace& keyspace) {
  std::vector<ShardId> shards;
  shards.reserve(keyspace.shards.size());
  for (const placement::Shard& shard : keyspace.shards) shards.push_back(shard.id);
  return shards;
}

}  // namespace coterie::node::backup

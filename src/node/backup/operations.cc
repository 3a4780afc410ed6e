#include "node/backup/operations.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "keyspace/files.h"
#include "keyspace/traits.h"
#include "node/backup/file_status.h"
#include "node/route/shard_client.h"

namespace coterie::node::backup {
namespace {

using runtime::Task;
using CutTask = Task<Result<CutPtr>>;
using SurveyTask = Task<std::optional<DataStatus>>;

CutTask RefuseChanges() {
  co_return Fail(ErrorCode::kUnimplemented, "what was changed in such keyspaces");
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

/// A model derives from this to declare that all of its data is in its shards, and that its Export
/// reads this node's replicas if `place.alone` is set.
class ShardOperations : public Operations {
 public:
  SurveyTask Survey(const Place*, Instant) const final { co_return std::nullopt; }
  Task<Result<std::string>> FindLastCopies(const Place* place, Removal removal,
                                           Instant) const final {
    co_return FindLastReplicas(*place, removal.node);
  }
  CutTask Salvage(Place place, Selection selection, Instant deadline) const final {
    return Export(std::move(place), std::move(selection), deadline);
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

class KvOperations final : public ShardOperations {
 public:
  CutTask Export(Place place, Selection selection, Instant deadline) const override {
    const auto open = [revision = selection.revision, deadline](Place at,
                                                                const std::vector<ShardId>&) {
      return CutKv(std::move(at), revision, deadline);
    };
    return CutOnReactors(std::move(place), std::move(selection.all_shards), open);
  }
  CutTask ExportChanges(Place place, Selection selection, std::uint64_t since,
                        Instant deadline) const override {
    const auto open = [since, deadline](Place at, const std::vector<ShardId>&) {
      return CutKvChanges(std::move(at), static_cast<std::int64_t>(since), deadline);
    };
    return CutOnReactors(std::move(place), std::move(selection.all_shards), open);
  }
  Task<Status> Import(const Place* place, Returned returned, const std::string* bytes,
                      Instant deadline) const override {
    return ImportOnAllShards(place, std::move(returned), bytes, RestoreKv, deadline);
  }
};

class RegisterOperations final : public ShardOperations {
 public:
  CutTask Export(Place place, Selection, Instant) const override {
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

class CellOperations final : public ShardOperations {
 public:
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

class StreamOperations final : public ShardOperations {
 public:
  CutTask Export(Place place, Selection selection, Instant deadline) const override {
    return CutStreams(std::move(place), std::move(selection.shards), deadline);
  }
  CutTask ExportChanges(Place, Selection, std::uint64_t, Instant) const override {
    return RefuseChanges();
  }
  Task<Status> Import(const Place* place, Returned returned, const std::string*,
                      Instant deadline) const override {
    co_return co_await RestoreStreams(place, &returned, deadline);
  }
};

class EventOperations final : public ShardOperations {
 public:
  CutTask Export(Place place, Selection selection, Instant deadline) const override {
    const auto open = [deadline](Place at, const std::vector<ShardId>&) {
      return CutEvents(std::move(at), deadline);
    };
    return CutOnReactors(std::move(place), std::move(selection.all_shards), open);
  }
  CutTask ExportChanges(Place, Selection, std::uint64_t, Instant) const override {
    return RefuseChanges();
  }
  Task<Status> Import(const Place* place, Returned returned, const std::string* bytes,
                      Instant deadline) const override {
    return ImportOnAllShards(place, std::move(returned), bytes, RestoreEvents, deadline);
  }
};

class TableOperations final : public ShardOperations {
 public:
  CutTask Export(Place place, Selection, Instant) const override { co_return CutTables(place); }
  CutTask ExportChanges(Place, Selection, std::uint64_t, Instant) const override {
    return RefuseChanges();
  }
  Task<Status> Import(const Place* place, Returned returned, const std::string*,
                      Instant deadline) const override {
    co_return co_await RestoreTables(place, &returned, deadline);
  }
};

/// The metadata is in range shards, and the bytes are in chunks. CutRanges reads both.
class FileOperations final : public Operations {
 public:
  SurveyTask Survey(const Place* place, Instant deadline) const override {
    if (place->files == nullptr) co_return std::nullopt;
    co_return co_await SurveyChunks(place, deadline);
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
  CutTask ExportChanges(Place, Selection, std::uint64_t, Instant) const override {
    return RefuseChanges();
  }
  CutTask Salvage(Place place, Selection, Instant deadline) const override {
    return CutRanges(std::move(place), deadline);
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

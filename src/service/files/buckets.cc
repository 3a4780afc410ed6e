#include "service/files/buckets.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "base/prefix_end.h"
#include "keyspace/files.h"
#include "keyspace/redis_database.h"
#include "model/files/confinement.h"
#include "model/files/redundancy.h"
#include "node/control/default_replicas.h"
#include "node/control/needed_keyspace.h"
#include "placement/data_centers.h"
#include "service/files/bucket_placement.h"
#include "service/files/listing.h"
#include "service/files/permissions.h"
#include "service/files/uploads.h"

namespace coterie::files {
namespace {

constexpr Duration kCreateKeyspaceTimeout = 15s;

Task<FileStatus> InsertBucket(Metadata* metadata, Bucket bucket) {
  const std::string key = RowKey(Table::kBuckets, bucket.name());
  COT_CO_ASSIGN(const auto existing, co_await metadata->Get<Bucket>(key));
  if (existing && existing->owner() == bucket.owner())
    co_return Refuse(kBucketExists, "You already have a bucket with this name.");
  if (existing)
    co_return Refuse({"BucketAlreadyExists", 409}, "Another user has a bucket with this name.");
  bucket.set_created_ms(metadata->now_ms);
  co_return metadata->Put(key, bucket);
}

Task<FileStatus> CollectBucket(const txn::Item* row, std::vector<Bucket>* buckets) {
  COT_CO_ASSIGN(buckets->emplace_back(), ParseRow<Bucket>(row->value()));
  co_return FileStatus();
}

/// What the metadata keyspace is to be raised to for this bucket; 0: it stays as it is.
std::uint32_t MissingMetadataReplicas(const placement::ClusterMap& map, const Bucket& bucket) {
  const placement::Keyspace* const metadata = map.Find(keyspace::kFilesKeyspace);
  if (metadata == nullptr || !metadata->promise.default_replicas) return 0;
  const std::uint32_t wanted =
      MetadataReplicasFor(bucket.redundancy().parity(), CountOpenNodes(map, ""));
  return wanted > metadata->promise.replicas ? wanted : 0;
}

}  // namespace

FileStatus CheckRedundancy(const Service& service, const Redundancy& redundancy) {
  if (service.directory().map()->nodes.empty())
    return Refuse(kUnavailable, "This node has no cluster map yet.");
  const std::uint32_t nodes = CountOpenNodes(*service.directory().map(), "");
  if (WidthOf(redundancy) <= nodes) return {};
  return Refuse(kInvalidArgument,
                fmt::format("Redundancy {} needs {} nodes, and the cluster has {}.",
                            ToText(redundancy), WidthOf(redundancy), nodes));
}

Task<FileStatus> CreateBucket(Service* service, Bucket bucket, bool tree) {
  COT_CO_TRY(CheckBucketName(bucket.name()));
  node::Control& control = service->directory().control();
  const Instant deadline = service->world().Now() + kCreateKeyspaceTimeout;
  const keyspace::Promise promise{.name = keyspace::kFilesKeyspace,
                                  .partition = keyspace::Partition::kRange};
  COT_CO_TRY(co_await node::MakeNeededKeyspace(&service->world().executor(), &control, promise,
                                               deadline, keyspace::kNoRedisDatabase));
  if (!bucket.has_redundancy()) {
    *bucket.mutable_redundancy() = DefaultRedundancy(CountNodesFor(*control.map(), bucket));
    bucket.set_default_redundancy(true);
  }
  COT_CO_TRY(CheckRedundancy(*service, bucket.redundancy()));
  COT_CO_TRY(CheckBucketPlacement(*service, bucket));
  if (tree) {
    bucket.set_root(service->NewId());
    bucket.set_world_readable(service->Supports(Feature::kWorldReadableBuckets) &&
                              IsWorldReadable(RootDirectoryOf(bucket)));
  }
  COT_CO_TRY(co_await Transact(service, InsertBucket, bucket));
  if (NeedsGrowth(*service, bucket)) service->NoteAlteration();
  co_return co_await PlaceBucketRows(service, std::move(bucket));
}

Task<FileStatus> DeleteBucket(Metadata* metadata, const Path* path) {
  metadata->rows.AllowWhenFull("");
  // Without the caller, since a directory that it may not list counts too.
  const ListRequest versions{
      .path = {path->bucket, path->key, path->guard}, .table = Table::kVersions, .limit = 1};
  COT_CO_ASSIGN(Listing listing, co_await List(metadata, &versions));
  if (!listing.entries.empty())
    co_return Refuse({"BucketNotEmpty", 409}, "The bucket is not empty.");
  const ListRequest uploads{.path = {path->bucket}, .table = Table::kUploads};
  COT_CO_ASSIGN(listing, co_await List(metadata, &uploads));
  if (listing.truncated)
    co_return Refuse({"BucketNotEmpty", 409},
                     "The bucket has over 1,000 open uploads; abort them first.");
  for (const Listed& upload : listing.entries) {
    const Path of{path->bucket, upload.key};
    COT_CO_TRY(co_await AbortUpload(metadata, &of, upload.object.upload()));
  }
  Object root;
  root.set_directory(listing.bucket.root());
  co_return DiscardEntry(*metadata, path->bucket, RowKey(Table::kBuckets, path->bucket), root);
}

Task<FileStatus> EditBucket(Metadata* metadata, const Path* path,
                            std::function<FileStatus(Bucket&)> edit) {
  COT_CO_ASSIGN(Bucket bucket, co_await LoadBucket(metadata, path));
  const std::string policy = bucket.policy_document();
  COT_CO_TRY(edit(bucket));
  if (!bucket.root().empty() && bucket.policy_document() != policy)
    bucket.set_policy_changed_ms(metadata->now_ms);
  co_return metadata->Put(RowKey(Table::kBuckets, path->bucket), bucket);
}

Task<FileResult<std::vector<Bucket>>> ListBuckets(Service* service) {
  std::vector<Bucket> buckets;
  const std::string all = RowKey(Table::kBuckets);
  const FileStatus visited =
      co_await VisitRows(service, all, PrefixEnd(all),
                         [&buckets](const txn::Item* row) { return CollectBucket(row, &buckets); });
  if (!visited && visited.error().code != kNoSuchBucket) co_return std::unexpected(visited.error());
  co_return buckets;
}

bool NeedsGrowth(const Service& service, const Bucket& bucket) {
  const placement::ClusterMapPtr map = service.directory().map();
  return CanGrow(bucket, CountNodesFor(*map, bucket)) || MissingMetadataReplicas(*map, bucket) > 0;
}

Task<FileStatus> GrowBuckets(Service* service, node::OperatorControl* operators) {
  COT_CO_ASSIGN(std::vector<Bucket> buckets, co_await ListBuckets(service));
  const placement::ClusterMapPtr map = service->directory().map();
  const auto grow = [&map](Bucket& bucket) {
    const std::uint32_t nodes = CountNodesFor(*map, bucket);
    if (CanGrow(bucket, nodes)) *bucket.mutable_redundancy() = DefaultRedundancy(nodes);
    return FileStatus();
  };
  std::uint32_t replicas = 0;
  for (Bucket& bucket : buckets) {
    if (CanGrow(bucket, CountNodesFor(*map, bucket))) {
      const Path path{bucket.name()};
      COT_CO_TRY(co_await Transact(service, EditBucket, &path, grow));
      COT_CO_TRY(grow(bucket));
    }
    replicas = std::max(replicas, MissingMetadataReplicas(*service->directory().map(), bucket));
  }
  if (replicas == 0) co_return FileStatus();
  const node::SettingName setting{keyspace::kFilesKeyspace, node::kRaiseReplicasSetting};
  co_return co_await operators->Set(setting, std::to_string(replicas),
                                    service->world().Now() + kCreateKeyspaceTimeout);
}

std::uint32_t CountMetadataReplicas(const Service& service) {
  const placement::ClusterMapPtr map = service.directory().map();
  const placement::Keyspace* const metadata = map->Find(keyspace::kFilesKeyspace);
  if (metadata == nullptr) return 0;
  const auto votes = [&map](const placement::ShardReplica& replica) {
    return replica.phase != placement::Phase::kJoining && map->nodes.contains(replica.node);
  };
  std::uint32_t replicas = metadata->promise.replicas;
  for (const placement::Shard& shard : metadata->shards) {
    replicas = std::min(replicas,
                        static_cast<std::uint32_t>(std::ranges::count_if(shard.replicas, votes)));
  }
  return replicas;
}

}  // namespace coterie::files

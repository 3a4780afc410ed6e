#include "backup/file_features.h"

#include <cstdint>
#include <string>

#include "backup/object_audit.h"
#include "backup/selective_restore.h"
#include "backup/source_version.h"
#include "base/feature.h"
#include "keyspace/files.h"

namespace coterie::cli {

Result<bool> ClusterHasFeature(const RestoreSpec& spec, Feature feature) {
  COT_ASSIGN(const std::uint32_t version, ActiveVersionOf(spec.cluster));
  return HasFeature(version, feature);
}

Status AwaitClusterFeature(const RestoreSpec& spec, Feature feature, const std::string& reason) {
  return AwaitClusterVersion(spec.cluster, MinVersionOf(feature), reason);
}

Status CheckBucketFeatures(const RestoreSpec& spec, const files::Bucket& bucket) {
  if (!bucket.enforces_permissions()) return Ok();
  return AwaitClusterFeature(
      spec, Feature::kFilePermissions,
      "Bucket '" + bucket.name() + "' enforces permissions, which needs cluster version 12");
}

Status CheckFileFeatures(const RestoreSpec& spec, OpenBackup& backup,
                         const BackedUpKeyspace& from) {
  if (HasSharedBlobs(from.declared)) {
    COT_TRY(AwaitClusterFeature(
        spec, Feature::kSharedBlobs,
        "The backup has objects that share their bytes, which needs cluster version 11"));
  }
  if (from.name != keyspace::kFilesKeyspace) return Ok();
  const std::string buckets = files::RowKey(files::Table::kBuckets);
  const auto check = [&](const storage::BackupRecord& record, const BlockPlace&) -> Result<bool> {
    COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
    if (!row.key.starts_with(buckets)) return false;  // they come first
    COT_ASSIGN(const auto bucket, files::ParseRow<files::Bucket>(std::string(row.value)));
    COT_TRY(CheckBucketFeatures(spec, bucket));
    return true;
  };
  return VisitRecords(backup, from.parts, check);
}

}  // namespace coterie::cli

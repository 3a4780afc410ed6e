#include "backup/redis_packs.h"

#include "backup/file_features.h"
#include "backup/selective_restore.h"
#include "etcd/kv.pb.h"
#include "model/redis/keys/key_record.h"

namespace coterie::cli {

bool IsPackedRedisKey(const storage::BackupRecord& record) {
  mvccpb::KeyValue stored;
  if (record.kind != storage::BackupKind::kKeyValue ||
      !stored.ParseFromArray(record.bytes.data(), static_cast<int>(record.bytes.size()))) {
    return false;
  }
  const auto decoded = redis::ordered::DecodeKeyRecord(stored.value());
  return decoded && decoded->packing != redis::ordered::Packing::kNone &&
         redis::ordered::KeyOfString(stored.key());
}

void MarkRedisPacks(Json& declared) { declared.Replace("redis_packs", true); }

bool HasRedisPacks(const Json& declared) { return declared["redis_packs"].Bool(); }

// The records decide, since an older `coterie` program backs up a newer cluster without the mark.
Status CheckRedisPacks(const RestoreSpec& spec, OpenBackup& backup, const BackedUpKeyspace& from) {
  if (!HasRedisModel(from.declared)) return Ok();
  COT_ASSIGN(const bool active, ClusterHasFeature(spec, Feature::kRedisPacking));
  if (active) return Ok();
  const auto check = [&](const storage::BackupRecord& record, const BlockPlace&) -> Result<bool> {
    if (!IsPackedRedisKey(record)) return true;
    COT_TRY(
        AwaitClusterFeature(spec, Feature::kRedisPacking,
                            "The backup of '" + from.name +
                                "' has packed Redis collections, which need cluster version 12"));
    return false;
  };
  return VisitRecords(backup, from.parts, check);
}

}  // namespace coterie::cli

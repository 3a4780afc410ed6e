#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "etcd/kv.pb.h"
#include "model/redis/keys/key_record.h"
#include "storage/backup_block.h"

// The backup records of the Redis model, which `coterie backup restore` shares with the nodes.
namespace coterie::node::backup {

/// Adds a serialized mvccpb::KeyValue of either model to `block` in its canonical form, which has
/// only what the Redis model stores, so that a restored keyspace has the digest of its backup. The
/// layout record is marked as internal: a keyspace without keys has it too. Error kMalformed.
inline Status AddRedisRecord(std::string_view serialized, storage::BackupBlockWriter& block) {
  mvccpb::KeyValue record;
  if (!record.ParseFromArray(serialized.data(), static_cast<int>(serialized.size())))
    return Fail(ErrorCode::kMalformed, "a record of a Redis database");
  record.set_create_revision(record.mod_revision());
  record.set_version(1);
  record.clear_lease();
  const std::string bytes = record.SerializeAsString();
  block.Add(record.key(), {.kind = storage::BackupKind::kKeyValue,
                           .passing = record.key() == redis::ordered::LayoutRecord(),
                           .bytes = bytes});
  return Ok();
}

}  // namespace coterie::node::backup

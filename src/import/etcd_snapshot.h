#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/status.h"
#include "import/bolt_reader.h"
#include "storage/backup_block.h"

namespace coterie::cli {

/// What the snapshot of an etcd holds, of its newest revision: what was before that is left out.
struct EtcdSnapshot {
  std::int64_t revision = 0;
  std::uint64_t keys = 0;
  std::uint64_t leases = 0;
  std::uint64_t users = 0;  ///< whose passwords only an etcd can compare
};

/// Gives all of it as records of a backup of a kv keyspace, leases first. Memory: the names of all
/// keys. Errors: kMalformed, those of `take`.
Result<EtcdSnapshot> ReadEtcdSnapshot(
    const BoltReader& file,
    const std::function<Status(std::string_view key, const storage::BackupRecord& record)>& take);

}  // namespace coterie::cli

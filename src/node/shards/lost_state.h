#pragma once

#include "base/status.h"
#include "runtime/task.h"

namespace coterie::kv {
class Store;
}
namespace coterie::placement {
struct Keyspace;
}
namespace coterie::runtime {
class World;
}

namespace coterie::node {

struct NodeConfig;

/// Writes what a replica of a lost group holds into `<data_dir>/lost/<keyspace>`, in the place of
/// what was kept there before: a backup for `coterie backup restore`. A store in which nothing ever
/// changed leaves none. `authentication`: whether the cluster has it enabled. Errors: kDiskFull,
/// kIo, kCorruptState, kCompacted.
runtime::Task<Status> KeepAsBackup(runtime::World* world, const NodeConfig* config,
                                   const kv::Store* store, const placement::Keyspace* keyspace,
                                   bool authentication);

}  // namespace coterie::node

#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/status.h"
#include "node/control/records.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "storage/engine.h"

namespace coterie::node {

/// The durable copy of ControlData on a node that has no replica of the control keyspace. Such a
/// node must save a version here before it publishes it (invariant 14 of node/ordered).
class MapStore {
 public:
  /// Opens or creates the store in `dir`. `version` is the format version that this node knows.
  /// Errors: kCorruptState, kNewerCommand, and those of the disk.
  static runtime::Task<Result<std::unique_ptr<MapStore>>> Open(runtime::World* world,
                                                               std::string dir,
                                                               std::uint32_t version);

  /// The newest durable state; never null. The map of a new store has version 0.
  const std::shared_ptr<const ControlData>& data() const { return durable_; }

  /// Returns once `next` or a newer version is durable. If `next` was derived from the previous
  /// version, the cost follows the size of the change. On a full disk it waits for space. After an
  /// error the store must not be used.
  runtime::Task<Status> Save(std::shared_ptr<const ControlData> next);

 private:
  MapStore() = default;

  ControlRecords records_;
  std::unique_ptr<storage::Engine> engine_;
  std::shared_ptr<const ControlData> durable_;
};

}  // namespace coterie::node

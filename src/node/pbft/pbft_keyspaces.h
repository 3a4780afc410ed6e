#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/control/control.h"
#include "node/host/journal.h"
#include "node/host/lost_memory.h"
#include "node/host/peers.h"
#include "node/kind/kind.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "storage/engine.h"

namespace coterie::node {

class ShardLocator;

/// Keyspaces whose replicas may lie, on one reactor: the replicas that the cluster map places here.
/// Serves FrameType::kPbft and Method::kPbft.
class PbftKeyspaces final : public Kind {
 public:
  /// What it stands on; all of it outlives it.
  struct Host {
    runtime::World& world;
    NodeId self;
    Control& control;
    Peers& transport;
    Journal& journal;  ///< bft::kJournal, not replayed yet
    LostMemory& lost;
    storage::EngineFactory engines;
    std::string dir;                  ///< of the engine and the node's key, made if missing
    Duration save_interval = 10s;     ///< of the states; the journal has what came since
    ShardLocator* locator = nullptr;  ///< null: the node has one reactor
    /// By reactor; required with `locator`. Each entry is set and used only on its reactor.
    std::shared_ptr<std::vector<PbftKeyspaces*>> siblings = nullptr;
    std::string first_dir = {};  ///< the first reactor's `dir`; empty on that reactor
  };
  /// Recovers the replicas that the node has, and sets the transport's handlers; call before
  /// Transport::Start, and stop the transport first. Errors: kCorruptState, kCorruptLog, kDiskFull,
  /// kIo.
  static runtime::Task<Result<std::unique_ptr<PbftKeyspaces>>> Open(Host host);
  ~PbftKeyspaces() override;

  // Kind
  bool Serves(const placement::Shard& shard) const override;
  /// Of a pbft keyspace that has a replica here: ProvenRegisters as well (node/kind/proven.h),
  /// but only on the replica's reactor.
  Registers* registers(std::string_view keyspace) override;

 private:
  struct Parts;
  explicit PbftKeyspaces(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace coterie::node

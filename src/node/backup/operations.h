#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "node/backup/cut.h"
#include "node/backup/data_status.h"

namespace coterie::node::backup {

/// What operators need from every data model. No method has a default, so a model that leaves a
/// question open does not compile. Implementations have no state, and run on the first reactor.
/// Pointers outlive the task.
class Operations {
 public:
  struct Selection {
    std::vector<ShardId> all_shards;
    std::vector<ShardId> shards;  ///< those that the client named; empty: all
    std::int64_t revision = 0;    ///< of a kv keyspace; 0: now
  };
  struct Removal {
    NodeId node;
    int damaged_nodes = 0;  ///< other nodes that report damaged copies of the keyspace's data
  };
  virtual ~Operations() = default;

  /// The failures that the data outside the shards survives now, the pending work, and what
  /// draining nodes still hold. nullopt: all data is in the shards, whose replicas health/ and
  /// placement/drain.h judge. It needs no quorum, and waits for newer counts until `deadline`.
  virtual runtime::Task<std::optional<DataStatus>> Survey(const Place* place,
                                                          Instant deadline) const = 0;
  /// What may be lost with a node, for people; "": nodes that are up have all of it. Error
  /// kTimedOut: that is not known.
  virtual runtime::Task<Result<std::string>> FindLastCopies(const Place* place, Removal removal,
                                                            Instant deadline) const = 0;

  /// A consistent state with all acknowledged writes.
  virtual runtime::Task<Result<CutPtr>> Export(Place place, Selection selection,
                                               Instant deadline) const = 0;
  /// The writes after a revision, or from a millisecond on. Error kUnimplemented.
  virtual runtime::Task<Result<CutPtr>> ExportChanges(Place place, Selection selection,
                                                      std::uint64_t since,
                                                      Instant deadline) const = 0;
  /// What this node has, without a quorum. Requires: `place.alone`.
  virtual runtime::Task<Result<CutPtr>> Salvage(Place place, Selection selection,
                                                Instant deadline) const = 0;
  /// Writes one block of an export or a salvage. `bytes` is the whole block.
  virtual runtime::Task<Status> Import(const Place* place, Returned returned,
                                       const std::string* bytes, Instant deadline) const = 0;
};

const Operations& OperationsOf(const placement::Keyspace& keyspace);
std::vector<ShardId> AllShardsOf(const placement::Keyspace& keyspace);

}  // namespace coterie::node::backup

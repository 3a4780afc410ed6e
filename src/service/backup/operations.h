#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/kind/log_health.h"
#include "placement/drain.h"
#include "service/backup/cut.h"
#include "service/backup/data_status.h"
#include "service/backup/salvage.h"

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
    bool importing = false;       ///< as in Backups::What
  };
  struct Removal {
    NodeId node;
    int damaged_nodes = 0;  ///< other nodes that report damaged copies of the keyspace's data
  };
  /// What a node gathers once for the survey of all keyspaces.
  struct SurveyInput {
    placement::ClusterMapPtr map;
    std::map<ShardId, LogHealth> logs{};
    std::map<NodeId, std::vector<placement::DrainStep>> drains{};  ///< by draining node
    /// Until when a new count may be awaited; nullopt: the last one will do.
    std::optional<Instant> recount_until{};
  };
  virtual ~Operations() = default;

  /// This node's evidence on the failures that the keyspace survives now, its pending work, and
  /// what draining nodes still hold. It needs no quorum; health/ combines the nodes' answers.
  /// Requires: `input->map` has the keyspace.
  virtual runtime::Task<KeyspaceStatus> Survey(const Place* place,
                                               const SurveyInput* input) const = 0;
  virtual Reclamation DescribeReclamation(const Place& place) const = 0;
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
  virtual SalvageMethod DescribeSalvage(const Place& place) const = 0;
  /// What this node can read without a quorum: all of `selection.shards`, or an error. Requires:
  /// `place.alone`. Error kUnimplemented: the model is not salvaged by cuts.
  virtual runtime::Task<Result<CutPtr>> Salvage(Place place, Selection selection,
                                                Instant deadline) const = 0;
  /// As salvage.h describes. Error kNotReplica: the model has no such page.
  virtual runtime::Task<Result<std::string>> ReadSalvagePage(const Place* place,
                                                             SalvagePageRequest request,
                                                             Instant deadline) const = 0;
  /// Writes one block of an export or a salvage. `bytes` is the whole block.
  virtual runtime::Task<Status> Import(const Place* place, Returned returned,
                                       const std::string* bytes, Instant deadline) const = 0;
};

const Operations& OperationsOf(const placement::Keyspace& keyspace);
std::vector<ShardId> AllShardsOf(const placement::Keyspace& keyspace);

}  // namespace coterie::node::backup

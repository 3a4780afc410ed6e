#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/status.h"
#include "replication/leaderless/mutation.h"

namespace coterie::leaderless {

/// What replication needs from a data model. A shard is an ordered map of cells whose keys and
/// bytes are opaque here, and joining is commutative, associative and idempotent.
class ShardStore {
 public:
  virtual ~ShardStore() = default;

  /// Joins a mutation, made here or elsewhere, and includes its dot in the shard's applied vector.
  /// The caller keeps each actor's mutations in order. A mutation that is applied already changes
  /// nothing. Errors: kMalformed, kNotReplica (no such shard; nothing changed); kIo, kCorruptState
  /// (the engine has failed: this and everything later; crash and recover).
  virtual Status Apply(const MutationView& mutation) = 0;
  /// What this replica has applied.
  virtual const VersionVector& Applied(ShardId shard) const = 0;
  /// Raises the applied vector without mutations: after the cells of another replica were joined.
  virtual void RaiseApplied(ShardId shard, const VersionVector& to) = 0;
  /// Forgets a shard, if it is here, and deletes its cells.
  virtual Status DropShard(ShardId shard) = 0;

  using CellVisitor = std::function<bool(std::string_view key, std::string_view cell)>;
  /// Cells with key >= `from` (and < `to` unless it is ""), in key order, tombstones included,
  /// until `visit` returns false.
  virtual Status VisitCells(ShardId shard, std::string from, std::string to,
                            const CellVisitor& visit) = 0;
  /// Joins an encoded cell that another replica holds. Error kMalformed.
  virtual Status JoinCell(ShardId shard, std::string_view key, std::string_view cell) = 0;
  /// A vector that covers the mutations in an encoded cell; nullopt: it is malformed.
  virtual std::optional<VersionVector> ContextOf(std::string_view cell) const = 0;
  /// The cell of a replica that had applied `applied`, in a form whose join also removes what that
  /// vector covers and the cell lacks. `cell` "": the replica has none. nullopt: it is malformed.
  virtual std::optional<std::string> WithContext(std::string_view cell,
                                                 const VersionVector& applied) const = 0;
};

}  // namespace coterie::leaderless

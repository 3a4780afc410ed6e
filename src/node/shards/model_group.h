#pragma once

#include "node/ordered/raft_group.h"

namespace coterie::node {

class EventReplica;
class KvGroup;
class RangeGroup;
class StreamGroup;

/// This node's replica of an ordered shard together with what it holds: a Raft group, and the model
/// that its log feeds.
class ModelGroup {
 public:
  virtual ~ModelGroup() = default;
  virtual void Start() = 0;
  /// No replica any more: requests under way are answered, later ones refused. It stays for those
  /// that still hold it.
  virtual void Stop() = 0;
  virtual RaftGroup& group() = 0;
  /// Roughly what it stores.
  virtual std::uint64_t bytes() { return group().replica().engine().ApproximateBytes({}, {}); }
  /// Before it stops to move to another reactor: logs what a leader keeps only in memory, and
  /// decides nothing more until Resume.
  virtual runtime::Task<Status> Suspend(Instant /*deadline*/) { co_return Ok(); }
  /// The move was given up.
  virtual void Resume() {}
  /// While its keyspace is being restored, it lets nothing expire.
  virtual void SetBeingRestored(bool /*being_restored*/) {}
  /// Itself, by what it holds; else null.
  virtual KvGroup* kv() { return nullptr; }
  virtual RangeGroup* range() { return nullptr; }
  virtual StreamGroup* stream() { return nullptr; }
  virtual EventReplica* events() { return nullptr; }
};

}  // namespace coterie::node

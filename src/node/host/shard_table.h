#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/status.h"
#include "placement/shared_map.h"
#include "runtime/disk.h"
#include "runtime/task.h"

namespace coterie::node {

struct ControlData;

/// Which reactor of this node has each shard with a log. The control group and `main` are on
/// the first one. A shard keeps its entry while this node has no replica of it, because the vote
/// that the node last gave in its group is in that reactor's log.
class ShardTable {
 public:
  struct Entry {
    std::size_t reactor = 0;
    bool local = false;  ///< the cluster map places a replica on this node; not stored
    /// Of a large cluster's range shard of which this node has no data and no vote. Such an entry
    /// is not stored, and gets its reactor when the shard comes to this node.
    bool provisional = false;
  };

  /// Null: the shard is of another model, or not known yet.
  const Entry* Find(ShardId shard) const {
    const auto found = entries_.find(shard);
    return found == entries_.end() ? nullptr : &found->second;
  }
  std::size_t ReactorOf(ShardId shard) const {
    const Entry* const entry = Find(shard);
    return entry == nullptr ? 0 : entry->reactor;
  }
  /// The reactor of a shard's Paxos registers. Those of tables have entries of their own, because
  /// the shard's rows may be on another reactor.
  std::size_t ReactorOfRegisters(ShardId shard) const {
    const auto found = table_registers_.find(shard);
    return found == table_registers_.end() ? ReactorOf(shard) : found->second.reactor;
  }
  /// One more than the highest reactor index in it.
  std::size_t ReactorsNeeded() const;

  /// Assigns the map's new shards to the first `reactors`, and forgets the shards that are gone for
  /// good. Returns whether there is a new entry to store. `followed`: the data of the last call,
  /// with which the cost is that of the changes; null: all shards are examined.
  bool Follow(const ControlData& data, NodeId self, std::size_t reactors,
              const ControlData* followed = nullptr);
  /// The shard has a vote in its reactor's log, so its entry, if there is one, is not provisional.
  void Pin(ShardId shard) {
    if (Entry* const entry = entries_.Edit(shard)) entry->provisional = false;
  }
  /// Requires: the shard has an entry.
  void Move(ShardId shard, std::size_t reactor) { entries_.at(shard).reactor = reactor; }

  std::string Encode() const;
  /// nullopt: it is damaged.
  static std::optional<ShardTable> Decode(std::string_view text);

 private:
  /// Assigns or updates one shard of the map. Returns as Follow.
  bool Assign(const ControlData& data, ShardId shard, NodeId self, std::size_t reactors);
  /// The same for the registers of a shard of tables.
  bool AssignRegisters(const ControlData& data, ShardId shard, std::size_t reactors);

  placement::SharedMap<ShardId, Entry> entries_;
  /// Provisional while a release may return that would not read them.
  placement::SharedMap<ShardId, Entry> table_registers_;
};

/// nullopt: the node has never put a Raft group on another reactor. Errors: kCorruptState, kIo.
runtime::Task<Result<std::optional<ShardTable>>> ReadShardTable(runtime::Disk* disk,
                                                                std::string data_dir);
/// Replaces the stored table atomically and durably.
runtime::Task<Status> WriteShardTable(runtime::Disk* disk, std::string data_dir,
                                      const ShardTable* table);
std::string ShardTablePath(const std::string& data_dir);

}  // namespace coterie::node

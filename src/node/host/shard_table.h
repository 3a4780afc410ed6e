#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/status.h"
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
  /// One more than the highest reactor index in it.
  std::size_t ReactorsNeeded() const;

  /// Assigns the map's new shards to the first `reactors`, and forgets the shards that are gone for
  /// good. Returns whether any shard was new.
  bool Follow(const ControlData& data, NodeId self, std::size_t reactors);
  /// Requires: the shard has an entry.
  void Move(ShardId shard, std::size_t reactor) { entries_.at(shard).reactor = reactor; }

  std::string Encode() const;
  /// nullopt: it is damaged.
  static std::optional<ShardTable> Decode(std::string_view text);

 private:
  std::map<ShardId, Entry> entries_;
};

/// nullopt: the node has never put a Raft group on another reactor. Errors: kCorruptState, kIo.
runtime::Task<Result<std::optional<ShardTable>>> ReadShardTable(runtime::Disk* disk,
                                                                std::string data_dir);
/// Replaces the stored table atomically and durably.
runtime::Task<Status> WriteShardTable(runtime::Disk* disk, std::string data_dir,
                                      const ShardTable* table);
std::string ShardTablePath(const std::string& data_dir);

}  // namespace coterie::node

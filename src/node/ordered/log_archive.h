#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "consensus/raft/messages.h"
#include "node/host/config.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::node {

/// An entry of a Raft log. Two logs with the same position are equal up to it [Raft §5.3].
struct LogPosition {
  LogIndex index;
  Term term;
  friend bool operator==(const LogPosition&, const LogPosition&) = default;
};

/// Consecutive entries of one shard's log.
struct LogRun {
  LogPosition previous;  ///< the entry before the first
  LogIndex last;
  BufferChain records;  ///< as RecordsOf encodes them
};

/// Committed entries that the Raft logs of this node have compacted while a member may still lack
/// them. Each shard has one range without gaps, in memory at first and then in files.
///
/// It is a cache: files are checksummed but never synced, and any failure only means that the
/// member gets a snapshot. Single reactor.
class LogArchive {
 public:
  /// Of all files. They also take at most a quarter of the free space above the disk's reserve.
  static constexpr std::uint64_t kArchiveBytesMax = std::uint64_t{16} << 30;
  static constexpr std::size_t kRunBytes = std::size_t{1} << 20;  ///< a run ends once it has these

  /// `log_memory_bytes`: the bound of the logs in memory, all of which may be compacted at once.
  LogArchive(runtime::World& world, const NodeConfig& config, std::size_t log_memory_bytes);

  /// Lists the files of an earlier process. Call first, once.
  runtime::Task<void> Open();
  /// Takes over those of the shard's files that lead up to `compacted` without a gap.
  void Attach(ShardId shard, LogPosition compacted);
  /// Removes the files of an earlier process that no shard has taken over.
  void RemoveUnattached();

  /// Appends `entry`, which follows one of `previous_term`. If the shard's range does not end with
  /// that one, the range starts again. Does nothing after an overflow.
  void Add(ShardId shard, Term previous_term, raft::EntryPtr entry);
  /// Entries up to `upto` are no longer needed.
  void Release(ShardId shard, LogIndex upto);
  /// Removes all entries of the shard, and ends an overflow.
  void Drop(ShardId shard);
  /// Returns when the entries added so far are in files, or lost.
  runtime::Task<void> Flush(ShardId shard);

  /// Whether the shard has entries here, or has overflowed.
  bool Tracks(ShardId shard) const { return shards_.contains(shard); }
  /// Whether the shard lost its entries for lack of space.
  bool Overflowed(ShardId shard) const;
  /// The index before the shard's first entry; nullopt unless its range ends at `compacted`.
  std::optional<LogIndex> Begin(ShardId shard, LogPosition compacted) const;
  /// The size of the entries after `index`, roughly.
  std::uint64_t BytesAfter(ShardId shard, LogIndex index) const;
  /// At least one entry, beginning with the one after `index`. Error kNotFound: it is not here, or
  /// its file is damaged, which drops the shard's range.
  runtime::Task<Result<LogRun>> ReadAfter(ShardId shard, LogIndex index);

 private:
  /// The entries of one file.
  struct Block {
    enum class State : std::uint8_t { kInMemory, kQueued, kWriting, kStored, kDropped };
    ShardId shard;
    LogPosition previous;
    LogPosition last;
    std::uint64_t bytes = 0;
    std::uint64_t pinned_bytes = 0;  // by the payloads of `entries`
    State state = State::kInMemory;
    std::vector<raft::EntryPtr> entries;  // until it is stored
  };
  using BlockPtr = std::shared_ptr<Block>;
  struct Range {
    std::deque<BlockPtr> blocks;  // those in state kInMemory are the last
    std::uint64_t memory_bytes = 0;
    std::uint64_t disk_bytes = 0;
    bool overflowed = false;
  };

  static std::string NameOf(const Block& block);
  static BlockPtr ParseName(const std::string& name);
  static std::uint64_t MemoryOf(const Block& block);
  static std::uint64_t DiskOf(const Block& block);
  static Result<LogRun> ParseFile(const Block& block, std::string bytes, LogIndex after);

  void Discard(Range& range, Block& block);
  void Clear(Range& range);
  void Overflow(ShardId shard, std::string_view why);
  void QueueForWriting(Range& range);
  /// Lets the largest ranges overflow until `bytes` more fit on the disk, if they can.
  void MakeRoom(std::uint64_t bytes);
  runtime::Task<void> Work();
  runtime::Task<void> CheckSpace();
  runtime::Task<void> Store(BlockPtr block);
  runtime::Task<Status> WriteFile(std::string path, BufferChain bytes);

  runtime::World& world_;
  const NodeConfig& config_;
  const std::string dir_;
  const std::uint64_t queued_bytes_max_;
  std::map<ShardId, std::vector<BlockPtr>> unattached_;
  std::map<ShardId, Range> shards_;
  std::deque<BlockPtr> to_write_;
  std::deque<std::string> to_remove_;  // file names
  std::uint64_t memory_bytes_ = 0;     // of blocks in state kInMemory
  std::uint64_t queued_bytes_ = 0;     // kQueued
  std::uint64_t disk_bytes_ = 0;       // kWriting and kStored
  std::uint64_t disk_bytes_max_ = kArchiveBytesMax;
  Instant next_space_check_{};
  bool has_dir_ = false;
  int readers_ = 0;
  runtime::Notification work_;
  runtime::Notification progress_;  // a block was stored or dropped, or a read has ended
  runtime::Scope scope_;            // last: its tasks use everything above
};

}  // namespace coterie::node

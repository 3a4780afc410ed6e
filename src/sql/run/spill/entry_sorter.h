#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "sql/run/execution.h"
#include "sql/run/spill/spill_file.h"
#include "txn/sorted_block.h"

namespace coterie::sql {

/// Entries in ascending order of their keys, as sorted blocks in memory or in a SpillFile.
struct SortedRun {
  struct Block {
    std::string bytes{};  ///< empty: it is in the file
    SpillFile::Run::Block place{};
  };
  std::deque<Block> blocks{};
};

/// Reads several runs in the order of their keys, and frees their blocks on the way. Entries with
/// equal keys follow each other. Errors: those of SpillFile; 57014.
class RunMerger {
 public:
  /// `execution` and `file` outlive it. Await Resume first.
  RunMerger(Execution& execution, SpillFile& file, std::vector<SortedRun> runs);
  RunMerger(const RunMerger&) = delete;
  RunMerger& operator=(const RunMerger&) = delete;

  bool valid() const { return !heap_.empty(); }
  /// Valid until Next.
  std::string_view key() const { return heap_.front()->reader.key(); }
  std::string_view value() const { return heap_.front()->reader.value(); }
  /// False: a run needs its next block, so await Resume.
  bool Next();
  runtime::Task<SqlStatus> Resume();

 private:
  struct Source {
    SortedRun run;
    std::string block{};
    txn::BlockReader reader{};
  };
  static bool IsAfter(const Source* a, const Source* b) {
    return a->reader.key() > b->reader.key();
  }

  Execution& x_;
  SpillFile& file_;
  std::deque<Source> sources_;
  std::vector<Source*> heap_;  // the smallest key first
  std::vector<Source*> starved_;
};

/// Sorts encoded keys and values, separately for each of several streams, without an allocation for
/// each entry. Entries that come in order go straight into blocks. The others are collected in an
/// arena, which is small enough to be sorted within one turn of the reactor.
/// Errors: those of SpillFile; 53200, 57014.
class EntrySorter {
 public:
  /// `execution` outlives it.
  EntrySorter(Execution& execution, std::size_t streams);

  void Add(std::size_t stream, std::string_view key, std::string_view value);
  /// Whether so much was added that Settle is to be awaited.
  bool is_unsettled() const;
  /// Sorts the arena, and reserves what it holds.
  runtime::Task<SqlStatus> Settle();

  /// Whether it holds as much as the statement may, so that it is to spill or to be read.
  bool IsDue();
  /// Whether the node has a place for temporary files with enough free space.
  runtime::Task<bool> CanSpill();
  /// Moves all blocks to the file. Requires: Settle.
  runtime::Task<SqlStatus> Spill();
  /// Whether a stream's entries have come in order, and take much of its memory.
  bool IsLargeAndOrdered(std::size_t stream) const;

  /// Empties a stream, and returns few enough runs to be merged at once. Their memory counts until
  /// the next Settle.
  runtime::Task<SqlResult<std::vector<SortedRun>>> TakeRuns(std::size_t stream);
  SpillFile& file() { return file_; }

 private:
  /// An entry in the arena.
  struct Slot {
    // The key's first 16 bytes after those that all keys share, which decide most comparisons.
    std::uint64_t high = 0;
    std::uint64_t low = 0;
    std::uint32_t offset = 0;
    std::uint32_t key_bytes = 0;
    std::uint32_t value_bytes = 0;
  };
  struct Stream {
    std::vector<SortedRun> runs{};
    bool ordered = true;       ///< then it has at most one run, which `open` continues
    txn::BlockBuilder open{};  ///< the last block of the last run
    std::string last_key{};    ///< while it is ordered
    std::vector<Slot> slots{};
    std::size_t held_bytes = 0;  ///< of its blocks in memory
  };

  std::string_view KeyOf(const Slot& slot) const {
    return std::string_view(arena_).substr(slot.offset, slot.key_bytes);
  }
  static void Append(Stream& stream, std::string_view key, std::string_view value);
  static void CloseBlock(Stream& stream);
  void SortSlots(Stream& stream);
  std::size_t held_bytes() const;
  /// Replaces the stream's first `count` runs by one.
  runtime::Task<SqlStatus> MergeRuns(Stream* stream, std::size_t count);

  Execution& x_;
  SpillFile file_;
  BufferMemory memory_;
  std::vector<Stream> streams_;
  std::string arena_;
  std::size_t added_bytes_ = 0;  // since Settle
  bool has_spilled_ = false;
};

}  // namespace coterie::sql

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include "base/knob.h"
#include "runtime/disk.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// Appends the value as a spill file holds it. Only values that are the same in every detail give
/// the same bytes, and none gives the beginning of another's.
void AppendSpilled(const Datum& value, std::string& out);

/// The session's work_mem, in bytes.
std::size_t WorkMemory(const SessionState& session);

/// Rows of one plan step that do not fit in memory, in any number of runs. Each run is read once,
/// in the order in which it was written. The file is created with the first write and has no name,
/// so nothing is left of it after a crash. Errors: 53000 (too many files), 53100 (the disk is
/// nearly full), 53200, 58030.
class SpillFile {
 public:
  /// `execution` outlives it.
  explicit SpillFile(Execution& execution) : x_(execution), memory_(execution) {}

  /// Whether a step that holds so many bytes of rows is to spill them. When the node is short of
  /// memory, that size becomes the step's budget, so a larger one is due from then on too.
  bool IsDue(std::size_t bytes) {
    return bytes >= kBudgetMin.value() && (bytes >= Budget() || LowerBudget(bytes));
  }
  /// The step holds no rows now, and may try for its full budget again.
  void RestoreBudget() { budget_ = 0; }
  /// The same, or earlier if other steps hold much of the statement's memory. So it may be false
  /// again later.
  bool IsDueOrPressed(std::size_t bytes) {
    const bool pressed = bytes >= kPressedBytesMin && x_.memory() > kStatementMemoryMax / 2;
    return IsDue(bytes) || (pressed && kStatementMemoryMax >= Budget());
  }

  struct Run {
    struct Block {
      std::uint64_t offset;
      std::size_t size;
    };
    std::deque<Block> blocks{};
    std::string open{};          ///< rows that are in no block yet
    std::size_t open_bytes = 0;  ///< the memory that they take once they are read
    bool empty() const { return blocks.empty() && open.empty(); }
  };
  /// Buffers the row; await Write after each batch of them.
  void Add(const Row& row, Run* run);
  /// No more rows are added to the run, so none of them needs to stay in memory.
  void Close(Run* run);
  /// Writes what is buffered, if that is enough to be worth it.
  runtime::Task<SqlStatus> Write();
  /// Removes the next rows from the run; none: it is at its end.
  runtime::Task<SqlResult<Batch>> Read(Run* run);

  // Instead of runs: blocks that are read in any order, and any number of times.

  /// Buffers a block; await Write after each batch of them.
  Run::Block Put(std::string_view bytes);
  Run::Block PutRows(const Batch& rows);
  runtime::Task<SqlResult<std::string>> Get(Run::Block block);
  runtime::Task<SqlResult<Batch>> GetRows(Run::Block block);
  /// Discards all blocks.
  runtime::Task<SqlStatus> Clear();

  /// Which of kPartitions a key belongs to. Each `level` divides keys differently.
  static std::size_t PartitionOf(std::string_view key, int level);
  static constexpr std::size_t kPartitions = 64;

 private:
  static constexpr Knob kBudgetMin{"sql.spill_bytes_min", 64u << 10, 256};
  static constexpr std::size_t kPressedBytesMin = 8u << 20;
  std::size_t Budget();
  bool LowerBudget(std::size_t bytes);
  runtime::Task<SqlStatus> WriteAll();

  Execution& x_;
  BufferMemory memory_;
  std::size_t open_bytes_ = 0;  // of all runs' Run::open
  bool small_blocks_ = false;   // the node has been short of memory
  std::size_t budget_ = 0;      // 0: not looked up yet
  std::shared_ptr<void> slot_;  // of the node's descriptors for temporary files
  std::unique_ptr<runtime::File> file_;
  std::uint64_t size_ = 0;      // of the file
  std::uint64_t reserved_ = 0;  // free disk space was checked up to this file size
  std::string buffer_;          // blocks that follow its end
  std::size_t unread_ = 0;      // blocks
};

}  // namespace coterie::sql

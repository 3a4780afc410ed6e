#pragma once

#include <cstddef>
#include <list>
#include <vector>

#include "sql/run/execution.h"
#include "sql/run/spill/spill_file.h"

namespace coterie::sql {

/// Rows that are appended once and read by number, any number of times. The first ones stay in
/// memory. The rest go to disk in pages, of which the most recently used are cached, so a few
/// readers that each move steadily read each page once. Errors: 53200, and those of SpillFile.
class RowStore {
 public:
  /// `execution` outlives it.
  explicit RowStore(Execution& execution)
      : x_(execution), memory_(execution), cache_memory_(execution), file_(execution) {}

  std::size_t size() const { return size_; }
  /// Requires: size() > 0.
  const Row& back() const { return tail_.empty() ? first_.back() : tail_.back(); }

  /// Await Write after each batch of rows.
  SqlStatus Add(Row row);
  runtime::Task<SqlStatus> Write() { return file_.Write(); }
  runtime::Task<SqlStatus> Clear();

  /// Valid until the next Add, Load or Clear. Null: Load it. Requires: at < size().
  const Row* Find(std::size_t at);
  runtime::Task<SqlResult<const Row*>> Load(std::size_t at);

 private:
  struct Page {
    std::size_t first;  ///< the number of its first row
    SpillFile::Run::Block block;
  };
  struct CachedPage {
    std::size_t first;
    std::size_t bytes;
    Batch rows;
  };

  Execution& x_;
  Memory memory_;
  BufferMemory cache_memory_;
  SpillFile file_;
  std::size_t size_ = 0;
  Batch first_;
  std::vector<Page> pages_;
  Batch tail_;  // the next page; empty only while nothing has spilled
  std::size_t tail_bytes_ = 0;
  std::list<CachedPage> cache_;  // the most recently used first
  std::size_t cached_bytes_ = 0;
};

}  // namespace coterie::sql

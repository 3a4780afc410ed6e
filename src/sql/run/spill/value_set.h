#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "sql/run/execution.h"
#include "sql/run/spill/sorter.h"
#include "sql/run/spill/spill_file.h"

namespace coterie::sql {

/// The result of an IN subquery that is too large for an array: the keys of its values (AppendKey),
/// sorted and prefix-compressed in small blocks. Blocks that do not fit in memory are on disk.
/// Errors: 53200, and those of SpillFile.
class ValueSet {
 public:
  /// `execution` outlives it.
  ValueSet(Execution& execution, Oid type);

  /// Await Write after each batch of values, and Finish after the last.
  SqlStatus Add(const Datum& value);
  runtime::Task<SqlStatus> Write() { return sorter_->Write(); }
  runtime::Task<SqlStatus> Finish();

  bool has_null() const { return has_null_; }
  /// Nullopt: its block is on disk, so await Contains.
  std::optional<bool> TryContains(std::string_view key) const;
  runtime::Task<SqlResult<bool>> Contains(std::string key);

 private:
  struct Block {
    std::string least;  ///< no key in it is less, and all keys before it are
    std::string keys;   ///< "": it is on disk
    SpillFile::Run::Block place{};
  };
  std::size_t BlockOf(std::string_view key) const;
  SqlStatus CloseBlock();

  const Oid type_;
  std::unique_ptr<Sorter> sorter_;  // null: it is finished
  Memory memory_;
  SpillFile file_;
  std::deque<Block> blocks_;
  bool has_null_ = false;
  std::size_t loaded_at_ = SIZE_MAX;  // the block that was read last
  std::string loaded_;
};

}  // namespace coterie::sql

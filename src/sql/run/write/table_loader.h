#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/plan/write.h"
#include "sql/run/execution.h"
#include "sql/run/spill/entry_sorter.h"
#include "sql/run/write/entry_encoding.h"
#include "sql/run/write/storage_loader.h"

namespace coterie::sql {

/// Fills a table or indexes that hold nothing yet (README.md, "Bulk loads"). It encodes rows and
/// index entries, sorts them, and sends them to the shards as blocks. Until Finish, nothing may
/// read what it has been given. Errors: 23505, and those of expressions, EntrySorter and Work.
class TableLoader {
 public:
  /// Whether a statement that begins with these rows may insert all of its rows through a loader.
  static bool MayInsert(const Insert& plan, Execution& execution, const Batch& first);
  /// For such a statement; null: the table has rows. Both outlive the result.
  static runtime::Task<SqlResult<std::unique_ptr<TableLoader>>> OpenIfEmpty(const TableRules* rules,
                                                                            Execution* execution);
  enum class Fills : std::uint8_t { kTable, kIndexes };
  /// For a schema change; null: the storages are not new, or need a TableWriter.
  static std::unique_ptr<TableLoader> OpenIfNew(const TableRules& rules, Execution& execution,
                                                Fills fills);

  TableLoader(const TableRules& rules, Execution& execution, Fills fills);
  TableLoader(const TableLoader&) = delete;
  TableLoader& operator=(const TableLoader&) = delete;

  /// `rows`: as for TableWriter::Insert after their checks, or as for TableWriter::Index, where
  /// only the columns of the indexes count. Requires: it is not finished, and no row MayBeLarge if
  /// it fills the table.
  runtime::Task<SqlStatus> Add(const Batch* rows);
  /// Writes what is left. May be repeated.
  runtime::Task<SqlStatus> Finish();
  bool finished() const { return finished_; }

 private:
  /// The streams of the sorter: the rows, which stays empty for kIndexes, and then the indexes.
  static constexpr std::size_t kRowStream = 0;

  /// Error: 54000.
  SqlStatus AddEntry(std::size_t stream, std::string_view key, std::string_view value);
  runtime::Task<SqlStatus> AddInverted(std::size_t stream, Row values, std::string_view row_key);
  runtime::Task<SqlStatus> AddValueRecord(std::size_t stream, Row values, std::string_view row_key);
  /// Keeps the sorter within its memory.
  runtime::Task<SqlStatus> Settle();
  bool ShouldIngest(const StorageLoader::Target& target);
  runtime::Task<SqlStatus> Drain(std::size_t stream);
  runtime::Task<SqlStatus> DrainAll();
  /// Returns 23505 for the entry with that value.
  runtime::Task<SqlStatus> RefuseDuplicate(std::size_t stream, std::string value);

  const TableRules& rules_;
  const Table& table_;
  Execution& x_;
  const Fills fills_;
  EntrySorter sorter_;
  SplitPlanner splits_;
  std::deque<StorageLoader> storages_;  // by stream
  std::deque<EntryEncoder> encoders_;   // by index
  std::uint64_t bytes_ = 0;             // of all keys and values
  std::uint64_t keys_ = 0;
  std::uint64_t locked_keys_ = 0;  // that a writer would lock
  bool finished_ = false;
};

}  // namespace coterie::sql

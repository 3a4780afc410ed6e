#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "sql/run/spill/row_store.h"
#include "sql/serve/portal.h"

namespace coterie::sql {

/// Counts the rows that a command has gathered. Error: 53200.
SqlStatus ChargeGatheredRows(runtime::Reservation& memory, std::size_t bytes);

/// The rows of a cursor, which are numbered from 1 and computed as they are wanted, and its
/// position among them.
class CursorRows final : public Portal {
 public:
  /// The rows that it can go back to.
  enum class History : std::uint8_t { kNone, kRecent, kAll };

  /// The session outlives it. `source` is of `query`, and has been opened.
  CursorRows(SqlSession& session, StatementPtr query, std::unique_ptr<StatementPortal> source,
             History history);

  const Statement& query() const { return *query_; }
  /// Whether it still needs its transaction and its tables.
  bool is_reading() const { return !held_; }
  bool is_running() const { return running_; }
  /// Error: 55000, it has failed or is running.
  SqlStatus CheckUsable() const;
  /// The hidden values (AddRowKeys) of the row that it stands on; null: it is on none.
  const Row* row_keys() const { return on_row_ ? &row_keys_ : nullptr; }
  /// When its rows had those keys.
  const txn::RowOrigin& origin() const { return origin_; }

  /// Computes the remaining rows, which spill to disk. Errors: those of the query.
  runtime::Task<SqlStatus> Hold();
  /// As FETCH; `keeps_rows` false: as MOVE. Errors: 55000, 53200, those of the query.
  runtime::Task<SqlResult<NestedResult>> Move(CursorMove move, bool keeps_rows);

  // Portal
  const std::vector<Column>& columns() const override { return query_->columns; }
  runtime::Task<SqlResult<Rows>> Fetch(std::size_t limit) override;
  runtime::Task<SqlStatus> Take(std::vector<Row> rows) override;

 private:
  /// Takes up to `count` rows from the source.
  runtime::Task<SqlStatus> Read(std::int64_t count);
  /// Reads until it has row `number` or the last one, and at most up to `until`.
  runtime::Task<SqlStatus> ReadTo(std::int64_t number, std::int64_t until);
  /// Stands on a row, or before or behind all. Returns the row; null: it is none.
  runtime::Task<SqlResult<const Row*>> GoTo(std::int64_t number);
  runtime::Task<SqlStatus> Jump(CursorMove move, NestedResult* out);
  runtime::Task<SqlStatus> Walk(std::int64_t count, bool keeps_rows, NestedResult* out);
  Row Shown(const Row& row) const;
  /// Keeps all rows from now on. Error: 53200.
  SqlStatus BeginStore();

  SqlSession& session_;
  const StatementPtr query_;
  const History history_;
  std::unique_ptr<StatementPortal> source_;  // null: all rows were read
  std::int64_t read_ = 0;
  std::int64_t forgotten_ = 0;  // the rows before those of `recent_` or `store_`
  std::deque<Row> recent_;      // unless there is a store
  std::size_t recent_bytes_ = 0;
  runtime::Reservation memory_;
  const Row no_parameters_{};
  std::optional<Execution> execution_;  // for the store's memory; its Work may be gone
  std::optional<RowStore> store_;
  std::int64_t at_ = 0;  // 0: before the first row
  Row row_keys_;
  txn::RowOrigin origin_;
  bool on_row_ = false;
  bool held_ = false;
  bool running_ = false;
  bool failed_ = false;
};

}  // namespace coterie::sql

#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "sql/run/write/row_changer.h"
#include "sql/run/write/table_loader.h"

namespace coterie::sql {

/// Inserts rows as INSERT and COPY do: fills in what was not given, and settles conflicts.
class Inserter {
 public:
  /// All outlive it; `frame` is the statement's own.
  Inserter(const Insert& plan, Execution& execution, const Frame& frame);

  /// Whether Begin has anything to do. Add and Finish call it if the caller has not.
  bool must_begin() const { return must_begin_; }
  runtime::Task<SqlStatus> Begin();
  /// `given`: rows of the plan's columns. What RETURNING says of those that were inserted or
  /// changed is added to `out`.
  runtime::Task<SqlStatus> Add(Batch given, Batch* out);
  runtime::Task<SqlStatus> Finish() {
    if (loader_ != nullptr) return FinishLoad();
    return must_begin_ ? BeginAndFinish() : changer_.Finish();
  }
  std::uint64_t count() const { return count_; }

 private:
  runtime::Task<SqlStatus> BeginAndFinish();
  runtime::Task<SqlStatus> FinishLoad();
  runtime::Task<SqlStatus> Complete(Batch* given);
  runtime::Task<SqlStatus> ApplyFilter(Batch* rows);
  runtime::Task<SqlStatus> SettleAll(Batch* rows, Batch* out);
  runtime::Task<SqlStatus> Settle(Row row, Batch* out);
  /// The plan's arbiters, as indexes of that table.
  const TableWriter::Arbiters* ArbitersOf(const Table& table);
  /// Error: 21000, the statement has written the row before.
  runtime::Task<SqlStatus> ClaimRow(std::string whole_key);
  SqlStatus NoteChanged(const std::string& whole_key);
  runtime::Task<SqlStatus> Change(RowChanger::Member* member, std::string key, Row excluded,
                                  Batch* out);
  /// A wide row that begins with `row`, a row of `table`.
  Row Widened(Row row, Oid table) const;
  runtime::Task<SqlStatus> Return(Row row, Oid table, Batch* out);

  const Insert& plan_;
  Execution& x_;
  const Frame frame_;
  RowChanger changer_;
  std::unique_ptr<TableLoader> loader_;  // null: rows are written as they come
  std::vector<int> filled_;              // columns that nobody gives
  std::vector<ExprPtr> fillers_;         // and what they get
  std::set<std::string> changed_;        // by ON CONFLICT: a row is changed once
  std::map<Oid, TableWriter::Arbiters> partition_arbiters_;
  std::uint64_t count_ = 0;
  bool must_begin_;
  bool takes_whole_rows_ = false;  // all columns are given, in order
};

}  // namespace coterie::sql

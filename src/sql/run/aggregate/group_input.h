#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/plan/table_scan.h"
#include "sql/run/execution.h"
#include "sql/run/table_stream.h"

namespace coterie::sql {

struct Append;

/// What a row gives the aggregates of its groups.
struct GroupArguments {
  struct OfCall {
    Row values{};
    bool counts = true;  ///< false: its FILTER rejects the row
  };
  std::vector<OfCall> calls{};
  /// Instead: what a shard has made of several rows, for TakeFolded.
  std::optional<std::string_view> folded{};
};

/// The rows below a Group, with their keys and arguments. It reads a table itself, so that the
/// shards can aggregate and no row is copied.
class GroupInput {
 public:
  /// As OpenPlan.
  GroupInput(const Group& plan, Execution& x, const Frame& frame);

  /// To the next row, if that can be had at once. False: await Advance.
  SqlResult<bool> TryAdvance();
  /// The same with waiting; `want` as of Cursor::Next. False: there are no more. Requires:
  /// TryAdvance has just answered false.
  runtime::Task<SqlResult<bool>> Advance(std::size_t want);

  // Valid until it advances.
  const Row& row() const { return *current_.row; }
  const Row& keys() const { return keys_; }
  const GroupArguments& arguments() const { return arguments_; }
  /// Bytes that are the same for the rows of one group of the grouping set.
  void EncodeKey(std::size_t set, std::string& out) const;

 private:
  enum class Stage : std::uint8_t { kDone, kToTest, kToCompute };
  /// False: more rows have to be read.
  SqlResult<bool> NextRow();
  runtime::Task<SqlResult<bool>> Fill(std::size_t want);
  runtime::Task<SqlResult<bool>> FillFromMembers(std::size_t want);
  bool TryEvaluate(const std::vector<ExprPtr>& expressions, Row* out);
  bool TryCompute();
  runtime::Task<SqlStatus> Compute();
  bool holds() const { return !holds_[0].is_null() && holds_[0].boolean(); }
  void OnTested();

  const Group& plan_;
  Execution& x_;
  const Frame frame_;
  const Append* append_ = nullptr;  // whose members are streamed one after the other
  std::optional<std::vector<std::size_t>> members_;
  std::size_t next_member_ = 0;
  const TableScan* scan_ = nullptr;
  std::unique_ptr<TableStream> stream_;  // null: inner_ gives the rows
  std::unique_ptr<Cursor> inner_;
  Batch batch_;
  std::size_t at_ = 0;
  Frame current_;
  Stage stage_ = Stage::kDone;  // of the current row
  bool is_drained_ = false;     // the rows that were read are used up
  Row holds_;
  Row keys_;
  GroupArguments arguments_;
};

}  // namespace coterie::sql

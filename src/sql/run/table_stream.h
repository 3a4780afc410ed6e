#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/run/scan/pushed_scan.h"
#include "sql/run/scan/table_pager.h"
#include "sql/types/forms.h"

namespace coterie::sql {

/// The rows of a scan by primary key, one after the other in a row that is used again. The shards
/// test and aggregate what they can, and leave the rest to whoever reads this.
class TableStream {
 public:
  /// Whether a scan can be read so: it reads the table itself, and there may be many rows.
  static bool Takes(const TableScan& plan);

  /// As OpenPlan. `group`: the step that the rows are for, if it takes folded() rows; else null.
  TableStream(const TableScan& plan, const Group* group, Execution& x, const Frame& frame);

  /// Reads on; `want` as of Cursor::Next. False: there are no more rows. Requires: Next has
  /// answered false, or was not called yet. Errors: as Work::ScanMany; 57014.
  runtime::Task<SqlResult<bool>> Fill(std::size_t want);
  /// To the next row that was read; false: Fill. Error: XX001.
  SqlResult<bool> Next();

  /// A wide one, with the scan's outputs and what condition() looks at. Valid until Next.
  const Row& row() const { return row_; }
  Row Take();
  /// What is still to be tested of the row.
  const Condition& condition() const { return tested_ ? page_.pushed->residual : plan_.condition; }
  /// The aggregates of a group whose first row it is, for TakeFolded; nullopt: it is one row.
  std::optional<std::string_view> folded() const { return folded_; }
  /// How many rows it stands for.
  std::uint64_t rows() const { return rows_; }

 private:
  struct Column {
    Oid type;
    Form form;
    int place;
  };
  /// Divides the work anew if more, or less, is worth pushing by now.
  void Push();
  SqlStatus BeginItem();
  SqlResult<bool> ReadRecord();
  /// False: it is a large row whose chunks are needed.
  SqlResult<bool> ReadWhole(std::string_view stored);
  SqlStatus ReadStored(std::string_view stored);
  bool ReadValue(const Column& column, std::string_view& bytes);
  SqlStatus SetKey(std::string_view key);

  const TableScan& plan_;
  const Group* const group_;
  Execution& x_;
  const Frame frame_;
  std::vector<Column> columns_;
  Row row_;

  std::optional<TablePager> pager_;
  std::shared_ptr<const PushedScan> pushed_;
  const RuntimeFilter::Key* filters_ = nullptr;  // in pushed_; only compared
  bool drops_filters_ = false;
  std::uint64_t read_before_filters_ = 0;
  std::uint64_t sent_before_filters_ = 0;

  TablePager::Page page_;
  std::size_t item_ = 0;   // the next one of the page
  std::string_view rest_;  // of the one before, which has many rows
  bool has_records_ = false;
  bool tested_ = false;  // the row has passed the shard's filter
  std::optional<std::string_view> folded_;
  std::uint64_t rows_ = 1;
  enum class Large : std::uint8_t { kNone, kFound, kLoaded } large_ = Large::kNone;
  std::string large_row_;
};

}  // namespace coterie::sql

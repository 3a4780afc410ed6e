#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/run/key_spans.h"
#include "sql/types/forms.h"
#include "txn/options.h"

namespace coterie::sql {

/// A table's rows in the order of their keys, one after the other in a row that is used again. Who
/// keeps none of them pays for no copies, and only for the columns that it looks at.
class TableStream {
 public:
  /// Whether a scan can be read so: nobody asks for the rows' keys, and there may be many.
  static bool Takes(const TableScan& plan);

  /// As Plan::Open; `wanted`: which of the first columns are looked at in every row. Those behind
  /// them are not even gone through.
  TableStream(const TableScan& plan, Execution& x, const Frame& frame, std::vector<bool> wanted);

  /// Has the leaders of all its shards fold what is there, side by side; the first aggregate is how
  /// many rows there are. Then rows come in no order, and those that are folded() stand for groups.
  /// Null: it does not.
  void Fold(std::shared_ptr<const txn::Fold> fold) { fold_ = std::move(fold); }

  /// Reads on, `limit` rows at most; txn::kOnlyValues: as many as come at once, which costs least.
  /// False: there are no more. Errors: as Work::ScanSome.
  runtime::Task<SqlResult<bool>> Fill(std::uint32_t limit);
  /// To the next row that was read; false: Fill. Error: XX001.
  SqlResult<bool> Next();
  /// A wide one. Valid until Next.
  const Row& row() const { return row_; }
  /// What the aggregates behind the first one have come to in a group whose first row it is; "": it
  /// is a row like others.
  std::string_view folded() const { return folded_; }
  /// All columns that anybody looks at are in the row. Error: XX001.
  SqlStatus Complete();
  /// The row itself, with the wanted columns.
  Row Take();
  /// One of those columns as it is stored. If its type IsStoredAlike, equal values are equal here.
  std::string_view StoredOf(std::size_t column) const { return columns_[column].stored; }

 private:
  struct Column {
    Oid type;
    Form form;
    bool wanted;
    std::string missing;  // what rows hold that are older than the column
    std::string_view stored{};
  };
  SqlStatus Read(bool all);
  runtime::Task<SqlStatus> Begin();

  const TableScan& plan_;
  Execution& x_;
  const Frame frame_;
  std::vector<Column> columns_;
  const std::size_t read_;  // so many of them are gone through in every row
  Row row_;
  std::vector<KeySpan> spans_;
  std::size_t at_ = 0;
  std::vector<txn::Item> items_;
  std::size_t item_ = 0;     // the next one of them
  std::string_view values_;  // of the one before, which has many: those that were not read yet
  bool folds_ = false;       // it has groups
  std::string_view value_;   // of the row
  std::string_view folded_;
  enum class Large : std::uint8_t { kNone, kFound, kLoaded, kRead } large_ = Large::kNone;
  std::string large_row_;                  // that value_ is in, unless large_ is kNone
  std::shared_ptr<const txn::Fold> fold_;  // null: only rows are wanted
  std::uint64_t seen_ = 0;
  bool begun_ = false;
};

}  // namespace coterie::sql

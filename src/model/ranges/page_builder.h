#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/knob.h"
#include "coterie/txn.pb.h"
#include "model/ranges/live_walk.h"
#include "model/ranges/pinned_rows.h"
#include "sql/types/scan/row_scan.h"

namespace coterie::ranges {

inline constexpr Knob kReadPageItemsMax("ranges.page_items", 1000, 2);
inline constexpr Knob kReadPageBytesMax("ranges.page_bytes", 256u << 10, 128);
/// Over records that give no row.
inline constexpr Knob kReadPageStepsMax("ranges.page_records", 5000, 4);

/// Collects the rows of a Read, up to as many as one reply holds: as items, as values without keys,
/// or through the read's program.
class PageBuilder {
 public:
  /// `reply` outlives it.
  PageBuilder(const txn::Read& read, std::size_t scan_bytes_max, txn::Reply& reply);

  /// Takes rows until the page is full or the walk ends, and puts them into the reply. Call it
  /// once.
  void Fill(LiveWalk& walk);
  /// Whether it belongs to a scan that wants all rows, and not their keys.
  bool is_long() const { return is_long_; }
  /// For the walk.
  std::size_t work_max() const;
  /// That it has read.
  std::size_t rows() const { return rows_; }

 private:
  /// Counts a row. False: the page is full.
  bool HasRoomAfter(std::size_t bytes) {
    bytes_ += bytes;
    return ++rows_ < rows_max_ && bytes_ < bytes_max_;
  }
  void FillItems(LiveWalk& walk);
  void FillValues(LiveWalk& walk);
  void FillPinned(LiveWalk& walk, PinnedRows& out);
  void FillByProgram(LiveWalk& walk);

  txn::Reply& reply_;
  std::vector<std::string> sent_keys_;  // if it locks
  std::unique_ptr<sql::RowScan> scan_;  // null: rows are sent as they are
  bool is_long_ = false;
  std::size_t rows_max_ = 0;
  std::size_t bytes_max_ = 0;
  std::size_t rows_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::ranges

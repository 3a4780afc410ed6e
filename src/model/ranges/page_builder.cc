#include "model/ranges/page_builder.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "txn/only_values.h"

namespace coterie::ranges {

namespace {
constexpr Knob kValuesMax("ranges.page_values", 10'000, 4);  // where only those are wanted
// What a program reads for one page of a long scan. It sends no more than kReadPageBytesMax.
constexpr Knob kScannedBytesMax("ranges.scanned_bytes", 1u << 20, 128);

/// Calls `add(value, key)` for each row, until it returns false.
template <class Add>
void AddLiveRows(LiveWalk& walk, Add add) {
  for (bool has_room = true; has_room && walk.Next();) {
    if (!add(walk.value(), [&] { return walk.key(); })) return;
    walk.VisitBlock([&](std::string_view value, auto key) { return has_room = add(value, key); });
  }
}
}  // namespace

PageBuilder::PageBuilder(const txn::Read& read, std::size_t scan_bytes_max, txn::Reply& reply)
    : reply_(reply), rows_max_(kReadPageItemsMax.value()), bytes_max_(kReadPageBytesMax.value()) {
  const std::size_t limit = read.limit() == 0 ? rows_max_ : read.limit();
  if (!read.program().empty() && !read.own()) {
    scan_ =
        sql::RowScan::Open(read.program(), {.records_max = limit,
                                            .bytes_max = bytes_max_,
                                            .sent_keys = read.has_lock() ? &sent_keys_ : nullptr});
  }
  is_long_ = read.limit() == txn::kOnlyValues && !read.reverse() &&
             (scan_ != nullptr || read.program().empty());
  if (is_long_) {
    rows_max_ = kValuesMax.value();
    const bool is_scanned = scan_ != nullptr || PinRowsIn::Current() != nullptr;
    bytes_max_ = std::min(scan_bytes_max, is_scanned ? kScannedBytesMax.value() : bytes_max_);
  }
  if (scan_ == nullptr) rows_max_ = std::min(rows_max_, limit);
}

std::size_t PageBuilder::work_max() const {
  return is_long_ ? kValuesMax.value() : kReadPageStepsMax.value();
}

void PageBuilder::Fill(LiveWalk& walk) {
  if (scan_ != nullptr) return FillByProgram(walk);
  if (is_long_ && PinRowsIn::Current() != nullptr) return FillPinned(walk, *PinRowsIn::Current());
  is_long_ ? FillValues(walk) : FillItems(walk);
}

void PageBuilder::FillItems(LiveWalk& walk) {
  AddLiveRows(walk, [this](std::string_view value, auto key) {
    txn::Item& item = *reply_.add_items();
    item.mutable_key()->assign(key());
    item.mutable_value()->assign(value);
    return HasRoomAfter(item.key().size() + value.size());
  });
}

void PageBuilder::FillValues(LiveWalk& walk) {
  constexpr std::size_t kRowsBeforeReserve = 512;
  std::string values;
  AddLiveRows(walk, [&](std::string_view value, auto /*key*/) {
    if (rows_ == kRowsBeforeReserve) {
      const std::size_t row_bytes = (values.size() / rows_) + 1;
      values.reserve(std::min(row_bytes * rows_max_, bytes_max_ + (2 * rows_max_)));
    }
    if (value.size() < 0x80) {
      values.push_back(static_cast<char>(value.size()));
    } else {
      PutVarint(values, value.size());
    }
    values.append(value);
    return HasRoomAfter(value.size());
  });
  if (rows_ > 0) reply_.add_items()->set_value(std::move(values));
}

void PageBuilder::FillPinned(LiveWalk& walk, PinnedRows& out) {
  out.rows.reserve(rows_max_);
  std::size_t held = 0;
  for (bool has_room = true; has_room && held < PinnedRows::kHeldBytesMax && walk.Next();) {
    out.rows.emplace_back(out.copies.emplace_back(walk.value()));
    held += sizeof(std::string) + walk.value().size();
    if (!HasRoomAfter(walk.value().size())) break;
    const std::size_t copied = rows_;
    walk.VisitBlock([&](std::string_view value, auto /*key*/) {
      out.rows.push_back(value);
      return has_room = HasRoomAfter(value.size());
    });
    if (rows_ == copied || (!out.blocks.empty() && out.blocks.back().get() == walk.block()))
      continue;
    held += out.blocks.emplace_back(walk.block()->Pin())->memory_bytes();
  }
}

void PageBuilder::FillByProgram(LiveWalk& walk) {
  sql::RowScan& scan = *scan_;
  const bool wants_keys = scan.wants_keys();
  for (bool has_room = true; has_room && !scan.full() && walk.Next();) {
    if (wants_keys) scan.AddKey(walk.key());
    scan.Add(walk.value());
    if (!HasRoomAfter(walk.value().size()) || scan.full()) break;
    const std::size_t copied = rows_;
    walk.VisitBlock([&](std::string_view value, auto key) {
      if (wants_keys) scan.AddKey(key());
      scan.AddInPlace(value);
      has_room = HasRoomAfter(value.size());
      return has_room && !scan.full();
    });
    if (rows_ > copied) scan.Flush();  // before the walk leaves the block
  }
  // A program answers even if no row has passed, so that its session can count and be cancelled.
  if (rows_ == 0) return;
  txn::Item& item = *reply_.add_items();
  item.set_key(std::string(txn::kScanned));
  item.set_value(scan.Take());
  for (std::string& key : sent_keys_) reply_.add_keys(std::move(key));  // for Gate::LockPage
}

}  // namespace coterie::ranges

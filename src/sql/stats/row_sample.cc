#include "sql/stats/row_sample.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/coding.h"
#include "sql/types/enums.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kSampleBytesMax = 32U << 20;
/// Of a longer value only the width is kept.
constexpr std::size_t kSampledValueBytesMax = 1024;
/// A cell begins with a varint: one of these, or kFirstWidthCell plus the bytes of its value.
constexpr std::uint64_t kUnknownCell = 0;
constexpr std::uint64_t kNullCell = 1;
constexpr std::uint64_t kFirstWidthCell = 2;

}  // namespace

std::optional<double> RowSample::Draw(double fetched) {
  const double priority = random_.Unit() * fetched;
  return priority < rate_ ? std::optional(priority) : std::nullopt;
}

void RowSample::AppendCell(Oid type, const Datum& value, std::string* cells) {
  if (value.is_null()) {
    PutVarint(*cells, kNullCell);
    return;
  }
  std::string bytes;
  AppendValue(type, value, bytes);
  PutVarint(*cells, kFirstWidthCell + bytes.size());
  if (bytes.size() <= kSampledValueBytesMax) *cells += bytes;
}

void RowSample::AppendUnknownCell(std::string* cells) { PutVarint(*cells, kUnknownCell); }

void RowSample::Add(double priority, std::string cells) {
  bytes_ += sizeof(Kept) + cells.size();
  rows_.push_back({.priority = priority, .number = added_++, .cells = std::move(cells)});
  std::ranges::push_heap(rows_, {}, &Kept::priority);
  while (rows_.size() > rows_max_ || bytes_ > kSampleBytesMax) {
    std::ranges::pop_heap(rows_, {}, &Kept::priority);
    rate_ = rows_.back().priority;
    bytes_ -= sizeof(Kept) + rows_.back().cells.size();
    rows_.pop_back();
  }
}

ColumnSample RowSample::TakeColumn(Oid type) {
  if (!std::exchange(in_key_order_, true)) std::ranges::sort(rows_, {}, &Kept::number);
  const Type* const info = FindType(type);
  const int fixed_width = IsEnum(type) ? 4 : info == nullptr ? -1 : info->length;
  ColumnSample out;
  for (Kept& row : rows_) {
    std::string_view rest = std::string_view(row.cells).substr(row.taken);
    const std::uint64_t head = GetVarint(rest).value_or(kUnknownCell);
    if (head == kNullCell) ++out.nulls;
    if (head >= kFirstWidthCell) {
      const std::size_t width = head - kFirstWidthCell;
      out.bytes += fixed_width > 0 ? static_cast<std::size_t>(fixed_width) : width;
      if (width > kSampledValueBytesMax) {
        ++out.too_wide;
      } else {
        std::string_view bytes = rest.substr(0, width);
        rest.remove_prefix(width);
        if (SqlResult<Datum> value = TakeValue(type, bytes))
          out.values.push_back(std::move(*value));
      }
    }
    row.taken = row.cells.size() - rest.size();
  }
  return out;
}

}  // namespace coterie::sql

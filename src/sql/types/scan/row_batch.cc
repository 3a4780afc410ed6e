#include "sql/types/scan/row_batch.h"

#include <algorithm>
#include <bit>

namespace coterie::sql {

namespace {

constexpr std::size_t kRowsTogether = 4;
constexpr std::size_t kPrefetchedBytes = 56;

/// Whether the first byte of a value below 128 bytes is its size.
bool BeginsWithSize(Form form) {
  return form != Form::kArray && form != Form::kRecord && form != Form::kInterval &&
         form != Form::kBoolean && form != Form::kReal;
}

std::size_t ColumnsBeforeNull(const StoredValues& values) {
  std::size_t columns = 0;
  for (const char nulls : values.nulls) {
    if (nulls != 0) {
      columns += static_cast<std::size_t>(std::countr_zero(static_cast<std::uint8_t>(nulls)));
      break;
    }
    columns += 8;
  }
  return std::min(columns, values.count);
}

/// The little-endian number in the `size` bytes at `at`, which are fewer than 8. It takes one load
/// if the row goes on, and no loop whose length the processor would have to guess.
std::uint64_t LoadShortNumber(const char* at, std::size_t size, const char* row_end) {
  if (row_end - at >= 8) [[likely]]
    return LoadFixed64(at) & ((std::uint64_t{1} << 8 * size) - 1);
  std::uint64_t number = 0;
  while (size-- > 0) number = number << 8 | static_cast<std::uint8_t>(at[size]);
  return number;
}

// These take a stored value of `size` bytes, which begins with that size. NULL: it is unusual.

constexpr auto kShortInteger = [](const char* at, std::size_t size, const char* row_end) {
  if (size > 8) return ScanValue();
  const std::uint64_t zigzag = LoadShortNumber(at + 1, size - 1, row_end);
  return ScanValue::OfInteger(static_cast<std::int64_t>(zigzag >> 1 ^ (0 - (zigzag & 1))));
};

constexpr auto kShortNumeric = [](const char* at, std::size_t size, const char* row_end) {
  const auto* const bytes = reinterpret_cast<const std::uint8_t*>(at);
  if (size < 4 || size > 11 || (bytes[1] != 1 && bytes[1] != 2) ||
      bytes[2] > SmallNumeric::kScaleMax || bytes[3] != 0) {
    return ScanValue();
  }
  const auto units = static_cast<std::int64_t>(LoadShortNumber(at + 4, size - 4, row_end));
  return ScanValue::OfSmall({.units = bytes[1] == 2 ? -units : units, .scale = bytes[2]});
};

constexpr auto kShortText = [](const char* at, std::size_t size, const char*) {
  return ScanValue::OfBytes({at + 1, size - 1});
};

}  // namespace

bool RowBatch::SetColumns(const pushdown::Program& program) {
  constexpr std::size_t kTableColumnsMax = 1600;
  table_columns_ = program.table_columns();
  const auto count = static_cast<std::size_t>(program.columns_size());
  if (table_columns_ > kTableColumnsMax || count > table_columns_) return false;
  columns_.reserve(count);
  stride_ = count + 1;
  for (const pushdown::Column& column : program.columns()) {
    const Form form = FormOf(column.type());
    if (!IsOneStoredValue(column.type(), form, column.missing())) return false;
    if (plain_columns_ == columns_.size() && BeginsWithSize(form)) ++plain_columns_;
    columns_.push_back({.type = column.type(), .form = form, .missing = column.missing()});
  }
  return true;
}

Selection RowBatch::Begin(std::span<const std::string_view> rows) {
  if (rows_.size() < rows.size()) {
    rows_.resize(rows.size());
    borders_.resize(rows.size() * stride_);
  }
  std::uint16_t* next = opened_.data();
  OpenRow* const open = rows_.data();
  const char** const borders = borders_.data();
  for (std::size_t row = 0; row < rows.size(); ++row) {
    StoredValues values;
    if (!OpenStored(table_columns_, rows[row], &values)) continue;
    __builtin_prefetch(values.bytes.data() + std::min(values.bytes.size(), kPrefetchedBytes));
    open[row] = {
        // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): `count` bounds the bitmap
        .nulls = values.nulls.data(),
        .end = values.bytes.data() + values.bytes.size(),
        .count = static_cast<std::uint16_t>(values.count),
        .plain = static_cast<std::uint16_t>(std::min(plain_columns_, ColumnsBeforeNull(values))),
        .reached = 0};
    borders[row * stride_] = values.bytes.data();
    *next++ = static_cast<std::uint16_t>(row);
  }
  return {opened_.data(), next};
}

// Each step through a row waits for the load before it, so several rows take their steps in turn.
// They stop together at the first value that is unusual, or that ends its row.
inline void RowBatch::ReachTogether(const std::uint16_t* rows, std::size_t count) {
  OpenRow* const open = rows_.data();
  std::size_t column = open[rows[0]].reached;
  if (column + 2 >= count) return;
  const char** borders[kRowsTogether];
  const char* at[kRowsTogether];
  const char* end[kRowsTogether];
#pragma clang loop unroll(full)
  for (std::size_t i = 0; i < kRowsTogether; ++i) {
    const OpenRow& row = open[rows[i]];
    borders[i] = borders_.data() + rows[i] * stride_;
    at[i] = borders[i][row.reached];
    end[i] = row.end;
    if (row.reached != column || at[i] == end[i]) return;
    count = std::min<std::size_t>(count, row.plain);
  }
  const auto step = [&](std::size_t i) {
    const auto size = static_cast<std::int8_t>(*at[i]);
    if (size <= 0 || size >= end[i] - at[i]) return false;
    borders[i][column + 1] = at[i] += size;
    return true;
  };
  while (column < count && step(0) && step(1) && step(2) && step(3)) ++column;
  for (std::size_t i = 0; i < kRowsTogether; ++i)
    open[rows[i]].reached = static_cast<std::uint16_t>(column);
}

void RowBatch::Reach(Selection rows, std::size_t count) {
  for (std::size_t i = 0; i + kRowsTogether <= rows.size(); i += kRowsTogether)
    ReachTogether(&rows[i], count);
  OpenRow* const open = rows_.data();
  for (const std::size_t number : rows) {
    OpenRow& row = open[number];
    std::size_t column = row.reached;
    if (column >= count) continue;
    const char** const borders = borders_.data() + number * stride_;
    const char* at = borders[column];
    const char* const end = row.end;
    for (const std::size_t plain = std::min<std::size_t>(row.plain, count);
         column < plain && at != end;) {
      const std::size_t size = static_cast<unsigned char>(*at);
      if (size - 1 >= 0x7f || size > static_cast<std::size_t>(end - at)) break;
      at += size;
      borders[++column] = at;
    }
    row.reached = static_cast<std::uint16_t>(column);
    if (column < count) [[unlikely]]
      ReachAny(row, borders, count);
  }
}

[[gnu::noinline]] void RowBatch::ReachAny(OpenRow& row, const char** borders,
                                          std::size_t count) const {
  std::string_view rest(borders[row.reached], row.end);
  for (std::size_t i = row.reached; i < count; ++i) {
    const bool has_value = i < row.count && (row.nulls[i / 8] >> i % 8 & 1) == 0;
    if (has_value && !PassOverStored(columns_[i].type, columns_[i].form, rest)) return;
    borders[++row.reached] = rest.data();
  }
}

template <class Short>
void RowBatch::DecodeWith(std::size_t column, Selection rows, ScanValue* out,
                          Short decode_short) const {
  const OpenRow* const open = rows_.data();
  const char* const* const borders = borders_.data() + column;
  const std::size_t stride = stride_;
  for (const std::size_t row : rows) {
    if (open[row].reached <= column) [[unlikely]] {
      out[row] = ScanValue::Failed();
      continue;
    }
    const char* const at = borders[row * stride];
    const auto size = static_cast<std::size_t>(borders[row * stride + 1] - at);
    ScanValue value;
    if (size - 1 < 0x7f && static_cast<unsigned char>(*at) == size) [[likely]]
      value = decode_short(at, size, open[row].end);
    if (value.is_null()) [[unlikely]]
      value = ScanValueOf(FormAt(column), StoredOf(row, column));
    out[row] = value;
  }
}

void RowBatch::Decode(std::size_t column, Selection rows, ScanValue* out) {
  Reach(rows, column + 1);
  switch (FormAt(column)) {
    case Form::kInteger:
      return DecodeWith(column, rows, out, kShortInteger);
    case Form::kNumeric:
      return DecodeWith(column, rows, out, kShortNumeric);
    case Form::kText:
    case Form::kPaddedText:
      return DecodeWith(column, rows, out, kShortText);
    default:
      return DecodeWith(column, rows, out, [](auto...) { return ScanValue(); });
  }
}

}  // namespace coterie::sql

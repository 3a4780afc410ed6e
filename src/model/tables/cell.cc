#include "model/tables/cell.h"

#include "base/assert.h"
#include "base/coding.h"

namespace coterie::tables {
namespace {
constexpr std::size_t kHeadBytes = 9;
constexpr std::size_t kEndBytes = 5;
}  // namespace

std::string EncodeCell(const CellView& cell) {
  std::string bytes;
  bytes.reserve(kHeadBytes + (cell.ends_s == 0 ? 0 : kEndBytes) + cell.value.size());
  PutOrdered(bytes, cell.timestamp);
  bytes.push_back(static_cast<char>(cell.state));
  if (cell.state != CellView::State::kLive) {
    for (std::size_t i = kEndBytes; i-- > 0;)
      bytes.push_back(static_cast<char>(cell.ends_s >> 8 * i));
  }
  return bytes.append(cell.value);
}

std::string EncodeEmptied(const CellView& expired) {
  COT_ASSERT(expired.state == CellView::State::kExpiring);
  std::string end;
  PutVarint(end, EndOf(expired));
  return EncodeCell({.timestamp = expired.timestamp, .state = expired.state, .value = end});
}

std::uint64_t EndOf(const CellView& cell) {
  std::string_view value = cell.value;
  const bool emptied = cell.state == CellView::State::kExpiring && cell.ends_s == 0;
  return emptied ? GetVarint(value).value_or(0) : cell.ends_s;
}

std::optional<CellView> DecodeCell(std::string_view bytes) {
  if (bytes.size() < kHeadBytes) return std::nullopt;
  CellView cell{.timestamp = LoadOrdered(bytes),
                .state = static_cast<CellView::State>(bytes[kHeadBytes - 1])};
  bytes.remove_prefix(kHeadBytes);
  if (cell.state != CellView::State::kLive) {
    if (cell.state > CellView::State::kDeleted || bytes.size() < kEndBytes) return std::nullopt;
    for (const char byte : bytes.substr(0, kEndBytes)) {
      cell.ends_s = cell.ends_s << 8 | static_cast<std::uint8_t>(byte);
    }
    bytes.remove_prefix(kEndBytes);
  }
  cell.value = bytes;
  return cell;
}

}  // namespace coterie::tables

#pragma once

#include <cstdint>
#include <string_view>

#include "base/coding.h"
#include "coterie/txn.pb.h"

namespace coterie::txn {

/// A limit of items by which who reads says that it wants what the keys hold, and not which those
/// are. That comes as one item without a key: each value behind its length (varint), as many as
/// fit. A transaction that has written there itself gets items all the same. Not in reverse.
inline constexpr std::uint32_t kOnlyValues = UINT32_MAX;

/// The key of the item that has what a Read's `program` made of the values
/// (sql/types/scan/scan_page.h). No table's row has such a key. There is no such item where the
/// transaction has written itself.
inline constexpr std::string_view kScanned("\0", 1);

struct RowCounts {
  std::uint64_t read = 0;  ///< by the leader
  std::uint64_t sent = 0;
};
/// What an item of any of these kinds stands for.
inline RowCounts CountRows(const Item& item) {
  std::string_view rest = item.value();
  if (item.key() == kScanned) {
    const std::uint64_t read = GetVarint(rest).value_or(0);
    return {.read = read, .sent = GetVarint(rest).value_or(0)};
  }
  if (!item.key().empty()) return {.read = 1, .sent = 1};
  std::uint64_t values = 0;
  while (GetLengthPrefixed(rest)) ++values;
  return {.read = values, .sent = values};
}

}  // namespace coterie::txn

#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/coding.h"
#include "sql/types/forms.h"
#include "sql/types/type.h"

// A row as its table keeps it, for who reads many and looks at few columns of each: in place, and
// inline. catalog/layout.h writes rows.

namespace coterie::sql {

/// The layout's version: the first byte of all keys and values that are SQL's.
inline constexpr char kLayout = '\x01';

/// The values of a row, before any of them is looked at.
struct StoredValues {
  std::size_t count = 0;
  std::string_view nulls;
  /// Those that are not NULL, one after the other, as AppendValue has them.
  std::string_view bytes;

  bool IsNull(std::size_t i) const { return (nulls[i / 8] >> i % 8 & 1) != 0; }
};

/// `most`: so many columns there are. False: it is no row of such a table.
inline bool OpenStored(std::size_t most, std::string_view row, StoredValues* out) {
  if (row.size() < 2 || row[0] != kLayout) return false;
  out->count = static_cast<unsigned char>(row[1]);
  std::size_t at = 2;
  if (out->count >= 0x80) {  // a second byte has the rest: tables have 1600 columns at most
    if (row.size() < 3 || (row[2] & 0x80) != 0) return false;
    out->count = (out->count & 0x7f) | static_cast<std::size_t>(row[2]) << 7;
    at = 3;
  }
  const std::size_t nulls = (out->count + 7) / 8;
  if (out->count > most || row.size() - at < nulls) return false;
  out->nulls = row.substr(at, nulls);
  out->bytes = row.substr(at + nulls);
  return true;
}

/// Takes an integer off the front of what AppendValue wrote; false: there is none.
inline bool TakeStoredInteger(std::string_view& bytes, std::int64_t* out) {
  const std::size_t head = bytes.empty() ? 0 : static_cast<unsigned char>(bytes[0]);
  if (head == 0 || head > 9 || bytes.size() < head) return false;
  std::uint64_t value = 0;
  if (bytes.size() > 8) {
    value = LoadFixed64(bytes.data() + 1);
    if (head < 9) value &= (std::uint64_t{1} << 8 * (head - 1)) - 1;
  } else {
    for (std::size_t i = head; --i > 0;) value = value << 8 | static_cast<std::uint8_t>(bytes[i]);
  }
  *out = static_cast<std::int64_t>(value >> 1 ^ (0 - (value & 1)));
  bytes.remove_prefix(head);
  return true;
}

/// Passes over a value that is not NULL. False: there is none.
bool PassOverAny(Oid type, Form form, std::string_view& bytes);
inline bool PassOverStored(Oid type, Form form, std::string_view& bytes) {
  const std::size_t head = bytes.empty() ? 0 : static_cast<unsigned char>(bytes[0]);
  const bool plain = form == Form::kInteger || form == Form::kText || form == Form::kNumeric ||
                     form == Form::kPaddedText;
  if (!plain || head == 0 || head >= 0x80 || head > bytes.size())
    return PassOverAny(type, form, bytes);
  bytes.remove_prefix(head);
  return true;
}

}  // namespace coterie::sql

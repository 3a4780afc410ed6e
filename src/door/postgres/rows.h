#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "door/postgres/client_style.h"
#include "door/postgres/messages.h"
#include "sql/session.h"

namespace coterie::door::postgres {

/// Which columns a client wants in binary: none said, one for all, or one for each [PG15 §55.2.3].
using Formats = std::vector<std::uint16_t>;
inline constexpr std::uint16_t kBinaryFormat = 1;
inline bool IsBinary(const Formats& formats, std::size_t column) {
  if (formats.empty()) return false;
  return formats[formats.size() == 1 ? 0 : column] == kBinaryFormat;
}

/// Writes rows of one result as the client wants them. How a column's values are written is found
/// out once; those that are held as they are written are copied once, to where they leave.
class RowWriter {
 public:
  /// Requires: `formats` fits the columns.
  RowWriter(std::span<const sql::Column> columns, const Formats& formats);

  /// Appends a DataRow, or nothing. Error: 22P05.
  sql::SqlStatus Append(std::string& out, const sql::Row& row, ClientStyle& style) const;
  /// Appends a row's count of values, and each with its length. Error: 22P05.
  sql::SqlStatus AppendValues(std::string& out, MessageWriter& message, const sql::Row& row,
                              ClientStyle& style) const;
  /// Appends one value in UTF-8, without a length. Requires: it is not NULL.
  void AppendValue(std::string& out, std::size_t column, const sql::Datum& value,
                   ClientStyle& style) const;

 private:
  enum class As : std::uint8_t { kText, kBinary, kHeldText, kBool, kDecimal, kInt2, kInt4, kInt8 };
  static As WayOf(sql::Oid type, bool binary);
  struct Way {
    sql::Oid type;
    As as;
    bool binary;
  };

  std::vector<Way> ways_;
};

/// Appends a RowDescription.
void AppendDescription(std::string& out, std::span<const sql::Column> columns,
                       const Formats& formats, ClientStyle& style);

}  // namespace coterie::door::postgres

#include "door/postgres/copy_writer.h"

#include <utility>

#include "base/status.h"
#include "door/postgres/messages.h"

namespace coterie::door::postgres {

CopyWriter::CopyWriter(const sql::CopyOrder& order, ClientStyle& style)
    : order_(order),
      style_(style),
      values_(order.columns, is_binary() ? Formats{kBinaryFormat} : Formats{}),
      text_(order, order.encoding.value_or(style.encoding())) {}

sql::SqlStatus CopyWriter::Begin(std::string& out) {
  if (is_binary()) {
    before_.assign("PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0", 19);
    return {};
  }
  if (!order_.header) return {};
  return AppendWhole(out, 'd', [&](MessageWriter&) { return text_.AppendHeader(out); });
}

sql::SqlStatus CopyWriter::Append(std::string& out, const sql::Row& row) {
  return AppendWhole(out, 'd', [&](MessageWriter& line) {
    if (!is_binary()) {
      return text_.AppendRow(out, row,
                             [&](std::size_t i) { values_.AppendValue(out, i, row[i], style_); });
    }
    line.Bytes(std::exchange(before_, {}));
    return values_.AppendValues(out, line, row, style_);
  });
}

void CopyWriter::End(std::string& out) {
  if (!is_binary()) return;
  MessageWriter trailer(out, 'd');
  trailer.Bytes(std::exchange(before_, {})).Int16(0xffff);
}

}  // namespace coterie::door::postgres

#include "door/postgres/copy_writer.h"

#include <utility>

#include "base/status.h"
#include "door/postgres/messages.h"
#include "door/postgres/recoding.h"

namespace coterie::door::postgres {
namespace {

using Format = sql::CopyOrder::Format;

/// The letter that stands for it behind a backslash; '\0': it stands for itself.
char EscapeOf(char c) {
  switch (c) {
    case '\b':
      return 'b';
    case '\f':
      return 'f';
    case '\n':
      return 'n';
    case '\r':
      return 'r';
    case '\t':
      return 't';
    case '\v':
      return 'v';
    default:
      return '\0';
  }
}

}  // namespace

CopyWriter::CopyWriter(const sql::CopyOrder& order, ClientStyle& style)
    : order_(order),
      style_(style),
      values_(order.columns, order.format == Format::kBinary ? Formats{kBinaryFormat} : Formats{}),
      encoding_(order.encoding.value_or(style.encoding())) {}

sql::SqlStatus CopyWriter::Begin(std::string& out) {
  if (order_.format == Format::kBinary) {
    before_.assign("PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0", 19);
    return {};
  }
  if (!order_.header) return {};
  return AppendWhole(out, 'd', [&](MessageWriter&) -> sql::SqlStatus {
    const std::size_t line = out.size();
    for (std::size_t i = 0; i < order_.columns.size(); ++i) {
      if (i > 0) out += order_.delimiter;
      const std::size_t begin = out.size();
      out += order_.columns[i].name;
      COT_TRY(FoldToAscii(out, begin));
      if (order_.format == Format::kCsv) {
        ProtectCsv(out, begin, /*force=*/false, order_.columns.size() == 1);
      } else {
        ProtectText(out, begin);
      }
    }
    return EndLine(out, line);
  });
}

sql::SqlStatus CopyWriter::Append(std::string& out, const sql::Row& row) {
  return AppendWhole(out, 'd', [&](MessageWriter& line) {
    if (order_.format != Format::kBinary) return AppendFields(out, row);
    line.Bytes(std::exchange(before_, {}));
    return values_.AppendValues(out, line, row, style_);
  });
}

sql::SqlStatus CopyWriter::FoldToAscii(std::string& out, std::size_t begin) const {
  if (encoding_ == nullptr || !encoding_->folds_to_ascii()) return {};
  std::string encoded;
  COT_TRY(encoding_->Encode(std::string_view(out).substr(begin), encoded));
  out.resize(begin);
  return encoding_->Decode(encoded, out);
}

sql::SqlStatus CopyWriter::EndLine(std::string& out, std::size_t begin) const {
  out += '\n';
  return encoding_ == nullptr ? sql::SqlStatus() : EncodeTail(out, begin, *encoding_);
}

void CopyWriter::End(std::string& out) {
  if (order_.format != Format::kBinary) return;
  MessageWriter trailer(out, 'd');
  trailer.Bytes(std::exchange(before_, {})).Int16(0xffff);
}

sql::SqlStatus CopyWriter::AppendFields(std::string& out, const sql::Row& row) {
  const std::size_t line = out.size();
  for (std::size_t i = 0; i < row.size(); ++i) {
    if (i > 0) out += order_.delimiter;
    if (row[i].is_null()) {
      out += order_.null;
      continue;
    }
    const std::size_t begin = out.size();
    values_.AppendValue(out, i, row[i], style_);
    if (encoding_ != nullptr) COT_TRY(FoldToAscii(out, begin));
    if (order_.format == Format::kCsv) {
      const bool force = !order_.force_quote.empty() && order_.force_quote[i];
      ProtectCsv(out, begin, force, row.size() == 1);
    } else {
      ProtectText(out, begin);
    }
  }
  return EndLine(out, line);
}

void CopyWriter::ProtectText(std::string& out, std::size_t begin) const {
  const auto is_special = [this](char c) {
    return c == '\\' || c == order_.delimiter || EscapeOf(c) != '\0';
  };
  while (begin < out.size() && !is_special(out[begin])) ++begin;
  if (begin == out.size()) return;
  const std::string rest = out.substr(begin);
  out.resize(begin);
  for (const char c : rest) {
    if (is_special(c)) out += '\\';
    out += EscapeOf(c) == '\0' ? c : EscapeOf(c);
  }
}

void CopyWriter::ProtectCsv(std::string& out, std::size_t begin, bool force, bool alone) const {
  const std::string_view value = std::string_view(out).substr(begin);
  const bool must =
      force || value == order_.null || (alone && value == "\\.") ||
      value.find_first_of(std::string{order_.delimiter, order_.quote, '\n', '\r'}) != value.npos;
  if (!must) return;
  const std::string rest(value);
  out.resize(begin);
  out += order_.quote;
  for (const char c : rest) {
    if (c == order_.quote || c == order_.escape) out += order_.escape;
    out += c;
  }
  out += order_.quote;
}

}  // namespace coterie::door::postgres

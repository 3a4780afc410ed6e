#include "sql/run/copy/copy_text_writer.h"

#include <string_view>

#include "sql/types/encodings/encoding.h"

namespace coterie::sql {

namespace {

/// The letter that stands for it behind a backslash; '\0': it stands for itself.
char CopyEscapeOf(char c) {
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

SqlStatus CopyTextWriter::AppendHeader(std::string& out) const {
  const std::size_t line = out.size();
  for (std::size_t i = 0; i < order_.columns.size(); ++i) {
    if (i > 0) out += order_.delimiter;
    const std::size_t begin = out.size();
    out += order_.columns[i].name;
    COT_TRY(EndField(out, begin, /*force_quote=*/false));
  }
  return EndLine(out, line);
}

SqlStatus CopyTextWriter::EndField(std::string& out, std::size_t begin, bool force_quote) const {
  // Characters that the encoding writes as ASCII are protected like those.
  if (encoding_ != nullptr && encoding_->folds_to_ascii()) {
    std::string encoded;
    COT_TRY(encoding_->Encode(std::string_view(out).substr(begin), encoded));
    out.resize(begin);
    COT_TRY(encoding_->Decode(encoded, out));
  }
  if (order_.format == CopyOrder::Format::kCsv) {
    ProtectCsv(out, begin, force_quote, order_.columns.size() == 1);
  } else {
    ProtectText(out, begin);
  }
  return {};
}

SqlStatus CopyTextWriter::EndLine(std::string& out, std::size_t begin) const {
  out += '\n';
  if (encoding_ == nullptr) return {};
  const std::string line = out.substr(begin);
  out.resize(begin);
  return encoding_->Encode(line, out);
}

void CopyTextWriter::ProtectText(std::string& out, std::size_t begin) const {
  const auto is_special = [this](char c) {
    return c == '\\' || c == order_.delimiter || CopyEscapeOf(c) != '\0';
  };
  while (begin < out.size() && !is_special(out[begin])) ++begin;
  if (begin == out.size()) return;
  const std::string rest = out.substr(begin);
  out.resize(begin);
  for (const char c : rest) {
    if (is_special(c)) out += '\\';
    out += CopyEscapeOf(c) == '\0' ? c : CopyEscapeOf(c);
  }
}

void CopyTextWriter::ProtectCsv(std::string& out, std::size_t begin, bool force, bool alone) const {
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

}  // namespace coterie::sql

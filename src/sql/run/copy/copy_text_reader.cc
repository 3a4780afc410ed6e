#include "sql/run/copy/copy_text_reader.h"

#include <fmt/format.h>

#include <utility>

#include "sql/types/encodings/encoding.h"

namespace coterie::sql {

CopyTextReader::CopyTextReader(const CopyOrder& order, Source source)
    : order_(order),
      source_(std::move(source)),
      lines_(order, source_.is_object),
      header_(order.header) {}

// A character's second byte may look like a backslash, so lines are found in UTF-8.
void CopyTextReader::Add(std::string_view data) {
  if (source_.encoding == nullptr) {
    lines_.Add(data);
    return;
  }
  undecoded_ += data;
  Decode(source_.encoding->WholeBytes(undecoded_));
}

void CopyTextReader::End() {
  if (source_.encoding != nullptr) Decode(undecoded_.size());
  if (decoded_) lines_.End();
}

void CopyTextReader::Decode(std::size_t bytes) {
  std::string text;
  if (decoded_)
    decoded_ = source_.encoding->Decode(std::string_view(undecoded_).substr(0, bytes), text);
  undecoded_.erase(0, bytes);
  lines_.Add(text);
}

SqlResult<bool> CopyTextReader::NextLine() {
  failed_column_ = nullptr;
  line_ = {};
  ++line_number_;  // of errors in finding its end, too
  COT_ASSIGN(const std::optional<std::string_view> line, lines_.Next());
  if (!line) {
    if (!decoded_) return std::unexpected(decoded_.error());
    --line_number_;
    return false;
  }
  line_ = *line;
  COT_TRY(source_.check_text(line_));
  COT_TRY(fields_.Cut(line_, order_));
  return true;
}

SqlResult<std::optional<Row>> CopyTextReader::Next() {
  for (;;) {
    COT_ASSIGN(const bool found, NextLine());
    if (!found) return std::nullopt;
    if (!std::exchange(header_, false)) break;
    COT_TRY(CheckHeader());
  }
  COT_ASSIGN(Row row, ReadRow());
  return row;
}

SqlStatus CopyTextReader::CheckHeader() const {
  if (!order_.match_header) return {};
  if (fields_.size() != order_.columns.size()) {
    return Refuse("22P04", fmt::format("wrong number of fields in header line: got {}, expected {}",
                                       fields_.size(), order_.columns.size()));
  }
  for (std::size_t i = 0; i < fields_.size(); ++i) {
    const std::string& expected = order_.columns[i].name;
    const std::optional<std::string_view> name = fields_[i];
    if (name == expected) continue;
    const std::string got =
        name ? fmt::format("\"{}\"", *name) : fmt::format("null value (\"{}\")", order_.null);
    return Refuse(
        "22P04",
        fmt::format("column name mismatch in header line field {}: got {}, expected \"{}\"", i + 1,
                    got, expected));
  }
  return {};
}

SqlResult<Row> CopyTextReader::ReadRow(std::span<const std::size_t> positions) {
  const std::vector<Column>& columns = order_.columns;
  Row row;
  if (columns.empty() && line_.empty()) return row;
  if (positions.empty() && fields_.size() > columns.size())
    return Refuse("22P04", "extra data after last expected column");
  row.reserve(columns.size());
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const Column& column = columns[i];
    const std::size_t field = positions.empty() ? i : positions[i];
    if (field >= fields_.size())
      return Refuse("22P04", fmt::format("missing data for column \"{}\"", column.name));
    const std::optional<std::string_view> text = ValueOf(i, field);
    if (!text) {
      row.emplace_back();
      continue;
    }
    auto value = FromText(column.type, column.modifier, *text, source_.style_for(column.type));
    if (!value) {
      failed_column_ = &column;
      return std::unexpected(std::move(value.error()));
    }
    row.push_back(std::move(*value));
  }
  return row;
}

// FORCE_NOT_NULL and FORCE_NULL are CSV's.
std::optional<std::string_view> CopyTextReader::ValueOf(std::size_t column,
                                                        std::size_t field) const {
  const std::optional<std::string_view> text = fields_[field];
  const auto is = [column](const std::vector<bool>& columns) {
    return !columns.empty() && columns[column];
  };
  if (!text && is(order_.force_not_null)) return order_.null;
  if (text && is(order_.force_null) && *text == order_.null) return std::nullopt;
  return text;
}

}  // namespace coterie::sql

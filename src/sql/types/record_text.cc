// The text form of records [PG15 §8.16.6].
#include <algorithm>
#include <optional>

#include "sql/types/arrays.h"
#include "sql/types/reals.h"

namespace coterie::sql {
namespace {

std::unexpected<SqlError> MalformedRecord(std::string_view text, std::string detail) {
  auto error = Refuse(state::kBadText, fmt::format("malformed record literal: \"{}\"", text));
  error.error().detail = std::move(detail);
  return error;
}

/// Takes a field up to its comma or the closing parenthesis. Nullopt: the text ends before that.
std::optional<std::string> TakeFieldText(std::string_view& rest) {
  std::string out;
  bool quoted = false;
  for (std::size_t i = 0; i < rest.size(); ++i) {
    const char c = rest[i];
    if (!quoted && (c == ',' || c == ')')) {
      rest.remove_prefix(i);
      return out;
    }
    const bool doubled = quoted && rest.substr(i, 2) == "\"\"";
    if (c == '\\' || doubled) {
      if (++i < rest.size()) out += rest[i];
    } else if (c == '"') {
      quoted = !quoted;
    } else {
      out += c;
    }
  }
  return std::nullopt;
}

}  // namespace

SqlResult<Datum> RecordFromText(const RowShape& shape, std::string_view text,
                                const TextStyle& style) {
  std::string_view rest = text;
  rest.remove_prefix(std::min(rest.find_first_not_of(" \t\n\r\v\f"), rest.size()));
  const auto taken = [&rest](char c) {
    const bool there = rest.starts_with(c);
    if (there) rest.remove_prefix(1);
    return there;
  };
  if (!taken('(')) return MalformedRecord(text, "Missing left parenthesis.");
  Row values;
  values.reserve(shape.fields().size());
  for (const Field& field : shape.fields()) {
    if (!values.empty() && !taken(',')) return MalformedRecord(text, "Too few columns.");
    values.emplace_back();
    if (rest.starts_with(',') || rest.starts_with(')')) continue;
    const std::optional<std::string> written = TakeFieldText(rest);
    if (!written) return MalformedRecord(text, "Unexpected end of input.");
    auto value = FromText(field.type, field.modifier, *written, style);
    if (!value) return value;
    values.back() = std::move(*value);
  }
  if (!taken(')')) return MalformedRecord(text, "Too many columns.");
  if (!Trimmed(rest).empty()) return MalformedRecord(text, "Junk after right parenthesis.");
  return shape.Record(std::move(values));
}

std::string RecordToText(const Array& record, const TextStyle& style) {
  std::string out = "(";
  for (std::size_t i = 0; i < record.elements.size(); ++i) {
    if (i > 0) out += ',';
    if (record.elements[i].is_null()) continue;
    const std::string text = ToText(record.fields[i], record.elements[i], style);
    if (!text.empty() && text.find_first_of("(),\"\\ \t\n\r\v\f") == std::string::npos) {
      out += text;
      continue;
    }
    out += '"';
    for (const char c : text) {
      if (c == '"' || c == '\\') out += c;
      out += c;
    }
    out += '"';
  }
  return out + ')';
}

std::shared_ptr<const std::vector<std::string>> FieldNamesOf(Oid type, const Array& record,
                                                             const TextStyle& style) {
  const Oid named = type == type_oid::kRecord ? record.row_type : type;
  const RowShapePtr shape =
      named == 0 || style.names == nullptr ? nullptr : style.names->ShapeOf(named);
  const bool fits = shape != nullptr && shape->fields().size() == record.elements.size();
  return fits ? shape->names() : record.names;
}

SqlResult<RowShapePtr> RequireShape(Oid type, const TextStyle& style) {
  if (type == type_oid::kRecord)
    return Refuse(state::kNotSupported, "input of anonymous composite types is not implemented");
  if (RowShapePtr shape = style.names == nullptr ? nullptr : style.names->ShapeOf(type))
    return shape;
  return Refuse(state::kNoObject, fmt::format("type with OID {} does not exist", type));
}

}  // namespace coterie::sql

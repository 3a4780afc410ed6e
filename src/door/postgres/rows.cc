#include "door/postgres/rows.h"

#include <array>
#include <charconv>

#include "base/assert.h"
#include "door/postgres/recoding.h"
#include "sql/catalog/row_types.h"
#include "sql/types/type.h"

namespace coterie::door::postgres {

using namespace sql::type_oid;

RowWriter::As RowWriter::WayOf(sql::Oid type, bool binary) {
  switch (type) {
    case kText:
    case kVarchar:
    case kBpchar:
    case kName:
    case kJson:
      return As::kHeldText;
    case kJsonb:
      return binary ? As::kBinary : As::kHeldText;
    case kBytea:
    case kUuid:
      return binary ? As::kHeldText : As::kText;
    case kBool:
      return binary ? As::kBinary : As::kBool;
    case kInt2:
      return binary ? As::kInt2 : As::kDecimal;
    case kInt4:
    case kOid:
      return binary ? As::kInt4 : As::kDecimal;
    case kInt8:
      return binary ? As::kInt8 : As::kDecimal;
    default:
      return binary ? As::kBinary : As::kText;
  }
}

RowWriter::RowWriter(std::span<const sql::Column> columns, const Formats& formats) {
  ways_.reserve(columns.size());
  for (const sql::Column& column : columns) {
    const bool binary = IsBinary(formats, ways_.size());
    ways_.push_back({column.type, WayOf(sql::PlainType(column.type), binary), binary});
  }
}

void RowWriter::AppendValue(std::string& out, std::size_t column, const sql::Datum& value,
                            ClientStyle& style) const {
  const Way& way = ways_[column];
  switch (way.as) {
    case As::kHeldText:
      out += value.text();
      return;
    case As::kBool:
      out += value.boolean() ? 't' : 'f';
      return;
    case As::kDecimal: {
      std::array<char, 20> digits;
      const auto end = std::to_chars(digits.begin(), digits.end(), value.integer()).ptr;
      out.append(digits.begin(), end);
      return;
    }
    case As::kInt2:
      return AppendBigEndian(out, static_cast<std::uint16_t>(value.integer()));
    case As::kInt4:
      return AppendBigEndian(out, static_cast<std::uint32_t>(value.integer()));
    case As::kInt8:
      return AppendBigEndian(out, static_cast<std::uint64_t>(value.integer()));
    case As::kText:
      out += sql::ToText(way.type, value, style.For(way.type));
      return;
    case As::kBinary:
      out += sql::ToBinary(way.type, value);
      return;
  }
}

sql::SqlStatus RowWriter::AppendValues(std::string& out, MessageWriter& message,
                                       const sql::Row& row, ClientStyle& style) const {
  COT_ASSERT(row.size() == ways_.size());
  const sql::Encoding* const encoding = style.encoding();
  message.Int16(row.size());
  for (std::size_t i = 0; i < row.size(); ++i) {
    if (row[i].is_null()) {
      message.Int32(-1);
      continue;
    }
    const std::size_t begin = message.BeginValue();
    AppendValue(out, i, row[i], style);
    if (encoding != nullptr && ways_[i].binary) {
      COT_ASSIGN(const std::string value,
                 RecodeBinary(ways_[i].type, std::string_view(out).substr(begin), *encoding,
                              Direction::kToClient));
      out.replace(begin, std::string::npos, value);
    } else if (encoding != nullptr) {
      COT_TRY(EncodeTail(out, begin, *encoding));
    }
    message.EndValue(begin);
  }
  return {};
}

sql::SqlStatus RowWriter::Append(std::string& out, const sql::Row& row, ClientStyle& style) const {
  return AppendWhole(
      out, 'D', [&](MessageWriter& message) { return AppendValues(out, message, row, style); });
}

void AppendDescription(std::string& out, std::span<const sql::Column> columns,
                       const Formats& formats, ClientStyle& style) {
  MessageWriter message(out, 'T');
  message.Int16(columns.size());
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const sql::Column& column = columns[i];
    const sql::TypeRef shown =
        sql::DescribedType(column.type, column.modifier,
                           sql::IsDomain(column.type) ? style.For(column.type).names : nullptr);
    const sql::Type* const type = sql::FindType(shown.type);
    const sql::Encoding* const encoding = style.encoding();
    encoding == nullptr ? message.Text(column.name)
                        : message.Text(encoding->EncodeLossy(column.name));
    message.Int32(column.table)
        .Int16(static_cast<std::uint16_t>(column.attribute))
        .Int32(shown.type)
        .Int16(static_cast<std::uint16_t>(type == nullptr ? -1 : type->length))
        .Int32(shown.modifier)
        .Int16(IsBinary(formats, i) ? kBinaryFormat : 0);
  }
}

}  // namespace coterie::door::postgres

#include "door/postgres/parameters.h"

#include <fmt/format.h>

#include <utility>

#include "door/postgres/errors.h"
#include "door/postgres/recoding.h"
#include "sql/types/enums.h"
#include "sql/types/type.h"

namespace coterie::door::postgres {
namespace {

Formats TakeFormats(FieldReader& body) {
  const std::size_t count = body.Int16();
  Formats formats;
  if (body.left() < 2 * count) {
    body.Bytes(2 * count);  // notes that they are missing
    return formats;
  }
  formats.reserve(count);
  for (std::size_t i = 0; i < count; ++i) formats.push_back(body.Int16());
  return formats;
}

std::unexpected<sql::SqlError> UnknownFormat(std::uint16_t format) {
  return sql::Refuse("22023",
                     fmt::format("unsupported format code: {}", static_cast<std::int16_t>(format)));
}

sql::SqlResult<sql::Datum> ReadValue(sql::Oid type, std::uint16_t format, std::string_view bytes,
                                     ClientStyle& style) {
  if (format == kBinaryFormat) return ReadBinaryValue(type, -1, bytes, style);
  if (format != 0) return UnknownFormat(format);
  std::string decoded;
  if (const sql::Encoding* const encoding = style.encoding()) {
    COT_TRY(encoding->Decode(bytes, decoded));
    bytes = decoded;
  }
  if (sql::SqlStatus text = CheckText(bytes); !text) return std::unexpected(text.error());
  return sql::FromText(type, -1, bytes, style.For(type));
}

}  // namespace

sql::SqlResult<sql::Datum> ReadBinaryValue(sql::Oid type, std::int32_t modifier,
                                           std::string_view bytes, ClientStyle& style) {
  std::string decoded;
  if (const sql::Encoding* const encoding = style.encoding()) {
    COT_ASSIGN(decoded, RecodeBinary(type, bytes, *encoding, Direction::kFromClient));
    bytes = decoded;
  }
  return sql::IsOfCatalog(type) ? sql::FromBinary(type, modifier, bytes, style.For(type))
                                : sql::FromBinary(type, modifier, bytes);
}

BindRequest ReadBind(FieldReader& body) {
  BindRequest request;
  request.portal = body.Text();
  request.statement = body.Text();
  request.parameter_formats = TakeFormats(body);
  return request;
}

sql::SqlResult<sql::Row> ReadParameters(FieldReader& body, const BindRequest& request,
                                        std::span<const sql::Oid> types, ClientStyle& style,
                                        std::string* where) {
  const Formats& formats = request.parameter_formats;
  const std::size_t count = body.Int16();
  if (formats.size() > 1 && formats.size() != count) {
    return sql::Refuse("08P01",
                       fmt::format("bind message has {} parameter formats but {} parameters",
                                   formats.size(), count));
  }
  if (count != types.size()) {
    return sql::Refuse(
        "08P01", fmt::format("bind message supplies {} parameters, but prepared statement \"{}\" "
                             "requires {}",
                             count, request.statement, types.size()));
  }
  sql::Row values;
  if (body.left() >= count * sizeof(std::int32_t)) values.reserve(count);
  for (std::size_t i = 0; i < count; ++i) {
    const std::int32_t length = body.Int32();
    if (length == -1) {
      values.emplace_back();
      continue;
    }
    const std::string_view bytes = body.Bytes(static_cast<std::uint32_t>(length));
    if (body.missed()) return sql::Refuse("08P01", std::string(body.problem()));
    const std::uint16_t format = formats.empty() ? 0 : formats[formats.size() == 1 ? 0 : i];
    auto value = ReadValue(types[i], format, bytes, style);
    if (!value) {
      *where = request.portal.empty()
                   ? fmt::format("unnamed portal parameter ${}", i + 1)
                   : fmt::format("portal \"{}\" parameter ${}", request.portal, i + 1);
      return std::unexpected(std::move(value.error()));
    }
    values.push_back(std::move(*value));
  }
  return values;
}

sql::SqlResult<Formats> ReadFormats(FieldReader& body) {
  Formats formats = TakeFormats(body);
  for (const std::uint16_t format : formats) {
    if (format > kBinaryFormat) return UnknownFormat(format);
  }
  return formats;
}

}  // namespace coterie::door::postgres

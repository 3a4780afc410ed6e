#include <bit>

#include "sql/types/arrays.h"
#include "sql/types/enums.h"
#include "sql/types/forms.h"
#include "sql/types/json.h"
#include "sql/types/names.h"
#include "sql/types/numeric_binary.h"
#include "sql/types/texts.h"
#include "sql/types/times.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

constexpr int kDepthMax = kTypeDepthMax;

std::unexpected<SqlError> BadBinary(std::string_view what) {
  return Refuse(state::kBadBinary, fmt::format("incorrect binary data format in {}", what));
}

void PutElements(const Array& array, std::string& out) {
  for (std::size_t i = 0; i < array.elements.size(); ++i) {
    const Oid type = array.fields.empty() ? array.element : array.fields[i];
    if (!array.fields.empty()) AppendBigEndian(type, 4, out);
    if (array.elements[i].is_null()) {
      AppendBigEndian(UINT32_MAX, 4, out);
      continue;
    }
    const std::string bytes = ToBinary(type, array.elements[i]);
    AppendBigEndian(bytes.size(), 4, out);
    out += bytes;
  }
}

std::string ArrayToBinary(const Array& array) {
  std::string out;
  bool nulls = false;
  for (const Datum& element : array.elements) nulls |= element.is_null();
  AppendBigEndian(array.dimensions.size(), 4, out);
  AppendBigEndian(nulls ? 1 : 0, 4, out);
  AppendBigEndian(array.element, 4, out);
  for (const auto& dimension : array.dimensions) {
    AppendBigEndian(static_cast<std::uint32_t>(dimension.length), 4, out);
    AppendBigEndian(static_cast<std::uint32_t>(dimension.lower), 4, out);
  }
  PutElements(array, out);
  return out;
}

SqlResult<Datum> ReadAny(Oid type, std::int32_t modifier, std::string_view bytes,
                         const TextStyle& style, int depth);

SqlResult<Datum> ArrayFromBinary(Oid element, std::int32_t modifier, std::string_view bytes,
                                 const TextStyle& style, int depth) {
  WireReader in(bytes);
  const auto dimensions = in.BigEndian(4);
  const auto flags = in.BigEndian(4);
  const auto type = static_cast<Oid>(in.BigEndian(4));
  if (!in.ok() || dimensions > kDimensionsMax || flags > 1) return BadBinary("an array");
  if (type != element && !IsOfCatalog(type) && !IsOfCatalog(element)) {
    return Refuse(
        state::kMismatch,
        fmt::format("binary data has array element type {} instead of expected {}", type, element));
  }
  Array array{.element = element};
  std::size_t count = dimensions == 0 ? 0 : 1;
  for (std::uint64_t i = 0; i < dimensions; ++i) {
    const std::int32_t length = in.Int4(), lower = in.Int4();
    if (length < 0 || std::int64_t{lower} + length > INT32_MAX) return BadBinary("an array");
    array.dimensions.push_back({length, lower});
    count *= static_cast<std::size_t>(length);
    if (count > in.rest().size()) return BadBinary("an array");
  }
  if (count == 0) array.dimensions.clear();
  for (std::size_t i = 0; i < count; ++i) {
    const std::int32_t size = in.Int4();
    if (size == -1) {
      array.elements.emplace_back();
      continue;
    }
    if (size < 0 || static_cast<std::size_t>(size) > in.rest().size()) return BadBinary("an array");
    const auto length = static_cast<std::size_t>(size);
    auto value = ReadAny(element, modifier, in.Take(length), style, depth + 1);
    if (!value) return value;
    array.elements.push_back(std::move(*value));
  }
  if (!in.Finished()) return BadBinary("an array");
  return Datum(std::move(array));
}

SqlResult<Datum> RecordFromBinary(const RowShape& shape, std::string_view bytes,
                                  const TextStyle& style, int depth) {
  WireReader in(bytes);
  const std::uint64_t count = in.BigEndian(4);
  if (!in.ok()) return BadBinary("a record");
  if (count != shape.fields().size()) {
    return Refuse(state::kMismatch, fmt::format("wrong number of columns: {}, expected {}", count,
                                                shape.fields().size()));
  }
  Row values;
  for (const Field& field : shape.fields()) {
    const auto type = static_cast<Oid>(in.BigEndian(4));
    const std::int32_t size = in.Int4();
    if (!in.ok() || size < -1 || size > std::ssize(in.rest())) return BadBinary("a record");
    // The OIDs of users' types differ between databases.
    if (type != field.type && !IsOfCatalog(type) && !IsOfCatalog(field.type)) {
      return Refuse(
          state::kMismatch,
          fmt::format("binary data has type {} instead of expected {} in record column {}", type,
                      field.type, values.size() + 1));
    }
    values.emplace_back();
    if (size == -1) continue;
    const auto length = static_cast<std::size_t>(size);
    auto value = ReadAny(field.type, field.modifier, in.Take(length), style, depth + 1);
    if (!value) return value;
    values.back() = std::move(*value);
  }
  if (!in.Finished()) return BadBinary("a record");
  return shape.Record(std::move(values));
}

SqlResult<Datum> IntegerFromBinary(Oid type, std::int32_t modifier, std::string_view bytes) {
  const int width = WidthOf(type);
  WireReader in(bytes);
  const std::uint64_t bits = in.BigEndian(static_cast<std::size_t>(width));
  if (!in.Finished()) return BadBinary(FormatType(type, -1));
  switch (type) {
    case type_oid::kInt2:
      return Integer(static_cast<std::int16_t>(bits));
    case type_oid::kInt4:
      return Integer(static_cast<std::int32_t>(bits));
    case type_oid::kDate: {
      const auto date = static_cast<std::int32_t>(bits);
      return IsFiniteDate(date) ? CheckedDate(date) : Integer(date);
    }
    case type_oid::kTime: {
      const auto time = static_cast<std::int64_t>(bits);
      if (time < 0 || time > kMicrosecondsADay)
        return Refuse(state::kDateRange, "time out of range");
      return Integer(RoundTime(time, modifier));
    }
    case type_oid::kTimestamp:
    case type_oid::kTimestamptz: {
      const auto time = static_cast<std::int64_t>(bits);
      return IsFiniteTimestamp(time) ? CheckedTimestamp(RoundTime(time, modifier)) : Integer(time);
    }
    default:
      return Integer(static_cast<std::int64_t>(bits));
  }
}

SqlResult<Datum> TimetzFromBinary(std::int32_t modifier, std::string_view bytes) {
  WireReader in(bytes);
  const std::int64_t time = in.Int8();
  const std::int32_t west = in.Int4();
  if (!in.Finished()) return BadBinary("time with time zone");
  if (time < 0 || time > kMicrosecondsADay) return Refuse(state::kDateRange, "time out of range");
  constexpr std::int32_t kWestMax = 16 * 3600;
  if (west <= -kWestMax || west >= kWestMax) {
    return Refuse(state::kZoneRange, "time zone displacement out of range");
  }
  return Datum(Pack(Timetz{RoundTime(time, modifier), west}));
}

SqlResult<Datum> RealFromBinary(Oid type, std::string_view bytes) {
  WireReader in(bytes);
  const std::uint64_t bits = in.BigEndian(type == type_oid::kFloat4 ? 4 : 8);
  if (!in.Finished()) return BadBinary(FormatType(type, -1));
  if (type == type_oid::kFloat8) return Datum(std::bit_cast<double>(bits));
  return Datum(static_cast<double>(std::bit_cast<float>(static_cast<std::uint32_t>(bits))));
}

SqlResult<Datum> CustomFromBinary(Oid type, std::int32_t modifier, std::string_view bytes,
                                  const TextStyle& style) {
  const TypeMethods& methods = *MethodsOf(type);
  if (methods.from_binary == nullptr) return FromText(type, modifier, bytes, style);
  return Then(methods.from_binary(type, bytes, style), [&](std::string value) {
    return FitCustomValue(type, std::move(value), modifier, false);
  });
}

SqlResult<Datum> ReadAny(Oid type, std::int32_t modifier, std::string_view bytes,
                         const TextStyle& style, int depth) {
  if (depth > kDepthMax) return BadBinary("a value");
  if (IsDomain(type)) {
    const TypeRef base = BaseType(type, modifier, style.names);
    return ReadAny(base.type, base.modifier, bytes, style, depth);
  }
  switch (FormOf(type)) {
    case Form::kBoolean:
      if (bytes.size() != 1) return BadBinary("boolean");
      return Datum(bytes[0] != 0);
    case Form::kByte:
      if (bytes.size() != 1) return BadBinary("\"char\"");
      return Integer(static_cast<std::int8_t>(bytes[0]));
    case Form::kInteger:
      return IntegerFromBinary(type, modifier, bytes);
    case Form::kReal:
      return RealFromBinary(type, bytes);
    case Form::kNumeric:
      return NumericFromBinary(modifier, bytes);
    case Form::kTimetz:
      return TimetzFromBinary(modifier, bytes);
    case Form::kInterval: {
      WireReader in(bytes);
      Interval interval{.microseconds = in.Int8(), .days = in.Int4(), .months = in.Int4()};
      if (!in.Finished()) return BadBinary("interval");
      return Then(ApplyIntervalModifier(interval, modifier),
                  [](const Interval& fitted) { return Datum(fitted); });
    }
    case Form::kJsonb:
      if (!bytes.starts_with('\1')) return BadBinary("jsonb");
      return FromText(type, modifier, bytes.substr(1), {});
    case Form::kArray:
      return ArrayFromBinary(ElementOf(type), modifier, bytes, style, depth);
    case Form::kRecord:
      return Then(RequireShape(type, style), [&](const RowShapePtr& shape) {
        return RecordFromBinary(*shape, bytes, style, depth);
      });
    case Form::kCustom:
      return CustomFromBinary(type, modifier, bytes, style);
    case Form::kText:
    case Form::kPaddedText:
    case Form::kUnordered:
      break;
  }
  if (type == type_oid::kBytea) return Datum::Text(bytes);
  if (type != type_oid::kUuid) return FromText(type, modifier, bytes, style);
  if (bytes.size() != 16) return BadBinary("uuid");
  return Datum::Text(bytes);
}

}  // namespace

SqlResult<Datum> FromBinary(Oid type, std::int32_t modifier, std::string_view bytes) {
  return ReadAny(type, modifier, bytes, {}, 0);
}

SqlResult<Datum> FromBinary(Oid type, std::int32_t modifier, std::string_view bytes,
                            const TextStyle& style) {
  return ReadAny(type, modifier, bytes, style, 0);
}

std::string ToBinary(Oid type, const Datum& value) {
  type = RepresentationOf(type);
  std::string out;
  switch (FormOf(type)) {
    case Form::kBoolean:
      return std::string(1, value.boolean() ? '\1' : '\0');
    case Form::kByte:
      return std::string(1, static_cast<char>(value.integer()));
    case Form::kInteger:
      AppendBigEndian(static_cast<std::uint64_t>(value.integer()), WidthOf(type), out);
      return out;
    case Form::kReal:
      if (type == type_oid::kFloat4) {
        AppendBigEndian(std::bit_cast<std::uint32_t>(static_cast<float>(value.real())), 4, out);
      } else {
        AppendBigEndian(std::bit_cast<std::uint64_t>(value.real()), 8, out);
      }
      return out;
    case Form::kNumeric:
      return NumericToBinary(Unpack(value.text()));
    case Form::kInterval:
      AppendBigEndian(static_cast<std::uint64_t>(value.interval().microseconds), 8, out);
      AppendBigEndian(static_cast<std::uint32_t>(value.interval().days), 4, out);
      AppendBigEndian(static_cast<std::uint32_t>(value.interval().months), 4, out);
      return out;
    case Form::kTimetz: {
      const Timetz time = UnpackTimetz(value.text());
      AppendBigEndian(static_cast<std::uint64_t>(time.time), 8, out);
      AppendBigEndian(static_cast<std::uint32_t>(time.west), 4, out);
      return out;
    }
    case Form::kJsonb:
      return '\1' + value.text();
    case Form::kArray:
      return ArrayToBinary(value.array());
    case Form::kRecord:
      AppendBigEndian(value.array().elements.size(), 4, out);
      PutElements(value.array(), out);
      return out;
    case Form::kCustom: {
      const auto to_binary = MethodsOf(type)->to_binary;
      return to_binary != nullptr ? to_binary(type, value.text()) : ToText(type, value, {});
    }
    case Form::kText:
    case Form::kPaddedText:
    case Form::kUnordered:
      break;
  }
  if (IsEnum(type)) return std::string(EnumLabel(value.text()));
  return value.is_array() ? ArrayToBinary(value.array()) : value.text();
}

}  // namespace coterie::sql

#include <charconv>
#include <cstdlib>

#include "sql/types/arrays.h"
#include "sql/types/bytes.h"
#include "sql/types/enums.h"
#include "sql/types/forms.h"
#include "sql/types/json.h"
#include "sql/types/jsonb_writer.h"
#include "sql/types/money.h"
#include "sql/types/names.h"
#include "sql/types/numeric.h"
#include "sql/types/reals.h"
#include "sql/types/texts.h"
#include "sql/types/times.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {

std::unexpected<SqlError> BadText(std::string_view type, std::string_view text) {
  return Refuse(state::kBadText,
                fmt::format("invalid input syntax for type {}: \"{}\"", type, text));
}

namespace {

template <class T>
SqlResult<Datum> IntegerFromText(std::string_view text, std::string_view type) {
  std::string_view digits = Trimmed(text);
  if (digits.starts_with('+') && digits.size() > 1 && digits[1] != '-') digits.remove_prefix(1);
  T value = 0;
  const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  if (read.ec == std::errc::result_out_of_range) {
    return Refuse(state::kOutOfRange,
                  fmt::format("value \"{}\" is out of range for type {}", text, type));
  }
  if (read.ec != std::errc{} || read.ptr != digits.data() + digits.size()) {
    return BadText(type, text);
  }
  return Integer(static_cast<std::int64_t>(value));
}

/// Numbers without a sign may be written with one, which then wraps around.
SqlResult<Datum> OidFromText(std::string_view text, std::string_view type) {
  const auto value = IntegerFromText<std::int64_t>(text, type);
  if (!value) return value;
  if (value->integer() > UINT32_MAX || value->integer() < INT32_MIN) {
    return Refuse(state::kOutOfRange,
                  fmt::format("value \"{}\" is out of range for type {}", text, type));
  }
  return Integer(static_cast<std::uint32_t>(value->integer()));
}

/// PostgreSQL reads these as C does, and takes what is no number for 0.
SqlResult<Datum> TransactionIdFromText(Oid type, std::string_view text) {
  const std::uint64_t id = std::strtoull(std::string(text).c_str(), nullptr, 0);
  if (type != type_oid::kXid8) return Integer(static_cast<std::uint32_t>(id));
  if (id > INT64_MAX)
    return Refuse(state::kNotSupported, "xid8 values from 2^63 on are not supported");
  return Integer(static_cast<std::int64_t>(id));
}

SqlResult<Datum> BooleanFromText(std::string_view text) {
  const std::string word = ToLower(Trimmed(text));
  const auto begins = [&](std::string_view whole, std::size_t least) {
    return word.size() >= least && whole.starts_with(word);
  };
  if (begins("true", 1) || begins("yes", 1) || word == "on" || word == "1") return Datum(true);
  if (begins("false", 1) || begins("no", 1) || begins("off", 2) || word == "0") {
    return Datum(false);
  }
  return BadText("boolean", text);
}

SqlResult<Datum> CheckedTextDatum(Oid type, std::int32_t modifier, std::string_view text) {
  if (auto checked = CheckText(text); !checked) return std::unexpected(std::move(checked.error()));
  if (type == type_oid::kName) return Datum(std::string(Clipped(text, kNameMax)));
  Datum value = Datum::Text(text);
  if (type != type_oid::kVarchar && type != type_oid::kBpchar) return value;
  return FitText(type, value, modifier, false);
}

SqlResult<Datum> JsonFromText(Oid type, std::string_view text) {
  if (auto checked = CheckText(text); !checked) return std::unexpected(std::move(checked.error()));
  if (type == type_oid::kJsonb) {
    return Then(CanonicalJsonb(text), [](std::string jsonb) { return Datum(std::move(jsonb)); });
  }
  if (auto checked = CheckJson(text); !checked) return std::unexpected(std::move(checked.error()));
  return Datum::Text(text);
}

/// A "char" that is no ASCII is written as "\351".
Datum ByteFromText(std::string_view text) {
  const auto digit = [&](std::size_t i) { return text[i] >= '0' && text[i] <= '7'; };
  if (text.size() == 4 && text[0] == '\\' && digit(1) && digit(2) && digit(3)) {
    const int byte = (text[1] - '0') << 6 | (text[2] - '0') << 3 | (text[3] - '0');
    return Integer(static_cast<std::int8_t>(byte));
  }
  return Integer(text.empty() ? 0 : static_cast<std::int8_t>(text.front()));
}
std::string ByteToText(std::int64_t value) {
  const auto byte = static_cast<std::uint8_t>(value);
  if (byte == 0) return {};
  return byte < 0x80 ? std::string(1, static_cast<char>(byte)) : fmt::format("\\{:03o}", byte);
}

Datum OfText(std::string text) { return Datum(std::move(text)); }
Datum OfTimetz(const Timetz& value) { return Datum(Pack(value)); }

SqlResult<Datum> TimeOfDay(Oid type, std::int32_t modifier, std::string_view text,
                           const TextStyle& style) {
  if (type == type_oid::kTime) {
    return Then(TimeFromText(text, style),
                [&](std::int64_t time) { return Integer(RoundTime(time, modifier)); });
  }
  return Then(TimetzFromText(text, style), [&](Timetz value) {
    value.time = RoundTime(value.time, modifier);
    return OfTimetz(value);
  });
}

SqlResult<Datum> TimestampDatum(Oid type, std::int32_t modifier, std::string_view text,
                                const TextStyle& style) {
  return Then(TimestampFromText(text, type == type_oid::kTimestamptz, style),
              [&](std::int64_t time) {
                return Integer(IsFiniteTimestamp(time) ? RoundTime(time, modifier) : time);
              });
}

SqlResult<Datum> NumericDatum(std::int32_t modifier, std::string_view text) {
  auto fitted = Then(NumericFromText(text), [&](Numeric value) {
    return ApplyNumericModifier(std::move(value), modifier);
  });
  return Then(std::move(fitted), ToDatum);
}

SqlResult<Datum> OtherFromText(Oid type, std::int32_t modifier, std::string_view text,
                               const TextStyle& style) {
  switch (type) {
    case type_oid::kMoney:
      return Then(MoneyFromText(text), Integer);
    case type_oid::kInt2vector:
      return VectorFromText(type_oid::kInt2, text);
    case type_oid::kOidvector:
      return VectorFromText(type_oid::kOid, text);
    case type_oid::kVoid:
      return Datum(std::string());
    default:
      break;
  }
  if (IsRegType(type)) return RegFromText(type, text, style);
  if (const TypeMethods* const methods = MethodsOf(type)) {
    if (auto checked = CheckText(text); !checked)
      return std::unexpected(std::move(checked.error()));
    return Then(methods->from_text(type, text, style), [&](std::string value) {
      return FitCustomValue(type, std::move(value), modifier, false);
    });
  }
  if (IsDomain(type)) {
    const TypeRef base = BaseType(type, modifier, style.names);
    return FromText(base.type, base.modifier, text, style);
  }
  if (IsComposite(type)) {
    return Then(RequireShape(type, style),
                [&](const RowShapePtr& shape) { return RecordFromText(*shape, text, style); });
  }
  if (IsEnum(type)) return EnumFromText(type, text, style);
  if (IsCatalogArray(type)) return ArrayFromText(PartnerOf(type), modifier, text, style);
  const Type* const known = FindType(type);
  if (known == nullptr) return CheckedTextDatum(type, modifier, text);
  if (known->element != 0) return ArrayFromText(known->element, modifier, text, style);
  return Refuse(state::kNotSupported,
                fmt::format("cannot accept a value of type {}", known->sql_name));
}

}  // namespace

SqlResult<Datum> FromText(Oid type, std::int32_t modifier, std::string_view text,
                          const TextStyle& style) {
  switch (type) {
    case type_oid::kBool:
      return BooleanFromText(text);
    case type_oid::kInt2:
      return IntegerFromText<std::int16_t>(text, "smallint");
    case type_oid::kInt4:
      return IntegerFromText<std::int32_t>(text, "integer");
    case type_oid::kInt8:
      return IntegerFromText<std::int64_t>(text, "bigint");
    case type_oid::kOid:
      return OidFromText(text, "oid");
    case type_oid::kXid:
    case type_oid::kCid:
    case type_oid::kXid8:
      return TransactionIdFromText(type, text);
    case type_oid::kChar:
      return ByteFromText(text);
    case type_oid::kFloat4:
    case type_oid::kFloat8:
      return Then(RealFromText(text, type == type_oid::kFloat4),
                  [](double value) { return Datum(value); });
    case type_oid::kNumeric:
      return NumericDatum(modifier, text);
    case type_oid::kText:
    case type_oid::kVarchar:
    case type_oid::kBpchar:
    case type_oid::kName:
    case type_oid::kUnknown:
    case type_oid::kCstring:
    case type_oid::kRefcursor:
      return CheckedTextDatum(type, modifier, text);
    case type_oid::kBytea:
      return Then(BytesFromText(text), OfText);
    case type_oid::kUuid:
      return Then(UuidFromText(text), OfText);
    case type_oid::kJson:
    case type_oid::kJsonb:
      return JsonFromText(type, text);
    case type_oid::kDate:
      return Then(DateFromText(text, style), Integer);
    case type_oid::kTime:
    case type_oid::kTimetz:
      return TimeOfDay(type, modifier, text, style);
    case type_oid::kTimestamp:
    case type_oid::kTimestamptz:
      return TimestampDatum(type, modifier, text, style);
    case type_oid::kInterval:
      return Then(IntervalFromText(text, modifier, style),
                  [](const Interval& value) { return Datum(value); });
    default:
      return OtherFromText(type, modifier, text, style);
  }
}

std::string ToText(Oid type, const Datum& value, const TextStyle& style) {
  switch (type) {
    case type_oid::kInt2:
    case type_oid::kInt4:
    case type_oid::kInt8:
      return fmt::format_int(value.integer()).str();
    case type_oid::kBool:
      return value.boolean() ? "t" : "f";
    case type_oid::kChar:
      return ByteToText(value.integer());
    case type_oid::kFloat4:
    case type_oid::kFloat8:
      return RealToText(value.real(), type == type_oid::kFloat4, style.extra_float_digits);
    case type_oid::kNumeric:
      return NumericToText(Unpack(value.text()));
    case type_oid::kBytea:
      return BytesToText(value.text(), style.bytea_escape);
    case type_oid::kUuid:
      return UuidToText(value.text());
    case type_oid::kDate:
      return DateToText(value.integer(), style);
    case type_oid::kTime:
      return TimeToText(value.integer());
    case type_oid::kTimetz:
      return TimetzToText(UnpackTimetz(value.text()));
    case type_oid::kTimestamp:
      return TimestampToText(value.integer(), false, style);
    case type_oid::kTimestamptz:
      return TimestampToText(value.integer(), true, style);
    case type_oid::kInterval:
      return IntervalToText(value.interval(), style);
    case type_oid::kMoney:
      return MoneyToText(value.integer());
    case type_oid::kInt2vector:
    case type_oid::kOidvector:
      return VectorToText(value.array());
    case type_oid::kRecord:
      return RecordToText(value.array(), style);
    default:
      break;
  }
  if (IsDomain(type)) return ToText(RepresentationOfDomain(type), value, style);
  if (IsRowType(type)) return RecordToText(value.array(), style);
  const Form form = FormOf(type);
  if (form == Form::kInteger) {
    return IsRegType(type) ? RegToText(type, value.integer(), style)
                           : fmt::format_int(value.integer()).str();
  }
  if (form == Form::kCustom && MethodsOf(type)->to_text != nullptr)
    return MethodsOf(type)->to_text(type, value.text(), style);
  if (IsEnum(type)) return std::string(EnumLabel(value.text()));
  return value.is_array() ? ArrayToText(value.array(), style) : value.text();
}

}  // namespace coterie::sql

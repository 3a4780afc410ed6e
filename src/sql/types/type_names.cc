#include <algorithm>
#include <charconv>

#include "sql/types/enums.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"
#include "sql/types/reals.h"
#include "sql/types/texts.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

constexpr std::int32_t kHeader = 4, kLengthMax = std::int32_t{kTextLengthMax}, kPrecisionMax = 1000,
                       kSecondDigitsMax = 6, kAllFields = 0x7fff, kAllDigits = 0xffff;

struct IntervalFields {
  std::int32_t mask;
  std::string_view name;
};
constexpr IntervalFields kIntervalFields[] = {
    {1 << 2, " year"},
    {1 << 1, " month"},
    {1 << 3, " day"},
    {1 << 10, " hour"},
    {1 << 11, " minute"},
    {1 << 12, " second"},
    {1 << 2 | 1 << 1, " year to month"},
    {1 << 3 | 1 << 10, " day to hour"},
    {1 << 3 | 1 << 10 | 1 << 11, " day to minute"},
    {1 << 3 | 1 << 10 | 1 << 11 | 1 << 12, " day to second"},
    {1 << 10 | 1 << 11, " hour to minute"},
    {1 << 10 | 1 << 11 | 1 << 12, " hour to second"},
    {1 << 11 | 1 << 12, " minute to second"},
};

std::string IntervalName(std::int32_t modifier) {
  std::string name = "interval";
  const std::int32_t mask = modifier >> 16 & kAllFields;
  for (const IntervalFields& fields : kIntervalFields) {
    if (fields.mask == mask) name += fields.name;
  }
  const std::int32_t digits = modifier & kAllDigits;
  return digits == kAllDigits ? name : name + fmt::format("({})", digits);
}

std::unexpected<SqlError> Bad(std::string message) {
  return Refuse(state::kBadParameter, std::move(message));
}

SqlResult<std::int32_t> TextModifier(Oid type, std::span<const std::int32_t> written) {
  const std::string_view name = type == type_oid::kBpchar ? "char" : "varchar";
  if (written.size() != 1) return Bad("invalid type modifier");
  if (written[0] < 1) return Bad(fmt::format("length for type {} must be at least 1", name));
  if (written[0] > kLengthMax) {
    return Bad(fmt::format("length for type {} cannot exceed {}", name, kLengthMax));
  }
  return written[0] + kHeader;
}

SqlResult<std::int32_t> NumericModifier(std::span<const std::int32_t> written) {
  if (written.size() > 2) return Bad("invalid NUMERIC type modifier");
  const std::int32_t precision = written[0], scale = written.size() == 2 ? written[1] : 0;
  if (precision < 1 || precision > kPrecisionMax) {
    return Bad(
        fmt::format("NUMERIC precision {} must be between 1 and {}", precision, kPrecisionMax));
  }
  if (scale < -kPrecisionMax || scale > kPrecisionMax) {
    return Bad(fmt::format("NUMERIC scale {} must be between {} and {}", scale, -kPrecisionMax,
                           kPrecisionMax));
  }
  return (precision << 16 | (scale & 0x7ff)) + kHeader;
}

SqlResult<std::int32_t> SecondsModifier(std::string_view name, std::int32_t digits) {
  if (digits < 0) return Bad(fmt::format("{}({}) precision must not be negative", name, digits));
  return std::min(digits, kSecondDigitsMax);
}

/// Takes "[]", "[3]" and " array" off the end.
bool TakeArraySuffix(std::string& name) {
  bool array = false;
  while (name.ends_with(']') && name.contains('[')) {
    name.resize(name.rfind('['));
    name = Trimmed(std::string(name));
    array = true;
  }
  if (name.ends_with(" array")) {
    name.resize(name.size() - 6);
    array = true;
  }
  return array;
}

/// Takes "(10, 2)" out of the middle. Error: 42601.
SqlResult<std::vector<std::int32_t>> TakeModifiers(std::string& name) {
  std::vector<std::int32_t> numbers;
  const std::size_t open = name.find('('), close = name.find(')');
  if (open == std::string::npos && close == std::string::npos) return numbers;
  const auto bad = [&] {
    return Refuse(state::kSyntax, fmt::format("invalid type name \"{}\"", name));
  };
  if (open == std::string::npos || close == std::string::npos || close < open) return bad();
  std::string_view inside = std::string_view(name).substr(open + 1, close - open - 1);
  while (true) {
    const std::size_t comma = inside.find(',');
    const std::string_view digits = Trimmed(inside.substr(0, comma));
    std::int32_t number = 0;
    const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), number);
    if (read.ec != std::errc{} || read.ptr != digits.data() + digits.size()) return bad();
    numbers.push_back(number);
    if (comma == std::string_view::npos) break;
    inside.remove_prefix(comma + 1);
  }
  name = std::string(Trimmed(name.substr(0, open))) + name.substr(close + 1);
  return numbers;
}

std::string WithSingleBlanks(std::string_view text) {
  std::string out;
  for (const char c : Trimmed(text)) {
    const bool blank = std::isspace(static_cast<unsigned char>(c)) != 0;
    if (!blank || !out.ends_with(' ')) out += blank ? ' ' : c;
  }
  return out;
}

}  // namespace

std::string FormatType(Oid type, std::int32_t modifier) {
  if (IsCatalogArray(type)) return FormatType(PartnerOf(type), modifier) + "[]";
  if (IsOfCatalog(type)) return fmt::format("{}{}", kTypeByNumber, type);
  const Type* const known = FindType(type);
  if (known == nullptr) return "???";
  const bool vector = type == type_oid::kInt2vector || type == type_oid::kOidvector;
  if (known->element != 0 && CategoryOf(type) == 'A' && !vector) {
    return FormatType(known->element, modifier) + "[]";
  }
  if (modifier < 0) return std::string(known->sql_name);
  switch (type) {
    case type_oid::kVarchar:
    case type_oid::kBpchar:
      return modifier > kHeader ? fmt::format("{}({})", known->sql_name, modifier - kHeader)
                                : std::string(known->sql_name);
    case type_oid::kNumeric: {
      const std::int32_t bits = modifier - kHeader;
      return fmt::format("numeric({},{})", bits >> 16 & 0xffff, ((bits & 0x7ff) ^ 1024) - 1024);
    }
    case type_oid::kInterval:
      return IntervalName(modifier);
    case type_oid::kTime:
      return fmt::format("time({}) without time zone", modifier);
    case type_oid::kTimetz:
      return fmt::format("time({}) with time zone", modifier);
    case type_oid::kTimestamp:
      return fmt::format("timestamp({}) without time zone", modifier);
    case type_oid::kTimestamptz:
      return fmt::format("timestamp({}) with time zone", modifier);
    case type_oid::kBit:
    case type_oid::kVarbit:
    case type_oid::kVector:
    case type_oid::kHalfvec:
    case type_oid::kSparsevec:
      return fmt::format("{}({})", known->sql_name, modifier);
    default:
      return std::string(known->sql_name);
  }
}

SqlResult<std::int32_t> TypeModifier(Oid type, std::span<const std::int32_t> written) {
  if (written.empty()) return -1;
  if (const Oid element = ElementOf(type); element != 0 && !IsDomain(type)) {
    return TypeModifier(element, written);
  }
  switch (type) {
    case type_oid::kVarchar:
    case type_oid::kBpchar:
      return TextModifier(type, written);
    case type_oid::kNumeric:
      return NumericModifier(written);
    case type_oid::kTime:
    case type_oid::kTimetz:
      return SecondsModifier("TIME", written[0]);
    case type_oid::kTimestamp:
    case type_oid::kTimestamptz:
      return SecondsModifier("TIMESTAMP", written[0]);
    case type_oid::kInterval: {
      if (written.size() > 2) return Bad("invalid INTERVAL type modifier");
      if (written.size() == 1) {
        return written[0] == kAllFields ? -1 : written[0] << 16 | kAllDigits;
      }
      return Then(SecondsModifier("INTERVAL", written[1]),
                  [&](std::int32_t digits) { return written[0] << 16 | digits; });
    }
    default:
      break;
  }
  if (const TypeMethods* const methods = MethodsOf(type); methods && methods->read_modifier)
    return methods->read_modifier(type, written);
  return Refuse(state::kSyntax,
                fmt::format("type modifier is not allowed for type \"{}\"", FormatType(type, -1)));
}

SqlResult<std::optional<TypeWritten>> ReadTypeName(std::string_view text) {
  std::string name = WithSingleBlanks(text);
  const bool array = TakeArraySuffix(name);
  auto numbers = TakeModifiers(name);
  if (!numbers) return std::unexpected(std::move(numbers.error()));
  if (name.starts_with("pg_catalog.")) name.erase(0, 11);
  const bool quoted = name.size() > 2 && name.starts_with('"') && name.ends_with('"');
  name = quoted ? name.substr(1, name.size() - 2) : ToLower(name);
  const Type* type = FindType(name);
  const bool one_character = !quoted && (name == "char" || name == "character");
  if (one_character) {
    type = FindType(type_oid::kBpchar);
    if (numbers->empty()) numbers->push_back(1);
  }
  if (type == nullptr) return std::nullopt;
  if (!quoted && name == "bit" && numbers->empty()) numbers->push_back(1);
  const auto modifier = TypeModifier(type->oid, *numbers);
  if (!modifier) return std::unexpected(modifier.error());
  const Oid oid = array ? type->array : type->oid;
  if (oid == 0) return std::nullopt;
  return TypeWritten{oid, *modifier};
}

}  // namespace coterie::sql

#include "sql/types/keys.h"

#include <algorithm>

#include "base/ordered_double.h"
#include "sql/types/forms.h"
#include "sql/types/json.h"
#include "sql/types/names.h"
#include "sql/types/times.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

/// What a value begins with; kEnd closes an array.
enum : std::uint8_t { kEnd, kValue, kNull };
/// Arrays and records in each other.
constexpr int kDepthMax = kTypeDepthMax + 1;
constexpr std::uint64_t kSign64 = std::uint64_t{1} << 63;
constexpr std::uint32_t kSign32 = std::uint32_t{1} << 31;

/// What makes the least number 0.
std::uint64_t BiasOf(Oid integer_type) {
  switch (integer_type) {
    case type_oid::kInt2:
      return 1 << 15;
    case type_oid::kInt4:
    case type_oid::kDate:
      return kSign32;
    default:
      return WidthOf(integer_type) == 8 ? kSign64 : 0;
  }
}

void PutRecord(const Array& record, std::string& out) {
  PutKeyUnsigned(record.fields.size(), 2, out);
  // Equal records must have equal keys, even if a field of one has a domain and the other's its
  // base.
  for (const Oid field : record.fields) PutKeyUnsigned(GenericTypeOf(field), 4, out);
  for (std::size_t i = 0; i < record.elements.size(); ++i) {
    AppendKey(record.fields[i], record.elements[i], false, out);
  }
  out += static_cast<char>(kEnd);
}

void PutArray(const Array& array, std::string& out) {
  for (const Datum& element : array.elements) AppendKey(array.element, element, false, out);
  out += static_cast<char>(kEnd);
  PutKeyUnsigned(array.dimensions.size(), 1, out);
  for (const auto& dimension : array.dimensions) {
    PutKeyUnsigned(static_cast<std::uint32_t>(dimension.length), 4, out);
  }
  for (const auto& dimension : array.dimensions) {
    PutKeyUnsigned(static_cast<std::uint32_t>(dimension.lower) ^ kSign32, 4, out);
  }
}

void PutValue(Oid type, const Datum& value, std::string& out) {
  switch (FormOf(type)) {
    case Form::kBoolean:
      out += static_cast<char>(value.boolean() ? 1 : 0);
      return;
    case Form::kInteger:
      PutKeyUnsigned(static_cast<std::uint64_t>(value.integer()) + BiasOf(type), WidthOf(type),
                     out);
      return;
    case Form::kByte:
      out += static_cast<char>(value.integer());
      return;
    case Form::kReal: {
      const double real = value.real();
      PutKeyUnsigned(real != real ? UINT64_MAX : OrderedBits(real), 8, out);
      return;
    }
    case Form::kPaddedText:
      PutKeyText(WithoutBlanks(value.text()), out);
      return;
    case Form::kNumeric:
      PutKeyNumeric(Unpack(value.text()), out);
      return;
    case Form::kInterval:
      PutKeyUnsigned(static_cast<unsigned __int128>(SpanOf(value.interval())) +
                         (static_cast<unsigned __int128>(1) << 127),
                     16, out);
      return;
    case Form::kTimetz: {
      const Timetz time = UnpackTimetz(value.text());
      const std::int64_t utc = time.time + time.west * kMicrosecondsASecond;
      PutKeyUnsigned(static_cast<std::uint64_t>(utc) + kSign64, 8, out);
      PutKeyUnsigned(static_cast<std::uint32_t>(time.west) ^ kSign32, 4, out);
      return;
    }
    case Form::kJsonb:
      AppendJsonbKey(value.text(), out);
      return;
    case Form::kArray:
      PutArray(value.array(), out);
      return;
    case Form::kRecord:
      PutRecord(value.array(), out);
      return;
    case Form::kCustom:
      PutKeyText(SortKeyOf(type, value.text()), out);
      return;
    case Form::kText:
    case Form::kUnordered:
      break;
  }
  if (type == type_oid::kUuid) {
    out += value.text();
  } else {
    PutKeyText(value.text(), out);
  }
}

Datum ReadValue(Oid type, KeyReader& key, int depth);

Datum ReadElement(Oid type, KeyReader& key, int depth, std::uint8_t mark) {
  if (mark == kNull) return {};
  if (mark != kValue) key.Fail();
  return ReadValue(RepresentationOf(type), key, depth + 1);
}

Datum ReadArray(Oid element, KeyReader& key, int depth) {
  Array array{.element = element};
  for (std::uint8_t mark = key.Byte(); mark != kEnd && key.good(); mark = key.Byte()) {
    array.elements.push_back(ReadElement(element, key, depth, mark));
  }
  array.dimensions.resize(key.Byte() % 8);
  std::size_t size = array.dimensions.empty() ? 0 : 1;
  for (auto& dimension : array.dimensions) {
    dimension.length = static_cast<std::int32_t>(key.Unsigned(4));
    if (dimension.length < 0) key.Fail();
    size *= static_cast<std::size_t>(std::max(dimension.length, 0));
    if (size > array.elements.size()) break;
  }
  if (size != array.elements.size()) key.Fail();
  for (auto& dimension : array.dimensions) {
    dimension.lower =
        static_cast<std::int32_t>(static_cast<std::uint32_t>(key.Unsigned(4)) ^ kSign32);
  }
  return Datum(std::move(array));
}

Datum ReadRecord(KeyReader& key, int depth) {
  Array record;
  record.fields.resize(static_cast<std::size_t>(key.Unsigned(2)));
  for (Oid& field : record.fields) field = static_cast<Oid>(key.Unsigned(4));
  for (const Oid field : record.fields) {
    if (!key.good()) break;
    record.elements.push_back(ReadElement(field, key, depth, key.Byte()));
  }
  if (key.Byte() != kEnd) key.Fail();
  return Datum(std::move(record));
}

Datum ReadInterval(KeyReader& key) {
  const auto span =
      static_cast<__int128>(key.Unsigned(16) - (static_cast<unsigned __int128>(1) << 127));
  const auto days = static_cast<std::int64_t>(span / kMicrosecondsADay);
  if (std::abs(days / 30) > INT32_MAX || span / kMicrosecondsADay != days) {
    key.Fail();
    return {};
  }
  return Datum(Interval{static_cast<std::int64_t>(span % kMicrosecondsADay),
                        static_cast<std::int32_t>(days % 30),
                        static_cast<std::int32_t>(days / 30)});
}

Datum ReadTimetz(KeyReader& key) {
  const auto utc = static_cast<std::int64_t>(static_cast<std::uint64_t>(key.Unsigned(8)) - kSign64);
  const auto west =
      static_cast<std::int32_t>(static_cast<std::uint32_t>(key.Unsigned(4)) ^ kSign32);
  if (std::abs(std::int64_t{west}) >= kSecondsADay || utc < -2 * kMicrosecondsADay ||
      utc > 3 * kMicrosecondsADay) {
    key.Fail();
  }
  return Datum(Pack(Timetz{key.good() ? utc - west * kMicrosecondsASecond : 0, west}));
}

Datum ReadInteger(Oid type, KeyReader& key) {
  const auto bits = static_cast<std::uint64_t>(key.Unsigned(WidthOf(type)));
  return Datum(static_cast<std::int64_t>(bits - BiasOf(type)));
}

Datum ReadReal(Oid type, KeyReader& key) {
  const auto bits = static_cast<std::uint64_t>(key.Unsigned(8));
  if (bits == UINT64_MAX) return Datum(std::numeric_limits<double>::quiet_NaN());
  const double real = FromOrderedBits(bits);
  const bool fits =
      type == type_oid::kFloat8 || static_cast<double>(static_cast<float>(real)) == real;
  if (real != real || !fits) key.Fail();
  return Datum(real);
}

Datum ReadCustom(Oid type, KeyReader& key) {
  std::optional<std::string> value = CustomValueOfSortKey(type, key.Text());
  if (!value) key.Fail();
  return value ? Datum(std::move(*value)) : Datum();
}

Datum ReadValue(Oid type, KeyReader& key, int depth) {
  if (depth > kDepthMax) key.Fail();
  if (!key.good()) return {};
  switch (FormOf(type)) {
    case Form::kBoolean:
      return Datum(key.Byte() != 0);
    case Form::kInteger:
      return ReadInteger(type, key);
    case Form::kByte:
      return Integer(static_cast<std::int8_t>(key.Byte()));
    case Form::kReal:
      return ReadReal(type, key);
    case Form::kNumeric:
      return Datum(Pack(key.ReadNumeric()));
    case Form::kInterval:
      return ReadInterval(key);
    case Form::kTimetz:
      return ReadTimetz(key);
    case Form::kJsonb:
      return Datum(ReadJsonbKey(key));
    case Form::kArray:
      return ReadArray(ElementOf(type), key, depth);
    case Form::kRecord:
      return ReadRecord(key, depth);
    case Form::kCustom:
      return ReadCustom(type, key);
    case Form::kPaddedText:
    case Form::kText:
    case Form::kUnordered:
      break;
  }
  return Datum(type == type_oid::kUuid ? key.Bytes(16) : key.Text());
}

}  // namespace

bool IsExactInKey(Oid type) {
  switch (FormOf(type)) {
    case Form::kReal:  // A zero loses its sign.
    case Form::kNumeric:
    case Form::kInterval:
    case Form::kPaddedText:
    case Form::kJsonb:
      return false;
    case Form::kArray:
      // The OID of a domain does not tell the exact type of its elements.
      return !IsDomain(type) && IsExactInKey(ElementOf(type));
    case Form::kRecord:
      return false;
    case Form::kCustom: {
      const auto is_exact = MethodsOf(RepresentationOf(type))->is_exact_in_key;
      return is_exact == nullptr || is_exact(RepresentationOf(type));
    }
    default:
      return true;
  }
}

void AppendKey(Oid type, const Datum& value, bool descending, std::string& out) {
  const std::size_t begin = out.size();
  out += static_cast<char>(value.is_null() ? kNull : kValue);
  if (!value.is_null()) PutValue(RepresentationOf(type), value, out);
  if (!descending) return;
  for (std::size_t i = begin; i < out.size(); ++i) out[i] = static_cast<char>(~out[i]);
}

SqlResult<Datum> TakeKey(Oid type, bool descending, std::string_view& key) {
  KeyReader reader(key, descending);
  Datum value = ReadElement(type, reader, 0, reader.Byte());
  if (!reader.good()) return Refuse(state::kCorrupt, "a key holds no value of its type");
  return value;
}

}  // namespace coterie::sql

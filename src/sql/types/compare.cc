#include <xxhash.h>

#include <algorithm>
#include <bit>

#include "sql/types/enums.h"
#include "sql/types/forms.h"
#include "sql/types/json.h"
#include "sql/types/names.h"
#include "sql/types/numeric.h"
#include "sql/types/reals.h"
#include "sql/types/times.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {

bool IsRegType(Oid type) {
  using namespace type_oid;
  constexpr Oid kRegTypes[] = {kRegproc,      kRegprocedure, kRegoper,      kRegoperator,
                               kRegclass,     kRegtype,      kRegrole,      kRegnamespace,
                               kRegcollation, kRegconfig,    kRegdictionary};
  return std::ranges::count(kRegTypes, type) > 0;
}

Form FormOf(Oid type) {
  switch (type) {
    case type_oid::kBool:
      return Form::kBoolean;
    case type_oid::kInt2:
    case type_oid::kInt4:
    case type_oid::kInt8:
    case type_oid::kOid:
    case type_oid::kRegproc:
    case type_oid::kRegclass:
    case type_oid::kRegtype:
    case type_oid::kRegprocedure:
    case type_oid::kRegoper:
    case type_oid::kRegoperator:
    case type_oid::kRegnamespace:
    case type_oid::kRegrole:
    case type_oid::kRegcollation:
    case type_oid::kRegconfig:
    case type_oid::kRegdictionary:
    case type_oid::kMoney:
    case type_oid::kXid:
    case type_oid::kCid:
    case type_oid::kXid8:
    case type_oid::kDate:
    case type_oid::kTime:
    case type_oid::kTimestamp:
    case type_oid::kTimestamptz:
      return Form::kInteger;
    case type_oid::kChar:
      return Form::kByte;
    case type_oid::kFloat4:
    case type_oid::kFloat8:
      return Form::kReal;
    case type_oid::kText:
    case type_oid::kVarchar:
    case type_oid::kName:
    case type_oid::kBytea:
    case type_oid::kUuid:
    case type_oid::kUnknown:
    case type_oid::kNodeTree:
      return Form::kText;
    case type_oid::kBpchar:
      return Form::kPaddedText;
    case type_oid::kNumeric:
      return Form::kNumeric;
    case type_oid::kInterval:
      return Form::kInterval;
    case type_oid::kTimetz:
      return Form::kTimetz;
    case type_oid::kJsonb:
      return Form::kJsonb;
    case type_oid::kRecord:
      return Form::kRecord;
    case type_oid::kJson:
    case type_oid::kAclitem:
    case type_oid::kVoid:
      return Form::kUnordered;
    default: {
      if (IsDomain(type)) return FormOf(RepresentationOfDomain(type));
      if (IsRowType(type)) return Form::kRecord;
      if (MethodsOf(type) != nullptr) return Form::kCustom;
      const Type* const known = FindType(type);
      if (known == nullptr) return IsCatalogArray(type) ? Form::kArray : Form::kText;
      return known->element != 0 ? Form::kArray : Form::kUnordered;
    }
  }
}

int WidthOf(Oid integer_type) {
  switch (RepresentationOf(integer_type)) {
    case type_oid::kInt2:
      return 2;
    case type_oid::kInt8:
    case type_oid::kMoney:
    case type_oid::kXid8:
    case type_oid::kTime:
    case type_oid::kTimestamp:
    case type_oid::kTimestamptz:
      return 8;
    default:
      return 4;
  }
}

bool IsOrdered(Oid type) {
  type = RepresentationOf(type);
  const Form form = FormOf(type);
  if (form == Form::kArray) return IsOrdered(ElementOf(type));
  if (form == Form::kCustom) return MethodsOf(type)->ordered;
  return form != Form::kUnordered && type != type_oid::kXid && type != type_oid::kCid;
}

__int128 SpanOf(const Interval& interval) {
  const std::int64_t days = std::int64_t{interval.months} * 30 + interval.days;
  return static_cast<__int128>(days) * kMicrosecondsADay + interval.microseconds;
}

std::string_view WithoutBlanks(std::string_view text) {
  return text.substr(0, text.find_last_not_of(' ') + 1);
}

namespace {

template <class T>
int Order(const T& a, const T& b) {
  return a < b ? -1 : b < a ? 1 : 0;
}

int CompareNullable(Oid type, const Datum& a, const Datum& b) {
  if (a.is_null() || b.is_null()) return Order(a.is_null(), b.is_null());
  return Compare(type, a, b);
}

/// Values of two types can be compared if this is the same for both.
std::pair<Form, Oid> LayoutOf(Oid type) {
  const Form form = FormOf(type);
  if (form == Form::kArray) {
    const Oid element = ElementOf(type);
    return {form, FormOf(element) == Form::kCustom ? RepresentationOf(element) : 0};
  }
  return {form, form == Form::kCustom ? RepresentationOf(type) : 0};
}

int CompareArrays(const Array& a, const Array& b) {
  const std::size_t both = std::min(a.elements.size(), b.elements.size());
  for (std::size_t i = 0; i < both; ++i) {
    const Oid type = a.fields.empty() ? a.element : a.fields[i];
    // Anonymous records of different types can meet in a sort.
    if (i < b.fields.size() && type != b.fields[i]) {
      if (const int order = Order(LayoutOf(type), LayoutOf(b.fields[i]))) return order;
    }
    if (const int order = CompareNullable(type, a.elements[i], b.elements[i])) return order;
  }
  if (const int order = Order(a.elements.size(), b.elements.size())) return order;
  if (const int order = Order(a.dimensions.size(), b.dimensions.size())) return order;
  for (std::size_t i = 0; i < a.dimensions.size(); ++i) {
    if (const int order = Order(a.dimensions[i].length, b.dimensions[i].length)) return order;
  }
  for (std::size_t i = 0; i < a.dimensions.size(); ++i) {
    if (const int order = Order(a.dimensions[i].lower, b.dimensions[i].lower)) return order;
  }
  return 0;
}

std::uint64_t Mix(std::uint64_t value) {
  value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
  value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
  return value ^ (value >> 31);
}
std::uint64_t HashBytes(std::string_view bytes) { return XXH3_64bits(bytes.data(), bytes.size()); }

std::uint64_t HashArray(const Array& array) {
  std::uint64_t hash = array.elements.size();
  for (std::size_t i = 0; i < array.elements.size(); ++i) {
    const Oid type = array.fields.empty() ? array.element : array.fields[i];
    const Datum& element = array.elements[i];
    hash = Mix(hash + 0x9e3779b97f4a7c15 + (element.is_null() ? 0 : Hash(type, element)));
  }
  return hash;
}

}  // namespace

int Compare(Oid type, const Datum& a, const Datum& b) {
  switch (FormOf(type)) {
    case Form::kBoolean:
      return Order(a.boolean(), b.boolean());
    case Form::kInteger:
      return Order(a.integer(), b.integer());
    case Form::kByte:
      return Order(static_cast<std::uint8_t>(a.integer()), static_cast<std::uint8_t>(b.integer()));
    case Form::kReal:
      return CompareReals(a.real(), b.real());
    case Form::kPaddedText:
      return WithoutBlanks(a.text()).compare(WithoutBlanks(b.text()));
    case Form::kNumeric:
      return CompareNumerics(a.text(), b.text());
    case Form::kInterval:
      return Order(SpanOf(a.interval()), SpanOf(b.interval()));
    case Form::kTimetz:
      return CompareTimetz(a.text(), b.text());
    case Form::kJsonb:
      return CompareJsonb(a.text(), b.text());
    case Form::kCustom:
      return CompareCustomValues(type, a.text(), b.text());
    case Form::kArray:
    case Form::kRecord:
      return CompareArrays(a.array(), b.array());
    case Form::kText:
    case Form::kUnordered:
      break;
  }
  if (a.is_array()) return CompareArrays(a.array(), b.array());
  return a.text().compare(b.text());
}

std::uint64_t Hash(Oid type, const Datum& value) {
  switch (FormOf(type)) {
    case Form::kBoolean:
      return Mix(value.boolean() ? 1 : 0);
    case Form::kInteger:
    case Form::kByte:
      return Mix(static_cast<std::uint64_t>(value.integer()));
    case Form::kReal: {
      const double real = value.real();
      if (real != real) return Mix(0x7ff8000000000000);
      return Mix(std::bit_cast<std::uint64_t>(real == 0 ? 0.0 : real));
    }
    case Form::kPaddedText:
      return HashBytes(WithoutBlanks(value.text()));
    case Form::kInterval:
      return Mix(static_cast<std::uint64_t>(SpanOf(value.interval())));
    case Form::kNumeric:
    case Form::kJsonb: {
      std::string key;
      AppendKey(type, value, false, key);
      return HashBytes(key);
    }
    case Form::kCustom:
      return IsExactInKey(type) ? HashBytes(value.text())
                                : HashBytes(SortKeyOf(type, value.text()));
    case Form::kArray:
    case Form::kRecord:
      return HashArray(value.array());
    case Form::kTimetz:
    case Form::kText:
    case Form::kUnordered:
      break;
  }
  if (value.is_array()) return HashArray(value.array());
  return HashBytes(value.text());
}

}  // namespace coterie::sql

// The operators of `record` [PG15 §9.24.6]. Two NULL fields are equal, and above all values.
#include <algorithm>
#include <bit>
#include <functional>

#include "base/status.h"
#include "sql/types/calls.h"
#include "sql/types/forms.h"

namespace coterie::sql::functions {
namespace {

enum class FieldOrder : std::uint8_t { kEquality, kOrder, kImage };

SqlResult<int> CompareRecordFields(const Array& a, const Array& b, FieldOrder by);

/// By the bits of the values, so 1.0 and 1.00 differ. Numbers count as unsigned, as in PostgreSQL.
int CompareImages(Oid type, const Datum& a, const Datum& b) {
  const auto bits_of = [](const Datum& value) {
    return value.is_real() ? std::bit_cast<std::uint64_t>(value.real())
                           : static_cast<std::uint64_t>(value.integer());
  };
  if (a.is_integer() || a.is_real())
    return bits_of(a) < bits_of(b) ? -1 : static_cast<int>(bits_of(a) > bits_of(b));
  if (a.is_text()) return a.text().compare(b.text());
  std::string left, right;
  AppendValue(type, a, left);
  AppendValue(type, b, right);
  return left.compare(right);
}

SqlResult<int> CompareField(Oid type, const Datum& a, const Datum& b, FieldOrder by) {
  if (by != FieldOrder::kImage && !IsOrdered(type)) {
    const std::string_view what =
        by == FieldOrder::kEquality ? "an equality operator" : "a comparison function";
    return Refuse(state::kNoFunction,
                  fmt::format("could not identify {} for type {}", what, FormatType(type, -1)));
  }
  if (a.is_null() || b.is_null()) return static_cast<int>(a.is_null()) - (b.is_null() ? 1 : 0);
  if (IsComposite(type)) return CompareRecordFields(a.array(), b.array(), by);
  return by == FieldOrder::kImage ? CompareImages(type, a, b) : Compare(type, a, b);
}

/// Errors: 42804, the records differ in their types before they do in a value; 42883.
SqlResult<int> CompareRecordFields(const Array& a, const Array& b, FieldOrder by) {
  for (std::size_t i = 0; i < std::min(a.fields.size(), b.fields.size()); ++i) {
    const Oid left = a.fields[i], right = b.fields[i];
    // The planner may replace a column of a domain by an expression of its base type.
    const bool relabeled =
        (IsDomain(left) || IsDomain(right)) && GenericTypeOf(left) == GenericTypeOf(right);
    if (left != right && !relabeled) {
      return Refuse(
          state::kMismatch,
          fmt::format("cannot compare dissimilar column types {} and {} at record column {}",
                      FormatType(left, -1), FormatType(right, -1), i + 1));
    }
    COT_ASSIGN(const int order, CompareField(left, a.elements[i], b.elements[i], by));
    if (order != 0) return order;
  }
  if (a.fields.size() == b.fields.size()) return 0;
  return Refuse(state::kMismatch, "cannot compare record types with different numbers of columns");
}

template <class Holds>
SqlResult<Datum> TestRecords(Arguments a, FieldOrder by, Holds holds) {
  COT_ASSIGN(const int order, CompareRecordFields(a[0].array(), a[1].array(), by));
  return Datum(holds(order, 0));
}

}  // namespace

COT_SQL(EqualRecords, "record_eq") {
  return TestRecords(a, FieldOrder::kEquality, std::equal_to<>());
}
COT_SQL(UnequalRecords, "record_ne") {
  return TestRecords(a, FieldOrder::kEquality, std::not_equal_to<>());
}
COT_SQL(LessRecords, "record_lt") { return TestRecords(a, FieldOrder::kOrder, std::less<>()); }
COT_SQL(LessOrEqualRecords, "record_le") {
  return TestRecords(a, FieldOrder::kOrder, std::less_equal<>());
}
COT_SQL(GreaterRecords, "record_gt") {
  return TestRecords(a, FieldOrder::kOrder, std::greater<>());
}
COT_SQL(GreaterOrEqualRecords, "record_ge") {
  return TestRecords(a, FieldOrder::kOrder, std::greater_equal<>());
}
COT_SQL(EqualImages, "record_image_eq") {
  return TestRecords(a, FieldOrder::kImage, std::equal_to<>());
}
COT_SQL(UnequalImages, "record_image_ne") {
  return TestRecords(a, FieldOrder::kImage, std::not_equal_to<>());
}
COT_SQL(LessImages, "record_image_lt") { return TestRecords(a, FieldOrder::kImage, std::less<>()); }
COT_SQL(LessOrEqualImages, "record_image_le") {
  return TestRecords(a, FieldOrder::kImage, std::less_equal<>());
}
COT_SQL(GreaterImages, "record_image_gt") {
  return TestRecords(a, FieldOrder::kImage, std::greater<>());
}
COT_SQL(GreaterOrEqualImages, "record_image_ge") {
  return TestRecords(a, FieldOrder::kImage, std::greater_equal<>());
}

}  // namespace coterie::sql::functions

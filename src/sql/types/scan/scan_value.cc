#include "sql/types/scan/scan_value.h"

#include <string>
#include <utility>

#include "sql/types/numeric.h"
#include "sql/types/reals.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {

namespace {

bool IsHeldAsItsText(Form form) {
  return form == Form::kText || form == Form::kPaddedText || form == Form::kJsonb ||
         form == Form::kUnordered || form == Form::kCustom;
}

/// Arithmetic on long numerics is too slow for a shard's reactor.
ScanValue ScanNumericOf(std::string_view packed) {
  constexpr std::size_t kPackedBytesMax = 64;
  if (const auto small = SmallNumericAt(packed)) return ScanValue::OfSmall(*small);
  const bool fits = IsPackedNumeric(packed) && packed.size() <= kPackedBytesMax && packed[2] == 0;
  return fits ? ScanValue::OfBytes(packed) : ScanValue::Failed();
}

std::string PackedNumericOf(ScanValue value) {
  if (!value.is_small()) return std::string(value.bytes());
  return PackUnits(value.small().units, value.small().scale);
}

}  // namespace

ScanValue ScanValueOf(Form form, std::string_view stored) {
  if (stored[0] == 0) return {};
  if (form == Form::kBoolean) return ScanValue::OfBoolean(stored[0] == 2);
  if (form == Form::kInteger) {
    std::int64_t integer = 0;
    return TakeStoredInteger(stored, &integer) ? ScanValue::OfInteger(integer)
                                               : ScanValue::Failed();
  }
  if (form == Form::kReal) {
    if (stored.size() != 1 + sizeof(double)) return ScanValue::Failed();
    return ScanValue::OfReal(std::bit_cast<double>(LoadFixed64(stored.data() + 1)));
  }
  if (form != Form::kNumeric && !IsHeldAsItsText(form)) return ScanValue::OfBytes(stored);
  if (static_cast<unsigned char>(stored[0]) < 0x80) {
    stored.remove_prefix(1);
  } else if (!GetVarint(stored)) {
    return ScanValue::Failed();
  }
  return form == Form::kNumeric ? ScanNumericOf(stored) : ScanValue::OfBytes(stored);
}

std::optional<Datum> DatumOfScanValue(Oid type, ScanValue value) {
  if (value.is_null()) return Datum();
  const Form form = FormOf(type);
  if (form == Form::kBoolean) return Datum(value.is_true());
  if (form == Form::kInteger) return Datum(value.integer());
  if (form == Form::kReal) return Datum(value.real());
  if (form == Form::kNumeric) return Datum(PackedNumericOf(value));
  if (form == Form::kCustom && !IsValidCustomValue(type, value.bytes())) return std::nullopt;
  if (IsHeldAsItsText(form)) return Datum::Text(value.bytes());
  std::string_view stored = value.bytes();
  SqlResult<Datum> taken = TakeValue(type, stored);
  if (!taken) return std::nullopt;
  return std::move(*taken);
}

ScanValue ScanValueIn(Oid type, Datum& held) {
  if (held.is_null()) return {};
  if (held.is_boolean()) return ScanValue::OfBoolean(held.boolean());
  if (held.is_integer()) return ScanValue::OfInteger(held.integer());
  if (held.is_real()) return ScanValue::OfReal(held.real());
  if (type == type_oid::kNumeric) return ScanNumericOf(held.text());
  if (!held.is_text()) {
    std::string stored;
    AppendValue(type, held, stored);
    held = Datum(std::move(stored));
  }
  return ScanValue::OfBytes(held.text());
}

bool IsComparedInScans(Form form) {
  return form == Form::kBoolean || form == Form::kInteger || form == Form::kReal ||
         form == Form::kText || form == Form::kPaddedText || form == Form::kNumeric;
}

int CompareAnyScanValues(Form form, ScanValue a, ScanValue b) {
  switch (form) {
    case Form::kText:
      return a.bytes().compare(b.bytes());
    case Form::kPaddedText:
      return WithoutBlanks(a.bytes()).compare(WithoutBlanks(b.bytes()));
    case Form::kReal:
      return CompareReals(a.real(), b.real());
    case Form::kNumeric:
      return CompareNumerics(PackedNumericOf(a), PackedNumericOf(b));
    default:
      return static_cast<int>(a.integer() > b.integer()) -
             static_cast<int>(a.integer() < b.integer());
  }
}

}  // namespace coterie::sql

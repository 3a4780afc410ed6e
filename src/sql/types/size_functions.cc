// Sizes of values, and sizes written with a unit.
#include <algorithm>
#include <string>

#include "sql/types/numeric.h"
#include "sql/types/reals.h"
#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

/// Of the number at the start of `text`; 0: there is none.
std::size_t LengthOfLeadingNumber(std::string_view text) {
  std::size_t at = 0;
  const auto take = [&](std::string_view choices) {
    const bool found = at < text.size() && choices.contains(text[at]);
    if (found) ++at;
    return found;
  };
  const auto take_digits = [&] {
    const std::size_t begin = at;
    at = std::min(text.find_first_not_of("0123456789", at), text.size());
    return at - begin;
  };
  take("+-");
  std::size_t digits = take_digits();
  if (take(".")) digits += take_digits();
  if (digits == 0) return 0;
  const std::size_t mantissa = at;
  if (!take("eE")) return mantissa;
  take("+-");
  return take_digits() > 0 ? at : mantissa;
}

}  // namespace

namespace functions {

COT_SQL(BytesOfSizeText, "pg_size_bytes") {
  constexpr std::string_view kUnits[] = {"bytes", "kb", "mb", "gb", "tb", "pb"};
  const std::string_view text = Trimmed(a[0].text());
  const std::size_t length = LengthOfLeadingNumber(text);
  const std::string unit = ToLower(Trimmed(text.substr(length)));
  const auto* const found = unit.empty() ? std::begin(kUnits) : std::ranges::find(kUnits, unit);
  const auto invalid = [&] {
    return Refuse(state::kBadParameter, fmt::format("invalid size: \"{}\"", a[0].text()));
  };
  if (length == 0) return invalid();
  SqlResult<Datum> number = FromText(type_oid::kNumeric, -1, text.substr(0, length), {});
  if (!number) return number;
  if (found == std::end(kUnits)) return invalid();
  Numeric bytes = Unpack(number->text());
  bytes.units <<= static_cast<unsigned>(10 * (found - std::begin(kUnits)));
  return Cast(Datum(Pack(bytes)), type_oid::kNumeric, type_oid::kInt8, -1, CastContext::kExplicit,
              context);
}

/// A value of variable length counts as its bytes and, as in PostgreSQL, a header of 4.
COT_SQL(SizeOfValue, "pg_column_size") {
  constexpr std::int64_t kHeaderBytes = 4;
  if (types[0] == type_oid::kUnknown) return Integer(std::ssize(a[0].text()) + 1);
  const Oid held = RepresentationOf(types[0]);
  if (IsEnum(held)) return Integer(sizeof(Oid));
  if (const Type* const type = FindType(held); type != nullptr && type->length > 0)
    return Integer(type->length);
  if (a[0].is_text()) return Integer(std::ssize(a[0].text()) + kHeaderBytes);
  std::string stored;
  AppendValue(types[0], a[0], stored);
  return Narrow<std::int32_t>(std::ssize(stored) + kHeaderBytes);
}

}  // namespace functions
}  // namespace coterie::sql

#include "sql/define/tables/widening.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <optional>
#include <string>

#include "base/user_text.h"
#include "sql/guard.h"
#include "sql/types/coercion.h"
#include "sql/types/forms.h"
#include "sql/types/names.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {

namespace {

constexpr std::int32_t kFullTimePrecision = 6;

bool IsAlwaysUtc(std::string_view zone) {
  const std::string lower = user_text::Lowercase(zone);
  std::string_view rest = lower;
  for (const std::string_view word :
       {"etc/", "utc", "uct", "gmt", "greenwich", "universal", "zulu"}) {
    if (rest.starts_with(word)) rest.remove_prefix(word.size());
  }
  return rest.find_first_not_of("<>+-:0") == std::string_view::npos;
}

/// Grows with the resolution that an interval's modifier keeps.
int ResolutionOfInterval(std::int32_t modifier) {
  // The upper half has a bit for each field. From the day on, a finer field has a higher bit.
  constexpr std::uint32_t kMonthBit = 1U << 1, kYearBit = 1U << 2, kSecondBit = 1U << 12;
  const std::uint32_t fields = static_cast<std::uint32_t>(modifier) >> 16;
  if ((fields & kSecondBit) != 0) return 16 + std::min(modifier & 0xffff, kFullTimePrecision);
  if (fields == kYearBit) return 0;
  return (fields & ~kYearBit) == kMonthBit ? 1 : std::bit_width(fields);
}

bool IsWiderModifier(Oid type, std::int32_t was, std::int32_t is) {
  if (is < 0 || is == was) return true;
  switch (CategoryOf(type) == 'A' ? ElementOf(type) : type) {
    case type_oid::kVarchar:
    case type_oid::kVarbit:
      return was >= 0 && is > was;
    case type_oid::kNumeric:  // the precision is in the upper half, and the scale in the lower one
      return was >= 0 && is > was && (is & 0xffff) == (was & 0xffff);
    case type_oid::kTime:
    case type_oid::kTimetz:
    case type_oid::kTimestamp:
    case type_oid::kTimestamptz:
      return is >= (was < 0 ? kFullTimePrecision : was);
    case type_oid::kInterval:
      return ResolutionOfInterval(is) >= ResolutionOfInterval(was);
    default:
      return false;
  }
}

bool IsHeldAlike(Oid from, Oid to, std::string_view zone, const ObjectNames& names) {
  const auto is_timestamp = [](Oid type) {
    return type == type_oid::kTimestamp || type == type_oid::kTimestamptz;
  };
  if (is_timestamp(from) && is_timestamp(to)) return IsAlwaysUtc(zone);
  // An integer is stored with its sign and an OID without. Arrays and records store their types.
  return from != type_oid::kInt4 && to != type_oid::kInt4 && FormOf(from) != Form::kArray &&
         FormOf(from) != Form::kRecord &&
         FindPathway(from, to, CastContext::kExplicit, &names).kind == Pathway::Kind::kSame;
}

/// The base type of the value, and a modifier that it fits. Nullopt: it may differ from the column.
std::optional<TypeRef> TypeOfKeptValue(const Expr& value, int at, TypeRef was,
                                       std::string_view zone, const ObjectNames& names) {
  if (value.kind == Expr::Kind::kSlot && value.place.slot == at)
    return BaseType(was.type, was.modifier, &names);
  if (value.kind != Expr::Kind::kCast || !HasStack()) return std::nullopt;
  std::optional<TypeRef> known = TypeOfKeptValue(*value.arguments[0], at, was, zone, names);
  if (!known) return known;
  const TypeRef to = BaseType(value.type, value.modifier, &names);
  if (to.type != known->type) {
    if (!IsHeldAlike(known->type, to.type, zone, names)) return std::nullopt;
    known = TypeRef{.type = to.type, .modifier = -1};
  }
  return IsWiderModifier(to.type, known->modifier, to.modifier) ? known : std::nullopt;
}

}  // namespace

bool KeepsStoredValues(const Expr& value, int at, TypeRef was, std::string_view zone,
                       const ObjectNames& names) {
  const std::optional<TypeRef> kept = TypeOfKeptValue(value, at, was, zone, names);
  return kept && kept->type == BaseType(value.type, &names);
}

bool KeepsStoredKeys(Oid was, Oid is, const ObjectNames& names) {
  was = BaseType(was, &names);
  is = BaseType(is, &names);
  return FormOf(was) == FormOf(is) && MethodsOf(was) == MethodsOf(is);
}

}  // namespace coterie::sql

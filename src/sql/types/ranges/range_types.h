#pragma once

#include "sql/types/type.h"

namespace coterie::sql {

constexpr bool IsPolymorphicRange(Oid type) {
  using namespace type_oid;
  return type == kAnyrange || type == kAnymultirange || type == kAnycompatiblerange ||
         type == kAnycompatiblemultirange;
}

/// Enums and ranges over them that do not exist, and convert to no other type. They take the places
/// of an aggregate's polymorphic types while its functions are looked up.
inline constexpr Oid kSomeElement = kLastEnum - 1, kSomeCompatible = kLastEnum - 3;
inline constexpr Oid kSomeRange = kLastRange - 3, kSomeCompatibleRange = kLastRange - 7;

/// The type of the bounds of a range or multirange type, which may be a domain. 0: `names` is null
/// or does not know the type.
inline Oid SubtypeOf(Oid type, const ObjectNames* names) {
  if (const BuiltInRange* const known = FindBuiltInRange(type)) return known->subtype;
  if (RangeOf(type) == kSomeRange) return kSomeElement;
  if (RangeOf(type) == kSomeCompatibleRange) return kSomeCompatible;
  return names == nullptr ? 0 : names->SubtypeOfRange(type);
}

}  // namespace coterie::sql

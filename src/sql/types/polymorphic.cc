#include <algorithm>

#include "sql/types/arrays.h"
#include "sql/types/coercion.h"
#include "sql/types/names.h"
#include "sql/types/ranges/range_types.h"

// Two families of types that stand for any: all anyelements of a call are one type, and all
// anycompatibles are turned into one [PG15 §38.2.5].

namespace coterie::sql {
namespace {

using namespace type_oid;

bool IsCompatible(Oid type) {
  return type == kAnycompatible || type == kAnycompatiblearray || type == kAnycompatiblenonarray ||
         type == kAnycompatiblerange || type == kAnycompatiblemultirange;
}
bool IsMultirangeOfAny(Oid type) {
  return type == kAnymultirange || type == kAnycompatiblemultirange;
}
bool IsArrayOfAny(Oid type) { return type == kAnyarray || type == kAnycompatiblearray; }
bool IsArray(Oid type) { return ElementOf(type) != 0 && CategoryOf(type) == 'A'; }

/// What the families stand for in one call.
struct Settled {
  Oid element = 0;     ///< 0: nothing says so
  Oid compatible = 0;  ///< the same
  // The range types of the two families, which also decide their multirange types.
  Oid range = 0;
  Oid compatible_range = 0;
};

std::unexpected<SqlError> Mismatch(std::string message) {
  return Refuse(state::kMismatch, std::move(message));
}

SqlStatus SetElement(Oid element, Oid given, Settled& settled) {
  if (settled.element != 0 && settled.element != element) {
    return Mismatch(fmt::format("arguments declared \"anyelement\" are not all alike: {} versus {}",
                                FormatType(settled.element, -1), FormatType(given, -1)));
  }
  settled.element = element;
  return {};
}

/// Returns the subtype; 0: only the catalog knows it, and there are no `names`. Error: 42804.
SqlResult<Oid> SetRange(Oid given, Oid declared, const ObjectNames* names, Settled& settled) {
  const Oid type = BaseType(given, names);
  const bool many = IsMultirangeOfAny(declared);
  if (many ? !IsMultirange(type) : !IsRange(type)) {
    return Mismatch(fmt::format("argument declared {} is not a {} type but type {}",
                                FormatType(declared, -1), many ? "multirange" : "range",
                                FormatType(given, -1)));
  }
  Oid& range = IsCompatible(declared) ? settled.compatible_range : settled.range;
  if (range != 0 && range != RangeOf(type)) {
    return Mismatch(
        fmt::format("arguments declared \"{}\" are not all alike", FormatType(declared, -1)));
  }
  range = RangeOf(type);
  return SubtypeOf(type, names);
}

/// The type of an array's elements, or of what stands by itself. Error: 42804.
SqlResult<Oid> ElementGiven(Oid given, Oid declared, const ObjectNames* names) {
  if (!IsArrayOfAny(declared)) {
    const bool not_array = declared == kAnynonarray || declared == kAnycompatiblenonarray;
    if (not_array && IsArray(given)) {
      return Mismatch("type matched to anynonarray is an array type: " + FormatType(given, -1));
    }
    if (declared == kAnyenum && !IsEnum(given)) {
      return Mismatch("type matched to anyenum is not an enum type: " + FormatType(given, -1));
    }
    return given;
  }
  if (!IsArray(given)) {
    return Mismatch(fmt::format("argument declared {} is not an array but type {}",
                                FormatType(declared, -1), FormatType(given, -1)));
  }
  return ElementOf(BaseType(given, names));
}

SqlResult<Settled> Settle(std::span<const Oid> given, std::span<const Oid> declared,
                          const ObjectNames* names) {
  Settled settled;
  std::vector<Oid> compatible;
  bool any_compatible = false;
  for (std::size_t i = 0; i < given.size(); ++i) {
    if (!IsPolymorphic(declared[i])) continue;
    any_compatible |= IsCompatible(declared[i]);
    if (given[i] == kUnknown) continue;
    const auto element = IsPolymorphicRange(declared[i])
                             ? SetRange(given[i], declared[i], names, settled)
                             : ElementGiven(given[i], declared[i], names);
    if (!element) return std::unexpected(element.error());
    if (*element == 0) continue;
    if (IsCompatible(declared[i])) {
      compatible.push_back(*element);
    } else if (auto set = SetElement(*element, given[i], settled); !set) {
      return std::unexpected(std::move(set.error()));
    }
  }
  if (!compatible.empty()) {
    const auto common = CommonType(compatible, "arguments of anycompatible family", names);
    if (!common) return std::unexpected(common.error());
    settled.compatible = *common;
  } else if (any_compatible) {
    settled.compatible = kText;
  }
  // A range cannot be converted, so the other arguments must convert to its subtype.
  if (const Oid subtype =
          settled.compatible_range == 0 ? 0 : SubtypeOf(settled.compatible_range, names);
      subtype != 0 && subtype != settled.compatible) {
    return Mismatch(fmt::format("anycompatiblerange type {} does not match anycompatible type {}",
                                FormatType(settled.compatible_range, -1),
                                FormatType(settled.compatible, -1)));
  }
  return settled;
}

/// Error: 42804, nothing says what it stands for; 42704, there are no arrays of that.
SqlResult<Oid> Actual(Oid declared, const Settled& settled) {
  if (!IsPolymorphic(declared)) return declared;
  if (IsPolymorphicRange(declared)) {
    const Oid range = IsCompatible(declared) ? settled.compatible_range : settled.range;
    if (range != 0) return IsMultirangeOfAny(declared) ? MultirangeOf(range) : range;
    return Mismatch(
        fmt::format("could not determine polymorphic type {} because input has type unknown",
                    FormatType(declared, -1)));
  }
  const Oid element = IsCompatible(declared) ? settled.compatible : settled.element;
  if (element == 0) {
    return Mismatch("could not determine polymorphic type because input has type unknown");
  }
  if (!IsArrayOfAny(declared)) return element;
  const Oid array = ArrayTypeOf(element);
  if (array != 0) return array;
  return Refuse(state::kNoObject,
                fmt::format("could not find array type for data type {}", FormatType(element, -1)));
}

}  // namespace

bool IsPolymorphic(Oid type) {
  return type == kAnyelement || type == kAnyarray || type == kAnynonarray || type == kAnyenum ||
         IsCompatible(type) || IsPolymorphicRange(type);
}

bool MayBeGiven(std::span<const Oid> given, std::span<const Oid> declared,
                const ObjectNames* names) {
  bool polymorphic = false;
  for (std::size_t i = 0; i < given.size(); ++i) {
    if (IsPolymorphic(declared[i])) {
      polymorphic = true;
    } else if (!ConvertsImplicitly(given[i], declared[i], names)) {
      return false;
    }
  }
  return !polymorphic || Settle(given, declared, names).has_value();
}

SqlResult<Oid> SettleTypes(std::span<const Oid> given, std::vector<Oid>& declared, Oid result,
                           const ObjectNames* names) {
  const auto settled = Settle(given, declared, names);
  if (!settled) return std::unexpected(settled.error());
  for (std::size_t i = 0; i < declared.size(); ++i) {
    if (declared[i] == kAny) {
      declared[i] = given[i];
      continue;
    }
    if (declared[i] == kRecord && IsComposite(given[i])) {
      declared[i] = BaseType(given[i], names);
      continue;
    }
    const auto actual = Actual(declared[i], *settled);
    if (!actual) return actual;
    declared[i] = *actual;
  }
  return Actual(result, *settled);
}

}  // namespace coterie::sql

#include "sql/types/coercion.h"

#include <algorithm>

#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"

namespace coterie::sql {
namespace {

constexpr CastRow kCasts[] = {
#define COT_CAST(source, target, context, function, by_text) \
  {source, target, context, function, by_text},
#include "sql/types/casts.inc"
#undef COT_CAST
};

bool Allows(char declared, CastContext context) {
  return declared == 'i' || context == CastContext::kExplicit ||
         (declared == 'a' && context == CastContext::kAssignment);
}

std::optional<CastRow> FindCast(Oid source, Oid target) {
  if (IsExtensionMember(source) || IsExtensionMember(target)) {
    const ExtensionCast* const cast = FindExtensionCast(source, target);
    if (cast == nullptr) return std::nullopt;
    return CastRow{source, target, cast->context, cast->function, false};
  }
  const auto row = std::ranges::lower_bound(
      kCasts, std::pair(source, target), {},
      [](const CastRow& cast) { return std::pair(cast.source, cast.target); });
  if (row == std::end(kCasts) || row->source != source || row->target != target)
    return std::nullopt;
  return *row;
}

bool IsVector(Oid type) {
  return type == type_oid::kInt2vector || type == type_oid::kOidvector || type == type_oid::kName;
}

/// `record` for rows of different types, `record[]` for arrays of them, else 0. PostgreSQL refuses
/// to mix them, but releases without row types accepted it: there, every row was a `record`.
Oid CommonTypeOfMixedRows(std::span<const Oid> types) {
  const auto is_row = [](Oid type) { return type == type_oid::kRecord || IsRowType(type); };
  Oid first = 0;
  bool mixed = false, rows = true, arrays = true;
  for (const Oid type : types) {
    if (type == type_oid::kUnknown) continue;
    rows = rows && is_row(type);
    arrays = arrays && !IsDomain(type) && is_row(ElementOf(type));
    if (!rows && !arrays) return 0;
    if (first == 0) first = type;
    mixed = mixed || type != first;
  }
  if (!mixed) return 0;
  return rows ? type_oid::kRecord : type_oid::kRecordArray;
}

}  // namespace

std::span<const CastRow> AllCasts() { return kCasts; }

Pathway FindPathway(Oid from, Oid to, CastContext context, const ObjectNames* names) {
  using Kind = Pathway::Kind;
  if (from == to) return {Kind::kSame};
  from = BaseType(from, names);
  to = BaseType(to, names);
  if (from == to || (IsRowType(from) && to == type_oid::kRecord)) return {Kind::kSame};
  if (from == type_oid::kRecord && IsRowType(to)) return {Kind::kFields};
  if (IsUserRange(from) && to == MultirangeOf(from))  // they are held alike
    return {context == CastContext::kExplicit ? Kind::kSame : Kind::kNone};
  if (const std::optional<CastRow> cast = FindCast(from, to)) {
    if (!Allows(cast->context, context)) return {};
    if (cast->by_text) return {Kind::kText};
    return cast->function == 0 ? Pathway{Kind::kSame}
                               : Pathway{Kind::kFunction, FindFunction(cast->function)};
  }
  const Oid from_element = ElementOf(from), to_element = ElementOf(to);
  if (from_element != 0 && to_element != 0 && from != type_oid::kName && !IsVector(to) &&
      (from_element != type_oid::kRecord || !IsComposite(to_element)) &&
      FindPathway(from_element, to_element, context, names)) {
    return {Kind::kElements};
  }
  if (context != CastContext::kImplicit && CategoryOf(to) == 'S') return {Kind::kText};
  if (context == CastContext::kExplicit && CategoryOf(from) == 'S') return {Kind::kText};
  if (to == type_oid::kRegclass && CategoryOf(from) == 'S' && names != nullptr &&
      names->HasImplicitCast(from, to)) {
    return {Kind::kText};
  }
  return {};
}

bool CanCast(Oid from, Oid to, CastContext context, const ObjectNames* names) {
  if (from == to || from == type_oid::kUnknown || to == type_oid::kAny) return true;
  if (IsPolymorphic(to)) return MayBeGiven(std::span(&from, 1), std::span(&to, 1), names);
  return static_cast<bool>(FindPathway(from, to, context, names));
}

bool ConvertsImplicitly(Oid from, Oid to, const ObjectNames* names) {
  return CanCast(from, to, CastContext::kImplicit, names) ||
         (names != nullptr && names->HasImplicitCast(BaseType(from, names), BaseType(to, names)));
}

std::optional<Oid> FindCommonType(std::span<const Oid> types, const ObjectNames* names) {
  if (types.empty()) return std::nullopt;
  Oid common = types[0];
  if (common != type_oid::kUnknown && std::ranges::count(types, common) == std::ssize(types)) {
    return common;
  }
  // A domain is kept only if all have it.
  common = BaseType(common, names);
  for (const Oid given : types.subspan(1)) {
    const Oid type = BaseType(given, names);
    if (type == type_oid::kUnknown || type == common) continue;
    if (common == type_oid::kUnknown) {
      common = type;
    } else if (CategoryOf(type) != CategoryOf(common)) {
      return std::nullopt;
    } else if (!IsPreferred(common) && ConvertsImplicitly(common, type, names) &&
               !ConvertsImplicitly(type, common, names)) {
      common = type;
    }
  }
  return common == type_oid::kUnknown ? type_oid::kText : common;
}

SqlResult<Oid> CommonType(std::span<const Oid> types, std::string_view construct,
                          const ObjectNames* names) {
  if (const Oid rows = CommonTypeOfMixedRows(types)) return rows;
  if (const auto common = FindCommonType(types, names)) {
    for (const Oid type : types) {
      if (ConvertsImplicitly(type, *common, names)) continue;
      return Refuse(state::kCannotCast, fmt::format("{} could not convert type {} to {}", construct,
                                                    FormatType(type, -1), FormatType(*common, -1)));
    }
    return *common;
  }
  // The first two of different categories are the ones to name.
  Oid first = 0;
  for (const Oid given : types) {
    const Oid type = BaseType(given, names);
    if (type == type_oid::kUnknown) continue;
    if (first == 0) first = type;
    if (CategoryOf(type) != CategoryOf(first)) {
      return Refuse(state::kMismatch, fmt::format("{} types {} and {} cannot be matched", construct,
                                                  FormatType(first, -1), FormatType(type, -1)));
    }
  }
  return Refuse(state::kMismatch, fmt::format("{} types cannot be matched", construct));
}

}  // namespace coterie::sql

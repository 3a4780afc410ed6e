#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/datum.h"

// The types of a database's catalog. An OID tells the class of its type and how the values are
// held, so shards and other code without the catalog can store, compare and print them.
//
// | OIDs | class | its array |
// |---|---|---|
// | 16384 to 0x0fff'ffff | row types: of tables, views and composite types | + 0x1000'0000 |
// | 0x2000'0000 to 0x3fff'ffff | domains: representation << 21, serial << 1 | + 1 |
// | 0x4000'0000 to 0x5fff'ffff | enums (enums.h) | + 1 |
// | 0x6000'0000 to 0x67ff'ffff | ranges: serial << 2; their multiranges: + 2 | + 1 |
// | 0x6800'0000 to 0x6fff'ffff | modifiers of `record` | |
// | 0x7000'0000 to 0x77ff'ffff | row types of temporary relations | + 0x0800'0000 |

namespace coterie::sql {

inline constexpr Oid kFirstRowType = 16384, kLastRowType = 0x0fff'ffff;
inline constexpr Oid kFirstDomain = 0x2000'0000, kFirstEnum = 0x4000'0000, kLastEnum = 0x5fff'ffff;
inline constexpr Oid kFirstRange = 0x6000'0000, kLastRange = 0x67ff'ffff;
inline constexpr Oid kFirstTemporaryRowType = 0x7000'0000, kLastTemporaryRowType = 0x77ff'ffff;
/// How deep arrays and rows can be nested in a stored value.
inline constexpr int kTypeDepthMax = 20;

/// Whether its input needs the catalog (TextStyle::names).
constexpr bool IsOfCatalog(Oid type) { return type >= kFirstRowType; }
constexpr bool IsEnum(Oid type) { return type >= kFirstEnum && type <= kLastEnum && type % 2 == 0; }
constexpr bool IsDomain(Oid type) {
  return type >= kFirstDomain && type < kFirstEnum && type % 2 == 0;
}
/// A named row type: neither `record` nor a domain.
constexpr bool IsRowType(Oid type) {
  return (type >= kFirstRowType && type <= kLastRowType) ||
         (type >= kFirstTemporaryRowType && type <= kLastTemporaryRowType);
}

struct BuiltInRange {
  Oid range;
  Oid multirange;
  Oid subtype;
};
/// int4range, numrange, tsrange, tstzrange, daterange and int8range.
inline constexpr BuiltInRange kBuiltInRanges[] = {{3904, 4451, 23},   {3906, 4532, 1700},
                                                  {3908, 4533, 1114}, {3910, 4534, 1184},
                                                  {3912, 4535, 1082}, {3926, 4536, 20}};
/// By the range or the multirange type; null: it is neither.
constexpr const BuiltInRange* FindBuiltInRange(Oid type) {
  if (type < kBuiltInRanges[0].range) return nullptr;
  for (const BuiltInRange& one : kBuiltInRanges) {
    if (one.range == type || one.multirange == type) return &one;
  }
  return nullptr;
}
constexpr bool IsUserRange(Oid type) {
  return type >= kFirstRange && type <= kLastRange && type % 4 == 0;
}
constexpr bool IsUserMultirange(Oid type) { return IsUserRange(type ^ 2U); }
/// Whether a catalog::Range defines it.
constexpr bool IsUserRangeOrMultirange(Oid type) { return IsUserRange(type & ~2U); }
/// A built-in or a user's range type, but not a domain over one.
constexpr bool IsRange(Oid type) {
  const BuiltInRange* const known = FindBuiltInRange(type);
  return known != nullptr ? known->range == type : IsUserRange(type);
}
constexpr bool IsMultirange(Oid type) {
  const BuiltInRange* const known = FindBuiltInRange(type);
  return known != nullptr ? known->multirange == type : IsUserMultirange(type);
}
/// The two types of a pair. Requires: IsRange(type) or IsMultirange(type).
constexpr Oid RangeOf(Oid type) {
  const BuiltInRange* const known = FindBuiltInRange(type);
  return known != nullptr ? known->range : type & ~2U;
}
constexpr Oid MultirangeOf(Oid type) {
  const BuiltInRange* const known = FindBuiltInRange(type);
  return known != nullptr ? known->multirange : type | 2U;
}

/// The array type of an enum, a domain, a range or a row type.
constexpr bool IsCatalogArray(Oid type) {
  if (type >= kFirstRange && type <= kLastRange) return type % 2 == 1;
  const bool assigned = type <= kLastEnum || (type >= kFirstTemporaryRowType && type <= INT32_MAX);
  return assigned && IsOfCatalog(type) && !IsEnum(type) && !IsDomain(type) && !IsRowType(type);
}
constexpr bool IsEnumArray(Oid type) { return IsEnum(type ^ 1U); }
/// The array type of a catalog type, or the reverse. Requires: IsOfCatalog(type).
constexpr Oid PartnerOf(Oid type) {
  if (type >= kFirstTemporaryRowType) return type ^ 0x0800'0000U;
  return type ^ (type < kFirstDomain ? 0x1000'0000U : 1U);
}
/// The type that has the catalog entry: an array type's element, or else the type itself.
constexpr Oid DefiningType(Oid type) { return IsCatalogArray(type) ? PartnerOf(type) : type; }

/// A type whose values are held, ordered and printed like those of the domain. That is its base
/// type, with `record` for any row type, kFirstEnum for any enum, and kFirstRange or its multirange
/// for those of users. Requires: IsDomain(domain).
Oid RepresentationOfDomain(Oid domain);
inline Oid RepresentationOf(Oid type) {
  return IsDomain(type) ? RepresentationOfDomain(type) : type;
}
/// The same within arrays too, and for row types, enums and ranges themselves.
Oid GenericTypeOf(Oid type);
/// The base of a domain over a built-in type that is not an array; any other type itself.
Oid PlainType(Oid type);
/// Whether the values are records: `record`, a row type, or a domain over one.
bool IsComposite(Oid type);
/// An OID for a domain over `base`, from the low 20 bits of `serial`. 0: `base` has no
/// representation, like a pseudo-type or an array whose elements are arrays.
Oid DomainOid(Oid base, std::uint32_t serial);

struct TypeRef {
  Oid type = 0;
  std::int32_t modifier = -1;
  friend auto operator<=>(const TypeRef&, const TypeRef&) = default;
};

struct Field {
  std::string name;
  Oid type = 0;
  std::int32_t modifier = -1;
  Oid collation = 0;  ///< 0: the default
  friend auto operator<=>(const Field&, const Field&) = default;
};

/// The fields of a row type or an anonymous record. Dropped columns are not among them, and have no
/// place in a value.
class RowShape {
 public:
  /// `row_type` 0: of an anonymous record.
  explicit RowShape(std::vector<Field> fields, Oid row_type = 0);

  Oid row_type() const { return row_type_; }
  const std::vector<Field>& fields() const { return fields_; }
  const std::shared_ptr<const std::vector<std::string>>& names() const { return names_; }
  /// The position of the first field of that name; -1: there is none.
  int Find(std::string_view name) const;
  /// Requires: one value for each field, of its type.
  Datum Record(Row values) const;

 private:
  Oid row_type_;
  std::vector<Field> fields_;
  std::shared_ptr<const std::vector<std::string>> names_;
};
using RowShapePtr = std::shared_ptr<const RowShape>;

}  // namespace coterie::sql

#include <algorithm>
#include <array>

#include "sql/types/enums.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"

namespace coterie::sql {
namespace {

constexpr Type kTypes[] = {
#define COT_TYPE(oid, since, ...) {oid, __VA_ARGS__, since},
#include "sql/types/types.inc"
#undef COT_TYPE
};

struct Named {
  std::string_view name;
  std::uint16_t row;
};
constexpr auto kByName = [] {
  std::array<Named, std::size(kTypes)> names{};
  for (std::uint16_t i = 0; i < names.size(); ++i) names[i] = {kTypes[i].name, i};
  std::ranges::sort(names, {}, &Named::name);
  return names;
}();

/// SQL's words for them, which pg_type does not know.
struct Alias {
  std::string_view name;
  Oid type;
};
constexpr Alias kAliases[] = {
    {"bigint", type_oid::kInt8},
    {"bit varying", type_oid::kVarbit},
    {"boolean", type_oid::kBool},
    {"character", type_oid::kBpchar},
    {"character varying", type_oid::kVarchar},
    {"dec", type_oid::kNumeric},
    {"decimal", type_oid::kNumeric},
    {"double precision", type_oid::kFloat8},
    {"float", type_oid::kFloat8},
    {"int", type_oid::kInt4},
    {"integer", type_oid::kInt4},
    {"real", type_oid::kFloat4},
    {"smallint", type_oid::kInt2},
    {"time with time zone", type_oid::kTimetz},
    {"time without time zone", type_oid::kTime},
    {"timestamp with time zone", type_oid::kTimestamptz},
    {"timestamp without time zone", type_oid::kTimestamp},
};

}  // namespace

const Type* FindType(Oid oid) {
  if (IsExtensionMember(oid)) return FindExtensionType(oid);
  const auto at = std::ranges::lower_bound(kTypes, oid, {}, &Type::oid);
  return at != std::end(kTypes) && at->oid == oid ? &*at : nullptr;
}

const Type* FindType(std::string_view name) {
  const auto at = std::ranges::lower_bound(kByName, name, {}, &Named::name);
  if (at != kByName.end() && at->name == name) return &kTypes[at->row];
  const auto alias = std::ranges::lower_bound(kAliases, name, {}, &Alias::name);
  return alias != std::end(kAliases) && alias->name == name ? FindType(alias->type) : nullptr;
}

std::span<const Type> AllTypes() { return kTypes; }

Since SinceOfType(Oid type) {
  if (type == 0 || IsOfCatalog(type)) return kSinceBase;
  const Type* const known = FindType(type);
  return known != nullptr ? known->since : kSinceDefault;
}

char CategoryOf(Oid type) {
  if (IsDomain(type) && IsComposite(type)) return 'C';
  type = RepresentationOf(type);
  if (IsCatalogArray(type) || type == type_oid::kRecordArray) return 'A';
  if (IsUserRangeOrMultirange(type)) return 'R';
  if (const Type* const known = FindType(type)) return known->category;
  return IsRowType(type) ? 'C' : 'E';
}
bool IsPreferred(Oid type) {
  const Type* const known = FindType(type);
  return known != nullptr && known->preferred;
}
Oid ElementOf(Oid type) {
  type = RepresentationOf(type);
  const Type* const known = FindType(type);
  if (known == nullptr) return IsCatalogArray(type) ? PartnerOf(type) : 0;
  return type == type_oid::kName ? 0 : known->element;  // pg_type gives name an element type
}

}  // namespace coterie::sql

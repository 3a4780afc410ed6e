#include "sql/types/inverted/operator_classes.h"

#include <algorithm>
#include <utility>

#include "sql/types/extensions/distances.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace method_oid {
namespace {

constexpr AccessMethod kAccessMethods[] = {
    {.oid = kBtree,
     .name = "btree",
     .handler = 330,
     .is_multicolumn = true,
     .can_include = true,
     .can_exclude = true,
     .can_cluster = true},
    {.oid = kHash, .name = "hash", .handler = 331, .can_exclude = true},
    {.oid = kGist,
     .name = "gist",
     .handler = 332,
     .is_multicolumn = true,
     .can_include = true,
     .can_exclude = true,
     .can_cluster = true},
    {.oid = kGin, .name = "gin", .handler = 333, .is_multicolumn = true},
    {.oid = kSpgist, .name = "spgist", .handler = 334, .can_include = true, .can_exclude = true},
    {.oid = kBrin, .name = "brin", .handler = 335, .is_multicolumn = true},
    {.oid = kIvfflat, .name = "ivfflat", .handler = 0},
    {.oid = kHnsw, .name = "hnsw", .handler = 0},
};

}  // namespace
}  // namespace method_oid

namespace {

/// Whether PostgreSQL has an implicit cast that leaves the value as it is.
bool IsBinaryCoercible(Oid from, Oid to) {
  constexpr std::pair<Oid, Oid> kPairs[] = {
      {type_oid::kVarchar, type_oid::kText},   {type_oid::kText, type_oid::kVarchar},
      {type_oid::kVarchar, type_oid::kBpchar}, {type_oid::kText, type_oid::kBpchar},
      {type_oid::kCitext, type_oid::kText},    {type_oid::kCitext, type_oid::kVarchar},
      {type_oid::kNodeTree, type_oid::kText},  {type_oid::kInt4, type_oid::kOid},
      {type_oid::kCidr, type_oid::kInet},      {type_oid::kBit, type_oid::kVarbit},
      {type_oid::kVarbit, type_oid::kBit}};
  if (std::ranges::count(kPairs, std::pair(from, to)) > 0) return true;
  const Type* const type = to == type_oid::kOid ? FindType(from) : nullptr;
  return type != nullptr && type->name.starts_with("reg");
}

}  // namespace

std::span<const AccessMethod> AllAccessMethods() { return method_oid::kAccessMethods; }

const AccessMethod* FindAccessMethod(Oid oid) {
  const auto all = AllAccessMethods();
  const auto found = std::ranges::find(all, oid, &AccessMethod::oid);
  return found == all.end() ? nullptr : &*found;
}

const AccessMethod* FindAccessMethod(std::string_view name) {
  const auto all = AllAccessMethods();
  const auto found = std::ranges::find(all, name, &AccessMethod::name);
  return found == all.end() ? nullptr : &*found;
}

const OperatorClass* FindOperatorClass(Oid oid) {
  const auto all = AllOperatorClasses();
  const auto found = std::ranges::lower_bound(all, oid, {}, &OperatorClass::oid);
  return found == all.end() || found->oid != oid ? nullptr : &*found;
}

bool AcceptsType(const OperatorClass& operator_class, Oid type) {
  switch (operator_class.type) {
    case type_oid::kAnyarray:
      return ElementOf(type) != 0;
    case type_oid::kAnyenum:
      return IsEnum(type);
    case type_oid::kAnyrange:
      return IsRange(type);
    case type_oid::kAnymultirange:
      return IsMultirange(type);
    case type_oid::kRecord:
      return IsComposite(type);
    default:
      return type == operator_class.type || IsBinaryCoercible(type, operator_class.type);
  }
}

const OperatorClass* DefaultOperatorClass(Oid method, Oid type) {
  const OperatorClass* best = nullptr;
  for (const OperatorClass& one : AllOperatorClasses()) {
    if (one.method != method || !one.is_default || !AcceptsType(one, type)) continue;
    if (one.type == type) return &one;
    if (best == nullptr || IsPreferred(one.type)) best = &one;
  }
  return best;
}

std::vector<ExtensionObject> OperatorClassesOfExtension(Oid first_oid) {
  constexpr Oid kBlocks[] = {kCitextOids,   kHstoreOids,         kLtreeOids,
                             kPgcryptoOids, kTrigramOids,        kUnaccentOids,
                             kBtreeGinOids, kBtreeGistOids,      kBtreeGistOids + 100,
                             kVectorOids,   kLastExtensionMember};
  const Oid end = *std::ranges::upper_bound(kBlocks, first_oid);
  std::vector<ExtensionObject> out;
  for (const OperatorClass& one : AllOperatorClasses()) {
    if (one.oid >= first_oid && one.oid < end) out.push_back({.oid = one.oid, .name = one.name});
  }
  return out;
}

ExtensionDefinition BtreeGinExtension() {
  return {.name = "btree_gin",
          .version = "1.3",
          .comment = "support for indexing common datatypes in GIN",
          .objects = OperatorClassesOfExtension(kBtreeGinOids)};
}

ExtensionDefinition BtreeGistExtension() {
  return WithDistanceOperators({.name = "btree_gist",
                                .version = "1.7",
                                .comment = "support for indexing common datatypes in GiST",
                                .older_versions = {"1.5", "1.6"},
                                .objects = OperatorClassesOfExtension(kBtreeGistOids)});
}

}  // namespace coterie::sql

#include "sql/catalog/type_nesting.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "sql/types/names.h"

namespace coterie::sql {

namespace {

std::vector<Oid> MemberTypesOf(const Catalog& catalog, Oid type) {
  if (IsDomain(type)) {
    const DomainPtr domain = catalog.FindDomain(type);
    return {domain != nullptr ? domain->base() : RepresentationOfDomain(type)};
  }
  if (const Oid element = ElementOf(type)) return {element};
  if (IsUserMultirange(type)) return {RangeOf(type)};
  if (const ObjectPtr range = IsUserRange(type) ? catalog.FindObject(type) : nullptr)
    return {range->range().subtype()};
  std::vector<Oid> out;
  if (const TablePtr table = IsRowType(type) ? catalog.FindRowType(type) : nullptr) {
    for (const Field& field : table->shape->fields()) out.push_back(field.type);
  }
  return out;
}

}  // namespace

std::set<Oid> TypesWithin(const Catalog& catalog, Oid type) {
  std::set<Oid> all = {type};
  for (std::vector<Oid> left = {type}; !left.empty();) {
    const Oid next = left.back();
    left.pop_back();
    for (const Oid member : MemberTypesOf(catalog, next)) {
      if (all.insert(member).second) left.push_back(member);
    }
  }
  return all;
}

std::set<Oid> TypesContaining(const Catalog& catalog, Oid type) {
  std::set<Oid> all = {type, PartnerOf(type)};
  for (std::vector<Oid> left = {type}; !left.empty();) {
    const Oid next = left.back();
    left.pop_back();
    const auto is_next = [next](Oid member) { return DefiningType(member) == next; };
    for (const Oid entry : catalog.DependentsOf(next)) {
      const TablePtr table = catalog.Find(entry);
      const Oid user = table != nullptr ? table->stored.row_type() : entry;
      if ((table == nullptr && !IsDomain(user) && !IsUserRangeOrMultirange(user)) || user == 0 ||
          all.contains(user))
        continue;
      if (std::ranges::none_of(MemberTypesOf(catalog, user), is_next)) continue;
      all.insert({user, PartnerOf(user)});
      left.push_back(user);
    }
  }
  return all;
}

int DepthOfType(const Catalog& catalog, Oid type) {
  int depth = 0;
  for (std::set<Oid> level = {type}; depth <= kTypeDepthMax; ++depth) {
    std::set<Oid> below;
    bool nests = false;
    for (Oid one : level) {
      while (IsDomain(one)) one = MemberTypesOf(catalog, one)[0];
      nests = nests || IsRowType(one) || IsUserRangeOrMultirange(one) || ElementOf(one) != 0;
      for (const Oid member : MemberTypesOf(catalog, one)) below.insert(member);
    }
    if (!nests) break;
    level = std::move(below);
  }
  return depth;
}

}  // namespace coterie::sql

#include "sql/catalog/privileges.h"

#include <algorithm>

namespace coterie::sql {

void RelationNeeds::AddColumn(Privileges privilege, int column) {
  privileges |= privilege;
  ColumnSet& changed = privilege == privilege::kInsert ? inserted : updated;
  (privilege == privilege::kSelect ? selected : changed).Add(column);
}

RelationNeeds& TableUse::Of(RoleId role) {
  if (role == kCurrentRole) return own;
  const auto found = std::ranges::find(of_owners, role, &RelationNeeds::role);
  return found != of_owners.end() ? *found : of_owners.emplace_back(RelationNeeds{.role = role});
}

TableUse::operator Privileges() const {
  Privileges all = own.privileges;
  for (const RelationNeeds& needs : of_owners) all |= needs.privileges;
  return all;
}

TableUse& TableUse::operator|=(const TableUse& other) {
  const auto add = [this](const RelationNeeds& from) {
    RelationNeeds& to = Of(from.role);
    to.privileges |= from.privileges;
    to.selected.Add(from.selected);
    to.inserted.Add(from.inserted);
    to.updated.Add(from.updated);
  };
  add(other.own);
  std::ranges::for_each(other.of_owners, add);
  has_policies = has_policies || other.has_policies;
  if (policy_error == nullptr) policy_error = other.policy_error;
  return *this;
}

}  // namespace coterie::sql

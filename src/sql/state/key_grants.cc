#include "sql/state/key_grants.h"

#include <utility>
#include <vector>

#include "access/membership.h"
#include "access/public_role.h"
#include "sql/catalog/layout.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kKeyPrivilegeBits = 7;

/// On a sequence, kUpdate allows nextval. With it, kInsert stands for USAGE and kDelete for UPDATE.
/// kUpdate alone is an older grant of UPDATE.
Privileges DecodeKeyBits(const Table& relation, Privileges bits) {
  using namespace privilege;
  if (relation.kind() != 'S') return bits;
  const bool draws = (bits & kUpdate) != 0;
  const bool usage = draws && (bits & kInsert) != 0;
  const bool update = draws && (!usage || (bits & kDelete) != 0);
  return (bits & kSelect) | (usage ? kUsage : 0) | (update ? kUpdate : 0);
}

/// Outside the catalog, so that a write to it through another protocol does no harm.
std::string PrivilegePrefix(const std::string& grant_key) { return TurnKey() + grant_key + '/'; }

/// `key` and `prefix`: the relation's GrantKey and PrivilegePrefix.
Privileges KeyBitsOf(const access::Grant& grant, const std::string& key,
                     const std::string& prefix) {
  Privileges out = 0;
  if (grant.keys.begin == key && grant.keys == access::OneKey(key)) {
    if ((grant.access & access::kRead) != 0) out |= privilege::kSelect;
    if ((grant.access & access::kWrite) != 0) out |= privilege::kChanges;
  }
  if ((grant.access & access::kWrite) == 0 || !grant.keys.begin.starts_with(prefix)) return out;
  if (grant.keys == access::Prefix(prefix)) return privilege::kAll;
  for (std::size_t bit = 0; bit < kKeyPrivilegeBits; ++bit) {
    if (grant.keys == access::OneKey(prefix + privilege::kLetters[bit])) out |= 1U << bit;
  }
  return out;
}

}  // namespace

access::Grant DatabaseGrant(std::string keyspace) {
  return {.keyspace = std::move(keyspace),
          .keys = access::AllKeys(),
          .access = access::kRead | access::kWrite};
}

bool HasAllOfDatabase(const access::Rights& rights, const std::string& keyspace) {
  return rights.AllowsAll(access::kRead, keyspace) && rights.AllowsAll(access::kWrite, keyspace);
}

access::Grant ConnectGrant(std::string keyspace) {
  return {
      .keyspace = std::move(keyspace), .keys = access::OneKey(TurnKey()), .access = access::kRead};
}

access::Grant GuestGrant(std::string keyspace) {
  return {.keyspace = std::move(keyspace),
          .keys = access::OneKey(TurnKey() + "guest"),
          .access = access::kRead};
}

bool IsSqlOnlyGrant(const access::Grant& grant) {
  const access::Range& keys = grant.keys;
  const auto is_within = [&keys](std::string_view prefix) {
    return keys.begin.starts_with(prefix) && keys.end.starts_with(prefix);
  };
  return (grant.access & access::kAdmin) == 0 &&
         (is_within(TurnKey()) || (keys == access::OneKey(keys.begin) &&
                                   is_within(EntryKey(0).substr(0, TurnKey().size()))));
}

std::string GrantKey(const Table& relation) {
  return EntryKey(relation.oid()) + relation.stored.identity();
}

std::string GrantKeyIn(const access::Grant& grant) {
  if (!IsSqlOnlyGrant(grant)) return "";
  if (!grant.keys.begin.starts_with(TurnKey())) return grant.keys.begin;
  const std::string rest = grant.keys.begin.substr(TurnKey().size());
  return rest.substr(0, rest.rfind('/'));
}

std::set<std::string> GrantKeysIn(const access::Users& users, const std::string& keyspace) {
  std::set<std::string> keys;
  for (const access::Principal& one : AllPrincipals(users)) {
    for (const access::Grant& grant : one.grants()) {
      if (grant.keyspace == keyspace) keys.insert(GrantKeyIn(grant));
    }
  }
  return keys;
}

Privileges PrivilegesByKeys(const access::Rights& rights, const std::string& keyspace,
                            const Table& relation) {
  const std::string key = GrantKey(relation);
  Privileges bits = 0;
  if (rights.AllowsKey(access::kRead, keyspace, key)) bits |= privilege::kSelect;
  if (!rights.AllowsSome(access::kWrite, keyspace)) return bits;
  if (rights.AllowsKey(access::kWrite, keyspace, key)) bits |= privilege::kChanges;
  std::string single = PrivilegePrefix(key) + ' ';
  for (std::size_t bit = 0; bit < kKeyPrivilegeBits; ++bit) {
    single.back() = privilege::kLetters[bit];
    if (rights.AllowsKey(access::kWrite, keyspace, single)) bits |= 1U << bit;
  }
  return DecodeKeyBits(relation, bits);
}

catalog::Acl KeyGrantsOn(const access::Users& users, const std::string& keyspace,
                         const Table& relation) {
  const std::string key = GrantKey(relation);
  const std::string prefix = PrivilegePrefix(key);
  catalog::Acl out;
  for (const access::Principal& one : AllPrincipals(users)) {
    Privileges bits = 0;
    for (const access::Grant& grant : one.grants()) {
      if (grant.keyspace == keyspace) bits |= KeyBitsOf(grant, key, prefix);
    }
    if (bits == 0) continue;
    catalog::AclItem& item = *out.add_items();
    item.set_grantee(one.name == access::kPublicRole ? kPublicRoleId : one.id());
    item.set_privileges(DecodeKeyBits(relation, bits));
  }
  return out;
}

access::Refusal RemoveKeyGrants(access::Users& users, const std::string& keyspace,
                                const std::string& key) {
  const auto is_on_relation = [&](const access::Grant& grant) {
    return grant.keyspace == keyspace && GrantKeyIn(grant) == key;
  };
  std::vector<access::Holder> holders;
  for (auto& [name, user] : users.users) {
    if (std::erase_if(user.grants, is_on_relation) > 0) holders.push_back({.name = name});
  }
  for (auto& [name, role] : users.roles) {
    if (std::erase_if(role.grants, is_on_relation) > 0)
      holders.push_back({.role = true, .name = name});
  }
  for (const access::Holder& holder : holders) {
    const access::Refusal refusal = AddGrant(users, holder, GuestGrant(keyspace));
    if (refusal != access::Refusal::kNone) return refusal;
  }
  return access::Refusal::kNone;
}

}  // namespace coterie::sql

#pragma once

#include <set>
#include <string>

#include "access/change.h"
#include "access/rights.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/privileges.h"

// The cluster's grants on keys (src/access) that mean something to SQL.
//
// Before format version 11, a privilege on a relation is a grant on a key made of its catalog entry
// and its identity. Reading that key stands for SELECT, and writing it for INSERT, UPDATE and
// DELETE together. Any other privilege is the right to write a key that ends in that key and its
// letter. Such a grant is valid until it has become an ACL entry (old_grants.h).

namespace coterie::sql {

/// ALL on a database: it counts as the owner of every object.
access::Grant DatabaseGrant(std::string keyspace);
bool HasAllOfDatabase(const access::Rights& rights, const std::string& keyspace);
/// CONNECT: any grant in the keyspace allows that, and this one allows nothing else.
access::Grant ConnectGrant(std::string keyspace);
/// The same for a role that has a privilege in the database's catalog.
access::Grant GuestGrant(std::string keyspace);
/// Whether it is one of those two, or stands for a privilege on a relation.
bool IsSqlOnlyGrant(const access::Grant& grant);

/// The key that stands for a relation.
std::string GrantKey(const Table& relation);
/// That key, if the grant stands for a privilege on a relation. Otherwise it is no relation's key.
std::string GrantKeyIn(const access::Grant& grant);
/// GrantKeyIn of all grants in the keyspace.
std::set<std::string> GrantKeysIn(const access::Users& users, const std::string& keyspace);

/// What the rights allow on a relation.
Privileges PrivilegesByKeys(const access::Rights& rights, const std::string& keyspace,
                            const Table& relation);
/// What the grants that name the relation stand for, without grantors.
catalog::Acl KeyGrantsOn(const access::Users& users, const std::string& keyspace,
                         const Table& relation);
/// Replaces the grants on the relation with that GrantKey by GuestGrant.
access::Refusal RemoveKeyGrants(access::Users& users, const std::string& keyspace,
                                const std::string& key);

}  // namespace coterie::sql

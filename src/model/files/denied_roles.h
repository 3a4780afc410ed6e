#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "access/users.h"
#include "model/files/rows.h"

// The `users` of a Deny also list the IDs of the users and roles that it names, so that it still
// binds them after a rename. A policy's names are UTF-8, and such an entry is not.
// An Allow has a user's ID in place of the name, so that a later user of that name gets nothing.
namespace coterie::files {

/// nullopt: this entry of a statement's `users` is a name.
std::optional<access::RoleId> PolicyRoleId(std::string_view entry);

/// Adds the IDs that the names in each Deny have in `users`, which denies nothing more for now.
/// False: none was missing.
bool AddDeniedRoleIds(Bucket& bucket, const access::Users& users);

/// Replaces each name in the Allows of a new policy by its user's ID. Only root stays, which a
/// restore does not replace.
void BindAllowedUsers(Bucket& bucket, const access::Users& users);

/// No user has this ID.
inline constexpr access::RoleId kNobodyId = 0;

/// Whether an earlier release has stored an Allow by name.
bool HasOldAllows(const Bucket& bucket);
/// Replaces each such name by the ID of the user who has had it since then, or else by kNobodyId.
/// False: there was none.
bool BindOldAllows(Bucket& bucket, const access::Users& users);
bool HasAllowForNobody(const Bucket& bucket);

/// The current names of the users and roles that the statement binds only by their IDs.
std::vector<std::string> RenamedPrincipals(const PolicyStatement& statement,
                                           const access::Users& users);

}  // namespace coterie::files

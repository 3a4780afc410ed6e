#pragma once

#include "access/users.h"

namespace coterie::access {

/// The users and roles that exist in both states under one name and ID, with only the rights that
/// they have in both. Passwords and limits are those of `later`, as are `databases`, which only SQL
/// interprets. Authentication is enabled if it is in either.
///
/// With `roles_restrict`, a membership may also take rights away, as a restrictive policy does. A
/// user whose memberships differ is then disabled, unless it is a superuser.
Users CommonRights(const Users& earlier, const Users& later, bool roles_restrict);

/// Whether they differ at most in what logins and logouts record.
bool HaveSameRights(Users a, Users b);

}  // namespace coterie::access

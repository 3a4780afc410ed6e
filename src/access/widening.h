#pragma once

#include <cstdint>
#include <set>

#include "access/users.h"

// Users and roles have no history. To tell what a principal was allowed at an earlier time, each
// records when it last gained something: it has had at least its present rights ever since.

namespace coterie::access {

/// Sets `widened_ms` throughout `next`: to `now_ms` for a principal that is new or has gained a
/// membership, BYPASSRLS, INHERIT or a grant that covers SQL's keys, and otherwise as in `before`.
void NoteWidenedRights(const Users& before, Users& next, std::int64_t now_ms);

/// The latest `widened_ms` of these principals and of the public role.
std::int64_t LastWidenedMs(const Users& users, const std::set<RoleId>& principals);

}  // namespace coterie::access

#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "access/users.h"
#include "base/status.h"

// A user's access keys are its stored ones, and the derived one (node/access/access_key.h), whose
// ID is the user's name. Dates are seconds since 1970. The functions fail with kInvalidArgument,
// and then change nothing.
namespace coterie::access {

/// The most stored keys of one user.
inline constexpr std::size_t kAccessKeysMax = 16;

/// `until_s` 0 never expires.
inline bool HasExpired(std::int64_t until_s, std::int64_t now_s) {
  return until_s != 0 && until_s <= now_s;
}

/// Also forgets the user's keys that had expired when `key` was created. A key whose ID is the
/// user's name replaces the derived one.
Status AddAccessKey(Users& users, std::string_view user, StoredAccessKey key);
Status RemoveAccessKey(Users& users, std::string_view user, std::string_view id);
/// Adds `key`, and makes the key `old_id` expire at `until_s`, or all other keys if that is empty.
/// An earlier expiry stays.
Status RotateAccessKey(Users& users, std::string_view user, StoredAccessKey key,
                       std::string_view old_id, std::int64_t until_s);

}  // namespace coterie::access

#include "access/access_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/contains.h"

namespace coterie::access {
namespace {

constexpr std::size_t kKeyIdBytesMin = 3;
constexpr std::size_t kKeySecretBytesMin = 8;
constexpr std::size_t kKeyPartBytesMax = 128;
/// A date that has passed on every clock.
constexpr std::int64_t kLongAgo = 1;

Result<User*> KeyOwner(Users& users, std::string_view name) {
  const auto found = users.users.find(name);
  if (found != users.users.end()) return &found->second;
  return Fail(ErrorCode::kInvalidArgument, fmt::format("User '{}' does not exist.", name));
}

Status CheckKeyText(const StoredAccessKey& key) {
  // '/', ',' and spaces separate the parts of an AWS signature.
  const auto id_character = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("-_.@").contains(c);
  };
  if (key.id.size() < kKeyIdBytesMin || key.id.size() > kKeyPartBytesMax ||
      !std::ranges::all_of(key.id, id_character)) {
    return Fail(ErrorCode::kInvalidArgument,
                "An access key ID must be 3 to 128 letters, digits, '-', '_', '.' or '@'.");
  }
  if (key.secret.size() < kKeySecretBytesMin || key.secret.size() > kKeyPartBytesMax ||
      !std::ranges::all_of(key.secret, [](char c) { return c > ' ' && c < '\x7f'; })) {
    return Fail(ErrorCode::kInvalidArgument,
                "A secret access key must be 8 to 128 printable ASCII characters without spaces.");
  }
  return Ok();
}

Status NoSuchKey(std::string_view user, std::string_view id) {
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("User '{}' has no access key '{}'.", user, id));
}

}  // namespace

Status AddAccessKey(Users& users, std::string_view user, StoredAccessKey key) {
  COT_ASSIGN(User* const owner, KeyOwner(users, user));
  COT_TRY(CheckKeyText(key));
  std::vector<StoredAccessKey> kept = owner->access_keys;
  std::erase_if(kept, [&](const auto& one) { return HasExpired(one.until_s, key.created_s); });
  for (const auto& [name, other] : users.users) {
    const bool own = name == user;
    if (RangeContains(own ? kept : other.access_keys, key.id, &StoredAccessKey::id) ||
        (!own && name == key.id)) {
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("The access key ID '{}' is already in use.", key.id));
    }
  }
  if (kept.size() >= kAccessKeysMax) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("User '{}' has reached the limit of {} access keys; remove one first.",
                            user, kAccessKeysMax));
  }
  if (key.id == user) owner->derived_key_until_s = kLongAgo;
  kept.push_back(std::move(key));
  owner->access_keys = std::move(kept);
  return Ok();
}

Status RemoveAccessKey(Users& users, std::string_view user, std::string_view id) {
  COT_ASSIGN(User* const owner, KeyOwner(users, user));
  if (std::erase_if(owner->access_keys, [&](const auto& one) { return one.id == id; }) > 0)
    return Ok();
  if (id != user || owner->derived_key_until_s == kLongAgo) return NoSuchKey(user, id);
  owner->derived_key_until_s = kLongAgo;
  return Ok();
}

Status RotateAccessKey(Users& users, std::string_view user, StoredAccessKey key,
                       std::string_view old_id, std::int64_t until_s) {
  COT_ASSIGN(User* const owner, KeyOwner(users, user));
  const bool derived = old_id == user && !HasExpired(owner->derived_key_until_s, key.created_s);
  if (!old_id.empty() && !derived &&
      !RangeContains(owner->access_keys, old_id, &StoredAccessKey::id))
    return NoSuchKey(user, old_id);
  COT_TRY(AddAccessKey(users, user, std::move(key)));
  // Without an overlap the old keys must also end on nodes whose clocks are behind.
  if (until_s <= owner->access_keys.back().created_s) until_s = kLongAgo;
  const auto expire = [&](std::string_view id, std::int64_t& date) {
    if (old_id.empty() || id == old_id) date = date == 0 ? until_s : std::min(date, until_s);
  };
  expire(user, owner->derived_key_until_s);
  for (std::size_t i = 0; i + 1 < owner->access_keys.size(); ++i)
    expire(owner->access_keys[i].id, owner->access_keys[i].until_s);
  return Ok();
}

}  // namespace coterie::access

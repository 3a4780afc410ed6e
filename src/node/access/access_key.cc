#include "node/access/access_key.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

#include "base/coding.h"
#include "security/scram.h"

namespace coterie::node {
namespace {

constexpr std::size_t kAccessKeyBytes = 20;

/// XORs the user's derived key with `mask`. Whatever changes the derived key makes the result an
/// unrelated one, so a mask never has to be removed to revoke a key.
std::string MaskedKey(const access::Users& users, const std::string& name, std::string_view mask) {
  // With a key of its own, since SCRAM shows part of the cluster's signature of any unknown name.
  std::string key = security::Sign(users.secret + "access key",
                                   fmt::format("{} {}", users.Find(name)->since, name));
  key.resize(kAccessKeyBytes);
  for (std::size_t i = 0; i < std::min(key.size(), mask.size()); ++i)
    key[i] = static_cast<char>(key[i] ^ mask[i]);
  return key;
}

}  // namespace

std::optional<AccessKey> AccessKeyOf(const access::Users& users, const std::string& name) {
  const access::User* const user = users.Find(name);
  if (user == nullptr || user->disabled || users.secret.empty()) return std::nullopt;
  return AccessKey{{name, user->since}, Hex(MaskedKey(users, name, user->access_key_mask))};
}

void ExportAccessKeys(const access::Users& users, access::Users& copy) {
  if (!users.enabled) return;
  for (const auto& [name, user] : users.users)
    copy.users[name].access_key_mask = MaskedKey(users, name, user.access_key_mask);
}

std::vector<std::string> ImportAccessKeys(const access::Users& copy,
                                          const std::vector<std::string>& restored,
                                          access::Users& users) {
  std::vector<std::string> imported;
  if (!users.enabled) return imported;  // enabling it later draws another secret
  for (const std::string& name : restored) {
    const access::User* const saved = copy.Find(name);
    if (saved == nullptr || saved->access_key_mask.size() != kAccessKeyBytes) continue;
    if (users.Find(name) == nullptr) continue;
    users.users[name].access_key_mask = MaskedKey(users, name, saved->access_key_mask);
    imported.push_back(name);
  }
  return imported;
}

}  // namespace coterie::node

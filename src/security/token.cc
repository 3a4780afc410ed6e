#include "security/token.h"

#include "base/coding.h"
#include "security/base64.h"
#include "security/scram.h"
#include "security/signing.h"

namespace coterie::security {
namespace {
constexpr std::size_t kSignatureBytes = 32;
constexpr std::size_t kTextMax = 1024;
constexpr std::uint64_t kVersion = 1;
constexpr std::uint64_t kVersionWithNonce = 2;
}  // namespace

std::string ToText(const Token& token, std::string_view secret) {
  std::string said;
  PutVarint(said, token.nonce == 0 ? kVersion : kVersionWithNonce);
  if (token.nonce != 0) PutFixed64(said, token.nonce);
  PutVarint(said, token.prolonged ? 1 : 0);
  PutVarint(said, token.since);
  PutVarint(said, static_cast<std::uint64_t>(token.until_s));
  said += token.user;
  return ToBase64Url(Sign(secret, said) + said);
}

std::optional<Token> ReadToken(std::string_view text, std::string_view secret) {
  if (text.size() > kTextMax || secret.empty()) return std::nullopt;
  const auto bytes = FromBase64Url(text);
  if (!bytes || bytes->size() <= kSignatureBytes) return std::nullopt;
  std::string_view said = std::string_view(*bytes).substr(kSignatureBytes);
  if (!SameBytes(std::string_view(*bytes).substr(0, kSignatureBytes), Sign(secret, said)))
    return std::nullopt;
  const auto version = GetVarint(said);
  std::optional<std::uint64_t> nonce;
  if (version == kVersion) nonce = 0;
  if (version == kVersionWithNonce) nonce = GetFixed64(said);
  const auto prolonged = GetVarint(said);
  const auto since = GetVarint(said);
  const auto until = GetVarint(said);
  if (!nonce || !prolonged || !since || !until) return std::nullopt;
  return Token{std::string(said), *since, static_cast<std::int64_t>(*until), *prolonged == 1,
               *nonce};
}

std::uint64_t TokenId(std::string_view text) { return LoadFixed64(HashOf(text).data()) | 1U; }

}  // namespace coterie::security

#include <cstddef>
#include <cstdint>
#include <tuple>

#include "base/assert.h"
#include "base/testing/fuzzer.h"
#include "security/jwt.h"
#include "security/oidc_claims.h"

// Any bytes as a token, as its claims, as a key set and as a provider's response.

COT_FUZZER(security_jwt_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie::security;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto jwt = ParseJwt(text)) COT_ASSERT(text.starts_with(jwt->signing_input));
  std::ignore = ReadOidcClaims(
      text, {.issuer = "i", .client_id = "c", .user_claim = "email", .groups_claim = "a.b"}, 1);
  std::ignore = ReadProviderFields(text);
  if (const auto keys = JwtKeys::Parse(text)) {
    for (const char* algorithm : {"RS256", "PS256", "ES256", "ES512", "EdDSA"})
      std::ignore = keys->Verifies({algorithm, "", "", "input", std::string(64, 's')});
  }
  return 0;
}

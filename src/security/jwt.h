#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace coterie::security {

inline constexpr std::size_t kJwtBytesMax = 48u << 10;

/// A JSON Web Token in compact form [RFC 7515 §7.1]. Nothing in it is verified yet.
struct Jwt {
  std::string algorithm;
  std::string key_id;  ///< may be empty
  std::string claims;  ///< JSON
  std::string signing_input;
  std::string signature;
};

/// Distinguishes a JWT from the cluster's own tokens, which have no dots.
inline bool LooksLikeJwt(std::string_view text) { return text.contains('.'); }

/// Accepts only public-key algorithms, so neither `none` nor an HMAC keyed with a public key can
/// pass [RFC 8725 §2.1]. Error kPermissionDenied.
Result<Jwt> ParseJwt(std::string_view text);

/// A provider's public signing keys [RFC 7517 §5]. Immutable, and usable on any thread.
class JwtKeys {
 public:
  /// Skips keys that are for encryption, of an unknown type, or RSA with fewer than 2,048 bits.
  /// Error kMalformed, also if no key remains.
  static Result<JwtKeys> Parse(std::string_view json);

  /// Whether a key has the token's key ID and suits its algorithm.
  bool HasKeyFor(const Jwt& jwt) const;
  /// Takes up to a millisecond for each such key.
  bool Verifies(const Jwt& jwt) const;

  struct Key;

 private:
  std::vector<std::shared_ptr<const Key>> keys_;
};

}  // namespace coterie::security

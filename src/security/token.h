#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace coterie::security {

/// What stands for a password for a while, at every node of a cluster: nobody keeps it, whoever has
/// the cluster's secret can tell that it is one.
struct Token {
  std::string user;
  std::uint64_t since = 0;   ///< access::User::since of whoever it was made for
  std::int64_t until_s = 0;  ///< it is valid until that date, in seconds since the epoch
  bool prolonged = false;    ///< for as long as it is in use
  /// Distinguishes tokens of the same second, so that one can log out alone.
  std::uint64_t nonce = 0;
  friend bool operator==(const Token&, const Token&) = default;
};

/// Letters, digits, '-' and '_'.
std::string ToText(const Token& token, std::string_view secret);
/// nullopt: it was not made with that secret. The date is its caller's to judge.
std::optional<Token> ReadToken(std::string_view text, std::string_view secret);
/// Names a token in access::User::revoked_tokens without revealing it. Never 0.
std::uint64_t TokenId(std::string_view text);

}  // namespace coterie::security

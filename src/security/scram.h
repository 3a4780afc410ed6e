#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "access/users.h"
#include "base/status.h"

namespace coterie::security {

/// Of the system's generator.
std::string RandomBytes(std::size_t count);
/// HMAC-SHA-256, 32 bytes.
std::string Sign(std::string_view key, std::string_view text);
/// Takes as long wherever they differ.
bool SameBytes(std::string_view a, std::string_view b);

/// Passwords are taken as bytes, of any length: no normalisation. A guess costs so many rounds.
inline constexpr std::uint32_t kIterations = 15'000;  // about 3 ms

/// What a password is compared with from now on; with salt of its own.
access::Password MakePassword(std::string_view password);
/// One more that is taken, beside those that there are. Slow as MakePassword.
void AddPassword(access::Password& to, std::string_view password);
/// The keys of a password that a client has already salted [RFC 5802 §3].
access::Password::Keys KeysOfSalted(std::string_view salted_password);
/// Which of them it is, if any. Slow, and as slow whatever it is: to be run off the reactor.
std::optional<std::size_t> FindPassword(const access::Password& of, std::string_view password);

/// With one password: "SCRAM-SHA-256$15000:SALT$STORED:SERVER", as PostgreSQL writes it.
std::string ToText(const access::Password& password);
std::optional<access::Password> ParsePassword(std::string_view text);

/// The serving side of one SCRAM-SHA-256 exchange [RFC 5802 §3, RFC 7677]: the password stays with
/// the client, and both sides prove that they know it. Without channel binding.
class ScramServer {
 public:
  /// Error kMalformed.
  static Result<ScramServer> Begin(std::string_view client_first);
  /// "": the protocol around it has named the user, as PostgreSQL's does.
  const std::string& user() const { return user_; }
  /// The answer. `password`: the user's; of an unknown one something that looks like it.
  std::string Challenge(access::Password password);
  /// Of this exchange alone, once it was challenged: the client's last message names it, too.
  const std::string& nonce() const { return nonce_; }
  static std::string NonceOf(std::string_view client_final);
  /// The last answer, which proves that this side knows the password as well. Errors: kMalformed,
  /// kPermissionDenied.
  Result<std::string> Finish(std::string_view client_final) const;

 private:
  std::string user_;
  std::string first_bare_;
  std::string nonce_;  // the client's, then both
  std::string challenge_;
  access::Password password_;
};

/// The other side.
class ScramClient {
 public:
  ScramClient(std::string user, std::string password);
  const std::string& first() const { return first_; }
  /// The answer to the challenge. Error kMalformed. Slow as FindPassword.
  Result<std::string> Answer(std::string_view challenge);
  /// Whether who answered so knows the password.
  bool IsProof(std::string_view server_final) const;

 private:
  const std::string password_;
  std::string nonce_;
  std::string first_;
  std::string server_proof_;
};

}  // namespace coterie::security

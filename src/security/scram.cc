#include "security/scram.h"

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/text.h"
#include "security/base64.h"

namespace coterie::security {
namespace {

constexpr std::size_t kSaltBytes = 16;
constexpr std::size_t kNonceBytes = 18;
constexpr std::uint32_t kIterationsMin = 4096;  // [RFC 7677 §4]
constexpr std::uint32_t kIterationsMax = 1'000'000;
constexpr std::string_view kMechanism = "SCRAM-SHA-256";
constexpr std::string_view kNoBinding = "n,,";

const unsigned char* Bytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* Bytes(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

std::string Hash(std::string_view text) {
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  SHA256(Bytes(text), text.size(), Bytes(digest));
  return digest;
}

std::string Xor(std::string a, std::string_view b) {
  COT_ASSERT(a.size() == b.size());
  for (std::size_t i = 0; i < a.size(); ++i) a[i] = static_cast<char>(a[i] ^ b[i]);
  return a;
}

std::string Salted(std::string_view password, std::string_view salt, std::uint32_t iterations) {
  std::string salted(SHA256_DIGEST_LENGTH, '\0');
  const int made =
      PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()), Bytes(salt),
                        static_cast<int>(salt.size()), static_cast<int>(iterations), EVP_sha256(),
                        static_cast<int>(salted.size()), Bytes(salted));
  COT_ASSERT(made == 1);
  return salted;
}

access::Password::Keys KeysOf(std::string_view salted) {
  return {Hash(Sign(salted, "Client Key")), Sign(salted, "Server Key")};
}

std::unexpected<Error> Malformed(std::string_view what) {
  return Fail(ErrorCode::kMalformed, fmt::format("SCRAM: {}", what));
}

/// Takes "x=VALUE," or "x=VALUE" off the front of `text`.
std::optional<std::string_view> Take(std::string_view& text, char name) {
  if (text.size() < 2 || text[0] != name || text[1] != '=') return std::nullopt;
  const std::size_t comma = text.find(',');
  const std::string_view value = text.substr(2, comma == text.npos ? comma : comma - 2);
  text.remove_prefix(comma == text.npos ? text.size() : comma + 1);
  return value;
}

bool IsNonce(std::string_view nonce) {
  for (const char c : nonce) {
    if (c < '!' || c > '~' || c == ',') return false;
  }
  return !nonce.empty();
}

/// ',' and '=' stand as "=2C" and "=3D" in names.
std::string Escaped(std::string_view name) {
  std::string text;
  for (const char c : name) {
    if (c == ',') {
      text += "=2C";
    } else if (c == '=') {
      text += "=3D";
    } else {
      text += c;
    }
  }
  return text;
}
std::optional<std::string> Unescaped(std::string_view text) {
  std::string name;
  while (!text.empty()) {
    const bool escaped = text.front() == '=';
    if (escaped && !text.starts_with("=2C") && !text.starts_with("=3D")) return std::nullopt;
    name += !escaped ? text.front() : text[2] == 'C' ? ',' : '=';
    text.remove_prefix(escaped ? 3 : 1);
  }
  return name;
}

std::optional<std::uint32_t> Iterations(std::string_view text) {
  const auto count = text::ParseInt<std::uint32_t>(text);
  if (!count || *count < kIterationsMin || *count > kIterationsMax) return std::nullopt;
  return count;
}

}  // namespace

std::string RandomBytes(std::size_t count) {
  std::string bytes(count, '\0');
  const int drawn = RAND_bytes(Bytes(bytes), static_cast<int>(count));
  COT_ASSERT(drawn == 1);  // the system has a generator
  return bytes;
}

std::string Sign(std::string_view key, std::string_view text) {
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  const unsigned char* const made = HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
                                         Bytes(text), text.size(), Bytes(digest), nullptr);
  COT_ASSERT(made != nullptr);
  return digest;
}

bool SameBytes(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

access::Password MakePassword(std::string_view password) {
  access::Password made{.salt = RandomBytes(kSaltBytes), .iterations = kIterations};
  AddPassword(made, password);
  return made;
}

access::Password::Keys KeysOfSalted(std::string_view salted_password) {
  return KeysOf(salted_password);
}

void AddPassword(access::Password& to, std::string_view password) {
  to.keys.push_back(KeysOf(Salted(password, to.salt, to.iterations)));
}

std::optional<std::size_t> FindPassword(const access::Password& of, std::string_view password) {
  const std::string stored = KeysOf(Salted(password, of.salt, of.iterations)).stored;
  std::optional<std::size_t> found;
  for (std::size_t i = 0; i < of.keys.size(); ++i) {
    if (SameBytes(of.keys[i].stored, stored)) found = i;
  }
  return found;
}

std::string ToText(const access::Password& password) {
  if (password.keys.empty()) return "";
  std::string text =
      fmt::format("{}${}:{}", kMechanism, password.iterations, ToBase64(password.salt));
  for (const access::Password::Keys& keys : password.keys)
    text += fmt::format("${}:{}", ToBase64(keys.stored), ToBase64(keys.server));
  return text;
}

std::optional<access::Password> ParsePassword(std::string_view text) {
  const auto take = [&text](char end) {
    const std::size_t at = std::min(text.find(end), text.size());
    const std::string_view part = text.substr(0, at);
    text.remove_prefix(std::min(at + 1, text.size()));
    return part;
  };
  if (take('$') != kMechanism) return std::nullopt;
  const auto iterations = Iterations(take(':'));
  const auto salt = FromBase64(take('$'));
  if (!iterations || !salt || salt->empty() || salt->size() > 64) return std::nullopt;
  access::Password password{*salt, *iterations, {}};
  // A second pair is that of another spelling of the password (saslprep.h).
  do {
    const auto stored = FromBase64(take(':'));
    const auto server = FromBase64(take('$'));
    const bool whole = stored && server && stored->size() == SHA256_DIGEST_LENGTH &&
                       server->size() == SHA256_DIGEST_LENGTH;
    if (!whole || password.keys.size() == 2) return std::nullopt;
    password.keys.push_back({*stored, *server});
  } while (!text.empty());
  return password;
}

Result<ScramServer> ScramServer::Begin(std::string_view client_first) {
  ScramServer server;
  // "y,,": a client that could bind to the channel, and believes that this side cannot.
  if (!client_first.starts_with(kNoBinding) && !client_first.starts_with("y,,"))
    return Malformed("only without channel binding, and for oneself");
  std::string_view rest = client_first.substr(kNoBinding.size());
  server.first_bare_ = rest;
  const auto name = Take(rest, 'n');
  const auto user = name ? Unescaped(*name) : std::nullopt;
  const auto nonce = Take(rest, 'r');
  if (!user || !nonce || !IsNonce(*nonce)) return Malformed("first message");
  server.user_ = *user;
  server.nonce_ = *nonce;
  return server;
}

std::string ScramServer::Challenge(access::Password password) {
  nonce_ += ToBase64Url(RandomBytes(kNonceBytes));
  password_ = std::move(password);
  challenge_ =
      fmt::format("r={},s={},i={}", nonce_, ToBase64(password_.salt), password_.iterations);
  return challenge_;
}

std::string ScramServer::NonceOf(std::string_view client_final) {
  (void)Take(client_final, 'c');
  return std::string(Take(client_final, 'r').value_or(""));
}

Result<std::string> ScramServer::Finish(std::string_view client_final) const {
  std::string_view rest = client_final;
  const auto binding = Take(rest, 'c');
  const auto nonce = Take(rest, 'r');
  const std::size_t end = client_final.rfind(",p=");
  if (!binding || !nonce || end == std::string_view::npos) return Malformed("last message");
  const auto header = FromBase64(*binding);
  const auto proof = FromBase64(client_final.substr(end + 3));
  // Older versions of librdkafka put the client's nonce in front once more. The proof covers it.
  const bool sound = header && (*header == kNoBinding || *header == "y,,") &&
                     nonce->ends_with(nonce_) && proof && proof->size() == SHA256_DIGEST_LENGTH;
  if (!sound) return Malformed("last message");
  const std::string said =
      fmt::format("{},{},{}", first_bare_, challenge_, client_final.substr(0, end));
  const access::Password::Keys* known = nullptr;
  for (const access::Password::Keys& keys : password_.keys) {
    const std::string client_key = Xor(*proof, Sign(keys.stored, said));
    if (SameBytes(Hash(client_key), keys.stored)) known = &keys;
  }
  if (known == nullptr) return Fail(ErrorCode::kPermissionDenied, "wrong name or password");
  return "v=" + ToBase64(Sign(known->server, said));
}

ScramClient::ScramClient(std::string user, std::string password)
    : password_(std::move(password)),
      nonce_(ToBase64Url(RandomBytes(kNonceBytes))),
      first_(fmt::format("{}n={},r={}", kNoBinding, Escaped(user), nonce_)) {}

Result<std::string> ScramClient::Answer(std::string_view challenge) {
  std::string_view rest = challenge;
  const auto nonce = Take(rest, 'r');
  const auto salt_text = Take(rest, 's');
  const auto count = Take(rest, 'i');
  const auto salt = salt_text ? FromBase64(*salt_text) : std::nullopt;
  const auto iterations = count ? Iterations(*count) : std::nullopt;
  const bool sound =
      nonce && nonce->starts_with(nonce_) && nonce->size() > nonce_.size() && salt && iterations;
  if (!sound) return Malformed("challenge");
  const std::string salted = Salted(password_, *salt, *iterations);
  const std::string answer = fmt::format("c={},r={}", ToBase64(kNoBinding), *nonce);
  const std::string said =
      fmt::format("{},{},{}", first_.substr(kNoBinding.size()), challenge, answer);
  const access::Password::Keys keys = KeysOf(salted);
  const std::string proof = Xor(Sign(salted, "Client Key"), Sign(keys.stored, said));
  server_proof_ = "v=" + ToBase64(Sign(keys.server, said));
  return fmt::format("{},p={}", answer, ToBase64(proof));
}

bool ScramClient::IsProof(std::string_view server_final) const {
  return !server_proof_.empty() && SameBytes(server_final, server_proof_);
}

}  // namespace coterie::security

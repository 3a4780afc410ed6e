#include "security/jwt.h"

#include <openssl/core_names.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/text.h"
#include "security/base64.h"
#include "security/json_internal.h"
#include "security/openssl_internal.h"

namespace coterie::security {

struct JwtKeys::Key {
  std::string id;
  std::string type;       ///< "RSA", or the name of a curve
  std::string algorithm;  ///< empty: any that suits the type
  KeyPtr key;
};

namespace {

constexpr std::size_t kJwtKeysMax = 100;
constexpr int kRsaBitsMin = 2048;
constexpr int kRsaBitsMax = 8192;

using BigNumberPtr = std::unique_ptr<BIGNUM, FreedBy<BN_free>>;
using ParameterBuilderPtr = std::unique_ptr<OSSL_PARAM_BLD, FreedBy<OSSL_PARAM_BLD_free>>;

/// [RFC 7518 §3.1, RFC 8037 §3.1]
struct JwtAlgorithm {
  std::string_view name;
  std::string_view key_type;
  const char* digest;
  std::size_t coordinate_bytes = 0;  ///< ECDSA only
};
constexpr JwtAlgorithm kJwtAlgorithms[] = {
    {"RS256", "RSA", "SHA256"},       {"RS384", "RSA", "SHA384"},
    {"RS512", "RSA", "SHA512"},       {"PS256", "RSA", "SHA256"},
    {"PS384", "RSA", "SHA384"},       {"PS512", "RSA", "SHA512"},
    {"ES256", "P-256", "SHA256", 32}, {"ES384", "P-384", "SHA384", 48},
    {"ES512", "P-521", "SHA512", 66}, {"EdDSA", "Ed25519", nullptr},
    {"Ed25519", "Ed25519", nullptr}};

const JwtAlgorithm* FindJwtAlgorithm(std::string_view name) {
  const auto* const found = std::ranges::find(kJwtAlgorithms, name, &JwtAlgorithm::name);
  return found == std::end(kJwtAlgorithms) ? nullptr : found;
}

const unsigned char* UnsignedBytes(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

BigNumberPtr ToBigNumber(std::string_view bytes) {
  return BigNumberPtr(BN_bin2bn(UnsignedBytes(bytes), static_cast<int>(bytes.size()), nullptr));
}

std::string DecodedMember(simdjson::dom::element jwk, std::string_view name) {
  std::string_view text = StringMember(jwk, name);
  while (text.ends_with('=')) text.remove_suffix(1);  // some providers pad
  return FromBase64Url(text).value_or("");
}

KeyPtr BuildPublicKey(const char* type, OSSL_PARAM_BLD* builder) {
  const std::unique_ptr<OSSL_PARAM, FreedBy<OSSL_PARAM_free>> parameters(
      OSSL_PARAM_BLD_to_param(builder));
  const std::unique_ptr<EVP_PKEY_CTX, FreedBy<EVP_PKEY_CTX_free>> context(
      EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr));
  EVP_PKEY* key = nullptr;
  const bool built =
      parameters != nullptr && context != nullptr && EVP_PKEY_fromdata_init(context.get()) == 1 &&
      EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get()) == 1;
  return KeyPtr(built ? key : nullptr);
}

KeyPtr ReadRsaJwk(simdjson::dom::element jwk) {
  const BigNumberPtr modulus = ToBigNumber(DecodedMember(jwk, "n"));
  const BigNumberPtr exponent = ToBigNumber(DecodedMember(jwk, "e"));
  const ParameterBuilderPtr builder(OSSL_PARAM_BLD_new());
  if (modulus == nullptr || exponent == nullptr || builder == nullptr) return nullptr;
  const int bits = BN_num_bits(modulus.get());
  if (bits < kRsaBitsMin || bits > kRsaBitsMax || BN_num_bits(exponent.get()) < 2 ||
      OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, modulus.get()) != 1 ||
      OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, exponent.get()) != 1)
    return nullptr;
  return BuildPublicKey("RSA", builder.get());
}

KeyPtr ReadCurveJwk(simdjson::dom::element jwk, const std::string& curve) {
  const auto* const algorithm = std::ranges::find(kJwtAlgorithms, curve, &JwtAlgorithm::key_type);
  if (algorithm == std::end(kJwtAlgorithms) || algorithm->coordinate_bytes == 0) return nullptr;
  std::string point = "\x04";  // uncompressed
  for (const std::string& coordinate : {DecodedMember(jwk, "x"), DecodedMember(jwk, "y")}) {
    if (coordinate.size() > algorithm->coordinate_bytes) return nullptr;
    point.append(algorithm->coordinate_bytes - coordinate.size(), '\0').append(coordinate);
  }
  const ParameterBuilderPtr builder(OSSL_PARAM_BLD_new());
  if (builder == nullptr ||
      OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, curve.c_str(),
                                      0) != 1 ||
      OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(),
                                       point.size()) != 1)
    return nullptr;
  return BuildPublicKey("EC", builder.get());
}

/// Its `key` is null if it cannot verify signatures.
JwtKeys::Key ReadJwk(simdjson::dom::element jwk) {
  const std::string_view family = StringMember(jwk, "kty");
  const std::string_view use = StringMember(jwk, "use");
  JwtKeys::Key out{.id = std::string(StringMember(jwk, "kid")),
                   .type = std::string(family == "RSA" ? family : StringMember(jwk, "crv")),
                   .algorithm = std::string(StringMember(jwk, "alg")),
                   .key = nullptr};
  if (!use.empty() && use != "sig") return out;
  if (family == "RSA") out.key = ReadRsaJwk(jwk);
  if (family == "EC") out.key = ReadCurveJwk(jwk, out.type);
  if (family == "OKP" && out.type == "Ed25519") {
    const std::string x = DecodedMember(jwk, "x");
    out.key.reset(
        EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, UnsignedBytes(x), x.size()));
  }
  ERR_clear_error();  // TLS on this thread reads the same queue
  return out;
}

/// A JWT has ECDSA's two numbers side by side, and OpenSSL wants DER. Empty: the length is wrong.
std::string ToDerSignature(std::string_view signature, std::size_t half) {
  const std::unique_ptr<ECDSA_SIG, FreedBy<ECDSA_SIG_free>> pair(ECDSA_SIG_new());
  if (signature.size() != 2 * half || pair == nullptr ||
      ECDSA_SIG_set0(pair.get(), ToBigNumber(signature.substr(0, half)).release(),
                     ToBigNumber(signature.substr(half)).release()) != 1)
    return "";
  std::string der(static_cast<std::size_t>(std::max(i2d_ECDSA_SIG(pair.get(), nullptr), 0)), '\0');
  auto* end = reinterpret_cast<unsigned char*>(der.data());
  return !der.empty() && i2d_ECDSA_SIG(pair.get(), &end) > 0 ? der : "";
}

bool KeySuits(const JwtKeys::Key& key, const Jwt& jwt) {
  const JwtAlgorithm* const algorithm = FindJwtAlgorithm(jwt.algorithm);
  return algorithm != nullptr && algorithm->key_type == key.type &&
         (key.algorithm.empty() || key.algorithm == jwt.algorithm) &&
         (jwt.key_id.empty() || jwt.key_id == key.id);
}

/// Requires: KeySuits.
bool KeyVerifies(const JwtKeys::Key& key, const Jwt& jwt) {
  const JwtAlgorithm& algorithm = *FindJwtAlgorithm(jwt.algorithm);
  const std::string signature = algorithm.coordinate_bytes == 0
                                    ? jwt.signature
                                    : ToDerSignature(jwt.signature, algorithm.coordinate_bytes);
  const std::unique_ptr<EVP_MD_CTX, FreedBy<EVP_MD_CTX_free>> context(EVP_MD_CTX_new());
  EVP_PKEY_CTX* options = nullptr;
  bool good = context != nullptr && !signature.empty() &&
              EVP_DigestVerifyInit_ex(context.get(), &options, algorithm.digest, nullptr, nullptr,
                                      key.key.get(), nullptr) == 1;
  if (good && algorithm.name.starts_with("PS")) {
    good = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) > 0 &&
           EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) > 0;
  }
  good = good && EVP_DigestVerify(context.get(), UnsignedBytes(signature), signature.size(),
                                  UnsignedBytes(jwt.signing_input), jwt.signing_input.size()) == 1;
  ERR_clear_error();
  return good;
}

}  // namespace

Result<Jwt> ParseJwt(std::string_view text) {
  if (text.size() > kJwtBytesMax)
    return Fail(ErrorCode::kPermissionDenied, "The token is larger than 48 KiB.");
  std::string_view rest = text;
  const std::optional<std::string> header = FromBase64Url(text::Cut(rest, '.'));
  std::optional<std::string> claims = FromBase64Url(text::Cut(rest, '.'));
  std::optional<std::string> signature = FromBase64Url(rest);
  simdjson::dom::parser parser;
  simdjson::dom::element fields;
  if (std::ranges::count(text, '.') != 2 || !header || !claims || !signature ||
      !ParseJsonObject(parser, *header, fields))
    return Fail(ErrorCode::kPermissionDenied, "The token is not a signed JSON Web Token.");
  const std::string_view algorithm = StringMember(fields, "alg");
  if (FindJwtAlgorithm(algorithm) == nullptr) {
    return Fail(ErrorCode::kPermissionDenied,
                "The token's algorithm is not accepted; it must be RSA, ECDSA or Ed25519.");
  }
  if (HasMember(fields, "crit"))
    return Fail(ErrorCode::kPermissionDenied, "The token requires an unsupported extension.");
  return Jwt{.algorithm = std::string(algorithm),
             .key_id = std::string(StringMember(fields, "kid")),
             .claims = std::move(*claims),
             .signing_input = std::string(text.substr(0, text.rfind('.'))),
             .signature = std::move(*signature)};
}

Result<JwtKeys> JwtKeys::Parse(std::string_view json) {
  simdjson::dom::parser parser;
  simdjson::dom::element document;
  simdjson::dom::array list;
  if (!ParseJsonObject(parser, json, document) || document["keys"].get(list) != simdjson::SUCCESS)
    return Fail(ErrorCode::kMalformed, "The response is not a JSON Web Key Set.");
  JwtKeys out;
  for (const simdjson::dom::element jwk : list) {
    if (out.keys_.size() == kJwtKeysMax) break;
    Key key = ReadJwk(jwk);
    if (key.key != nullptr) out.keys_.push_back(std::make_shared<const Key>(std::move(key)));
  }
  if (out.keys_.empty()) {
    return Fail(ErrorCode::kMalformed,
                "The key set has no ECDSA, Ed25519 or RSA signing key of at least 2,048 bits.");
  }
  return out;
}

bool JwtKeys::HasKeyFor(const Jwt& jwt) const {
  return std::ranges::any_of(keys_, [&](const auto& key) { return KeySuits(*key, jwt); });
}

bool JwtKeys::Verifies(const Jwt& jwt) const {
  return std::ranges::any_of(
      keys_, [&](const auto& key) { return KeySuits(*key, jwt) && KeyVerifies(*key, jwt); });
}

}  // namespace coterie::security

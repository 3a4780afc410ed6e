// pgcrypto [PG15 §F.28] without OpenPGP: digests, password hashes, raw ciphers and random bytes.
// gen_random_uuid is stored in the catalog, as format version 10 has it.
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <memory>
#include <ranges>
#include <utility>

#include "base/assert.h"
#include "base/status.h"
#include "sql/types/extensions/passwords.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

const unsigned char* UnsignedBytesOf(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

/// The thread's TLS connections must not find the error in OpenSSL's queue.
std::unexpected<SqlError> OpensslFailed(std::string_view state, std::string message) {
  ERR_clear_error();
  return Refuse(state, std::move(message));
}

std::unexpected<SqlError> CannotUseAlgorithm(std::string_view name, std::string_view why) {
  return OpensslFailed(state::kBadParameter,
                       fmt::format("Cannot use \"{}\": {}", Clipped(name, kNameMax), why));
}

/// (bytes, algorithm) or (bytes, key, algorithm)
COT_EXTENSION_FUNCTION(DigestOrHmac) {
  const std::string name = ToLower(a.back().text());
  const EVP_MD* const hash = EVP_get_digestbyname(name.c_str());
  if (hash == nullptr) return CannotUseAlgorithm(name, "No such hash algorithm");
  const std::string& input = a[0].text();
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  const bool done = a.size() == 2
                        ? EVP_Digest(input.data(), input.size(), digest, &size, hash, nullptr) == 1
                        : HMAC(hash, a[1].text().data(), static_cast<int>(a[1].text().size()),
                               UnsignedBytesOf(input), input.size(), digest, &size) != nullptr;
  if (!done) return CannotUseAlgorithm(name, "Cipher cannot be initialized");
  return Datum(std::string(digest, digest + size));
}

struct CipherChoice {
  const EVP_CIPHER* cipher = nullptr;
  bool pads = true;
};

/// "aes-cbc/pad:none". The key's length chooses among the three of AES.
SqlResult<CipherChoice> ChooseCipher(const std::string& written, std::size_t key_bytes) {
  CipherChoice out;
  std::string_view name = std::string_view(written).substr(0, written.find('/'));
  for (const auto part : std::string_view(written).substr(name.size()) | std::views::split('/')) {
    const std::string_view option(part);
    if (option.empty()) continue;
    if (!option.contains(':')) return CannotUseAlgorithm(written, "Badly formatted type");
    if (!option.starts_with("pad:")) return CannotUseAlgorithm(written, "Unknown option");
    if (option != "pad:pkcs" && option != "pad:none")
      return CannotUseAlgorithm(written, "No such cipher algorithm");
    out.pads = option == "pad:pkcs";
  }
  const bool chains = !name.ends_with("-ecb");
  if (!chains || name.ends_with("-cbc")) name.remove_suffix(4);
  if (name == "aes" || name == "rijndael") {
    const std::size_t bits = key_bytes <= 16 ? 128 : key_bytes <= 24 ? 192 : 256;
    out.cipher =
        EVP_get_cipherbyname(fmt::format("aes-{}-{}", bits, chains ? "cbc" : "ecb").c_str());
  } else if (name == "3des" || name == "des3") {
    out.cipher = chains ? EVP_des_ede3_cbc() : EVP_des_ede3_ecb();
  } else if (name == "bf" || name == "blowfish" || name == "des" || name == "cast5") {
    return Refuse(state::kNotSupported, fmt::format("the cipher {} is not supported", name));
  }
  if (out.cipher == nullptr) return CannotUseAlgorithm(written, "No such cipher algorithm");
  return out;
}

/// (bytes, key, cipher) or (bytes, key, initialization vector, cipher)
template <bool kEncrypts>
COT_EXTENSION_FUNCTION(ApplyCipher) {
  COT_ASSIGN(const CipherChoice choice, ChooseCipher(ToLower(a.back().text()), a[1].text().size()));
  const std::string& input = a[0].text();
  COT_TRY(CheckSize(input.size() + EVP_MAX_BLOCK_LENGTH, context));
  // Both are cut, or filled with zeros, to the cipher's lengths.
  std::string key = a[1].text(), vector = a.size() > 3 ? a[2].text() : "";
  key.resize(EVP_MAX_KEY_LENGTH);
  vector.resize(EVP_MAX_IV_LENGTH);
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> cipher(EVP_CIPHER_CTX_new(),
                                                                               EVP_CIPHER_CTX_free);
  std::string out(input.size() + EVP_MAX_BLOCK_LENGTH, '\0');
  auto* const begin = reinterpret_cast<unsigned char*>(out.data());
  int body = 0, tail = 0;
  if (cipher == nullptr ||
      EVP_CipherInit_ex(cipher.get(), choice.cipher, nullptr, UnsignedBytesOf(key),
                        UnsignedBytesOf(vector), int{kEncrypts}) != 1 ||
      EVP_CIPHER_CTX_set_padding(cipher.get(), int{choice.pads}) != 1 ||
      EVP_CipherUpdate(cipher.get(), begin, &body, UnsignedBytesOf(input),
                       static_cast<int>(input.size())) != 1 ||
      EVP_CipherFinal_ex(cipher.get(), begin + body, &tail) != 1) {
    return OpensslFailed(
        "39000", fmt::format("{}{} error: {} failed", kEncrypts ? "encrypt" : "decrypt",
                             a.size() > 3 ? "_iv" : "", kEncrypts ? "Encryption" : "Decryption"));
  }
  out.resize(static_cast<std::size_t>(body) + static_cast<std::size_t>(tail));
  return Datum(std::move(out));
}

COT_EXTENSION_FUNCTION(CryptPassword) {
  COT_ASSIGN(std::string hash, HashPassword(a[0].text(), a[1].text()));
  return Datum(std::move(hash));
}

COT_EXTENSION_FUNCTION(GenerateSalt) {
  COT_ASSIGN(std::string salt, NewSalt(a[0].text(), a.size() > 1 ? a[1].integer() : 0));
  return Datum(std::move(salt));
}

COT_EXTENSION_FUNCTION(GenerateRandomBytes) {
  constexpr std::int64_t kBytesMax = 1024;
  if (a[0].integer() < 1 || a[0].integer() > kBytesMax)
    return Refuse("39000", "Length not in range");
  COT_ASSIGN(std::string bytes, SecretRandomBytes(static_cast<std::size_t>(a[0].integer())));
  return Datum(std::move(bytes));
}

COT_EXTENSION_FUNCTION(RefuseOpenPgp) {
  return Refuse(state::kNotSupported,
                "the PGP functions of pgcrypto (pgp_*, armor and dearmor) are not supported");
}

/// They exist, so that dumps with grants on them load, and so that a call gets a clear error.
void AddOpenPgpFunctions(ExtensionBuilder& out) {
  using namespace type_oid;
  struct Signature {
    std::string_view name;
    std::vector<Oid> arguments;
    Oid result;
    std::size_t optional_texts;
  };
  for (Signature one : {Signature{"pgp_sym_encrypt", {kText, kText}, kBytea, 1},
                        {"pgp_sym_encrypt_bytea", {kBytea, kText}, kBytea, 1},
                        {"pgp_sym_decrypt", {kBytea, kText}, kText, 1},
                        {"pgp_sym_decrypt_bytea", {kBytea, kText}, kBytea, 1},
                        {"pgp_pub_encrypt", {kText, kBytea}, kBytea, 1},
                        {"pgp_pub_encrypt_bytea", {kBytea, kBytea}, kBytea, 1},
                        {"pgp_pub_decrypt", {kBytea, kBytea}, kText, 2},
                        {"pgp_pub_decrypt_bytea", {kBytea, kBytea}, kBytea, 2},
                        {"pgp_key_id", {kBytea}, kText, 0},
                        {"armor", {kBytea}, kText, 0},
                        {"armor", {kBytea, kTextArray, kTextArray}, kText, 0},
                        {"dearmor", {kText}, kBytea, 0}}) {
    for (std::size_t i = 0; i <= one.optional_texts; ++i) {
      out.AddFunction(one.name, one.arguments, one.result, RefuseOpenPgp);
      one.arguments.push_back(kText);
    }
  }
  ExtensionFunction& headers =
      out.AddFunction("pgp_armor_headers", {kText}, kRecord, RefuseOpenPgp);
  headers.set = true;
  headers.outputs = {{.name = "key", .type = kText}, {.name = "value", .type = kText}};
}

}  // namespace

ExtensionDefinition PgcryptoExtension() {
  using namespace type_oid;
  ExtensionBuilder out(
      kPgcryptoOids, {.name = "pgcrypto", .version = "1.3", .comment = "cryptographic functions"});
  const Oid crypt = out.AddFunction("crypt", {kText, kText}, kText, CryptPassword).oid;
  COT_ASSERT(crypt == kCryptFunction);
  out.AddFunction("gen_salt", {kText}, kText, GenerateSalt).volatility = 'v';
  out.AddFunction("gen_salt", {kText, kInt4}, kText, GenerateSalt).volatility = 'v';
  out.AddFunction("gen_random_bytes", {kInt4}, kBytea, GenerateRandomBytes).volatility = 'v';
  for (const Oid input : {kText, kBytea}) {
    out.AddFunction("digest", {input, kText}, kBytea, DigestOrHmac);
    out.AddFunction("hmac", {input, input, kText}, kBytea, DigestOrHmac);
  }
  out.AddFunction("encrypt", {kBytea, kBytea, kText}, kBytea, ApplyCipher<true>);
  out.AddFunction("decrypt", {kBytea, kBytea, kText}, kBytea, ApplyCipher<false>);
  out.AddFunction("encrypt_iv", {kBytea, kBytea, kBytea, kText}, kBytea, ApplyCipher<true>);
  out.AddFunction("decrypt_iv", {kBytea, kBytea, kBytea, kText}, kBytea, ApplyCipher<false>);
  AddOpenPgpFunctions(out);
  return std::move(out).Finish();
}

}  // namespace coterie::sql

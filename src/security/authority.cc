#include "security/authority.h"

#include <arpa/inet.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <openssl/bn.h>

#include <algorithm>
#include <ctime>

#include "base/user_text.h"
#include "security/openssl_internal.h"

namespace coterie::security {
namespace {

constexpr std::int64_t kClocksDifferSeconds = 3600;
constexpr std::size_t kNameMax = 64;  // of a common name [RFC 5280 §A.1]
constexpr std::string_view kNodeUnit = "node";

std::unexpected<Error> Failed(std::string_view what) {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  return Fail(ErrorCode::kIo, fmt::format("{}: {}", what, reason == nullptr ? "refused" : reason));
}

/// What may stand in an extension's text without ending it.
bool IsHost(std::string_view host) {
  return !host.empty() && host.size() <= 253 && std::ranges::all_of(host, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '-' || c == '_' || c == ':' || c == '*';
  });
}

bool IsAddress(const std::string& host) {
  in6_addr parsed;
  return inet_pton(AF_INET, host.c_str(), &parsed) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &parsed) == 1;
}

std::string HostsText(const std::vector<std::string>& hosts) {
  std::string text;
  for (const std::string& host : hosts) {
    text += fmt::format("{}{}:{}", text.empty() ? "" : ",", IsAddress(host) ? "IP" : "DNS", host);
  }
  return text;
}

bool Extend(X509& certificate, X509& issuer, int what, const std::string& value) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, &issuer, &certificate, nullptr, nullptr, 0);
  X509V3_set_ctx_nodb(&context);
  X509_EXTENSION* const made = X509V3_EXT_conf_nid(nullptr, &context, what, value.c_str());
  if (made == nullptr) return false;
  const bool added = X509_add_ext(&certificate, made, -1) == 1;
  X509_EXTENSION_free(made);
  return added;
}

bool AddToName(X509_NAME* name, const char* field, std::string_view value) {
  return X509_NAME_add_entry_by_txt(name, field, MBSTRING_UTF8,
                                    reinterpret_cast<const unsigned char*>(value.data()),
                                    static_cast<int>(value.size()), -1, 0) == 1;
}

bool DrawSerial(X509& certificate) {
  const std::unique_ptr<BIGNUM, FreedBy<BN_free>> number(BN_new());
  return number != nullptr &&
         BN_rand(number.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(number.get(), X509_get_serialNumber(&certificate)) != nullptr;
}

bool ExtendFor(Role role, const std::vector<std::string>& hosts, const std::string& uri,
               X509& certificate, X509& issuer) {
  if (role == Role::kAuthority) {
    return Extend(certificate, issuer, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
           Extend(certificate, issuer, NID_key_usage, "critical,keyCertSign,cRLSign") &&
           Extend(certificate, issuer, NID_subject_key_identifier, "hash");
  }
  const char* const usage =
      role == Role::kNode || !uri.empty() ? "serverAuth,clientAuth" : "clientAuth";
  const std::string names = uri.empty() ? HostsText(hosts) : "URI:" + uri;
  return Extend(certificate, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
         Extend(certificate, issuer, NID_key_usage, "critical,digitalSignature") &&
         Extend(certificate, issuer, NID_ext_key_usage, usage) &&
         Extend(certificate, issuer, NID_subject_key_identifier, "hash") &&
         Extend(certificate, issuer, NID_authority_key_identifier, "keyid") &&
         (names.empty() || Extend(certificate, issuer, NID_subject_alt_name, names));
}

std::string TextOf(BIO& pem) {
  char* data = nullptr;
  const long size = BIO_get_mem_data(&pem, &data);
  return {data, static_cast<std::size_t>(size)};
}

Result<KeyPair> AsPem(X509& certificate, EVP_PKEY& key) {
  const BioPtr first(BIO_new(BIO_s_mem()));
  const BioPtr second(BIO_new(BIO_s_mem()));
  if (PEM_write_bio_X509(first.get(), &certificate) != 1 ||
      PEM_write_bio_PrivateKey(second.get(), &key, nullptr, nullptr, 0, nullptr, nullptr) != 1) {
    return Failed("writing a certificate");
  }
  return KeyPair{TextOf(*first), TextOf(*second)};
}

/// `issuer` nullptr: it signs itself.
Result<KeyPair> Make(const Certificate& wanted, std::int64_t now_s, X509* issuer,
                     EVP_PKEY* issuer_key, const std::string& uri = "") {
  if (wanted.name.empty() || wanted.name.size() > kNameMax) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("A certificate's name has 1 to {} bytes.", kNameMax));
  }
  for (const std::string& host : wanted.hosts) {
    if (IsHost(host)) continue;
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("'{}' is neither the name nor the address of a machine.", host));
  }
  ERR_clear_error();
  const KeyPtr key(EVP_EC_gen("P-256"));
  const CertificatePtr made(X509_new());
  if (key == nullptr || made == nullptr || !DrawSerial(*made)) return Failed("making a key");
  X509_NAME* const subject = X509_get_subject_name(made.get());
  const bool node = wanted.role == Role::kNode;
  const bool written =
      X509_set_version(made.get(), X509_VERSION_3) == 1 &&
      ASN1_TIME_set(X509_getm_notBefore(made.get()), now_s - kClocksDifferSeconds) != nullptr &&
      ASN1_TIME_set(X509_getm_notAfter(made.get()), wanted.until_s) != nullptr &&
      (!node || AddToName(subject, "OU", kNodeUnit)) && AddToName(subject, "CN", wanted.name) &&
      X509_set_issuer_name(made.get(),
                           issuer == nullptr ? subject : X509_get_subject_name(issuer)) == 1 &&
      X509_set_pubkey(made.get(), key.get()) == 1 &&
      ExtendFor(wanted.role, wanted.hosts, uri, *made, issuer == nullptr ? *made : *issuer) &&
      X509_sign(made.get(), issuer_key == nullptr ? key.get() : issuer_key, EVP_sha256()) > 0;
  if (!written) return Failed("making a certificate");
  return AsPem(*made, *key);
}

std::vector<std::string> HostsOf(const X509& certificate) {
  std::vector<std::string> hosts;
  auto* const names = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
    int kind = 0;
    const void* const value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &kind);
    if (kind != GEN_DNS && kind != GEN_IPADD) continue;
    const auto* const text = static_cast<const ASN1_STRING*>(value);
    const unsigned char* const bytes = ASN1_STRING_get0_data(text);
    const auto size = static_cast<std::size_t>(ASN1_STRING_length(text));
    if (kind == GEN_DNS) {
      hosts.emplace_back(reinterpret_cast<const char*>(bytes), size);
      continue;
    }
    char address[INET6_ADDRSTRLEN] = {};
    const int family = size == 4 ? AF_INET : AF_INET6;
    if (size != 4 && size != 16) continue;
    if (inet_ntop(family, bytes, address, sizeof address) != nullptr) hosts.emplace_back(address);
  }
  GENERAL_NAMES_free(names);
  return hosts;
}

/// Nobody is asked for one.
int NoPassword(char*, int, int, void*) { return -1; }

}  // namespace

std::string_view NameOf(Role role) {
  constexpr std::string_view kNames[] = {"client", "node", "authority"};
  return kNames[static_cast<std::size_t>(role)];
}

std::string CommonNameOf(const X509_NAME* name) {
  const int at = X509_NAME_get_index_by_NID(name, NID_commonName, -1);
  if (at < 0) return "";
  const ASN1_STRING* const text = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at));
  unsigned char* utf8 = nullptr;
  const int size = ASN1_STRING_to_UTF8(&utf8, text);
  if (size < 0) return "";
  std::string common(reinterpret_cast<const char*>(utf8), static_cast<std::size_t>(size));
  OPENSSL_free(utf8);
  return common;
}

bool IsNodes(const X509& certificate) {
  const X509_NAME* const name = X509_get_subject_name(&certificate);
  for (int at = -1; (at = X509_NAME_get_index_by_NID(name, NID_organizationalUnitName, at)) >= 0;) {
    const ASN1_STRING* const unit = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at));
    const std::string_view text(reinterpret_cast<const char*>(ASN1_STRING_get0_data(unit)),
                                static_cast<std::size_t>(ASN1_STRING_length(unit)));
    if (text == kNodeUnit) return true;
  }
  return false;
}

std::int64_t SecondsOf(const ASN1_TIME& time) {
  tm parts{};
  if (ASN1_TIME_to_tm(&time, &parts) != 1) return 0;
  return timegm(&parts);
}

BioPtr Reading(std::string_view text) {
  text = user_text::WithoutBom(text);
  if (text.empty()) return BioPtr(BIO_new(BIO_s_mem()));  // there is none of nothing
  return BioPtr(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

CertificatePtr NextCertificate(BIO& text) {
  return CertificatePtr(PEM_read_bio_X509(&text, nullptr, NoPassword, nullptr));
}

KeyPtr ReadKey(std::string_view pem) {
  const BioPtr text = Reading(pem);
  return KeyPtr(PEM_read_bio_PrivateKey(text.get(), nullptr, NoPassword, nullptr));
}

Result<KeyPair> MakeAuthority(std::string name, std::int64_t now_s, std::int64_t until_s) {
  return Make({.name = std::move(name), .role = Role::kAuthority, .until_s = until_s}, now_s,
              nullptr, nullptr);
}

Result<KeyPair> Issue(const KeyPair& authority, const Certificate& wanted, std::int64_t now_s) {
  return IssueForWorkload(authority, wanted, "", now_s);
}

Result<KeyPair> IssueForWorkload(const KeyPair& authority, const Certificate& wanted,
                                 const std::string& uri, std::int64_t now_s) {
  // OpenSSL would read what follows a comma as another name.
  if (uri.contains(',')) return Fail(ErrorCode::kInvalidArgument, "A SPIFFE ID has no comma.");
  const CertificatePtr issuer = NextCertificate(*Reading(authority.certificate));
  const KeyPtr key = ReadKey(authority.key);
  if (issuer == nullptr || key == nullptr || X509_check_ca(issuer.get()) == 0 ||
      X509_check_private_key(issuer.get(), key.get()) != 1) {
    return Fail(ErrorCode::kInvalidArgument,
                "The authority's certificate and key cannot be read, or do not belong together.");
  }
  return Make(wanted, now_s, issuer.get(), key.get(), uri);
}

Result<Certificate> ReadCertificate(std::string_view pem) {
  const CertificatePtr read = NextCertificate(*Reading(pem));
  if (read == nullptr) return Fail(ErrorCode::kInvalidArgument, "It holds no PEM certificate.");
  const bool authority = X509_check_ca(read.get()) != 0;
  return Certificate{.name = CommonNameOf(X509_get_subject_name(read.get())),
                     .role = authority        ? Role::kAuthority
                             : IsNodes(*read) ? Role::kNode
                                              : Role::kClient,
                     .hosts = HostsOf(*read),
                     .issuer = CommonNameOf(X509_get_issuer_name(read.get())),
                     .from_s = SecondsOf(*X509_get0_notBefore(read.get())),
                     .until_s = SecondsOf(*X509_get0_notAfter(read.get()))};
}

std::string DateText(std::int64_t seconds) {
  return fmt::format("{:%Y-%m-%d %H:%M} UTC", fmt::gmtime(static_cast<std::time_t>(seconds)));
}

}  // namespace coterie::security

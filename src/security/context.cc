#include "security/context.h"

#include <fmt/format.h>

#include "security/openssl_internal.h"

namespace coterie::security {
namespace {

constexpr int kAuthoritiesMax = 100;
constexpr int kChainBytesMax = 32 << 10;

std::unexpected<Error> Bad(const char* what) { return Fail(ErrorCode::kInvalidConfig, what); }
/// With what OpenSSL has against it.
std::unexpected<Error> Unusable(const char* file) {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  return Fail(ErrorCode::kInvalidConfig,
              fmt::format("{} cannot be used: {}.", file, reason == nullptr ? "?" : reason));
}

Status Believe(SSL_CTX& context, const std::string& authorities) {
  const BioPtr text = Reading(authorities);
  X509_STORE* const store = SSL_CTX_get_cert_store(&context);
  int count = 0;
  for (CertificatePtr one; count < kAuthoritiesMax && (one = NextCertificate(*text)); ++count) {
    if (X509_check_ca(one.get()) == 0) return Bad("ca.crt holds a certificate of no authority.");
    if (X509_STORE_add_cert(store, one.get()) != 1 ||
        SSL_CTX_add_client_CA(&context, one.get()) != 1) {
      return Unusable("ca.crt");
    }
  }
  if (count == 0) return Bad("ca.crt holds no certificate.");
  // Whoever is named is believed, also one that another has made an authority.
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  return Ok();
}

Status Show(SSL_CTX& context, const std::string& certificate, const std::string& key) {
  const BioPtr text = Reading(certificate);
  const CertificatePtr own = NextCertificate(*text);
  if (own == nullptr) return Bad("tls.crt holds no certificate.");
  if (SSL_CTX_use_certificate(&context, own.get()) != 1) return Unusable("tls.crt");
  while (const CertificatePtr next = NextCertificate(*text)) {
    if (SSL_CTX_add1_chain_cert(&context, next.get()) != 1) return Unusable("tls.crt");
  }
  const KeyPtr own_key = ReadKey(key);
  if (own_key == nullptr) return Bad("tls.key holds no key, or wants a password.");
  if (SSL_CTX_use_PrivateKey(&context, own_key.get()) != 1 ||
      SSL_CTX_check_private_key(&context) != 1) {
    return Bad("tls.key does not belong to tls.crt.");
  }
  return Ok();
}

Result<Context> NewContext() {
  Context context(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  if (context == nullptr) return Bad("OpenSSL cannot be used.");
  SSL_CTX& made = *context;
  SSL_CTX_set_min_proto_version(&made, TLS1_2_VERSION);
  SSL_CTX_set_options(&made, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION |
                                 SSL_OP_CIPHER_SERVER_PREFERENCE);
  SSL_CTX_set_num_tickets(&made, 0);
  SSL_CTX_set_session_cache_mode(&made, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_mode(&made, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_max_cert_list(&made, kChainBytesMax);
  Session::Prepare(context);
  return context;
}

}  // namespace

Result<Context> MakeContext(const std::string& authorities, const std::string& certificate,
                            const std::string& key) {
  COT_ASSIGN(Context context, NewContext());
  COT_TRY(Believe(*context, authorities));
  COT_TRY(Show(*context, certificate, key));
  return context;
}

Result<Context> MakeAnonymousContext(const std::string& authorities) {
  COT_ASSIGN(Context context, NewContext());
  COT_TRY(Believe(*context, authorities));
  return context;
}

Result<Context> MakeServiceContext(const std::string& authorities) {
  COT_ASSIGN(Context context, NewContext());
  const bool found = authorities.empty() ? SSL_CTX_set_default_verify_paths(context.get()) == 1
                                         : SSL_CTX_load_verify_locations(
                                               context.get(), authorities.c_str(), nullptr) == 1;
  if (found) return context;
  return Fail(ErrorCode::kInvalidConfig,
              fmt::format("{} holds no certificates of authorities.", authorities));
}

}  // namespace coterie::security

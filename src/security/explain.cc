#include "security/explain.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "base/json_quote.h"
#include "base/utf8.h"
#include "security/authority.h"
#include "security/openssl_internal.h"

namespace coterie::security {
namespace {

constexpr std::size_t kNameBytesMax = 64;

/// A stranger's words, made harmless.
std::string Shown(const X509_NAME* name) {
  return Quote(utf8::Prefix(CommonNameOf(name), kNameBytesMax));
}

struct Reason {
  int code;
  std::string_view text;
};
constexpr std::string_view kRefused = "It does not take this side's certificate.";
constexpr Reason kReasons[] = {
    {SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE, "It shows no certificate."},
    {SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED, "It asks for a certificate, and got none."},
    {SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED, "It says that this side's certificate has expired."},
    {SSL_R_TLSV1_ALERT_UNKNOWN_CA, "It says that this side's certificate is of another authority."},
    {SSL_R_SSLV3_ALERT_BAD_CERTIFICATE, kRefused},
    {SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN, kRefused},
    {SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE, kRefused},
    {SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE,
     "It refuses: it got no certificate, or a client's where a node's is needed."},
    {SSL_R_WRONG_VERSION_NUMBER, "It speaks plain text."},
    {SSL_R_UNSUPPORTED_PROTOCOL, "It knows no version of TLS that is taken here."},
    {SSL_R_TLSV1_ALERT_PROTOCOL_VERSION, "It takes no version of TLS that is known here."},
};

}  // namespace

std::string WhyNotTaken(int reason, const X509* certificate) {
  if (certificate == nullptr) return fmt::format("{}.", X509_verify_cert_error_string(reason));
  const std::string shown =
      fmt::format("The certificate that it shows, {},", Shown(X509_get_subject_name(certificate)));
  switch (reason) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return fmt::format("{} has expired on {}.", shown,
                         DateText(SecondsOf(*X509_get0_notAfter(certificate))));
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return fmt::format("{} is not valid before {}: are the clocks right?", shown,
                         DateText(SecondsOf(*X509_get0_notBefore(certificate))));
    case X509_V_ERR_APPLICATION_VERIFICATION:
    case X509_V_ERR_INVALID_PURPOSE:
      return fmt::format("{} is a client's, and a node's is needed.", shown);
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      return fmt::format("{} is of another authority, {}.", shown,
                         Shown(X509_get_issuer_name(certificate)));
    case X509_V_ERR_CERT_REVOKED:
      return fmt::format("{} was revoked.", shown);
    default:
      return fmt::format("{} cannot be used: {}.", shown, X509_verify_cert_error_string(reason));
  }
}

Error WhyFailed(const std::string& refusal, bool cut) {
  const unsigned long noted = ERR_peek_error();
  const int reason = ERR_GET_REASON(noted);
  Error error{ErrorCode::kUntrusted, Outcome::kNotApplied, refusal};
  if (!refusal.empty()) return error;
  if (reason == SSL_R_UNEXPECTED_EOF_WHILE_READING || (cut && noted == 0)) {
    return {ErrorCode::kConnectionClosed, Outcome::kNotApplied, "It was cut."};
  }
  const auto* const known = std::ranges::find(kReasons, reason, &Reason::code);
  if (known != std::end(kReasons)) {
    error.message = known->text;
  } else {
    const char* const text = ERR_reason_error_string(noted);
    error.code = ErrorCode::kMalformed;
    error.message = fmt::format("TLS: {}.", text == nullptr ? "it had failed before" : text);
  }
  return error;
}

}  // namespace coterie::security

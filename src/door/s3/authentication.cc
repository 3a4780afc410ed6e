#include "door/s3/request.h"
#include "door/s3/signature_v2.h"
#include "node/access/access_key.h"
#include "security/aws_signature.h"

namespace coterie::door::s3 {
namespace {

constexpr std::int64_t kRequestSkewMaxMs = 900'000;
constexpr std::uint64_t kPresignedSecondsMax = 604'800;

FileStatus CheckAge(const security::AwsSignature& signature, std::uint64_t now_ms) {
  const std::int64_t age_ms = static_cast<std::int64_t>(now_ms) - signature.at_ms;
  if (signature.expires_s > kPresignedSecondsMax)
    return Refuse({"AuthorizationQueryParametersError"},
                  "X-Amz-Expires must be at most 604800 seconds.");
  if (signature.expires_s && std::cmp_greater(age_ms, *signature.expires_s * 1000))
    return Refuse(kAccessDenied, "Request has expired");
  if (age_ms < -kRequestSkewMaxMs || (!signature.expires_s && age_ms > kRequestSkewMaxMs))
    return Refuse({"RequestTimeTooSkewed", 403},
                  "The time of the request differs from the server's by more than 15 minutes.");
  return {};
}

FileStatus AuthenticateV2(Request& request, bool presigned) {
  std::string key_id = request.Parameter("AWSAccessKeyId");
  std::string signature = request.Parameter("Signature");
  std::string date = request.Parameter("Expires");
  if (presigned) {
    if (text::ParseUnsigned(date).value_or(0) < request.service->NowMs() / 1000)
      return Refuse(kAccessDenied, "Request has expired");
  } else {
    std::string_view credentials = *request.http.Header("authorization");
    text::Cut(credentials, ' ');
    key_id = text::Cut(credentials, ':');
    signature = credentials;
    const auto own_date = request.http.Header("x-amz-date");
    date = own_date ? "" : request.Header("date");
    const auto at_ms = ParseTime(own_date.value_or(date));
    if (!at_ms)
      return Refuse(kAccessDenied, "The request needs a valid Date or x-amz-date header.");
    COT_TRY(CheckAge({.at_ms = static_cast<std::int64_t>(*at_ms)}, request.service->NowMs()));
  }
  if (!request.caller.access.on()) return {};
  return LogIn(request, key_id, [&](const std::string& secret) {
    return IsRequestSignedV2(request, date, secret, signature);
  });
}

}  // namespace

FileStatus LogIn(Request& request, const std::string& key_id,
                 const std::function<bool(const std::string& secret)>& is_signed) {
  const auto key = node::FindAccessKey(request.caller.access, key_id);
  if (!key || !is_signed(key->secret)) {
    request.caller.Audit("login", key_id, true);
    return Refuse({key ? "SignatureDoesNotMatch" : "InvalidAccessKeyId", 403},
                  "The access key or the signature is wrong.");
  }
  request.caller.identity = key->identity;
  return {};
}

FileStatus Authenticate(Request& request) {
  const net::HttpExchange& http = request.http;
  const bool presigned = request.query.contains("X-Amz-Signature");
  const bool required = request.caller.access.on();
  if (request.query.contains("AWSAccessKeyId")) return AuthenticateV2(request, /*presigned=*/true);
  if (!required && !presigned) return {};
  if (request.Header("authorization").starts_with("AWS "))
    return AuthenticateV2(request, /*presigned=*/false);
  if (!presigned && !http.Header("authorization")) return {};
  const security::AwsRequest signed_part{http.method(), http.path(), http.query(), http.headers(),
                                         ""};
  const auto signature =
      presigned ? security::ReadPresigned(signed_part) : security::ReadAwsSignature(signed_part);
  if (!signature)
    return Refuse(presigned ? kAccessDenied : Code{"AuthorizationHeaderMalformed"},
                  "The signature is malformed.");
  COT_TRY(CheckAge(*signature, request.service->NowMs()));
  if (!required) return {};
  if (!presigned && request.Header("x-amz-content-sha256").empty())
    return Refuse(kInvalidRequest, "The header x-amz-content-sha256 is required.");
  COT_TRY(LogIn(request, signature->key_id, [&](const std::string& secret) {
    if (request.Header("x-amz-content-sha256").starts_with("STREAMING-AWS4"))
      request.chain = {security::AwsSigningKey(secret, signature->scope),
                       signature->date + '\n' + signature->scope, signature->signature};
    return security::IsHeadSigned(signed_part, *signature, secret);
  }));
  // Otherwise a presigned PUT could be turned into a copy of any object that its signer can read.
  const std::string names = ';' + signature->signed_headers + ';';
  for (const auto& [name, value] : http.headers()) {
    if (name.starts_with("x-amz-") && name != "x-amz-content-sha256" &&
        !names.contains(';' + name + ';'))
      return Refuse(kAccessDenied, "The header " + name + " is not signed.");
  }
  return {};
}

}  // namespace coterie::door::s3

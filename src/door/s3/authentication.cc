#include "door/s3/request.h"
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

}  // namespace

FileStatus Authenticate(Request& request) {
  const net::HttpExchange& http = request.http;
  const bool presigned = request.query.contains("X-Amz-Signature");
  const bool required = request.caller.access.on();
  if (!required && !presigned) return {};
  if (request.Header("authorization").starts_with("AWS ") ||
      request.query.contains("AWSAccessKeyId"))
    return Refuse(kInvalidRequest,
                  "The authorization mechanism is not supported. Please use AWS4-HMAC-SHA256.");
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
  const auto key = node::FindAccessKey(request.caller.access, signature->key_id);
  if (!key || !security::IsHeadSigned(signed_part, *signature, key->secret)) {
    request.caller.Audit("login", signature->key_id, true);
    return Refuse({key ? "SignatureDoesNotMatch" : "InvalidAccessKeyId", 403},
                  "The access key or the signature is wrong.");
  }
  // Otherwise a presigned PUT could be turned into a copy of any object that its signer can read.
  const std::string names = ';' + signature->signed_headers + ';';
  for (const auto& [name, value] : http.headers()) {
    if (name.starts_with("x-amz-") && name != "x-amz-content-sha256" &&
        !names.contains(';' + name + ';'))
      return Refuse(kAccessDenied, "The header " + name + " is not signed.");
  }
  request.caller.identity = key->identity;
  if (request.Header("x-amz-content-sha256").starts_with("STREAMING-AWS4"))
    request.chain = {security::AwsSigningKey(key->secret, signature->scope),
                     signature->date + '\n' + signature->scope, signature->signature};
  return {};
}

}  // namespace coterie::door::s3

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coterie::security {

/// A request as Amazon's clients sign it: version 4 of their signatures, in the header
/// `authorization`. Views outlive it.
struct AwsRequest {
  std::string_view method;
  std::string_view path;   ///< as it came, without the query
  std::string_view query;  ///< as it came
  const std::vector<std::pair<std::string, std::string>>& headers;  ///< lower-case names
  std::string_view body;
};

/// What a signature says of itself.
struct AwsSignature {
  std::string key_id;  ///< whose secret it was made with
  std::string scope;   ///< "20260102/us-east-1/sqs/aws4_request"
  std::string signed_headers;
  std::string signature;                     ///< hexadecimal
  std::int64_t at_ms = 0;                    ///< when it was made, by its client's clock
  std::string date{};                        ///< the same, as it was sent
  std::optional<std::uint64_t> expires_s{};  ///< only of a presigned URL
};
/// nullopt: there is none, or it is damaged.
std::optional<AwsSignature> ReadAwsSignature(const AwsRequest& request);

/// Whether that signature is of this request, made with this secret. Who has the secret has signed
/// the method, the path, the query, the body and the headers that it names, `host` among them.
bool IsSigned(const AwsRequest& request, const AwsSignature& signature, std::string_view secret);

/// Of a presigned URL; nullopt: it is none, or damaged.
std::optional<AwsSignature> ReadPresigned(const AwsRequest& request);
/// As IsSigned, for a body that has yet to be read. The caller must compare it with the header
/// `x-amz-content-sha256`.
bool IsHeadSigned(const AwsRequest& request, const AwsSignature& signature,
                  std::string_view secret);
/// What signs a request and the chunks of its body.
std::string AwsSigningKey(std::string_view secret, std::string_view scope);

/// Who asks a service of that kind.
struct AwsKey {
  std::string id;
  std::string secret;
  std::string region;   ///< "us-east-1"
  std::string service;  ///< "s3"
};
/// The header `authorization` of a request that has all others, `host` and `x-amz-date` among them:
/// all are signed.
std::string SignAws(const AwsRequest& request, const AwsKey& key);

/// The MD5 sum in hexadecimal, by which Amazon's clients check what they get. It proves nothing.
std::string Md5(std::string_view text);
/// The SHA-256 sum in hexadecimal.
std::string Sha256(std::string_view text);

}  // namespace coterie::security

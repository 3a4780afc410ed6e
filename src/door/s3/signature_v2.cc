#include "door/s3/signature_v2.h"

#include <fmt/format.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "door/s3/attributes.h"
#include "door/s3/subresources.h"
#include "security/base64.h"
#include "security/scram.h"

namespace coterie::door::s3 {

bool IsSignedV2(std::string_view secret, std::string_view text, std::string_view signature) {
  std::string digest(SHA_DIGEST_LENGTH, '\0');
  const bool computed = HMAC(EVP_sha1(), secret.data(), static_cast<int>(secret.size()),
                             reinterpret_cast<const unsigned char*>(text.data()), text.size(),
                             reinterpret_cast<unsigned char*>(digest.data()), nullptr) != nullptr;
  return computed && security::SameBytes(security::ToBase64(digest), signature);
}

bool IsRequestSignedV2(const Request& request, std::string_view date, std::string_view secret,
                       std::string_view signature) {
  Fields fields = FieldsOf(request);
  std::string head = fmt::format("{}\n{}\n{}\n{}\n", request.http.method(), fields["content-md5"],
                                 fields["content-type"], date);
  for (const auto& [name, value] : fields) {
    if (!name.starts_with("x-amz-")) continue;
    // One parameter must not stand for two signed headers.
    if (value.contains('\n')) return false;
    head += fmt::format("{}:{}\n", name, value);
  }
  // Every subresource is signed, so that a URL cannot be turned into another operation.
  std::string parameters;
  for (const auto& [name, value] : request.query) {
    if (!NamesSubresource(name) && name != "partNumber" && name != "versionId" &&
        !name.starts_with("response-")) {
      continue;
    }
    parameters += fmt::format("{}{}{}{}", parameters.empty() ? '?' : '&', name,
                              value.empty() ? "" : "=", value);
  }
  const auto matches = [&](std::string_view resource) {
    return IsSignedV2(secret, fmt::format("{}{}{}", head, resource, parameters), signature);
  };
  const Path& path = request.path;
  const std::string bucket = '/' + text::PercentEncode(path.bucket);
  return matches(bucket + '/' + text::PercentEncode(path.key, "/")) ||
         matches(fmt::format("{}{}", request.bucket_in_host ? bucket : "", request.http.path()));
}

}  // namespace coterie::door::s3

#include "security/aws_signature.h"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include <algorithm>
#include <charconv>
#include <chrono>

#include "base/coding.h"
#include "base/text.h"
#include "security/scram.h"

namespace coterie::security {
namespace {

constexpr std::string_view kAlgorithm = "AWS4-HMAC-SHA256";
constexpr std::string_view kBodySum = "x-amz-content-sha256";
constexpr std::string_view kUnsignedBody = "UNSIGNED-PAYLOAD";
constexpr std::ptrdiff_t kSignedHeadersMax = 256;
constexpr std::size_t kCanonicalBytesMax = 512u << 10;

std::string Digest(std::string_view text) {
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(),
         reinterpret_cast<unsigned char*>(digest.data()));
  return Hex(digest);
}

std::optional<std::string_view> HeaderOf(const AwsRequest& request, std::string_view name) {
  const auto found =
      std::ranges::find(request.headers, name, &std::pair<std::string, std::string>::first);
  if (found == request.headers.end()) return std::nullopt;
  return found->second;
}

using text::Cut;

/// "Name=value" of the fields behind the algorithm's name.
std::string_view FieldOf(std::string_view fields, std::string_view name) {
  while (!fields.empty()) {
    std::string_view field = Cut(fields, ',');
    field.remove_prefix(std::min(field.find_first_not_of(' '), field.size()));
    if (Cut(field, '=') == name) return field;
  }
  return {};
}

/// "20260102T030405Z".
std::optional<std::int64_t> ReadTime(std::string_view text) {
  if (text.size() != 16 || text[8] != 'T' || text[15] != 'Z') return std::nullopt;
  const auto number = [&](std::size_t at, std::size_t digits) -> std::optional<unsigned> {
    unsigned value = 0;
    const char* const begin = text.data() + at;
    const auto [end, error] = std::from_chars(begin, begin + digits, value);
    if (error != std::errc() || end != begin + digits) return std::nullopt;
    return value;
  };
  const auto year = number(0, 4), month = number(4, 2), day = number(6, 2);
  const auto hour = number(9, 2), minute = number(11, 2), second = number(13, 2);
  if (!year || !month || !day || !hour || !minute || !second) return std::nullopt;
  const std::chrono::year_month_day date(std::chrono::year(static_cast<int>(*year)),
                                         std::chrono::month(*month), std::chrono::day(*day));
  if (!date.ok()) return std::nullopt;
  const std::int64_t days = std::chrono::sys_days(date).time_since_epoch().count();
  return (days * 86'400 + *hour * 3600 + *minute * 60 + *second) * 1000;
}

using Parameters = std::vector<std::pair<std::string, std::string>>;

/// Sorted, and encoded in the one way that is signed.
Parameters CanonicalParameters(std::string_view query) {
  const auto canonical = [](std::string_view part) {
    return text::PercentEncode(text::PercentDecode(part, true));
  };
  Parameters parameters;
  while (!query.empty()) {
    std::string_view value = Cut(query, '&');
    const std::string_view name = Cut(value, '=');
    if (!name.empty()) parameters.emplace_back(canonical(name), canonical(value));
  }
  std::ranges::sort(parameters);
  return parameters;
}

std::string SortedQuery(std::string_view query) {
  std::string out;
  for (const auto& [name, value] : CanonicalParameters(query)) {
    if (name != "X-Amz-Signature") out += (out.empty() ? "" : "&") + name + "=" + value;
  }
  return out;
}

/// Blanks at both ends go, and several in a row are one.
std::string Trimmed(std::string_view value) {
  std::string out;
  for (const char c : value) {
    if (c != ' ' || (!out.empty() && out.back() != ' ')) out += c;
  }
  if (out.ends_with(' ')) out.pop_back();
  return out;
}

/// What `secret` makes of the request and of those of its headers; nullopt: it lacks one of them.
std::optional<std::string> SignatureOf(const AwsRequest& request, const AwsSignature& signature,
                                       std::string_view secret) {
  // Amazon S3 alone signs a path as it is sent; all others encode that once more.
  const bool as_sent = signature.scope.ends_with("/s3/aws4_request");
  std::string canonical(request.method);
  canonical += "\n" +
               (as_sent ? std::string(request.path) : text::PercentEncode(request.path, "/")) +
               "\n" + SortedQuery(request.query) + "\n";
  for (std::string_view names = signature.signed_headers; !names.empty();) {
    const std::string_view name = Cut(names, ';');
    if (canonical.size() > kCanonicalBytesMax) return std::nullopt;
    canonical.append(name);
    char separator = ':';
    for (const auto& header : request.headers) {
      if (header.first == name) canonical += std::exchange(separator, ',') + Trimmed(header.second);
    }
    if (separator == ':') return std::nullopt;
    canonical += '\n';
  }
  canonical += "\n" + signature.signed_headers + "\n";
  const auto told = signature.expires_s ? kUnsignedBody : HeaderOf(request, kBodySum);
  canonical += told ? std::string(*told) : Digest(request.body);
  const std::string text = std::string(kAlgorithm) + "\n" + signature.date + "\n" +
                           signature.scope + "\n" + Digest(canonical);
  return Hex(Sign(AwsSigningKey(secret, signature.scope), text));
}

std::optional<AwsSignature> Completed(AwsSignature signature, std::string_view credential) {
  signature.key_id = Cut(credential, '/');
  signature.scope = credential;
  const auto at_ms = ReadTime(signature.date);
  const bool whole = !signature.key_id.empty() && std::ranges::count(signature.scope, '/') == 3 &&
                     std::ranges::count(signature.signed_headers, ';') < kSignedHeadersMax &&
                     signature.signature.size() == 2 * SHA256_DIGEST_LENGTH && at_ms;
  if (!whole) return std::nullopt;
  signature.at_ms = *at_ms;
  return signature;
}

}  // namespace

std::string AwsSigningKey(std::string_view secret, std::string_view scope) {
  std::string key = "AWS4" + std::string(secret);
  while (!scope.empty()) key = Sign(key, Cut(scope, '/'));
  return key;
}

std::optional<AwsSignature> ReadAwsSignature(const AwsRequest& request) {
  std::string_view said = HeaderOf(request, "authorization").value_or("");
  if (Cut(said, ' ') != kAlgorithm) return std::nullopt;
  return Completed({.signed_headers = std::string(FieldOf(said, "SignedHeaders")),
                    .signature = std::string(FieldOf(said, "Signature")),
                    .date = std::string(HeaderOf(request, "x-amz-date").value_or(""))},
                   FieldOf(said, "Credential"));
}

std::optional<AwsSignature> ReadPresigned(const AwsRequest& request) {
  const Parameters parameters = CanonicalParameters(request.query);
  const auto get = [&parameters](std::string_view name) {
    const auto found = std::ranges::find(parameters, name, &Parameters::value_type::first);
    return found == parameters.end() ? "" : text::PercentDecode(found->second, false);
  };
  if (get("X-Amz-Algorithm") != kAlgorithm) return std::nullopt;
  return Completed({.signed_headers = get("X-Amz-SignedHeaders"),
                    .signature = get("X-Amz-Signature"),
                    .date = get("X-Amz-Date"),
                    .expires_s = text::ParseUnsigned(get("X-Amz-Expires")).value_or(0)},
                   get("X-Amz-Credential"));
}

bool IsHeadSigned(const AwsRequest& request, const AwsSignature& signature,
                  std::string_view secret) {
  const std::string names = ";" + signature.signed_headers + ";";
  if (!names.contains(";host;")) return false;
  const auto matches = [&](std::string_view path) {
    AwsRequest spelled = request;
    spelled.path = path;
    const auto wanted = SignatureOf(spelled, signature, secret);
    return wanted && SameBytes(*wanted, signature.signature);
  };
  // Browsers and proxies change the encoding of a path after it was signed.
  return matches(request.path) ||
         (signature.scope.ends_with("/s3/aws4_request") &&
          matches(text::PercentEncode(text::PercentDecode(request.path, false), "/")));
}

bool IsSigned(const AwsRequest& request, const AwsSignature& signature, std::string_view secret) {
  const auto told = HeaderOf(request, kBodySum);
  if (told && *told != kUnsignedBody && *told != Digest(request.body)) return false;
  return IsHeadSigned(request, signature, secret);
}

std::string SignAws(const AwsRequest& request, const AwsKey& key) {
  std::vector<std::string> names;
  for (const auto& header : request.headers) names.push_back(header.first);
  std::ranges::sort(names);
  std::string signed_headers;
  for (const std::string& name : names)
    signed_headers += (signed_headers.empty() ? "" : ";") + name;
  const std::string date(HeaderOf(request, "x-amz-date").value_or(""));
  const std::string scope =
      date.substr(0, 8) + "/" + key.region + "/" + key.service + "/aws4_request";
  return std::string(kAlgorithm) + " Credential=" + key.id + "/" + scope +
         ", SignedHeaders=" + signed_headers + ", Signature=" +
         SignatureOf(request, {.scope = scope, .signed_headers = signed_headers, .date = date},
                     key.secret)
             .value_or("");
}

std::string Sha256(std::string_view text) { return Digest(text); }

std::string Md5(std::string_view text) {
  std::string digest(16, '\0');
  EVP_Digest(text.data(), text.size(), reinterpret_cast<unsigned char*>(digest.data()), nullptr,
             EVP_md5(), nullptr);
  return Hex(digest);
}

}  // namespace coterie::security

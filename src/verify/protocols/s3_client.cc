#include "verify/protocols/s3_client.h"

#include <fmt/format.h>
#include <ctime>
#include <string_view>
#include <utility>
#include "base/text.h"
#include "client/s3_protocol.h"
#include "clock/wall_interval.h"

namespace coterie::verify {
namespace {

constexpr std::size_t kS3ResponseBytesMax = 4U << 20;
constexpr std::size_t kS3ListingBytesMax = 256U << 20;  // of all pages together

std::string S3ErrorField(const net::HttpAnswer& response, const char* name) {
  const cli::S3Document document(response.body);
  return std::string_view(document.root().name()) == "Error" ? document.Text(name) : "";
}

std::unexpected<Error> MalformedS3Listing() {
  return Fail(ErrorCode::kMalformed, "the response is not a listing of the prefix");
}

/// Adds the keys of a page, and returns the token of the next one, or "" after the last.
Result<std::string> ParseS3Page(std::string_view xml, std::string_view prefix,
                                std::vector<std::string>& keys) {
  const cli::S3Document document(xml);
  const pugi::xml_node page = document.root();
  if (!document.well_formed() || std::string_view(page.name()) != "ListBucketResult")
    return MalformedS3Listing();
  for (const pugi::xml_node object : page.children("Contents")) {
    const std::string_view key = object.child_value("Key");
    // TearDown deletes what is listed, so a key outside the prefix must never get through.
    if (!key.starts_with(prefix)) return MalformedS3Listing();
    keys.emplace_back(key.substr(prefix.size()));
  }
  const std::string_view truncated = page.child_value("IsTruncated");
  if (truncated == "false") return "";
  std::string token = page.child_value("NextContinuationToken");
  if (truncated != "true" || token.empty()) return MalformedS3Listing();
  return token;
}

}  // namespace

std::string S3ErrorCode(const net::HttpAnswer& response) { return S3ErrorField(response, "Code"); }

S3Client::S3Client(const Target& target, std::size_t endpoint, std::string bucket)
    : target_(target), endpoint_(endpoint), bucket_(std::move(bucket)) {}

Task<Result<net::HttpAnswer>> S3Client::Send(S3Request request) const {
  runtime::World& world = *target_.world;
  const Instant deadline = world.Now() + request.timeout;
  const runtime::Address& address = target_.endpoints[endpoint_];
  net::HttpRequest http{.method = std::move(request.method),
                        .path = "/" + text::PercentEncode(bucket_),
                        .query = cli::EncodeS3Query(request.query),
                        .headers = std::move(request.headers),
                        .body = std::move(request.body)};
  if (!request.key.empty()) http.path += "/" + text::PercentEncode(request.key, "/");
  const auto now = static_cast<std::time_t>(clock::MiddleMs(world.WallNow()) / 1000);
  const std::string host = runtime::ToText(address);
  // Some stores accept any access key, but no request without one.
  const auto& [key_id, secret] = target_.login;
  cli::SignS3Request(http, host, now,
                     {key_id.empty() ? "anonymous" : key_id, secret, target_.region, "s3"});
  http.headers.emplace_back("host", host);
  auto stream = co_await security::Connect(&world, address, request.timeout, target_.credentials,
                                           "\x08http/1.1");
  if (!stream) co_return Fail(stream.error().code, stream.error().message);
  Result<net::HttpAnswer> response = co_await net::ExchangeHttp(
      world, std::move(*stream), std::move(http), deadline, kS3ResponseBytesMax, "");
  if (!response) response.error().outcome = Outcome::kUnknown;
  co_return response;
}

Task<Result<net::HttpAnswer>> S3Client::Require(S3Request request) const {
  Result<net::HttpAnswer> response = co_await Send(std::move(request));
  if (response && response->status / 100 != 2) co_return ErrorOf(*response);
  co_return response;
}

Task<Result<std::vector<std::string>>> S3Client::List(std::string prefix, std::size_t page_keys,
                                                      Duration timeout) const {
  const Instant deadline = target_.world->Now() + timeout;
  S3Request request{.method = "GET"};
  request.query = {{"list-type", "2"}, {"max-keys", std::to_string(page_keys)}, {"prefix", prefix}};
  std::vector<std::string> keys;
  for (std::size_t bytes = 0; bytes <= kS3ListingBytesMax;) {
    request.timeout = deadline - target_.world->Now();
    if (request.timeout <= Duration::zero()) break;
    COT_CO_ASSIGN(const net::HttpAnswer page, co_await Require(request));
    bytes += page.body.size();
    COT_CO_ASSIGN(std::string token, ParseS3Page(page.body, prefix, keys));
    if (token.empty()) co_return keys;
    request.query["continuation-token"] = std::move(token);
  }
  co_return Fail(ErrorCode::kTimedOut, "the listing does not end");
}

std::unexpected<Error> S3Client::ErrorOf(const net::HttpAnswer& response) const {
  const int status = response.status;
  const std::string code = S3ErrorCode(response);
  std::string message = fmt::format("{} {:.60} in bucket {}: {:.300}", status, code, bucket_,
                                    S3ErrorField(response, "Message"));
  if (status == 401 || status == 403) return Fail(ErrorCode::kPermissionDenied, std::move(message));
  if (status == 501) return Fail(ErrorCode::kUnimplemented, std::move(message));
  if (status == 404) return Fail(ErrorCode::kNotFound, std::move(message));
  // A gateway sends 408 without knowing what the store behind it does.
  if (status / 100 == 4 && status != 408)
    return Fail(ErrorCode::kInvalidArgument, std::move(message));
  // Only Coterie guarantees that its 503 has changed nothing.
  if (status == 503 && !code.empty() && target_.keyspace)
    return Fail(ErrorCode::kOverloaded, std::move(message));
  return FailUnknown(ErrorCode::kOverloaded, std::move(message));
}

}  // namespace coterie::verify

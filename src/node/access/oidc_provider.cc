#include "node/access/oidc_provider.h"

#include <fmt/format.h>

#include "base/text.h"
#include "node/access/in_flight.h"
#include "security/base64.h"

namespace coterie::node {

using runtime::Task;

namespace {

constexpr Duration kProviderTimeout = 4s;
constexpr std::size_t kProviderResponseBytesMax = 512u << 10;

std::unexpected<Error> ProviderFailure(std::string_view url, std::string_view why) {
  return Fail(ErrorCode::kConnectFailed,
              fmt::format("The OpenID Connect provider failed at {:.200}: {}", url, why));
}

}  // namespace

std::string EncodeForm(const FormFields& fields) {
  std::string out;
  for (const auto& [name, value] : fields)
    out += fmt::format("{}{}={}", out.empty() ? "" : "&", name, text::PercentEncode(value));
  return out;
}

Result<net::HttpUrl> ParseProviderUrl(std::string_view url) {
  COT_ASSIGN(net::HttpUrl parsed, net::ParseHttpUrl(url));
  if (parsed.tls || parsed.address.host == "localhost" || runtime::IsLoopback(parsed.address.host))
    return parsed;
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("The URL '{:.200}' must use https, since it is not on loopback.", url));
}

// Without the cluster's credentials, so that no node certificate can pose as the provider.
OidcProvider::OidcProvider(runtime::World& world)
    : world_(world), client_(world, nullptr), fetched_(world.executor()) {}

Task<Result<net::HttpAnswer>> OidcProvider::Send(std::string url, net::HttpRequest request) {
  Result<net::HttpUrl> to = ParseProviderUrl(url);
  if (!to) co_return Fail(ErrorCode::kConnectFailed, to.error().message);
  request.path = to->path;
  request.headers.emplace_back("accept", "application/json");
  request.headers.emplace_back("user-agent", "coterie");
  Result<net::HttpAnswer> answer = co_await client_.Call(
      std::move(*to), net::ServiceClient::Protocol::kHttp1, std::move(request),
      world_.Now() + kProviderTimeout, kProviderResponseBytesMax);
  if (!answer) co_return ProviderFailure(url, answer.error().message);
  co_return answer;
}

Task<Result<std::string>> OidcProvider::Get(std::string url) {
  net::HttpRequest request;
  request.method = "GET";
  COT_CO_ASSIGN(net::HttpAnswer answer, co_await Send(url, std::move(request)));
  if (answer.status != 200) co_return ProviderFailure(url, fmt::format("HTTP {}.", answer.status));
  co_return std::move(answer.body);
}

Task<Result<OidcMetadataPtr>> OidcProvider::Fetch(std::string issuer) {
  const Instant began = world_.Now();
  const std::string url =
      issuer + (issuer.ends_with('/') ? "" : "/") + ".well-known/openid-configuration";
  COT_CO_ASSIGN(const std::string document, co_await Get(url));
  security::ProviderFields fields =
      security::ReadProviderFields(document).value_or(security::ProviderFields());
  if (fields["jwks_uri"].empty())
    co_return ProviderFailure(url, "The response is not a discovery document.");
  if (fields["issuer"] != issuer)
    co_return ProviderFailure(url, fmt::format("Its issuer is '{:.200}'.", fields["issuer"]));
  COT_CO_ASSIGN(const std::string key_set, co_await Get(fields["jwks_uri"]));
  Result<security::JwtKeys> keys = security::JwtKeys::Parse(key_set);
  if (!keys) co_return ProviderFailure(fields["jwks_uri"], keys.error().message);
  const std::string& methods = fields["token_endpoint_auth_methods_supported"];
  co_return std::make_shared<const OidcMetadata>(
      OidcMetadata{.issuer = std::move(issuer),
                   .authorization_endpoint = fields["authorization_endpoint"],
                   .token_endpoint = fields["token_endpoint"],
                   .device_endpoint = fields["device_authorization_endpoint"],
                   .secret_in_body = !methods.empty() && !methods.contains("client_secret_basic"),
                   .keys = std::move(*keys),
                   .fetched = began});
}

OidcMetadataPtr OidcProvider::Cached(const std::string& issuer, Duration age_max) const {
  const bool usable =
      cached_ != nullptr && cached_->issuer == issuer && world_.Now() - cached_->fetched < age_max;
  return usable ? cached_ : nullptr;
}

void OidcProvider::RequestFetch(const std::string& issuer) {
  requested_ = issuer;
  if (scope_.empty()) scope_.Spawn(FetchWhileRequested());
}

// A task of its own, so that a client that disconnects does not cancel what others wait for.
Task<void> OidcProvider::FetchWhileRequested() {
  while (!requested_.empty()) {
    if (started_ > 0 && world_.Now() < next_fetch_)
      co_await runtime::Sleep(world_.executor(), next_fetch_ - world_.Now());
    next_fetch_ = world_.Now() + kFetchInterval;
    ++started_;
    Result<OidcMetadataPtr> fetched = co_await Fetch(std::exchange(requested_, {}));
    if (fetched) {
      cached_ = std::move(*fetched);
      failure_.reset();
    } else {
      failure_ = std::move(fetched.error());
    }
    ++finished_;
    fetched_.NotifyAll();
  }
}

Task<Result<OidcMetadataPtr>> OidcProvider::Reload(std::string issuer) {
  if (issuer.empty()) co_return Fail(ErrorCode::kConnectFailed, "No provider is configured.");
  const std::uint64_t awaited = started_ + 1;
  RequestFetch(issuer);
  while (finished_ < awaited) co_await fetched_.Wait();
  if (failure_) co_return std::unexpected(*failure_);
  if (cached_->issuer != issuer) co_return ProviderFailure(issuer, "The issuer was just changed.");
  co_return cached_;
}

Task<Result<OidcMetadataPtr>> OidcProvider::Metadata(std::string issuer) {
  if (OidcMetadataPtr fresh = Cached(issuer, kFreshFor)) co_return fresh;
  const OidcMetadataPtr stale = Cached(issuer, kUsableFor);
  if (stale != nullptr && failure_) {  // logins should not each wait for another timeout
    RequestFetch(issuer);
    co_return stale;
  }
  Result<OidcMetadataPtr> loaded = co_await Reload(std::move(issuer));
  if (!loaded && stale != nullptr) co_return stale;
  co_return loaded;
}

Task<Result<security::ProviderFields>> OidcProvider::Post(std::string endpoint, FormFields form,
                                                          access::OidcSettings settings,
                                                          bool secret_in_body) {
  if (posts_ >= kPostsMax)
    co_return Fail(ErrorCode::kOverloaded, "Too many logins wait for the OpenID Connect provider.");
  const InFlight counted(posts_);
  net::HttpRequest request;
  request.method = "POST";
  request.headers.emplace_back("content-type", "application/x-www-form-urlencoded");
  form.emplace_back("client_id", settings.client_id);
  if (!settings.client_secret.empty() && secret_in_body) {
    form.emplace_back("client_secret", settings.client_secret);
  } else if (!settings.client_secret.empty()) {  // [RFC 6749 §2.3.1]
    const std::string pair =
        text::PercentEncode(settings.client_id) + ":" + text::PercentEncode(settings.client_secret);
    request.headers.emplace_back("authorization", "Basic " + security::ToBase64(pair));
  }
  request.body = EncodeForm(form);
  COT_CO_ASSIGN(const net::HttpAnswer answer, co_await Send(endpoint, std::move(request)));
  std::optional<security::ProviderFields> fields = security::ReadProviderFields(answer.body);
  if (!fields || answer.status >= 500 || (answer.status != 200 && !fields->contains("error")))
    co_return ProviderFailure(endpoint, fmt::format("HTTP {}.", answer.status));
  co_return std::move(*fields);
}

}  // namespace coterie::node

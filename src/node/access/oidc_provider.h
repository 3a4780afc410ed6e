#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "access/users.h"
#include "net/service_client.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"
#include "security/jwt.h"
#include "security/oidc_claims.h"

namespace coterie::node {

/// What a provider publishes: its discovery document [RFC 8414 §2] and its keys.
struct OidcMetadata {
  std::string issuer;
  std::string authorization_endpoint;  ///< empty: it has none, as the next two
  std::string token_endpoint;
  std::string device_endpoint;
  bool secret_in_body = false;  ///< it takes no Basic authentication from clients
  security::JwtKeys keys;
  Instant fetched;
};
using OidcMetadataPtr = std::shared_ptr<const OidcMetadata>;

using FormFields = std::vector<std::pair<std::string, std::string>>;
/// As application/x-www-form-urlencoded.
std::string EncodeForm(const FormFields& fields);

/// A URL of a provider must use https, unless it is on loopback. Error kInvalidArgument.
Result<net::HttpUrl> ParseProviderUrl(std::string_view url);

/// Calls an OpenID Connect provider, and caches its metadata. Every failure to get a usable
/// response is kConnectFailed. Single reactor.
class OidcProvider {
 public:
  /// `world` outlives it.
  explicit OidcProvider(runtime::World& world);

  /// From the cache, if that is younger than kFreshFor. While the provider fails, an older copy
  /// serves for up to kUsableFor.
  runtime::Task<Result<OidcMetadataPtr>> Metadata(std::string issuer);
  /// From a fetch that starts after this call. Concurrent calls share it, and fetches are at least
  /// kFetchInterval apart, so tokens with invented key IDs cannot flood the provider.
  runtime::Task<Result<OidcMetadataPtr>> Reload(std::string issuer);
  /// Bypasses the cache, to check an issuer before it is stored.
  runtime::Task<Result<OidcMetadataPtr>> Fetch(std::string issuer);

  /// Posts a form as the cluster's client. A refusal is a response with the field "error"
  /// [RFC 6749 §5.2]. Also fails with kOverloaded.
  runtime::Task<Result<security::ProviderFields>> Post(std::string endpoint, FormFields form,
                                                       access::OidcSettings settings,
                                                       bool secret_in_body);

  static constexpr Duration kFreshFor = std::chrono::minutes(5);
  static constexpr Duration kUsableFor = std::chrono::hours(24);
  static constexpr Duration kFetchInterval = 1s;
  static constexpr std::size_t kPostsMax = 64;  ///< at once

 private:
  runtime::Task<Result<net::HttpAnswer>> Send(std::string url, net::HttpRequest request);
  runtime::Task<Result<std::string>> Get(std::string url);
  void RequestFetch(const std::string& issuer);
  runtime::Task<void> FetchWhileRequested();
  OidcMetadataPtr Cached(const std::string& issuer, Duration age_max) const;

  runtime::World& world_;
  net::ServiceClient client_;
  OidcMetadataPtr cached_;
  std::optional<Error> failure_;  // of the last fetch
  std::string requested_;         // the issuer of the next fetch; empty: none is requested
  std::uint64_t started_ = 0;
  std::uint64_t finished_ = 0;
  Instant next_fetch_{};
  std::size_t posts_ = 0;
  runtime::Notification fetched_;
  runtime::Scope scope_;  // last: its task uses everything above
};

}  // namespace coterie::node

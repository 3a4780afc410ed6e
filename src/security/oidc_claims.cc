#include "security/oidc_claims.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "security/json_internal.h"

namespace coterie::security {
namespace {

using JsonElement = simdjson::dom::element;

/// How far the provider's clock may be ahead. Expiry has no such allowance, so that a session never
/// outlasts its token.
constexpr std::int64_t kClockSkewSeconds = 60;
constexpr double kDateMax = 1e11;
constexpr std::size_t kSubjectBytesMax = 256;

std::unexpected<Error> RefuseToken(std::string why) {
  return Fail(ErrorCode::kPermissionDenied, std::move(why));
}

/// The claim with this name, or else at this path, such as "realm_access.roles".
std::optional<JsonElement> FindClaim(JsonElement claims, std::string_view name) {
  JsonElement found;
  if (claims[name].get(found) == simdjson::SUCCESS) return found;
  while (!name.empty()) {
    if (claims[text::Cut(name, '.')].get(found) != simdjson::SUCCESS) return std::nullopt;
    claims = found;
  }
  return claims;
}

/// One string, or those of an array.
std::set<std::string> StringsIn(std::optional<JsonElement> value) {
  std::set<std::string> out;
  if (!value) return out;
  std::string_view one;
  if (value->get(one) == simdjson::SUCCESS) out.emplace(one);
  simdjson::dom::array items;
  if (value->get(items) != simdjson::SUCCESS) return out;
  for (const JsonElement item : items) {
    if (item.get(one) == simdjson::SUCCESS) out.emplace(one);
  }
  return out;
}

Result<std::int64_t> DateClaim(JsonElement claims, std::string_view name) {
  if (!HasMember(claims, name)) return 0;
  double seconds = 0;
  if (claims[name].get(seconds) != simdjson::SUCCESS || seconds < 0 || seconds > kDateMax)
    return RefuseToken(fmt::format("The token's claim '{}' is not a date.", name));
  return static_cast<std::int64_t>(seconds);
}

Status CheckIssuerOf(JsonElement claims, const access::OidcSettings& settings) {
  if (settings.enabled() && StringMember(claims, "iss") == settings.issuer) return Ok();
  return RefuseToken("The token's issuer is not the cluster's OpenID Connect provider.");
}

Status CheckAudience(JsonElement claims, const access::OidcSettings& settings) {
  const std::set<std::string> audiences = StringsIn(FindClaim(claims, "aud"));
  const auto accepted = [&](const std::string& one) {
    return one == settings.client_id || settings.audiences.contains(one);
  };
  if (std::ranges::any_of(audiences, accepted)) return Ok();
  return RefuseToken(fmt::format("The token's audience '{}' is not accepted by this cluster.",
                                 fmt::join(audiences, ", ")));
}

/// Many providers let users enter any address, and only mark it as unverified.
Status CheckEmailVerified(JsonElement claims, const access::OidcSettings& settings) {
  if (settings.user_claim != "email" && settings.groups_claim != "email") return Ok();
  bool verified = false;
  if (!HasMember(claims, "email_verified") || StringMember(claims, "email_verified") == "true" ||
      (claims["email_verified"].get(verified) == simdjson::SUCCESS && verified))
    return Ok();
  return RefuseToken("The token's email address is not verified.");
}

}  // namespace

Status CheckIssuer(std::string_view claims, const access::OidcSettings& settings) {
  simdjson::dom::parser parser;
  JsonElement all;
  if (!ParseJsonObject(parser, claims, all)) return RefuseToken("The token has no claims.");
  return CheckIssuerOf(all, settings);
}

Result<access::OidcClaims> ReadOidcClaims(std::string_view claims,
                                          const access::OidcSettings& settings,
                                          std::int64_t now_s) {
  simdjson::dom::parser parser;
  JsonElement all;
  if (!ParseJsonObject(parser, claims, all)) return RefuseToken("The token has no claims.");
  COT_TRY(CheckIssuerOf(all, settings));
  COT_TRY(CheckAudience(all, settings));
  COT_ASSIGN(const std::int64_t until_s, DateClaim(all, "exp"));
  COT_ASSIGN(const std::int64_t from_s, DateClaim(all, "nbf"));
  COT_ASSIGN(const std::int64_t issued_s, DateClaim(all, "iat"));
  if (until_s == 0) return RefuseToken("The token has no expiry.");
  if (until_s <= now_s) return RefuseToken("The token has expired.");
  if (std::max(from_s, issued_s) > now_s + kClockSkewSeconds)
    return RefuseToken("The token is not valid yet; check the clocks.");
  const std::string_view subject = StringMember(all, "sub");
  if (subject.empty() || subject.size() > kSubjectBytesMax)
    return RefuseToken("The token needs a claim 'sub' of 1 to 256 bytes.");
  const std::optional<JsonElement> user_claim = FindClaim(all, settings.user_claim);
  std::string_view user;
  if (!user_claim || user_claim->get(user) != simdjson::SUCCESS || user.empty())
    return RefuseToken(fmt::format("The token has no claim '{}'.", settings.user_claim));
  COT_TRY(CheckEmailVerified(all, settings));
  const std::optional<JsonElement> groups = FindClaim(all, settings.groups_claim);
  return access::OidcClaims{.user = std::string(user),
                            .subject = std::string(subject),
                            .groups = StringsIn(groups),
                            .has_groups_claim = groups.has_value(),
                            .nonce = std::string(StringMember(all, "nonce")),
                            .issued_s = issued_s,
                            .until_s = until_s};
}

std::optional<ProviderFields> ReadProviderFields(std::string_view json) {
  simdjson::dom::parser parser;
  JsonElement document;
  simdjson::dom::object members;
  if (!ParseJsonObject(parser, json, document) || document.get(members) != simdjson::SUCCESS)
    return std::nullopt;
  ProviderFields out;
  for (const simdjson::dom::key_value_pair member : members) {
    std::int64_t number = 0;
    out.emplace(member.key, member.value.get(number) == simdjson::SUCCESS
                                ? std::to_string(number)
                                : fmt::to_string(fmt::join(StringsIn(member.value), " ")));
  }
  return out;
}

}  // namespace coterie::security

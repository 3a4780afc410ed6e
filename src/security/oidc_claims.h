#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "access/oidc.h"
#include "access/users.h"
#include "base/status.h"

namespace coterie::security {

/// Checks only the issuer, so that another issuer's token causes no request for keys. Error
/// kPermissionDenied.
Status CheckIssuer(std::string_view claims, const access::OidcSettings& settings);

/// Checks the issuer, audience and dates of a token whose signature is verified [RFC 7519 §4.1].
/// Error kPermissionDenied, which says what is wrong.
Result<access::OidcClaims> ReadOidcClaims(std::string_view claims,
                                          const access::OidcSettings& settings, std::int64_t now_s);

/// The members of a provider's response as text: strings, integers, and arrays of strings joined
/// by spaces. nullopt: it is not a JSON object.
using ProviderFields = std::map<std::string, std::string, std::less<>>;
std::optional<ProviderFields> ReadProviderFields(std::string_view json);

}  // namespace coterie::security

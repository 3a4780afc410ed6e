#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace coterie {

inline constexpr std::string_view kBase64Digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Encodes with padding [RFC 4648 §4].
std::string ToBase64(std::string_view bytes);
/// Returns nullopt for any text that ToBase64 cannot produce.
std::optional<std::string> FromBase64(std::string_view text);

/// The form for URLs and headers has '-' and '_', and no padding [RFC 4648 §5].
std::string ToBase64Url(std::string_view bytes);
std::optional<std::string> FromBase64Url(std::string_view text);

}  // namespace coterie

#include "base/base64.h"

#include <absl/strings/escaping.h>

// Abseil's decoders accept white space, other padding and unused bits that are set. Encoding the
// result again admits one text for each value. libsodium's decoder is slower, and in version 1.0.18
// it takes bytes above 127 for digits.
namespace coterie {

std::string ToBase64(std::string_view bytes) {
  return absl::Base64Escape({bytes.data(), bytes.size()});
}

std::optional<std::string> FromBase64(std::string_view text) {
  std::string bytes;
  if (absl::Base64Unescape({text.data(), text.size()}, &bytes) && ToBase64(bytes) == text)
    return bytes;
  return std::nullopt;
}

std::string ToBase64Url(std::string_view bytes) {
  return absl::WebSafeBase64Escape({bytes.data(), bytes.size()});
}

std::optional<std::string> FromBase64Url(std::string_view text) {
  std::string bytes;
  if (absl::WebSafeBase64Unescape({text.data(), text.size()}, &bytes) && ToBase64Url(bytes) == text)
    return bytes;
  return std::nullopt;
}

}  // namespace coterie

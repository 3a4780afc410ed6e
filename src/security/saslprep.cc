#include "security/saslprep.h"

#include <unicode/usprep.h>
#include <unicode/ustring.h>

#include <algorithm>
#include <cstdint>

#include "security/scram.h"

namespace coterie::security {

namespace {

/// Longer passwords are not normalized.
constexpr std::size_t kNormalizedBytesMax = 4096;
/// The most UTF-16 units that NFKC makes of one, for U+FDFA.
constexpr std::size_t kExpansionMax = 18;

template <class Text>
std::int32_t LengthOf(const Text& text) {
  return static_cast<std::int32_t>(text.size());
}

}  // namespace

std::string SaslPrep(std::string_view password) {
  const bool ascii = std::ranges::all_of(password, [](char c) { return (c & 0x80) == 0; });
  if (ascii || password.size() > kNormalizedBytesMax) return std::string(password);
  // Each ICU call does nothing if `status` already holds an error.
  UErrorCode status = U_ZERO_ERROR;
  const icu::LocalUStringPrepProfilePointer profile(
      usprep_openByType(USPREP_RFC4013_SASLPREP, &status));
  std::int32_t length = 0;
  std::u16string wide(password.size(), u'\0');
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the length is passed too
  u_strFromUTF8(wide.data(), LengthOf(wide), &length, password.data(), LengthOf(password), &status);
  std::u16string prepared(wide.size() * kExpansionMax, u'\0');
  length = usprep_prepare(profile.getAlias(), wide.data(), length, prepared.data(),
                          LengthOf(prepared), USPREP_DEFAULT, nullptr, &status);
  if (status > U_ZERO_ERROR || length == 0) return std::string(password);
  std::string out(static_cast<std::size_t>(length) * 3, '\0');
  u_strToUTF8(out.data(), LengthOf(out), &length, prepared.data(), length, &status);
  if (status > U_ZERO_ERROR) return std::string(password);
  out.resize(static_cast<std::size_t>(length));
  return out;
}

access::Password MakeSaslPassword(std::string_view password) {
  const std::string normal = SaslPrep(password);
  access::Password made = MakePassword(normal);
  if (normal != password) AddPassword(made, password);
  return made;
}

}  // namespace coterie::security

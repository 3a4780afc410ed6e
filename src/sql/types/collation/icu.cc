#include "sql/types/collation/icu.h"

#include <fmt/format.h>
#include <unicode/bytestream.h>
#include <unicode/casemap.h>
#include <unicode/uchar.h>
#include <unicode/ucol.h>
#include <unicode/unistr.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <functional>
#include <memory>

#include "base/status.h"
#include "sql/types/states.h"

namespace coterie::sql {

namespace {

struct OpenCollator {
  std::string locale;
  icu::LocalUCollatorPointer collator;
};

std::unexpected<SqlError> RefuseLocale(std::string_view locale, std::string_view reason) {
  return Refuse("22023",
                fmt::format("could not open collator for locale \"{}\": {}", locale, reason));
}

SqlResult<std::unique_ptr<OpenCollator>> NewCollator(std::string_view locale) {
  if (locale.size() > kLocaleBytesMax)
    return Refuse("22023", fmt::format("a locale can have at most {} bytes", kLocaleBytesMax));
  if (!std::ranges::all_of(locale, [](char c) { return c >= ' ' && c <= '~'; }))
    return RefuseLocale(locale, "it is not printable ASCII");
  auto out = std::make_unique<OpenCollator>();
  out->locale = locale;
  UErrorCode status = U_ZERO_ERROR;
  out->collator.adoptInstead(ucol_open(out->locale.c_str(), &status));
  if (U_FAILURE(status) != 0) return RefuseLocale(locale, u_errorName(status));
  return out;
}

/// Opening a collator costs more than using it, and an open one may be shared by threads. So they
/// are kept for the life of the process, in a hash table without locks. One for which that has no
/// room is given to `*own`.
SqlResult<const UCollator*> CollatorOf(std::string_view locale,
                                       std::unique_ptr<OpenCollator>* own) {
  constexpr std::size_t kSlots = 4096, kProbes = 8;
  static std::array<std::atomic<const OpenCollator*>, kSlots> kept{};
  const std::size_t hash = std::hash<std::string_view>()(locale);
  for (std::size_t probe = 0; probe < kProbes; ++probe) {
    std::atomic<const OpenCollator*>& slot = kept[(hash + probe) % kSlots];
    const OpenCollator* there = slot.load(std::memory_order_acquire);
    if (there == nullptr) {
      COT_ASSIGN(*own, NewCollator(locale));
      if (slot.compare_exchange_strong(there, own->get(), std::memory_order_acq_rel))
        return own->release()->collator.getAlias();
    }
    if (there->locale == locale) return there->collator.getAlias();
  }
  COT_ASSIGN(*own, NewCollator(locale));
  return (*own)->collator.getAlias();
}

SqlStatus CheckCollatedSize(std::string_view text) {
  if (text.size() <= kCollatedBytesMax) return {};
  return Refuse(state::kTooLarge, "an ICU collation takes texts of at most 16 MiB");
}

SqlStatus CheckCombiningMarks(const icu::UnicodeString& text) {
  if (std::cmp_less_equal(text.length(), kCombiningMarksMax)) return {};
  constexpr UChar32 kFirstMark = 0x300;
  std::size_t run = 0;
  for (std::int32_t at = 0; at < text.length(); at = text.moveIndex32(at, 1)) {
    const UChar32 c = text.char32At(at);
    const bool combines =
        c >= kFirstMark && u_getIntPropertyValue(c, UCHAR_LEAD_CANONICAL_COMBINING_CLASS) != 0;
    run = combines ? run + 1 : 0;
    if (run <= kCombiningMarksMax) continue;
    return Refuse(state::kTooLarge,
                  fmt::format("an ICU collation takes at most {} combining characters in a row",
                              kCombiningMarksMax));
  }
  return {};
}

icu::StringPiece IcuPieceOf(std::string_view text) {
  return {text.data(), static_cast<std::int32_t>(text.size())};
}

}  // namespace

SqlResult<std::string> CollatorVersion(std::string_view locale) {
  std::unique_ptr<OpenCollator> own;
  COT_ASSIGN(const UCollator* const collator, CollatorOf(locale, &own));
  UVersionInfo version;
  ucol_getVersion(collator, version);
  std::array<char, U_MAX_VERSION_STRING_LENGTH> text{};
  u_versionToString(version, text.data());
  return std::string(text.data());
}

SqlResult<std::string> IcuSortKey(std::string_view locale, std::string_view text,
                                  std::size_t bytes_max) {
  COT_TRY(CheckCollatedSize(text));
  std::unique_ptr<OpenCollator> own;
  COT_ASSIGN(const UCollator* const collator, CollatorOf(locale, &own));
  const icu::UnicodeString wide = icu::UnicodeString::fromUTF8(IcuPieceOf(text));
  COT_TRY(CheckCombiningMarks(wide));
  std::string key((2 * text.size()) + 15, '\0');
  const auto write = [&] {
    return static_cast<std::size_t>(ucol_getSortKey(collator, wide.getBuffer(), wide.length(),
                                                    reinterpret_cast<std::uint8_t*>(key.data()),
                                                    static_cast<std::int32_t>(key.size())));
  };
  const std::size_t size = write();
  if (size == 0 || size > bytes_max) return Refuse(state::kTooLarge, "sort key is too large");
  const bool fitted = size <= key.size();
  key.resize(size);
  if (!fitted) write();
  return key;
}

SqlResult<std::string> IcuMapCase(std::string_view locale, std::string_view text,
                                  CaseMapping mapping) {
  COT_TRY(CheckCollatedSize(text));
  const std::string name(locale);
  std::string out;
  icu::StringByteSink<std::string> sink(&out);
  UErrorCode status = U_ZERO_ERROR;
  switch (mapping) {
    case CaseMapping::kLower:
      icu::CaseMap::utf8ToLower(name.c_str(), 0, IcuPieceOf(text), sink, nullptr, status);
      break;
    case CaseMapping::kUpper:
      icu::CaseMap::utf8ToUpper(name.c_str(), 0, IcuPieceOf(text), sink, nullptr, status);
      break;
    case CaseMapping::kTitle:
      icu::CaseMap::utf8ToTitle(name.c_str(), 0, nullptr, IcuPieceOf(text), sink, nullptr, status);
      break;
  }
  if (U_FAILURE(status) == 0) return out;
  return Refuse(state::kTooLarge, fmt::format("case conversion failed: {}", u_errorName(status)));
}

}  // namespace coterie::sql

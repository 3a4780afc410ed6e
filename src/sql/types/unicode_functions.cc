// Unicode's normalization forms, and escapes of code points.
#include <unicode/bytestream.h>
#include <unicode/normalizer2.h>
#include <unicode/utf16.h>

#include <charconv>
#include <string>

#include "base/utf8.h"
#include "sql/types/text_search.h"
#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

/// Reordering takes time that grows with the square of a combining sequence's length. Unicode's
/// stream-safe format allows 30 [UAX #15 §13].
constexpr int kCombiningSequenceMax = 256;

SqlResult<const icu::Normalizer2*> NormalizerOfForm(Arguments a) {
  const std::string form = a.size() > 1 ? ToUpper(a[1].text()) : "NFC";
  UErrorCode status = U_ZERO_ERROR;
  const icu::Normalizer2* const normalizer =
      form == "NFC"    ? icu::Normalizer2::getNFCInstance(status)
      : form == "NFD"  ? icu::Normalizer2::getNFDInstance(status)
      : form == "NFKC" ? icu::Normalizer2::getNFKCInstance(status)
      : form == "NFKD" ? icu::Normalizer2::getNFKDInstance(status)
                       : nullptr;
  if (normalizer != nullptr) return normalizer;
  if (U_FAILURE(status) != 0) return Refuse("58000", u_errorName(status));
  return Refuse(state::kBadParameter, fmt::format("invalid normalization form: {}", a[1].text()));
}

/// Calls `visit` with pieces that are normalized independently, until it returns false. They are
/// short, since a character may expand elevenfold. Error: 54000.
template <class Visit>
SqlStatus ForEachNormalizedPiece(const icu::Normalizer2& normalizer, std::string_view text,
                                 Visit visit) {
  constexpr std::size_t kPieceBytes = 4096;
  std::string normalized;
  for (std::size_t begin = 0, end = 0; begin < text.size(); begin = end) {
    for (int sequence = 0; end < text.size();) {
      const std::string_view next = FirstCharacterOf(text.substr(end));
      const auto character = static_cast<UChar32>(CodePointOf(next));
      sequence = normalizer.hasBoundaryBefore(character) != 0 ? 0 : sequence + 1;
      if (sequence == 0 && end - begin >= kPieceBytes) break;
      if (sequence > kCombiningSequenceMax)
        return Refuse(state::kTooLarge, "too many combining characters in a row");
      end += next.size();
    }
    const std::string_view piece = text.substr(begin, end - begin);
    normalized.clear();
    icu::StringByteSink<std::string> sink(&normalized);
    UErrorCode status = U_ZERO_ERROR;
    normalizer.normalizeUTF8(0, {piece.data(), static_cast<std::int32_t>(piece.size())}, sink,
                             nullptr, status);
    if (U_FAILURE(status) != 0) return Refuse("58000", u_errorName(status));
    if (!visit(piece, normalized)) break;
  }
  return {};
}

/// Removes what follows a backslash from `text`: XXXX, uXXXX, +XXXXXX or UXXXXXXXX.
SqlResult<std::uint32_t> TakeEscapedCodePoint(std::string_view* text) {
  const std::size_t digits = text->starts_with('+') ? 6 : text->starts_with('U') ? 8 : 4;
  if (digits > 4 || text->starts_with('u')) text->remove_prefix(1);
  const std::string_view number = text->substr(0, digits);
  std::uint32_t code = 0;
  const auto read = std::from_chars(number.data(), number.data() + number.size(), code, 16);
  if (number.size() < digits || read.ptr != number.data() + digits)
    return Refuse(state::kSyntax, "invalid Unicode escape");
  text->remove_prefix(digits);
  if (code > 0 && code <= UCHAR_MAX_VALUE) return code;
  return Refuse(state::kBadParameter, fmt::format("invalid Unicode code point: {:04X}", code));
}

}  // namespace

namespace functions {

COT_SQL(NormalizeUnicode, "unicode_normalize_func") {
  return Then(NormalizerOfForm(a), [&](const icu::Normalizer2* normalizer) -> SqlResult<Datum> {
    std::string out;
    SqlStatus done = ForEachNormalizedPiece(*normalizer, a[0].text(),
                                            [&](std::string_view, std::string_view normalized) {
                                              out += normalized;
                                              return out.size() <= context.result_bytes_max;
                                            });
    if (done) done = CheckSize(out.size(), context);
    if (!done) return std::unexpected(std::move(done.error()));
    return Datum(std::move(out));
  });
}

COT_SQL(IsNormalizedUnicode, "unicode_is_normalized") {
  return Then(NormalizerOfForm(a), [&](const icu::Normalizer2* normalizer) -> SqlResult<Datum> {
    bool same = true;
    SqlStatus done = ForEachNormalizedPiece(
        *normalizer, a[0].text(), [&](std::string_view piece, std::string_view normalized) {
          same = piece == normalized;
          return same;
        });
    if (!done) return std::unexpected(std::move(done.error()));
    return Datum(same);
  });
}

COT_SQL(UnescapeUnicode, "unistr") {
  const auto unpaired = [] { return Refuse(state::kSyntax, "invalid Unicode surrogate pair"); };
  std::string out;
  std::uint32_t lead = 0;  // the first of a surrogate pair
  for (std::string_view rest = a[0].text(); !rest.empty();) {
    const char first = rest.front();
    rest.remove_prefix(1);
    if (first != '\\' || rest.starts_with('\\')) {
      if (lead != 0) return unpaired();
      if (first == '\\') rest.remove_prefix(1);
      out += first;
      continue;
    }
    const SqlResult<std::uint32_t> code = TakeEscapedCodePoint(&rest);
    if (!code) return std::unexpected(code.error());
    if (U16_IS_TRAIL(*code) != (lead != 0)) return unpaired();
    if (U16_IS_LEAD(*code)) {
      lead = *code;
    } else {
      utf8::Append(lead == 0 ? *code : 0x10000 + ((lead & 0x3FFU) << 10U) + (*code & 0x3FFU), out);
      lead = 0;
    }
  }
  if (lead != 0) return unpaired();
  return Datum(std::move(out));
}

/// PostgreSQL has this conversion only for some single-byte encodings.
COT_SQL(ToAsciiFromUtf8, "to_ascii_default") {
  return std::unexpected(SqlError{.state = state::kNotSupported,
                                  .message = "encoding conversion from UTF8 to ASCII not supported",
                                  .hint = "Use the extension unaccent."});
}

}  // namespace functions
}  // namespace coterie::sql

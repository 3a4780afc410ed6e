#include "sql/types/encodings/encoding.h"

#include <fmt/format.h>
#include <iconv.h>

#include <algorithm>
#include <array>
#include <optional>
#include <ranges>
#include <utility>

#include "base/utf8.h"
#include "sql/types/states.h"
#include "sql/types/text_cursor.h"
#include "sql/types/texts.h"

namespace coterie::sql {

struct Encoding::Definition {
  enum class Layout : std::uint8_t { kOneByte, kEuc, kEucJp, kShiftJis, kGbk };

  std::string_view name;
  const char* charset = nullptr;  ///< iconv's name; null: it is not supported
  std::string_view aliases = {};  ///< in lower case, without punctuation
  Layout layout = Layout::kOneByte;
};

namespace {

using EncodingLayout = Encoding::Definition::Layout;

/// By PostgreSQL's numbers. iconv has other characters than PostgreSQL in BIG5 and UHC, and the
/// other unsupported ones have characters of four bytes or beyond Unicode's first plane.
constexpr Encoding::Definition kEncodings[] = {
    {"SQL_ASCII"},
    {"EUC_JP", "EUC-JP-MS", "", EncodingLayout::kEucJp},
    {"EUC_CN", "EUC-CN", "", EncodingLayout::kEuc},
    {"EUC_KR", "EUC-KR", "", EncodingLayout::kEuc},
    {"EUC_TW"},
    {"EUC_JIS_2004"},
    {"UTF8", nullptr, "unicode"},
    {"MULE_INTERNAL"},
    {"LATIN1", "ISO-8859-1", "iso88591"},
    {"LATIN2", "ISO-8859-2", "iso88592"},
    {"LATIN3", "ISO-8859-3", "iso88593"},
    {"LATIN4", "ISO-8859-4", "iso88594"},
    {"LATIN5", "ISO-8859-9", "iso88599"},
    {"LATIN6", "ISO-8859-10", "iso885910"},
    {"LATIN7", "ISO-8859-13", "iso885913"},
    {"LATIN8", "ISO-8859-14", "iso885914"},
    {"LATIN9", "ISO-8859-15", "iso885915"},
    {"LATIN10", "ISO-8859-16", "iso885916"},
    {"WIN1256", "CP1256", "windows1256"},
    {"WIN1258", "CP1258", "windows1258 abc tcvn tcvn5712 vscii"},
    {"WIN866", "CP866", "windows866 alt"},
    {"WIN874", "CP874", "windows874"},
    {"KOI8R", "KOI8-R", "koi8"},
    {"WIN1251", "CP1251", "windows1251 win"},
    {"WIN1252", "CP1252", "windows1252"},
    {"ISO_8859_5", "ISO-8859-5"},
    {"ISO_8859_6", "ISO-8859-6"},
    {"ISO_8859_7", "ISO-8859-7"},
    {"ISO_8859_8", "ISO-8859-8"},
    {"WIN1250", "CP1250", "windows1250"},
    {"WIN1253", "CP1253", "windows1253"},
    {"WIN1254", "CP1254", "windows1254"},
    {"WIN1255", "CP1255", "windows1255"},
    {"WIN1257", "CP1257", "windows1257"},
    {"KOI8U", "KOI8-U"},
    {"SJIS", "CP932", "shiftjis mskanji win932 windows932", EncodingLayout::kShiftJis},
    {"BIG5", nullptr, "win950 windows950"},
    {"GBK", "GBK", "win936 windows936", EncodingLayout::kGbk},
    {"UHC", nullptr, "win949 windows949"},
    {"GB18030"},
    {"JOHAB"},
    {"SHIFT_JIS_2004"},
};

constexpr std::size_t kEncodingCodes = 0x10000;
constexpr std::string_view kUntranslatable = "22P05";

/// Converts single characters.
class Iconv {
 public:
  Iconv(const char* from, const char* to) : descriptor_(iconv_open(to, from)) {}
  Iconv(const Iconv&) = delete;
  Iconv& operator=(const Iconv&) = delete;
  ~Iconv() {
    if (is_open()) iconv_close(descriptor_);
  }

  bool is_open() const { return reinterpret_cast<std::intptr_t>(descriptor_) != -1; }

  /// "": it cannot.
  std::string Convert(std::string character) {
    std::array<char, 8> buffer{};
    char* in = character.data();
    char* out = buffer.data();
    std::size_t in_left = character.size();
    std::size_t out_left = buffer.size();
    // NOLINTBEGIN(concurrency-mt-unsafe): no other thread has the descriptor
    const bool converted = iconv(descriptor_, &in, &in_left, &out, &out_left) == 0;
    // Some character sets hold a letter back for an accent that may follow.
    iconv(descriptor_, nullptr, nullptr, &out, &out_left);
    // NOLINTEND(concurrency-mt-unsafe)
    return converted ? std::string(buffer.data(), out) : std::string();
  }

 private:
  iconv_t descriptor_;
};

std::string PlainEncodingName(std::string_view name) {
  std::string plain;
  for (const char c : name) {
    if (ascii::IsLetter(c) || ascii::IsDigit(c)) plain += static_cast<char>(c | 0x20);
  }
  return plain;
}

bool IsByteIn(char byte, unsigned low, unsigned high) {
  return static_cast<unsigned char>(byte) >= low && static_cast<unsigned char>(byte) <= high;
}

std::uint16_t CodeOfCharacter(std::string_view character) {
  unsigned code = 0;
  for (const char byte : character) code = (code << 8U) | static_cast<unsigned char>(byte);
  return static_cast<std::uint16_t>(character.size() == 3 ? code & ~0x80U : code);
}

/// 0: it is not one character of two or three bytes.
char16_t CodePointOfUtf8(std::string_view character) {
  const std::size_t bytes = utf8::CharacterBytes(character);
  if (bytes != character.size() || bytes < 2 || bytes > 3) return 0;
  unsigned point = static_cast<unsigned char>(character[0]) & (0x7fU >> bytes);
  for (const char byte : character.substr(1))
    point = (point << 6U) | (static_cast<unsigned char>(byte) & 0x3fU);
  return static_cast<char16_t>(point);
}

std::string Utf8OfCodePoint(unsigned point) {
  std::string character;
  utf8::Append(point, character);
  return character;
}

/// iconv maps the codes that users may define to these, and PostgreSQL to nothing.
bool IsPrivateUse(unsigned point) { return point >= 0xe000 && point <= 0xf8ff; }

std::string ShownBytes(std::string_view bytes) {
  std::string shown;
  for (const char byte : bytes)
    shown += fmt::format("{}0x{:02x}", shown.empty() ? "" : " ", static_cast<unsigned char>(byte));
  return shown;
}

std::unexpected<SqlError> NoEquivalent(std::string_view character, std::string_view from,
                                       std::string_view to) {
  return Refuse(kUntranslatable,
                fmt::format("character with byte sequence {} in encoding \"{}\" has no equivalent "
                            "in encoding \"{}\"",
                            ShownBytes(character), from, to));
}

/// Moves the ASCII characters at the beginning of `text`, other than zero, to `out`.
void MoveAsciiPrefix(std::string_view& text, std::string& out) {
  const auto end = std::ranges::find_if(text, [](char c) { return !IsByteIn(c, 1, 0x7f); });
  out.append(text.begin(), end);
  text = {end, text.end()};
}

template <std::size_t kNumber>
const Encoding* EncodingWithNumber() {
  static const Encoding encoding(kEncodings[kNumber]);
  return &encoding;
}

}  // namespace

int EncodingNumber(std::string_view name) {
  // PostgreSQL compares only letters and digits, and asyncpg sends the name in quotes.
  const std::string plain = PlainEncodingName(name);
  if (plain == "utf8") return kUtf8Encoding;
  const auto found = std::ranges::find_if(kEncodings, [&plain](const Encoding::Definition& one) {
    return PlainEncodingName(one.name) == plain ||
           std::ranges::any_of(std::views::split(one.aliases, ' '),
                               [&](const auto& alias) { return std::string_view(alias) == plain; });
  });
  return found == std::end(kEncodings) ? -1 : static_cast<int>(found - std::begin(kEncodings));
}

std::string_view EncodingName(std::int64_t number) {
  return number < 0 || number >= std::ssize(kEncodings) ? "" : kEncodings[number].name;
}

SqlResult<const Encoding*> Encoding::Find(std::string_view name) {
  static constexpr auto kGetters = []<std::size_t... kNumbers>(std::index_sequence<kNumbers...>) {
    return std::array{&EncodingWithNumber<kNumbers>...};
  }(std::make_index_sequence<std::size(kEncodings)>());
  const int number = EncodingNumber(name);
  if (number < 0) return Refuse("22023", fmt::format("invalid encoding name \"{}\"", name));
  if (number == kUtf8Encoding || number == kSqlAsciiEncoding) return nullptr;
  const Encoding* const encoding = kGetters[static_cast<std::size_t>(number)]();
  if (!encoding->codes_.empty()) return encoding;
  return Refuse(state::kNotSupported,
                fmt::format("encoding \"{}\" is not supported", encoding->name()));
}

Encoding::Encoding(const Definition& definition) : definition_(definition) {
  if (definition.charset == nullptr) return;
  Iconv decoder(definition.charset, "UTF-8");
  Iconv encoder("UTF-8", definition.charset);
  if (!decoder.is_open() || !encoder.is_open()) return;
  const EncodingLayout layout = definition.layout;
  code_points_.resize(layout == EncodingLayout::kOneByte ? 0x100 : kEncodingCodes);
  codes_.resize(kEncodingCodes);
  for (const std::string& character : AllCharacters()) {
    const char16_t point = CodePointOfUtf8(decoder.Convert(character));
    // PostgreSQL lacks the tilde of JIS X 0212.
    if (point == 0 || IsPrivateUse(point) || character == "\x8f\xa2\xb7") continue;
    const std::uint16_t code = CodeOfCharacter(character);
    code_points_[code] = point;
    // Of several codes for a character, PostgreSQL writes the one that iconv does. The exceptions
    // are the Roman numerals and three signs of Shift JIS, for which it has IBM's and not NEC's.
    const bool by_ibm = layout == EncodingLayout::kShiftJis && code >= 0xfa4a && code <= 0xfa5a &&
                        (code <= 0xfa53 || code >= 0xfa58);
    if (codes_[point] == 0 || by_ibm || encoder.Convert(Utf8OfCodePoint(point)) == character)
      codes_[point] = code;
  }
  // Characters that are written as a similar one, or that cannot be read back.
  constexpr std::u16string_view kOneWayInShiftJis =
      u"\u00a2\u00a3\u00a5\u00ac\u2016\u203e\u2212\u301c";
  for (const char16_t point : layout == EncodingLayout::kShiftJis ? kOneWayInShiftJis
                              : layout == EncodingLayout::kGbk    ? u"\u20ac"
                              : layout == EncodingLayout::kEucJp  ? u"\u00a6"
                                                                  : u"") {
    codes_[point] = CodeOfCharacter(encoder.Convert(Utf8OfCodePoint(point)));
    folds_to_ascii_ = folds_to_ascii_ || codes_[point] < 0x80;
  }
}

std::vector<std::string> Encoding::AllCharacters() const {
  std::vector<std::string> all;
  for (int byte = 0x80; byte <= 0xff; ++byte) {
    const auto first = static_cast<char>(byte);
    const std::size_t length = LengthOf(first);
    for (unsigned rest = 0; rest < 1U << (8 * (length - 1)); ++rest) {
      std::string character(1, first);
      if (length == 3) character += static_cast<char>(rest >> 8U);
      if (length > 1) character += static_cast<char>(rest);
      if (IsWellFormed(character)) all.push_back(std::move(character));
    }
  }
  return all;
}

std::string_view Encoding::name() const { return definition_.name; }

std::size_t Encoding::LengthOf(char first) const {
  const EncodingLayout layout = definition_.layout;
  if (layout == EncodingLayout::kOneByte || IsByteIn(first, 0, 0x7f)) return 1;
  if (layout == EncodingLayout::kShiftJis && IsByteIn(first, 0xa1, 0xdf)) return 1;
  return layout == EncodingLayout::kEucJp && first == '\x8f' ? 3 : 2;
}

bool Encoding::IsWellFormed(std::string_view character) const {
  if (character.size() == 1) return character[0] != '\0';
  const auto is_euc = [](char byte) { return IsByteIn(byte, 0xa1, 0xfe); };
  switch (definition_.layout) {
    case EncodingLayout::kShiftJis:
      return (IsByteIn(character[0], 0x81, 0x9f) || IsByteIn(character[0], 0xe0, 0xfc)) &&
             IsByteIn(character[1], 0x40, 0xfc) && character[1] != '\x7f';
    case EncodingLayout::kGbk:
      // libpq writes 0x8d 0x20 in place of bytes that it cannot escape.
      return character[1] != '\0' && character != "\x8d ";
    case EncodingLayout::kEucJp:
      if (character[0] == '\x8e') return IsByteIn(character[1], 0xa1, 0xdf);
      return std::ranges::all_of(character.substr(character.size() - 2), is_euc);
    default:
      return std::ranges::all_of(character, is_euc);
  }
}

SqlResult<std::string_view> Encoding::TakeCharacter(std::string_view& text) const {
  const std::size_t length = LengthOf(text[0]);
  const std::string_view character = text.substr(0, length);
  if (character.size() < length || !IsWellFormed(character)) {
    return Refuse(state::kBadCharacter, fmt::format("invalid byte sequence for encoding \"{}\": {}",
                                                    name(), ShownBytes(character)));
  }
  text.remove_prefix(length);
  return character;
}

SqlStatus Encoding::Decode(std::string_view text, std::string& out) const {
  for (MoveAsciiPrefix(text, out); !text.empty(); MoveAsciiPrefix(text, out)) {
    const SqlResult<std::string_view> character = TakeCharacter(text);
    if (!character) return std::unexpected(character.error());
    const char16_t point = code_points_[CodeOfCharacter(*character)];
    if (point == 0) return NoEquivalent(*character, name(), "UTF8");
    utf8::Append(point, out);
  }
  return {};
}

void Encoding::AppendCode(std::uint16_t code, std::string& out) const {
  const bool has_three = definition_.layout == EncodingLayout::kEucJp && (code & 0x80U) == 0;
  if (has_three) out += '\x8f';
  if (code > 0xff) out += static_cast<char>(code >> 8U);
  out += static_cast<char>(has_three ? code | 0x80U : code);
}

SqlStatus Encoding::Encode(std::string_view text, std::string& out) const {
  for (MoveAsciiPrefix(text, out); !text.empty(); MoveAsciiPrefix(text, out)) {
    const std::string_view character = text.substr(0, utf8::CharacterBytes(text));
    if (character.size() < 2) return CheckText(text.substr(0, 4));
    const std::uint16_t code = codes_[CodePointOfUtf8(character)];
    if (code == 0) return NoEquivalent(character, "UTF8", name());
    AppendCode(code, out);
    text.remove_prefix(character.size());
  }
  return {};
}

std::string Encoding::EncodeLossy(std::string_view text) const {
  std::string out;
  for (MoveAsciiPrefix(text, out); !text.empty(); MoveAsciiPrefix(text, out)) {
    const std::string_view character =
        text.substr(0, std::max<std::size_t>(utf8::CharacterBytes(text), 1));
    if (const std::uint16_t code = codes_[CodePointOfUtf8(character)]; code != 0) {
      AppendCode(code, out);
    } else {
      out += '?';
    }
    text.remove_prefix(character.size());
  }
  return out;
}

SqlResult<std::size_t> Encoding::Count(std::string_view text) const {
  std::size_t count = 0;
  for (; !text.empty(); ++count) {
    if (const auto character = TakeCharacter(text); !character)
      return std::unexpected(character.error());
  }
  return count;
}

std::size_t Encoding::WholeBytes(std::string_view text) const {
  std::size_t end = 0;
  while (end < text.size() && end + LengthOf(text[end]) <= text.size()) end += LengthOf(text[end]);
  return end;
}

}  // namespace coterie::sql

#include "sql/types/jsonpath/tokens.h"

#include <charconv>

#include "base/status.h"
#include "base/utf8.h"
#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

constexpr std::string_view kJsonpathBlanks = " \t\n\r\f",
                           kJsonpathSymbols = "?%$.[]{}()|&!=<>@#,*:-+/";

bool IsJsonpathWordByte(char c) {
  return c != '\0' && c != '\\' && c != '"' && !kJsonpathBlanks.contains(c) &&
         !kJsonpathSymbols.contains(c);
}

std::unexpected<SqlError> BadJsonpathToken(std::string_view what) {
  return Refuse(state::kSyntax, fmt::format("{} in jsonpath input", what));
}

SqlStatus SkipJsonpathBlanks(TextCursor& in) {
  while (true) {
    in.TakeWhile([](char c) { return kJsonpathBlanks.contains(c); });
    if (!in.rest().starts_with("/*")) return {};
    const std::size_t end = in.rest().find("*/", 2);
    if (end == std::string_view::npos) return BadJsonpathToken("unexpected end of comment");
    in.TakeBytes(end + 2);
  }
}

/// After a backslash: xNN, uNNNN, or u{N} with up to six digits.
SqlResult<std::uint32_t> TakeJsonpathCode(TextCursor& in) {
  const bool is_byte = in.TakeBytes(1) == "x";
  const bool braced = !is_byte && in.Take('{');
  const std::size_t count = braced ? in.rest().substr(0, 7).find('}') : is_byte ? 2 : 4;
  const std::string_view digits = in.TakeBytes(count);
  std::uint32_t code = 0;
  const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), code, 16);
  if (read.ec != std::errc{} || static_cast<std::size_t>(read.ptr - digits.data()) != count)
    return BadJsonpathToken(is_byte ? "invalid hex character sequence"
                                    : "invalid unicode sequence");
  if (braced) in.Take('}');
  return code;
}

SqlStatus TakeJsonpathCharacter(TextCursor& in, std::string& out) {
  const auto is_low = [](std::uint32_t code) { return code >= 0xdc00 && code <= 0xdfff; };
  COT_ASSIGN(std::uint32_t code, TakeJsonpathCode(in));
  if (code >= 0xd800 && code <= 0xdfff) {
    std::uint32_t low = 0;
    if (!is_low(code) && in.rest().starts_with("\\u") && in.Take('\\')) {
      COT_ASSIGN(low, TakeJsonpathCode(in));
    }
    if (!is_low(low)) {
      return std::unexpected(
          SqlError{.state = state::kBadText,
                   .message = "invalid input syntax for type jsonpath",
                   .detail = "Unicode low surrogate must follow a high surrogate."});
    }
    code = 0x10000 + ((code - 0xd800) << 10U) + (low - 0xdc00);
  }
  if (code == 0) {
    return std::unexpected(SqlError{.state = state::kUntranslatable,
                                    .message = "unsupported Unicode escape sequence",
                                    .detail = "\\u0000 cannot be converted to text."});
  }
  if (code > 0x10ffff) return BadJsonpathToken("invalid Unicode code point");
  utf8::Append(code, out);
  return {};
}

/// A word, or what stands between quotes.
SqlResult<JsonpathToken> TakeJsonpathText(TextCursor& in, JsonpathToken::Kind kind) {
  constexpr std::string_view kEscapes = "bfnrtv", kEscaped = "\b\f\n\r\t\v";
  const bool quoted = in.Take('"');
  JsonpathToken token{.kind = kind};
  while (true) {
    token.text += in.TakeWhile(
        [&](char c) { return quoted ? c != '"' && c != '\\' : IsJsonpathWordByte(c); });
    if (!in.Take('\\')) break;
    if (in.done() || in.Peek() == '\n') return BadJsonpathToken("unexpected end after backslash");
    if (in.IsAtOneOf("xu")) {
      COT_TRY(TakeJsonpathCharacter(in, token.text));
      continue;
    }
    const char c = in.TakeBytes(1)[0];
    token.text += kEscapes.contains(c) ? kEscaped[kEscapes.find(c)] : c;
  }
  if (quoted && !in.Take('"')) return BadJsonpathToken("unexpected end of quoted string");
  return token;
}

SqlResult<JsonpathToken> TakeJsonpathNumber(TextCursor& in) {
  const std::string_view start = in.rest();
  if (!in.Take('0')) in.TakeDigits();
  bool whole = !in.Take('.');
  if (!whole) in.TakeDigits();
  if (in.Take('e') || in.Take('E')) {
    whole = false;
    in.TakeSign();
    if (in.TakeDigits().empty()) return BadJsonpathToken("invalid numeric literal");
  }
  if (IsJsonpathWordByte(in.Peek())) return BadJsonpathToken("trailing junk after numeric literal");
  return JsonpathToken{.kind = whole ? JsonpathToken::Kind::kInteger : JsonpathToken::Kind::kNumber,
                       .text = std::string(start.substr(0, start.size() - in.rest().size()))};
}

}  // namespace

SqlResult<JsonpathToken> TakeJsonpathToken(TextCursor& in) {
  using enum JsonpathToken::Kind;
  COT_TRY(SkipJsonpathBlanks(in));
  if (in.done()) return JsonpathToken();
  if (ascii::IsDigit(in.Peek(in.Peek() == '.' ? 1 : 0))) return TakeJsonpathNumber(in);
  if (in.Peek() == '$' && (in.Peek(1) == '"' || IsJsonpathWordByte(in.Peek(1)))) {
    in.Take('$');
    if (in.Peek() == '"') return TakeJsonpathText(in, kVariable);
    return JsonpathToken{.kind = kVariable, .text = std::string(in.TakeWhile(IsJsonpathWordByte))};
  }
  if (!in.IsAtOneOf(kJsonpathSymbols))
    return TakeJsonpathText(in, in.Peek() == '"' ? kString : kWord);
  for (const std::string_view pair : {"&&", "||", "**", "<=", ">=", "==", "!=", "<>"}) {
    if (!in.rest().starts_with(pair)) continue;
    in.TakeBytes(2);
    return JsonpathToken{.kind = kSymbol, .text = std::string(pair == "<>" ? "!=" : pair)};
  }
  return JsonpathToken{.kind = kSymbol, .text = std::string(in.TakeBytes(1))};
}

}  // namespace coterie::sql

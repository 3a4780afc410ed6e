#include "cql/parse/tokens.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/user_text.h"
#include "base/utf8.h"
#include "cql/types/type.h"

namespace coterie::cql {
namespace {

constexpr std::size_t kNameBytesMax = 65535;

bool IsDigit(char c) { return c >= '0' && c <= '9'; }
bool IsLetter(char c) { return (c | 0x20) >= 'a' && (c | 0x20) <= 'z'; }
bool IsHexDigit(char c) { return text::HexDigit(c) >= 0; }
bool IsWordPart(char c) { return IsLetter(c) || IsDigit(c) || c == '_'; }

template <class Predicate>
std::size_t SkipWhile(std::string_view text, std::size_t at, Predicate predicate) {
  while (at < text.size() && predicate(text[at])) ++at;
  return at;
}

/// In `shape`, x stands for a hexadecimal digit and 9 for a decimal one.
bool StartsWithShape(std::string_view text, std::string_view shape) {
  return std::ranges::equal(shape, text.substr(0, shape.size()), [](char wanted, char c) {
    return wanted == 'x' ? IsHexDigit(c) : wanted == '9' ? IsDigit(c) : c == wanted;
  });
}

/// False: a comment does not end.
bool SkipSpace(std::string_view& text) {
  for (;;) {
    text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
    if (text.starts_with("--") || text.starts_with("//")) {
      text.remove_prefix(std::min(text.find_first_of("\r\n"), text.size()));
    } else if (text.starts_with("/*")) {
      const std::size_t end = text.find("*/", 2);
      if (end == std::string_view::npos) return false;
      text.remove_prefix(end + 2);
    } else {
      return true;
    }
  }
}

Token ScanNumber(std::string_view text) {
  if (text.starts_with("0x") || text.starts_with("0X")) {
    return {Token::Kind::kHex, text.substr(0, SkipWhile(text, 2, IsHexDigit))};
  }
  const std::size_t whole = SkipWhile(text, 0, IsDigit);
  std::size_t end = whole;
  if (text.substr(end).starts_with('.') && !text.substr(end).starts_with("..")) {
    end = SkipWhile(text, end + 1, IsDigit);
  }
  if (end < text.size() && (text[end] | 0x20) == 'e') {
    const std::string_view sign = text.substr(end + 1, 1);
    const std::size_t digits = end + (sign == "+" || sign == "-" ? 2 : 1);
    if (SkipWhile(text, digits, IsDigit) > digits) end = SkipWhile(text, digits, IsDigit);
  }
  if (end > whole) return {Token::Kind::kFloat, text.substr(0, end)};
  end = SkipWhile(text, whole, [](char c) { return IsWordPart(c) || (c & 0x80) != 0; });
  return {end > whole ? Token::Kind::kDuration : Token::Kind::kInteger, text.substr(0, end)};
}

/// kEnd: `text` begins with no token.
Token Scan(std::string_view text) {
  const char first = text.front();
  if (StartsWithShape(text, "P9999-99-99T99:99:99"))
    return {Token::Kind::kDuration, text.substr(0, 20)};
  if (StartsWithShape(text, "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"))
    return {Token::Kind::kUuid, text.substr(0, 36)};
  if (IsLetter(first)) return {Token::Kind::kWord, text.substr(0, SkipWhile(text, 0, IsWordPart))};
  if (IsDigit(first)) return ScanNumber(text);
  if (text.starts_with("$$")) {
    const std::size_t end = text.find("$$", 2);
    return end == std::string_view::npos ? Token()
                                         : Token{Token::Kind::kString, text.substr(0, end + 2)};
  }
  if (first == '\'' || first == '"') {
    std::size_t end = text.find(first, 1);
    while (end < text.size() - 1 && text[end + 1] == first) end = text.find(first, end + 2);
    if (end == std::string_view::npos) return {};
    return {first == '"' ? Token::Kind::kQuotedName : Token::Kind::kString,
            text.substr(0, end + 1)};
  }
  for (const std::string_view symbol : {"<=", ">=", "!=", "+=", "-=", ".."}) {
    if (text.starts_with(symbol)) return {Token::Kind::kSymbol, text.substr(0, 2)};
  }
  if (!std::string_view("()[]{}<>=,.;:?*+-/%").contains(first)) return {};
  return {Token::Kind::kSymbol, text.substr(0, 1)};
}

}  // namespace

Tokens::Tokens(std::string_view text) : text_(text) {
  if (!utf8::IsValid(text)) Fail(Code::kProtocol, "The statement is not valid UTF-8");
  while (!error_) {
    if (!SkipSpace(text)) Fail(Code::kSyntax, Position(text) + " unterminated comment");
    if (text.empty() || error_) break;
    const Token token = Scan(text);
    if (token.kind == Token::Kind::kEnd) {
      Fail(Code::kSyntax, fmt::format("{} unexpected or unterminated input '{}'", Position(text),
                                      utf8::Prefix(text, 20)));
    } else if (tokens_.size() == kTokensMax) {
      Fail(Code::kInvalid, fmt::format("A statement may have at most {} tokens", kTokensMax));
    }
    tokens_.push_back(token);
    text.remove_prefix(token.text.size());
  }
}

std::string Tokens::Position(std::string_view rest) const {
  const std::string_view before = text_.substr(0, rest.data() - text_.data());
  return fmt::format("line {}:{}", std::ranges::count(before, '\n') + 1,
                     before.size() - (before.rfind('\n') + 1));
}

const Token& Tokens::Peek(std::size_t ahead) const {
  static constexpr Token kEndOfInput;
  return error_ || next_ + ahead >= tokens_.size() ? kEndOfInput : tokens_[next_ + ahead];
}

Token Tokens::Take() {
  const Token token = Peek();
  ++next_;
  return token;
}

bool Tokens::Is(std::string_view word, std::size_t ahead) const {
  const Token& token = Peek(ahead);
  if (token.kind != Token::Kind::kWord)
    return token.kind == Token::Kind::kSymbol && token.text == word;
  return std::ranges::equal(token.text, word,
                            [](char a, char b) { return (IsLetter(a) ? a | 0x20 : a) == b; });
}

bool Tokens::Accept(std::initializer_list<std::string_view> words) {
  std::size_t ahead = 0;
  for (const std::string_view word : words) {
    if (!Is(word, ahead++)) return false;
  }
  next_ += words.size();
  return true;
}

void Tokens::Expect(std::string_view word) {
  if (!Accept(word)) FailExpecting(fmt::format("'{}'", word));
}

bool Tokens::IsIdentifier(std::size_t ahead) const {
  const Token& token = Peek(ahead);
  if (token.text.size() > kNameBytesMax) return false;
  if (token.kind == Token::Kind::kQuotedName) return token.text.size() > 2;
  return token.kind == Token::Kind::kWord && !IsReserved(user_text::Lowercase(token.text));
}

std::string Tokens::Identifier() {
  if (!IsIdentifier()) FailExpecting("an identifier");
  return TakeText();
}

std::string Tokens::TakeText() {
  const Token token = Take();
  if (token.kind == Token::Kind::kWord) return user_text::Lowercase(token.text);
  if (token.kind != Token::Kind::kString && token.kind != Token::Kind::kQuotedName) {
    return std::string(token.text);
  }
  if (token.text.starts_with('$')) return std::string(token.text.substr(2, token.text.size() - 4));
  std::string text;
  for (std::size_t i = 1; i + 1 < token.text.size(); ++i) {
    text.push_back(token.text[i]);
    if (token.text[i] == token.text.front()) ++i;
  }
  return text;
}

void Tokens::FailExpecting(std::string_view expected) {
  if (error_) return;
  const bool at_end = Peek().kind == Token::Kind::kEnd;
  Fail(Code::kSyntax, fmt::format("{} mismatched input '{}' expecting {}",
                                  Position(at_end ? text_.substr(text_.size()) : Peek().text),
                                  at_end ? "<EOF>" : utf8::Prefix(Peek().text, 40), expected));
}

void Tokens::Fail(Code code, std::string message) {
  if (!error_) error_ = CqlError{.code = code, .message = std::move(message)};
}

void Tokens::FailUnsupported(std::string_view feature) {
  Fail(Code::kInvalid, fmt::format("Coterie does not support {}", feature));
}

}  // namespace coterie::cql

#include "sql/types/search/tokenizer.h"

#include <algorithm>
#include <utility>

#include "sql/types/search/characters.h"

namespace coterie::sql::fts {

std::span<const TokenTypeName, kTokenTypeCount> TokenTypeNames() {
  static constexpr TokenTypeName kNames[] = {
      {"asciiword", "Word, all ASCII"},
      {"word", "Word, all letters"},
      {"numword", "Word, letters and digits"},
      {"email", "Email address"},
      {"url", "URL"},
      {"host", "Host"},
      {"sfloat", "Scientific notation"},
      {"version", "Version number"},
      {"hword_numpart", "Hyphenated word part, letters and digits"},
      {"hword_part", "Hyphenated word part, all letters"},
      {"hword_asciipart", "Hyphenated word part, all ASCII"},
      {"blank", "Space symbols"},
      {"tag", "XML tag"},
      {"protocol", "Protocol head"},
      {"numhword", "Hyphenated word, letters and digits"},
      {"asciihword", "Hyphenated word, all ASCII"},
      {"hword", "Hyphenated word, all letters"},
      {"url_path", "URL path"},
      {"file", "File or path name"},
      {"float", "Decimal notation"},
      {"int", "Signed integer"},
      {"uint", "Unsigned integer"},
      {"entity", "XML entity"}};
  return kNames;
}

std::optional<Token> Tokenizer::Next() {
  using enum TokenType;
  if (at_ >= text_.size()) return std::nullopt;
  Extent found;
  if (at_ < url_end_) {
    found = at_ < url_host_end_ ? Extent{kHost, url_host_end_} : Extent{kUrlPath, url_end_};
  } else if (in_compound_) {
    found = ScanCompoundPart();
    in_compound_ = static_cast<bool>(found);
  }
  if (!found) found = Scan();
  if (drops_rest_) return std::nullopt;
  const Token token{found.type, text_.substr(at_, found.end - at_)};
  if (found.type == kUrl) {
    url_end_ = found.end;
  } else if (found.type >= kNumCompound && found.type <= kCompound) {
    in_compound_ = true;
  } else {
    at_ = found.end;
  }
  return token;
}

Tokenizer::Extent Tokenizer::Scan() {
  const char first = text_[at_];
  Extent found;
  if (first == '<') {
    found = ScanTag();
  } else if (in_script_ || first == ' ') {
    return ScanBlank();
  } else if (CharacterAt(text_, at_).is_alphanumeric()) {
    return ScanWord();
  } else if (first == '-' || first == '+') {
    found = ScanSignedNumber();
  } else if (first == '&') {
    found = ScanEntity();
  } else if (first == '/') {
    found = ScanPath(at_ + 1);
  } else if (first == '~' || (first == '.' && (Peek(at_ + 1) == '.' || Peek(at_ + 1) == '/'))) {
    found = ScanPath(at_);
  }
  return found ? found : ScanBlank();
}

Tokenizer::Extent Tokenizer::ScanBlank() const {
  std::size_t end = at_ + CharacterAt(text_, at_).size;
  while (end < text_.size() && text_[end] != '<') {
    const Character next = CharacterAt(text_, end);
    const char c = text_[end];
    if (!in_script_ && (next.is_alphanumeric() || c == '-' || c == '+' || c == '&' || c == '/'))
      break;
    end += next.size;
  }
  return {TokenType::kBlank, end};
}

Tokenizer::Run Tokenizer::RunAt(std::size_t at) const {
  Run run{Skip(at, ascii::IsLetter), Alphabet::kAscii};
  for (;;) {
    const Character next = CharacterAt(text_, run.end);
    if (next.kind == CharacterClass::kDigit) {
      run.alphabet = Alphabet::kLettersAndDigits;
    } else if (next.kind == CharacterClass::kLetter || next.kind == CharacterClass::kMark) {
      run.alphabet = std::max(run.alphabet, Alphabet::kLetters);
    } else if (next.kind != CharacterClass::kAsciiLetter) {
      return run;
    }
    run.end += next.size;
  }
}

std::size_t Tokenizer::ExponentEnd(std::size_t at) const {
  if (Peek(at) != 'e' && Peek(at) != 'E') return 0;
  const std::size_t digits = at + (Peek(at + 1) == '+' || Peek(at + 1) == '-' ? 2 : 1);
  return ascii::IsDigit(Peek(digits)) ? Skip(digits, ascii::IsDigit) : 0;
}

/// A decimal or scientific number, or a version, whose first digits end at `digits_end`.
Tokenizer::Extent Tokenizer::ScanFraction(std::size_t digits_end) const {
  std::size_t end = digits_end;
  int dots = 0;
  for (; Peek(end) == '.' && ascii::IsDigit(Peek(end + 1)); ++dots)
    end = Skip(end + 1, ascii::IsDigit);
  if (dots > 1) return {TokenType::kVersion, end};
  if (const std::size_t exponent = ExponentEnd(end)) return {TokenType::kScientific, exponent};
  return dots == 1 ? Extent{TokenType::kDecimal, end} : Extent{};
}

Tokenizer::Extent Tokenizer::ScanSignedNumber() const {
  const std::size_t end = Skip(at_ + 1, ascii::IsDigit);
  if (end == at_ + 1) return {};
  const Extent number = ScanFraction(end);
  if (!number) return {TokenType::kSignedInteger, end};
  // A version has no sign.
  return number.type == TokenType::kVersion ? Extent{TokenType::kBlank, at_ + 1} : number;
}

/// Whatever begins with a letter or a digit. The longer forms have precedence.
Tokenizer::Extent Tokenizer::ScanWord() {
  using enum TokenType;
  const std::size_t digits_end = Skip(at_, ascii::IsDigit);
  if (digits_end > at_) {
    if (const std::size_t end = ExponentEnd(digits_end)) return {kScientific, end};
  }
  const Run run = RunAt(at_);
  const char next = Peek(run.end);
  const bool is_number = run.end == digits_end;
  const Extent word{is_number                            ? kUnsignedInteger
                    : run.alphabet == Alphabet::kAscii   ? kAsciiWord
                    : run.alphabet == Alphabet::kLetters ? kWord
                                                         : kNumWord,
                    run.end};
  if (next == ' ') return word;
  Extent found = ScanAddress();
  if (found) return found;
  if (next == '-' && !is_number) {
    found = ScanCompound(run);
  } else if (word.type == kWord) {
    return word;
  } else if (next == '/') {
    found = ScanPath(run.end + 1);
  } else if (next == '.' && is_number) {
    found = ScanFraction(run.end);
  } else if (next == '.' && Peek(run.end + 1) != '.' && Peek(run.end + 1) != '/') {
    found = ScanPath(run.end);
  } else if (next == '@') {
    found = ScanEmailHost(run.end);
  } else if (word.type == kAsciiWord && text_.substr(run.end).starts_with("://")) {
    found = {kProtocol, run.end + 3};
  }
  return found ? found : word;
}

/// Words joined by hyphens. A part that is all digits ends it.
Tokenizer::Extent Tokenizer::ScanCompound(Run first) const {
  Run whole = first;
  while (Peek(whole.end) == '-' && CharacterAt(text_, whole.end + 1).is_alphanumeric()) {
    const Run part = RunAt(whole.end + 1);
    if (part.end == Skip(whole.end + 1, ascii::IsDigit)) break;
    whole = {part.end, std::max(whole.alphabet, part.alphabet)};
  }
  if (whole.end == first.end) return {};
  constexpr TokenType kTypes[] = {TokenType::kAsciiCompound, TokenType::kCompound,
                                  TokenType::kNumCompound};
  return {kTypes[std::to_underlying(whole.alphabet)], whole.end};
}

Tokenizer::Extent Tokenizer::ScanCompoundPart() const {
  if (text_[at_] == '-') {
    const Character next = CharacterAt(text_, at_ + 1);
    const bool joins = next.is_alphanumeric() || next.kind == CharacterClass::kMark;
    return joins ? Extent{TokenType::kBlank, at_ + 1} : Extent{};
  }
  if (!CharacterAt(text_, at_).is_alphanumeric()) return {};
  const Run part = RunAt(at_);
  if (part.end == Skip(at_, ascii::IsDigit)) return {};
  constexpr TokenType kTypes[] = {TokenType::kAsciiPart, TokenType::kWordPart, TokenType::kNumPart};
  return {kTypes[std::to_underlying(part.alphabet)], part.end};
}

}  // namespace coterie::sql::fts

// The part of Tokenizer that finds the tags, comments and entities of XML.
#include "sql/types/reals.h"
#include "sql/types/search/characters.h"
#include "sql/types/search/tokenizer.h"
#include "sql/types/text_search.h"

namespace coterie::sql::fts {

namespace {

bool BeginsXmlName(char c) { return ascii::IsLetter(c) || c == ':' || c == '_'; }

std::size_t XmlNameEnd(std::string_view text, std::size_t at) {
  while (at < text.size()) {
    const Character next = CharacterAt(text, at);
    if (!next.is_alphanumeric() && !std::string_view(":_.-").contains(text[at])) break;
    at += next.size;
  }
  return at;
}

bool IsHexadecimalDigit(char c) {
  return ascii::IsDigit(c) || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
}

}  // namespace

std::size_t Tokenizer::AttributeValueEnd(std::size_t at) {
  const char quote = text_[at++];
  // As in PostgreSQL, a backslash directly behind an escaped character escapes nothing.
  for (bool may_escape = true; at < text_.size();) {
    if (text_[at] == quote) return at + 1;
    const bool escapes = may_escape && text_[at] == '\\';
    if (escapes) ++at;
    const std::size_t size = CharacterAt(text_, at).size;
    at += size;
    // PostgreSQL's parser ends without a token if the text's last character is an escaped one.
    if (escapes && size > 0 && at == text_.size()) drops_rest_ = true;
    may_escape = !escapes;
  }
  return 0;
}

void Tokenizer::NoteTagName(std::size_t end) {
  const std::string_view name = text_.substr(at_, end - at_);
  if (IsWord(name, "<script") || IsWord(name, "<style")) in_script_ = true;
  if (IsWord(name, "</script") || IsWord(name, "</style")) in_script_ = false;
}

Tokenizer::Extent Tokenizer::ScanTag() {
  const std::string_view rest = text_.substr(at_);
  if (rest.starts_with("<!--")) {
    const std::size_t close = has_comment_end_ ? FindText(text_, "-->", at_ + 4) : text_.npos;
    has_comment_end_ = close != text_.npos;
    return has_comment_end_ ? Extent{TokenType::kTag, close + 3} : Extent{};
  }
  if (rest.starts_with("<?x") || rest.starts_with("<!D") || rest.starts_with("<!d"))
    return ScanAttributes(at_ + 3);
  const bool closes = Peek(at_ + 1) == '/';
  if (closes ? !ascii::IsLetter(Peek(at_ + 2)) : !BeginsXmlName(Peek(at_ + 1))) return {};
  const std::size_t end = XmlNameEnd(text_, at_ + 2);
  if (Peek(end) == '/' && Peek(end + 1) == '>') return {TokenType::kTag, end + 2};
  if (Peek(end) != '>' && !CharacterAt(text_, end).is_space()) return {};
  NoteTagName(end);
  return ScanAttributes(end);
}

// A scan that fails needs no memory. It ends at the next '<' outside quotes, so at most three scans
// pass any byte: one outside quotes and one within each kind.
Tokenizer::Extent Tokenizer::ScanAttributes(std::size_t at) {
  while (at != 0 && at < text_.size()) {
    const char c = text_[at];
    const Character next = CharacterAt(text_, at);
    if (c == '>') return {TokenType::kTag, at + 1};
    if (c == '\'' || c == '"') {
      at = AttributeValueEnd(at);
    } else if (next.is_space() || ascii::IsLetter(c) || ascii::IsDigit(c) ||
               std::string_view("=-_#/:.&?%~").contains(c)) {
      at += next.size;
    } else {
      break;
    }
  }
  return {};
}

Tokenizer::Extent Tokenizer::ScanEntity() const {
  std::size_t begin = at_ + 1, end = begin;
  if (BeginsXmlName(Peek(begin))) {
    end = XmlNameEnd(text_, begin);
  } else if (Peek(begin) == '#') {
    const bool is_hexadecimal = Peek(begin + 1) == 'x' || Peek(begin + 1) == 'X';
    begin += is_hexadecimal ? 2 : 1;
    end = Skip(begin, is_hexadecimal ? IsHexadecimalDigit : ascii::IsDigit);
  }
  return end > begin && Peek(end) == ';' ? Extent{TokenType::kEntity, end + 1} : Extent{};
}

}  // namespace coterie::sql::fts

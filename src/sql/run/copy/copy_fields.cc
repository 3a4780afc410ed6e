#include "sql/run/copy/copy_fields.h"

#include "base/text.h"

namespace coterie::sql {
namespace {

int CopyOctalDigit(char c) { return c >= '0' && c <= '7' ? c - '0' : -1; }

/// Up to `digits_max` digits off the front of `text`, as one byte.
char TakeCopyNumber(std::string_view& text, int (*digit)(char), int base, int digits_max) {
  int value = 0;
  for (int n = 0; n < digits_max && !text.empty() && digit(text.front()) >= 0; ++n) {
    value = value * base + digit(text.front());
    text.remove_prefix(1);
  }
  return static_cast<char>(value);
}

/// What stands behind a backslash, taken off the front of `text`. Requires: it is not empty.
char TakeCopyEscape(std::string_view& text) {
  const char c = text.front();
  if (CopyOctalDigit(c) >= 0) return TakeCopyNumber(text, CopyOctalDigit, 8, 3);
  text.remove_prefix(1);
  switch (c) {
    case 'x':
      return text.empty() || text::HexDigit(text.front()) < 0
                 ? c
                 : TakeCopyNumber(text, text::HexDigit, 16, 2);
    case 'b':
      return '\b';
    case 'f':
      return '\f';
    case 'n':
      return '\n';
    case 'r':
      return '\r';
    case 't':
      return '\t';
    case 'v':
      return '\v';
    default:
      return c;
  }
}

}  // namespace

SqlStatus CopyFields::Cut(std::string_view line, const CopyOrder& order) {
  bytes_.clear();
  fields_.clear();
  if (order.format == CopyOrder::Format::kCsv) return CutCsv(line, order);
  CutText(line, order);
  return {};
}

void CopyFields::End(std::size_t begin, std::string_view raw, const CopyOrder& order, bool quoted) {
  // No row or header may have so many, and a line of delimiters would take 24 times its size.
  constexpr std::size_t kKeptFieldsMax = 65'536;
  if (fields_.size() == kKeptFieldsMax) return;
  fields_.push_back({begin, bytes_.size(), !quoted && raw == order.null});
}

void CopyFields::CutText(std::string_view line, const CopyOrder& order) {
  for (std::string_view rest = line;;) {
    const std::string_view field = rest;
    const std::size_t begin = bytes_.size();
    for (;;) {
      std::size_t plain = 0;
      while (plain < rest.size() && rest[plain] != order.delimiter && rest[plain] != '\\') ++plain;
      bytes_ += rest.substr(0, plain);
      rest.remove_prefix(plain);
      // A backslash at the end protects nothing, and is dropped.
      if (rest.size() < 2 || rest.front() == order.delimiter) break;
      rest.remove_prefix(1);
      bytes_ += TakeCopyEscape(rest);
    }
    End(begin, field.substr(0, field.size() - rest.size()), order, /*quoted=*/false);
    if (rest.empty() || rest.front() != order.delimiter) return;
    rest.remove_prefix(1);
  }
}

SqlStatus CopyFields::CutCsv(std::string_view line, const CopyOrder& order) {
  for (std::string_view rest = line;;) {
    const std::string_view field = rest;
    const std::size_t begin = bytes_.size();
    bool quoted = false;
    bool inside = false;
    while (!rest.empty() && (inside || rest.front() != order.delimiter)) {
      const char special = inside ? order.escape : order.delimiter;
      std::size_t plain = 0;
      while (plain < rest.size() && rest[plain] != special && rest[plain] != order.quote) ++plain;
      if (plain > 0) {
        bytes_ += rest.substr(0, plain);
        rest.remove_prefix(plain);
        continue;
      }
      const char c = rest.front();
      rest.remove_prefix(1);
      const bool protects = inside && c == order.escape && !rest.empty() &&
                            (rest.front() == order.escape || rest.front() == order.quote);
      if (protects) {
        bytes_ += rest.front();
        rest.remove_prefix(1);
      } else if (c == order.quote) {
        inside = !inside;
        quoted = true;
      } else {
        bytes_ += c;
      }
    }
    if (inside) return Refuse("22P04", "unterminated CSV quoted field");
    End(begin, field.substr(0, field.size() - rest.size()), order, quoted);
    if (rest.empty()) return {};
    rest.remove_prefix(1);
  }
}

}  // namespace coterie::sql

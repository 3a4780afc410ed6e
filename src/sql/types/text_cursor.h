#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace coterie::sql {

/// Character classes of ASCII that do not depend on the process's locale.
namespace ascii {
constexpr bool IsDigit(char c) { return c >= '0' && c <= '9'; }
constexpr bool IsLetter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
constexpr bool IsSpace(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }
constexpr bool IsPunctuation(char c) { return c > ' ' && c <= '~' && !IsDigit(c) && !IsLetter(c); }
}  // namespace ascii

/// A read position in a text. A parser backtracks by reading from a copy.
class TextCursor {
 public:
  explicit TextCursor(std::string_view text) : rest_(text) {}

  bool done() const { return rest_.empty(); }
  std::string_view rest() const { return rest_; }
  /// The zero byte beyond the end.
  char Peek(std::size_t ahead = 0) const { return ahead < rest_.size() ? rest_[ahead] : '\0'; }
  bool IsAtOneOf(std::string_view set) const { return !done() && set.contains(rest_.front()); }

  /// Consumes `c` if it comes next.
  bool Take(char c) { return rest_.starts_with(c) && !TakeBytes(1).empty(); }
  /// Fewer at the end of the text.
  std::string_view TakeBytes(std::size_t count) {
    const std::string_view taken = rest_.substr(0, count);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  template <class Predicate>
  std::string_view TakeWhile(Predicate accepts) {
    std::size_t count = 0;
    while (count < rest_.size() && accepts(rest_[count])) ++count;
    return TakeBytes(count);
  }
  std::string_view TakeDigits() { return TakeWhile(ascii::IsDigit); }
  std::string_view TakeLetters() { return TakeWhile(ascii::IsLetter); }
  std::string_view TakeSpaces() { return TakeWhile(ascii::IsSpace); }
  /// -1 for a minus sign, 1 for a plus sign, 0 if neither comes next.
  int TakeSign() { return Take('-') ? -1 : Take('+') ? 1 : 0; }

 private:
  std::string_view rest_;
};

}  // namespace coterie::sql

#pragma once

#include <cstddef>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cql/types/error.h"

namespace coterie::cql {

struct Token {
  enum class Kind : std::uint8_t {
    kWord,
    kQuotedName,
    kString,
    kInteger,
    kFloat,
    kUuid,
    kHex,
    kDuration,
    kSymbol,
    kEnd,
  };
  Kind kind = Kind::kEnd;
  std::string_view text;  ///< as written, with its quotes
};

/// The tokens of a statement, and the first error in it. After an error only kEnd follows, so a
/// parser needs to check only at its end.
class Tokens {
 public:
  static constexpr std::size_t kTokensMax = 1'000'000;

  /// `text` outlives it.
  explicit Tokens(std::string_view text);

  std::size_t size() const { return tokens_.size(); }
  const Token& Peek(std::size_t ahead = 0) const;
  Token Take();
  /// The statement's text from `first` up to the last token taken.
  std::string_view TextSince(const Token& first) const {
    return error_ ? "" : std::string_view(first.text.begin(), tokens_[next_ - 1].text.end());
  }
  /// `word` is a symbol, or a keyword in lower case.
  bool Is(std::string_view word, std::size_t ahead = 0) const;
  /// Takes the words if all of them come next.
  bool Accept(std::initializer_list<std::string_view> words);
  bool Accept(std::string_view word) { return Accept({word}); }
  void Expect(std::string_view word);

  bool IsIdentifier(std::size_t ahead = 0) const;
  /// In lower case, unless it has quotes.
  std::string Identifier();
  /// The next token without its quotes; a word in lower case.
  std::string TakeText();

  /// A syntax error at the next token.
  void FailExpecting(std::string_view expected);
  void Fail(Code code, std::string message);
  /// For what Cassandra has and Coterie does not.
  void FailUnsupported(std::string_view feature);
  const std::optional<CqlError>& error() const { return error_; }

 private:
  std::string Position(std::string_view rest) const;

  const std::string_view text_;
  std::vector<Token> tokens_;
  std::size_t next_ = 0;
  std::optional<CqlError> error_;
};

}  // namespace coterie::cql

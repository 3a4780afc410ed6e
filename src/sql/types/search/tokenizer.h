#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

namespace coterie::sql::fts {

/// The token types of PostgreSQL's default parser, with its numbers [PG15 §12.5].
enum class TokenType : std::uint8_t {
  kAsciiWord = 1,
  kWord,
  kNumWord,
  kEmail,
  kUrl,
  kHost,
  kScientific,
  kVersion,
  kNumPart,
  kWordPart,
  kAsciiPart,
  kBlank,
  kTag,
  kProtocol,
  kNumCompound,
  kAsciiCompound,
  kCompound,
  kUrlPath,
  kFile,
  kDecimal,
  kSignedInteger,
  kUnsignedInteger,
  kEntity,
};
inline constexpr std::size_t kTokenTypeCount = 23;

struct TokenTypeName {
  std::string_view alias;
  std::string_view description;
};
/// In the order of their numbers, from 1.
std::span<const TokenTypeName, kTokenTypeCount> TokenTypeNames();

struct Token {
  TokenType type;
  std::string_view text;
};

/// Splits a text as PostgreSQL's default parser does. A hyphenated word is followed by its parts,
/// and a URL by its host and its path; all other tokens cover the text once.
///
/// It takes linear time. Where a form can fail after reading far ahead, the outcome is remembered
/// for the tokens that begin within that stretch.
class Tokenizer {
 public:
  /// `text` is UTF-8, and outlives the tokens.
  explicit Tokenizer(std::string_view text) : text_(text) {}

  /// Nullopt: the text has ended.
  std::optional<Token> Next();

 private:
  /// A token that begins at `at_`. An `end` of 0 means that there is none.
  struct Extent {
    TokenType type = TokenType::kBlank;
    std::size_t end = 0;
    explicit operator bool() const { return end != 0; }
  };
  /// Of a word; each includes the ones before it.
  enum class Alphabet : std::uint8_t { kAscii, kLetters, kLettersAndDigits };
  struct Run {
    std::size_t end;
    Alphabet alphabet;
  };
  /// Labels of ASCII letters and digits, joined by single dots, hyphens or underscores.
  struct Labels {
    std::size_t end = 0;
    // The last label that can end a host name: two or more letters behind a dot.
    std::size_t domain_begin = 0;
    std::size_t domain_end = 0;
  };

  char Peek(std::size_t at) const { return at < text_.size() ? text_[at] : '\0'; }
  template <class Predicate>
  std::size_t Skip(std::size_t at, Predicate accepts) const {
    while (at < text_.size() && accepts(text_[at])) ++at;
    return at;
  }

  // tokenizer.cc: words, numbers and blanks
  Extent Scan();
  Extent ScanBlank() const;
  Extent ScanWord();
  Extent ScanSignedNumber() const;
  Extent ScanFraction(std::size_t digits_end) const;
  Extent ScanCompound(Run first) const;
  Extent ScanCompoundPart() const;
  Run RunAt(std::size_t at) const;
  /// The end of "e-5" at `at`; 0: there is none.
  std::size_t ExponentEnd(std::size_t at) const;

  // tokenizer_addresses.cc: hosts, URLs, email addresses and paths
  Extent ScanAddress();
  Extent ScanEmailHost(std::size_t sign);
  Extent ScanPath(std::size_t at);
  Labels LabelsAt(std::size_t at) const;
  std::size_t HostEnd(const Labels& labels) const;

  // tokenizer_markup.cc: tags, comments and entities
  Extent ScanTag();
  Extent ScanAttributes(std::size_t at);
  /// Behind the quoted value at `at`; 0: it does not end.
  std::size_t AttributeValueEnd(std::size_t at);
  Extent ScanEntity() const;
  void NoteTagName(std::size_t end);

  const std::string_view text_;
  std::size_t at_ = 0;
  bool drops_rest_ = false;   // see AttributeValueEnd
  bool in_compound_ = false;  // the parts of a hyphenated word come next
  bool in_script_ = false;    // all but tags is blank, as in <script> and <style>
  std::size_t url_host_end_ = 0;
  std::size_t url_end_ = 0;  // above `at_`: the host or the path of a URL comes next

  Labels labels_;                  // those that were scanned last
  std::size_t hosts_end_ = 0;      // of the last series of host names joined by '@'
  std::size_t hosts_left_ = 0;     // in that series behind `hosts_counted_`
  std::size_t hosts_counted_ = 0;  // the offset of one of its '@'
  std::size_t no_path_until_ = 0;  // no path goes on behind a slash before this offset
  bool has_comment_end_ = true;    // false: there is no "-->" in the rest of the text
};

}  // namespace coterie::sql::fts

#include <re2/re2.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <ranges>

#include "sql/types/patterns.h"
#include "sql/types/regex_classes.h"
#include "sql/types/text_cursor.h"
#include "sql/types/text_search.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kCachedMax = 32;
constexpr std::size_t kPatternBytesMax = 256 << 10, kTranslatedBytesMax = 4 << 20;
/// A pattern of this size may search any text.
constexpr std::size_t kSmallPatternSize = 32;
constexpr std::string_view kMark = "\\b";

std::unexpected<SqlError> Bad(std::string_view why) {
  return Refuse(state::kBadRegex, fmt::format("invalid regular expression: {}", why));
}
std::unexpected<SqlError> NotSupported(std::string_view what) {
  return Refuse(state::kNotSupported,
                fmt::format("regular expressions with {} are not supported", what));
}

std::unexpected<SqlError> BadRegexEscape() { return Bad("invalid escape \\ sequence"); }

/// Which match an expression prefers is decided by its first quantifier, and an alternation always
/// prefers the longest [PG15 §9.7.3.5].
class Preference {
 public:
  void Atom() {
    if (!groups_.back()) groups_.back() = last_;
    last_.reset();
  }
  void Quantifier(bool lazy) { last_ = lazy; }
  void Alternation() { groups_.back() = false; }
  void Open() {
    Atom();
    groups_.emplace_back();
  }
  void Close() {
    Atom();
    if (groups_.size() == 1) return;
    last_ = groups_.back();
    groups_.pop_back();
  }
  bool shortest() const { return groups_.front().value_or(last_.value_or(false)); }

 private:
  // Whether each open group, and the last atom, prefers the shortest; empty: it has no preference.
  std::vector<std::optional<bool>> groups_{std::nullopt};
  std::optional<bool> last_;
};

/// PostgreSQL's advanced expressions in RE2's words. `parts` are those of the text; without them
/// the pattern means what it did before format version 10.
class Translation {
 public:
  Translation(std::string_view pattern, RegexOptions options, std::optional<UnicodeParts> parts)
      : rest_(pattern), options_(options), parts_(parts) {}

  SqlStatus Run() {
    if (Taken("***=")) options_.literal = true;
    Taken("***:");
    if (!options_.literal) {
      if (auto read = ReadOptions(); !read) return read;
    }
    if (options_.literal) {
      out_ = RE2::QuoteMeta(re2::StringPiece(rest_.data(), rest_.size()));
      return {};
    }
    while (!rest_.empty() && out_.size() <= kTranslatedBytesMax) {
      if (auto next = Next(); !next) return next;
    }
    if (!rest_.empty()) return Bad("regular expression is too complex");
    return {};
  }

  std::string expression() const {
    return options_.lines || options_.line_anchors ? "(?m)" + out_ : out_;
  }
  const RegexOptions& options() const { return options_; }
  bool shortest() const { return parts_ && preference_.shortest(); }
  bool longest() const { return parts_ ? !preference_.shortest() : !lazy_; }
  /// Whether other `parts` would give another expression.
  bool has_classes() const { return has_classes_; }

 private:
  bool Taken(std::string_view prefix) {
    if (!rest_.starts_with(prefix)) return false;
    rest_.remove_prefix(prefix.size());
    return true;
  }
  void Copy(std::size_t count) {
    out_ += rest_.substr(0, count);
    rest_.remove_prefix(std::min(count, rest_.size()));
  }

  /// "(?i)" at the beginning.
  SqlStatus ReadOptions() {
    if (!rest_.starts_with("(?") || rest_.size() < 3 || rest_[2] < 'a' || rest_[2] > 'z') return {};
    const std::size_t end = rest_.find(')');
    if (end == std::string_view::npos) return Bad("parentheses () not balanced");
    const auto read = RegexOptionsOf(rest_.substr(2, end - 2));
    if (!read) return std::unexpected(read.error());
    if (parts_) {
      const std::string_view letters = rest_.substr(2, end - 2);
      options_.fold &= !letters.contains('c');
      if (letters.contains('s'))
        options_.lines = options_.line_anchors = options_.line_classes = false;
      options_.literal = read->literal;
    }
    options_.fold |= read->fold;
    options_.lines |= read->lines;
    rest_.remove_prefix(end + 1);
    return {};
  }

  /// Reads a quantifier if one is next.
  SqlResult<bool> Quantifier() {
    TextCursor in(rest_);
    bool fixed = false;
    if (in.Take('{')) {
      if (in.TakeDigits().empty()) return false;
      fixed = !in.Take(',');
      in.TakeDigits();
      if (!in.Take('}')) return Bad("braces {} not balanced");
    } else if (!in.Take('*') && !in.Take('+') && !in.Take('?')) {
      return false;
    }
    if (rest_.starts_with("{1,1}?")) return NotSupported("escape-double-quote separators");
    const bool lazy = in.Take('?');
    if (!fixed) preference_.Quantifier(lazy);
    Copy(rest_.size() - in.rest().size());
    return true;
  }

  SqlStatus Next() {
    if (parts_) {
      const auto quantifier = Quantifier();
      if (!quantifier) return std::unexpected(quantifier.error());
      if (*quantifier) return {};
      preference_.Atom();
      if (rest_[0] == '(') preference_.Open();
      if (rest_[0] == ')') preference_.Close();
      if (rest_[0] == '|') preference_.Alternation();
    }
    if (Taken("[[:<:]]") || Taken("[[:>:]]")) {
      out_ += kMark;
      return {};
    }
    switch (rest_.front()) {
      case '\\':
        return parts_ ? Escape() : AsciiEscape();
      case '[':
        return parts_ ? Bracket() : AsciiBracket();
      case '(':
        if (rest_.starts_with("(?") && !rest_.starts_with("(?:")) return NotSupported("lookaround");
        Copy(rest_.starts_with("(?:") ? 3 : 1);
        return {};
      case '*':
      case '+':
      case '?':
      case '}':
        if (!parts_ && rest_.size() > 1 && rest_[1] == '?') {
          if (out_.ends_with("{1,1")) return NotSupported("escape-double-quote separators");
          lazy_ = true;
          Copy(1);
        }
        Copy(1);
        return {};
      default:
        Copy(1);
        return {};
    }
  }

  SqlStatus AppendClass(std::string_view name, bool negated) {
    const auto ranges = ClassRanges(name, negated, parts_.value_or(0));
    if (!ranges) return Bad("invalid character class");
    has_classes_ |= negated || name != "digit";
    out_ += *ranges;
    return {};
  }

  /// The digits of \x, \u, \U and \0.
  SqlStatus AppendCode(int base, std::size_t digits_min, std::size_t digits_max) {
    const std::string_view digits = rest_.substr(0, digits_max);
    std::uint32_t code = 0;
    const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), code, base);
    const auto count = static_cast<std::size_t>(read.ptr - digits.data());
    if (read.ec != std::errc{} || count < digits_min || code > 0x10ffff) return BadRegexEscape();
    rest_.remove_prefix(count);
    out_ += fmt::format("\\x{{{:x}}}", code);
    return {};
  }

  /// The escapes that mean the same inside and outside brackets [PG15 §9.7.3.3].
  SqlStatus CharacterEscape() {
    constexpr std::string_view kLetters = "abBefnrtv", kMeanings = "\a\b\\\x1b\f\n\r\t\v";
    const char c = rest_[1];
    rest_.remove_prefix(c == '0' || (c & 0x80) != 0 ? 1 : 2);
    const auto append = [&](int code) { out_ += fmt::format("\\x{:02x}", code); };
    if (c == '0') return AppendCode(8, 1, 3);
    if (c == 'x') return AppendCode(16, 1, rest_.size());
    if (c == 'u') return AppendCode(16, 4, 4);
    if (c == 'U') return AppendCode(16, 8, 8);
    if (c == 'd' || c == 'D') return AppendClass("digit", c == 'D');
    if (c == 's' || c == 'S') return AppendClass("space", c == 'S');
    if (c == 'w' || c == 'W') return AppendClass("word", c == 'W');
    if (c == 'c' && !rest_.empty() && (rest_[0] & 0x80) == 0) {
      append(rest_[0] & 0x1f);
      rest_.remove_prefix(1);
    } else if (kLetters.contains(c)) {
      append(kMeanings[kLetters.find(c)]);
    } else if (ascii::IsLetter(c) || ascii::IsDigit(c)) {
      return BadRegexEscape();
    } else if ((c & 0x80) == 0) {
      append(c);
    }
    return {};
  }

  SqlStatus Escape() {
    if (rest_.size() < 2 || std::string_view("123456789AZmMyY").contains(rest_[1])) {
      return AsciiEscape();
    }
    const bool is_class = std::string_view("dDsSwW").contains(rest_[1]);
    if (is_class) out_ += '[';
    if (auto read = CharacterEscape(); !read) return read;
    if (is_class) out_ += ']';
    return {};
  }

  /// One character, escape or class of a bracket expression.
  SqlStatus BracketItem() {
    if (rest_.size() >= 2 && rest_[0] == '\\') return CharacterEscape();
    if (rest_.starts_with("[.") || rest_.starts_with("[=")) {
      return NotSupported("collating elements");
    }
    if (!Taken("[:")) {
      if (rest_[0] == '[' || rest_[0] == ']') out_ += '\\';
      Copy(1);
      return {};
    }
    const std::string_view name = rest_.substr(0, rest_.find(":]"));
    rest_.remove_prefix(name.size());
    if (!Taken(":]")) return Bad("brackets [] not balanced");
    return AppendClass(options_.fold && (name == "lower" || name == "upper") ? "alpha" : name,
                       false);
  }

  SqlStatus Bracket() {
    const bool negated = rest_.starts_with("[^");
    Copy(negated ? 2 : 1);
    if (negated && (options_.lines || options_.line_classes))
      out_ += "\\n-\\n";  // a range, so that a - after it is itself
    do {
      if (rest_.empty()) return Bad("brackets [] not balanced");
      if (out_.size() > kTranslatedBytesMax) return Bad("regular expression is too complex");
      if (auto item = BracketItem(); !item) return item;
    } while (!rest_.starts_with(']'));
    Copy(1);
    return {};
  }

  SqlStatus AsciiEscape() {
    if (rest_.size() < 2) return BadRegexEscape();
    const char c = rest_[1];
    if (c == 'C') return BadRegexEscape();  // RE2 would match half a character
    if (c >= '1' && c <= '9') return NotSupported("back references");
    if (std::string_view("mMy<>").contains(c)) {
      out_ += kMark;
    } else if (c == 'Y') {
      out_ += "\\B";
    } else if (c == 'b') {
      out_ += "\\x08";
    } else if (c == 'B') {
      out_ += "\\\\";
    } else if (c == 'Z') {
      out_ += "\\z";
    } else if (c == 'e') {
      out_ += "\\x1b";
    } else if (c == 'u' || c == 'U') {
      const std::size_t digits = c == 'u' ? 4 : 8;
      if (rest_.size() < digits + 2) return BadRegexEscape();
      out_ += fmt::format("\\x{{{}}}", rest_.substr(2, digits));
      rest_.remove_prefix(digits);
    } else if ((c & 0x80) != 0) {  // RE2 takes no backslash before other characters than ASCII
      out_ += c;
    } else {
      out_ += rest_.substr(0, 2);
    }
    rest_.remove_prefix(2);
    return {};
  }

  SqlStatus AsciiBracket() {
    std::size_t end = rest_.starts_with("[^") ? 2 : 1;
    if (end < rest_.size() && rest_[end] == ']') ++end;
    for (; end < rest_.size() && rest_[end] != ']'; ++end) {
      if (rest_[end] == '\\') ++end;
      if (rest_.substr(end).starts_with("[:")) end = rest_.find(":]", end) + 1;
      if (end == 0) break;
    }
    if (end == 0 || end >= rest_.size()) return Bad("brackets [] not balanced");
    Copy(end + 1);
    return {};
  }

  std::string_view rest_;
  RegexOptions options_;
  const std::optional<UnicodeParts> parts_;
  std::string out_;
  Preference preference_;
  bool lazy_ = false;  ///< without `parts`: some quantifier is
  bool has_classes_ = false;
};

class Compiled final : public Regex {
 public:
  Compiled(const Translation& translation, const Compiled* for_ascii)
      : re_(translation.expression(), OptionsOf(translation)),
        has_classes_(translation.has_classes()),
        shortest_(translation.shortest()),
        // Wider classes add instructions, but no more of them are active at a time.
        size_(for_ascii != nullptr ? for_ascii->size_
                                   : static_cast<std::size_t>(re_.ProgramSize())) {}

  const RE2& re() const { return re_; }
  bool has_classes() const { return has_classes_; }
  std::size_t size() const override { return size_; }
  bool Matches(std::string_view text) const override {
    return re_.Match({text.data(), text.size()}, 0, text.size(), RE2::UNANCHORED, nullptr, 0);
  }
  std::optional<RegexMatch> Find(std::string_view text, std::size_t begin) const override {
    std::vector<re2::StringPiece> found(static_cast<std::size_t>(re_.NumberOfCapturingGroups()) +
                                        1);
    const re2::StringPiece all(text.data(), text.size());
    if (!re_.Match(all, begin, text.size(), RE2::UNANCHORED, found.data(),
                   static_cast<int>(found.size()))) {
      return std::nullopt;
    }
    if (shortest_) Shorten(all, found);
    RegexMatch match;
    for (const auto& group : found) match.emplace_back(group.data(), group.size());
    return match;
  }

 private:
  /// Replaces a match by the shortest one that begins at the same place.
  void Shorten(re2::StringPiece text, std::vector<re2::StringPiece>& found) const {
    const auto begin = static_cast<std::size_t>(found[0].data() - text.data());
    const std::size_t end = begin + found[0].size();
    const auto none_up_to = [&](std::size_t limit) {
      return !re_.Match(text, begin, limit, RE2::ANCHOR_START, nullptr, 0);
    };
    if (begin == end || none_up_to(end - 1)) return;
    const auto limits = std::views::iota(begin, end);
    re_.Match(text, begin, *std::ranges::partition_point(limits, none_up_to), RE2::ANCHOR_BOTH,
              found.data(), static_cast<int>(found.size()));
  }

  static RE2::Options OptionsOf(const Translation& translation) {
    RE2::Options how;
    how.set_log_errors(false);
    how.set_case_sensitive(!translation.options().fold);
    how.set_dot_nl(!translation.options().lines && !translation.options().line_classes);
    how.set_longest_match(translation.longest());
    return how;
  }

  RE2 re_;
  bool has_classes_;
  bool shortest_;
  std::size_t size_;
};

}  // namespace

struct PatternCache::Patterns {
  /// `for_ascii`: the same pattern compiled for no `parts`, unless that is what is asked for.
  SqlResult<std::shared_ptr<const Compiled>> Get(std::string_view pattern, RegexOptions options,
                                                 UnicodeParts parts, const Compiled* for_ascii) {
    std::string key =
        fmt::format("{:d}{:d}{:d}{:d}{:d}{} {}", options.fold, options.lines, options.literal,
                    options.line_anchors, options.line_classes, parts, pattern);
    if (const auto at = known.find(key); at != known.end()) return at->second;
    Translation translation(pattern, options, ascii_only ? std::nullopt : std::optional(parts));
    if (auto run = translation.Run(); !run) return std::unexpected(std::move(run.error()));
    auto compiled = std::make_shared<const Compiled>(translation, for_ascii);
    if (!compiled->re().ok()) return Bad(Clipped(compiled->re().error(), 200));
    if (known.size() >= kCachedMax) known.clear();
    known.emplace(std::move(key), compiled);
    return compiled;
  }

  std::map<std::string, std::shared_ptr<const Compiled>> known;
  bool ascii_only = false;
  std::optional<PatternCache> ascii;
};
PatternCache::PatternCache() : patterns_(std::make_unique<Patterns>()) {}
PatternCache::~PatternCache() = default;

PatternCache& AsciiPatterns(PatternCache& cache) {
  std::optional<PatternCache>& ascii = cache.patterns().ascii;
  if (!ascii) ascii.emplace().patterns().ascii_only = true;
  return *ascii;
}

SqlResult<RegexOptions> RegexOptionsOf(std::string_view letters) {
  RegexOptions options;
  for (const char& letter : letters) {
    switch (letter) {
      case 'g':
        options.all = true;
        break;
      case 'i':
        options.fold = true;
        break;
      case 'c':
        options.fold = false;
        break;
      case 'm':
      case 'n':
        options.lines = true;
        break;
      case 's':
        options.lines = false;
        break;
      case 'q':
        options.literal = true;
        break;
      case 'e':
      case 't':
        break;
      case 'b':
      case 'p':
      case 'w':
      case 'x':
        return NotSupported(fmt::format("option \"{}\"", letter));
      default:
        return Refuse(state::kBadParameter,
                      fmt::format("invalid regular expression option: \"{}\"",
                                  FirstCharacterOf({&letter, letters.data() + letters.size()})));
    }
  }
  return options;
}

SqlResult<std::shared_ptr<const Regex>> Compile(std::string_view pattern, RegexOptions options,
                                                std::string_view text, PatternCache* cache) {
  if (pattern.size() > kPatternBytesMax) return Bad("regular expression is too complex");
  PatternCache::Patterns own;
  PatternCache::Patterns& patterns = cache != nullptr ? cache->patterns() : own;
  const auto for_ascii = patterns.Get(pattern, options, 0, nullptr);
  if (!for_ascii) return for_ascii;
  // RE2 cannot be interrupted, so a search that might hold the thread for long does not start.
  const std::size_t size = (*for_ascii)->size();
  if (size > kSmallPatternSize && (size - kSmallPatternSize) * text.size() > kPatternStepsMax) {
    return Refuse(
        state::kTooLarge,
        fmt::format("regular expression is too complex for a text of {} bytes", text.size()));
  }
  const UnicodeParts parts = (*for_ascii)->has_classes() ? UnicodePartsOf(text) : 0;
  return parts == 0 ? for_ascii : patterns.Get(pattern, options, parts, for_ascii->get());
}

}  // namespace coterie::sql

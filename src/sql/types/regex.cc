#include <re2/re2.h>

#include <map>

#include "sql/types/patterns.h"
#include "sql/types/text_search.h"
#include "sql/types/texts.h"

namespace coterie::sql {

struct PatternCache::Patterns {
  std::map<std::string, std::shared_ptr<const Regex>, std::less<>> compiled;
};
PatternCache::PatternCache() : patterns_(std::make_unique<Patterns>()) {}
PatternCache::~PatternCache() = default;

namespace {

constexpr std::size_t kCachedMax = 64;
constexpr std::string_view kMark = "\\b";

std::unexpected<SqlError> Bad(std::string_view why) {
  return Refuse(state::kBadRegex, fmt::format("invalid regular expression: {}", why));
}
std::unexpected<SqlError> NotSupported(std::string_view what) {
  return Refuse(state::kNotSupported,
                fmt::format("regular expressions with {} are not supported", what));
}

/// PostgreSQL's advanced expressions in RE2's words.
class Translation {
 public:
  Translation(std::string_view pattern, RegexOptions options) : rest_(pattern), options_(options) {}

  SqlStatus Run() {
    if (Taken("***=")) options_.literal = true;
    Taken("***:");
    if (options_.literal) {
      out_ = RE2::QuoteMeta(re2::StringPiece(rest_.data(), rest_.size()));
      return {};
    }
    if (auto read = ReadOptions(); !read) return read;
    while (!rest_.empty()) {
      if (auto next = Next(); !next) return next;
    }
    return {};
  }

  std::string expression() const { return options_.lines ? "(?m)" + out_ : out_; }
  const RegexOptions& options() const { return options_; }
  /// Whether it asks for the shortest match somewhere.
  bool lazy() const { return lazy_; }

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
    options_.fold |= read->fold;
    options_.lines |= read->lines;
    rest_.remove_prefix(end + 1);
    return {};
  }

  SqlStatus Next() {
    if (Taken("[[:<:]]") || Taken("[[:>:]]")) {
      out_ += kMark;
      return {};
    }
    switch (rest_.front()) {
      case '\\':
        return Escape();
      case '[':
        return Bracket();
      case '(':
        if (rest_.starts_with("(?") && !rest_.starts_with("(?:")) return NotSupported("lookaround");
        Copy(rest_.starts_with("(?:") ? 3 : 1);
        return {};
      case '*':
      case '+':
      case '?':
      case '}':
        if (rest_.size() > 1 && rest_[1] == '?') {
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

  SqlStatus Escape() {
    if (rest_.size() < 2) return Bad("invalid escape \\ sequence");
    const char c = rest_[1];
    if (c == 'C') return Bad("invalid escape \\ sequence");  // RE2 would match half a character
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
      if (rest_.size() < digits + 2) return Bad("invalid escape \\ sequence");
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

  SqlStatus Bracket() {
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
  std::string out_;
  bool lazy_ = false;
};

class Compiled final : public Regex {
 public:
  Compiled(const std::string& expression, const RE2::Options& options) : re_(expression, options) {}

  const RE2& re() const { return re_; }
  std::size_t groups() const override {
    return static_cast<std::size_t>(re_.NumberOfCapturingGroups());
  }
  std::optional<RegexMatch> Find(std::string_view text, std::size_t begin) const override {
    std::vector<re2::StringPiece> found(groups() + 1);
    const re2::StringPiece all(text.data(), text.size());
    if (!re_.Match(all, begin, text.size(), RE2::UNANCHORED, found.data(),
                   static_cast<int>(found.size()))) {
      return std::nullopt;
    }
    RegexMatch match;
    for (const auto& group : found) match.emplace_back(group.data(), group.size());
    return match;
  }

 private:
  RE2 re_;
};

}  // namespace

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
                                                PatternCache* cache) {
  std::string key;
  if (cache != nullptr) {
    key = fmt::format("{:d}{:d}{:d}{}", options.fold, options.lines, options.literal, pattern);
    const auto& known = cache->patterns().compiled;
    if (const auto at = known.find(key); at != known.end()) return at->second;
  }
  Translation translation(pattern, options);
  if (auto run = translation.Run(); !run) return std::unexpected(std::move(run.error()));
  RE2::Options how;
  how.set_log_errors(false);
  how.set_case_sensitive(!translation.options().fold);
  how.set_dot_nl(!translation.options().lines);
  how.set_longest_match(!translation.lazy());
  auto compiled = std::make_shared<const Compiled>(translation.expression(), how);
  if (!compiled->re().ok()) return Bad(compiled->re().error());
  if (cache != nullptr) {
    auto& known = cache->patterns().compiled;
    if (known.size() >= kCachedMax) known.clear();
    known.emplace(std::move(key), compiled);
  }
  return compiled;
}

}  // namespace coterie::sql

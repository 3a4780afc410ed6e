// Compiles regular expressions for RE2, caches them, and decides which searches RE2 can answer.
#include <re2/re2.h>

#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

#include "base/status.h"
#include "sql/types/regex/matcher.h"
#include "sql/types/regex/re2_syntax.h"
#include "sql/types/text_search.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

struct CompiledRegex {
  CompiledRegex(Re2Expression written, const RE2::Options& options)
      : re2(std::exchange(written.text, {}), options), expression(std::move(written)) {}

  RE2 re2;
  Re2Expression expression;
  bool exact_groups = true;
  std::shared_ptr<RegexPrograms> programs;  ///< null: only RE2 is used
};
using CompiledRegexPtr = std::shared_ptr<const CompiledRegex>;

SqlResult<CompiledRegexPtr> CompileForParts(std::string_view pattern, RegexOptions options,
                                            RegexDialect dialect, UnicodeParts parts) {
  RE2::Options how;
  how.set_log_errors(false);
  COT_ASSIGN(RegexTree tree, ParseRegex(pattern, options, dialect));
  COT_ASSIGN(Re2Expression expression, ToRe2(tree, parts));
  how.set_longest_match(!expression.shortest);
  auto out = std::make_shared<CompiledRegex>(std::move(expression), how);
  out->exact_groups = out->expression.exact && HasRe2Groups(tree);
  if (!out->exact_groups)
    out->programs = std::make_shared<RegexPrograms>(RegexPrograms{.tree = std::move(tree)});
  return out;
}

class RegexSearch final : public Regex {
 public:
  RegexSearch(CompiledRegexPtr compiled, std::size_t size, std::string_view text)
      : compiled_(std::move(compiled)), size_(size), text_(text) {}

  std::size_t size() const override { return size_; }
  std::size_t extra_steps() const override { return matcher_ == nullptr ? 0 : matcher_->steps(); }

  SqlResult<bool> Matches() override {
    if (!Re2Finds(0, text_.size(), RE2::UNANCHORED)) return false;
    return compiled_->expression.exact ? true : Matcher().Matches();
  }

  SqlResult<std::optional<RegexMatch>> Find(std::size_t begin, bool with_groups) override {
    RegexMatch match;
    if (compiled_->expression.exact) {
      match = FindByRe2(begin, with_groups && compiled_->exact_groups);
    } else if (matcher_ != nullptr || Re2Finds(begin, text_.size(), RE2::UNANCHORED)) {
      COT_ASSIGN(const std::optional<std::string_view> whole, Matcher().Find(begin));
      if (whole) match.push_back(*whole);
    }
    if (match.empty()) return std::nullopt;
    if (with_groups && !compiled_->exact_groups) {
      COT_ASSIGN(match, Matcher().WithGroups(match[0]));
    }
    return match;
  }

 private:
  RegexMatcher& Matcher() {
    if (matcher_ == nullptr) matcher_ = std::make_unique<RegexMatcher>(*compiled_->programs, text_);
    return *matcher_;
  }

  bool Re2Finds(std::size_t begin, std::size_t end, RE2::Anchor anchor,
                std::span<re2::StringPiece> found = {}) const {
    return compiled_->re2.Match({text_.data(), text_.size()}, begin, end, anchor, found.data(),
                                static_cast<int>(found.size()));
  }

  /// Empty: there is no match.
  RegexMatch FindByRe2(std::size_t begin, bool with_groups) const {
    const int groups = with_groups ? compiled_->re2.NumberOfCapturingGroups() : 0;
    std::vector<re2::StringPiece> found(static_cast<std::size_t>(groups) + 1);
    RegexMatch match;
    if (!Re2Finds(begin, text_.size(), RE2::UNANCHORED, found)) return match;
    if (compiled_->expression.shortest) Shorten(found);
    match.reserve(found.size());
    for (const re2::StringPiece& group : found) match.emplace_back(group.data(), group.size());
    return match;
  }

  /// Replaces a match by the shortest one that begins at the same place.
  void Shorten(std::span<re2::StringPiece> found) const {
    const auto begin = static_cast<std::size_t>(found[0].data() - text_.data());
    const std::size_t end = begin + found[0].size();
    const auto none_up_to = [&](std::size_t limit) {
      return !Re2Finds(begin, limit, RE2::ANCHOR_START);
    };
    if (begin == end || none_up_to(end - 1)) return;
    const auto limits = std::views::iota(begin, end);
    Re2Finds(begin, *std::ranges::partition_point(limits, none_up_to), RE2::ANCHOR_BOTH, found);
  }

  const CompiledRegexPtr compiled_;
  const std::size_t size_;
  const std::string_view text_;
  std::unique_ptr<RegexMatcher> matcher_;
};

}  // namespace

struct PatternCache::Patterns {
  static constexpr std::size_t kCountMax = 32;

  SqlResult<CompiledRegexPtr> Get(std::string_view pattern, RegexOptions options,
                                  UnicodeParts parts) {
    std::string key =
        fmt::format("{:d}{:d}{:d}{:d}{:d}{:d}{}{} {}", options.fold, options.lines, options.literal,
                    options.line_anchors, options.line_classes, options.expanded,
                    std::to_underlying(options.syntax), parts, pattern);
    if (const auto at = known.find(key); at != known.end()) return at->second;
    COT_ASSIGN(CompiledRegexPtr compiled, CompileForParts(pattern, options, dialect, parts));
    if (!compiled->re2.ok()) return InvalidRegex(Clipped(compiled->re2.error(), 200));
    if (known.size() >= kCountMax || tree_size > kRegexBytesMax) {
      known.clear();
      tree_size = 0;
    }
    if (compiled->programs != nullptr)
      tree_size += pattern.size() + compiled->programs->tree.ranges;
    known.emplace(std::move(key), compiled);
    return compiled;
  }

  RegexDialect dialect = RegexDialect::kUnicode;
  std::map<std::string, CompiledRegexPtr> known;
  std::size_t tree_size = 0;  ///< about the nodes and ranges of the trees that are kept
  std::map<RegexDialect, PatternCache> others;
};

PatternCache::PatternCache() : patterns_(std::make_unique<Patterns>()) {}
PatternCache::~PatternCache() = default;

PatternCache& PatternsOf(RegexDialect dialect, PatternCache& cache) {
  PatternCache& part = cache.patterns().others[dialect];
  part.patterns().dialect = dialect;
  return part;
}

std::unexpected<SqlError> TooComplexForText(std::string_view text) {
  return Refuse(
      state::kTooLarge,
      fmt::format("regular expression is too complex for a text of {} bytes", text.size()));
}

SqlResult<std::unique_ptr<Regex>> Compile(std::string_view pattern, RegexOptions options,
                                          std::string_view text, PatternCache* cache) {
  // A pattern of this size may search any text.
  constexpr std::size_t kSmallSize = 32;
  if (pattern.size() > kRegexBytesMax) return RegexTooComplex();
  PatternCache::Patterns own;
  PatternCache::Patterns& patterns = cache != nullptr ? cache->patterns() : own;
  COT_ASSIGN(CompiledRegexPtr compiled, patterns.Get(pattern, options, 0));
  // Wider classes add instructions, but no more of them are active at a time.
  const auto size = static_cast<std::size_t>(compiled->re2.ProgramSize());
  // RE2 cannot be interrupted, so a search that might hold the thread for long does not start.
  if (size > kSmallSize && (size - kSmallSize) * text.size() > kPatternStepsMax)
    return TooComplexForText(text);
  const UnicodeParts parts = compiled->expression.depends_on_text ? UnicodePartsOf(text) : 0;
  if (parts != 0) {
    COT_ASSIGN(compiled, patterns.Get(pattern, options, parts));
  }
  return std::make_unique<RegexSearch>(std::move(compiled), size, text);
}

}  // namespace coterie::sql

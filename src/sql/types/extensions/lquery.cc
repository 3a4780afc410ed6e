// lquery: a pattern for a whole label path.
#include <algorithm>
#include <utility>

#include "base/status.h"
#include "sql/types/extensions/ltree.h"

namespace coterie::sql {

namespace {

/// In all levels together. Each takes about 50 bytes while the pattern is in use.
constexpr std::size_t kLabelChoicesMax = 1'000'000;

class PathPatternParser {
 public:
  explicit PathPatternParser(std::string_view text) : text_(text) {}

  SqlResult<PathPattern> Parse() {
    const auto levels = static_cast<std::size_t>(std::ranges::count(text_, '.')) + 1;
    if (levels > kLabelsMax) return TooMany("items", levels, kLabelsMax);
    const auto choices = static_cast<std::size_t>(std::ranges::count(text_, '|'));
    if (choices > kLabelChoicesMax) return TooMany("alternatives", choices, kLabelChoicesMax);
    PathPattern out;
    do {
      COT_TRY(ReadLevel(&out.levels.emplace_back()));
    } while (Take('.'));
    if (at_ < text_.size()) return Unexpected();
    return out;
  }

 private:
  static std::unexpected<SqlError> TooMany(std::string_view what, std::size_t count,
                                           std::size_t most) {
    return Refuse(state::kTooLarge,
                  fmt::format("number of lquery {} ({}) exceeds the maximum allowed ({})", what,
                              count, most));
  }
  static std::unexpected<SqlError> BadCount(std::string_view state, std::string detail) {
    return std::unexpected(
        SqlError{.state = state, .message = "lquery syntax error", .detail = std::move(detail)});
  }
  std::unexpected<SqlError> Unexpected() const { return LabelSyntaxError("lquery", text_, at_); }

  bool Take(char c) {
    const bool found = at_ < text_.size() && text_[at_] == c;
    if (found) ++at_;
    return found;
  }
  bool AtDigit() const { return at_ < text_.size() && text_[at_] >= '0' && text_[at_] <= '9'; }

  SqlStatus ReadLevel(PathPattern::Level* level) {
    if (Take('*')) {
      level->least = 0;
      level->most = kLabelsMax;
    } else {
      level->negated = Take('!');
      do {
        const std::string_view word = text_.substr(at_, LabelBytes(text_.substr(at_)));
        if (word.empty()) return Unexpected();
        at_ += word.size();
        COT_TRY(CheckLabelLength(word, text_, at_));
        level->choices.push_back({.text = std::string(word)});
        at_ += level->choices.back().ReadModifiers(text_.substr(at_));
      } while (Take('|'));
    }
    return Take('{') ? ReadCounts(level) : SqlStatus();
  }

  SqlStatus ReadCounts(PathPattern::Level* level) {
    level->has_count = true;
    const bool has_least = AtDigit();
    COT_ASSIGN(level->least, ReadNumber("Low"));
    level->most = level->least;
    if (Take(',')) {
      level->most = kLabelsMax;
      if (AtDigit()) {
        COT_ASSIGN(level->most, ReadNumber("High"));
      }
    } else if (!has_least) {
      return Unexpected();
    }
    if (level->least > level->most) {
      return BadCount(state::kSyntax, fmt::format("Low limit ({}) is greater than high limit ({}).",
                                                  level->least, level->most));
    }
    if (!Take('}')) return Unexpected();
    return {};
  }

  /// 0 if there is no digit.
  SqlResult<std::size_t> ReadNumber(std::string_view which) {
    std::size_t number = 0;
    for (; AtDigit(); ++at_) {
      number = (number * 10) + static_cast<std::size_t>(text_[at_] - '0');
      if (number <= kLabelsMax) continue;
      return BadCount(state::kTooLarge,
                      fmt::format("{} limit exceeds the maximum allowed ({}).", which, kLabelsMax));
    }
    return number;
  }

  const std::string_view text_;
  std::size_t at_ = 0;
};

void AppendLevelCounts(const PathPattern::Level& level, std::string& out) {
  const bool is_any = level.least == 0 && level.most == kLabelsMax;
  if (level.choices.empty() ? is_any : !level.has_count) return;
  out += '{';
  if (level.least != 0 || level.most == 0) out += std::to_string(level.least);
  if (level.least != level.most) out += ',';
  if (level.least != level.most && level.most != kLabelsMax) out += std::to_string(level.most);
  out += '}';
}

bool LevelTakesLabel(const PathPattern::Level& level, MatchedPath& path, std::size_t label) {
  const auto matches = [&](const LabelPattern& one) { return path.Matches(label, one); };
  return level.choices.empty() || std::ranges::any_of(level.choices, matches) != level.negated;
}

/// `starts`: the numbers of labels that the levels before this one can take, in ascending order.
/// Returns the same with this level. Each label is tested at most once.
SqlResult<std::vector<std::size_t>> EndsOfLevel(const PathPattern::Level& level,
                                                const std::vector<std::size_t>& starts,
                                                MatchedPath& path) {
  std::vector<std::size_t> ends;
  std::size_t run_end = 0;  // the level takes the labels from the current start to before this one
  bool is_blocked = false;  // it does not take the label at run_end
  for (const std::size_t start : starts) {
    if (start > run_end) {
      run_end = start;
      is_blocked = false;
    }
    const std::size_t limit = std::min(start + level.most, path.size());
    while (!is_blocked && run_end < limit) {
      is_blocked = !LevelTakesLabel(level, path, run_end);
      if (!is_blocked) ++run_end;
      COT_TRY(path.budget().Check());
    }
    std::size_t end = std::max(start + level.least, ends.empty() ? 0 : ends.back() + 1);
    for (; end <= run_end; ++end) ends.push_back(end);
  }
  constexpr std::size_t kStepsOfPosition = 8;
  path.budget().Spend(kStepsOfPosition * (1 + std::max(run_end, starts.back()) - starts.front()));
  COT_TRY(path.budget().Check());
  return ends;
}

}  // namespace

SqlResult<PathPattern> PathPattern::Parse(std::string_view text) {
  return PathPatternParser(text).Parse();
}

std::string PathPattern::Text() const {
  std::string out;
  for (const Level& level : levels) {
    if (!out.empty()) out += '.';
    if (level.negated) out += '!';
    if (level.choices.empty()) out += '*';
    for (const LabelPattern& choice : level.choices) {
      if (&choice != level.choices.data()) out += '|';
      choice.AppendTo(out);
    }
    AppendLevelCounts(level, out);
  }
  return out;
}

SqlResult<bool> PathPattern::Matches(MatchedPath& path) const {
  std::vector<std::size_t> reached = {0};
  for (const Level& level : levels) {
    COT_ASSIGN(reached, EndsOfLevel(level, reached, path));
    if (reached.empty()) return false;
  }
  return reached.back() == path.size();
}

}  // namespace coterie::sql

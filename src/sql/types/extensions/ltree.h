#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/calls.h"

// The label paths of ltree and their two kinds of patterns [PG15 §F.23]. All three are held as
// their canonical text. A dot sorts before every character of a label, so paths sort as their bytes
// do.

namespace coterie::sql {

inline constexpr std::size_t kLabelsMax = 65535;
inline constexpr std::size_t kLabelLengthMax = 255;

using Labels = std::vector<std::string_view>;
Labels LabelsOfPath(std::string_view path);
/// The bytes of the letters, digits and underscores at the front of `text`.
std::size_t LabelBytes(std::string_view text);
/// Errors: 42601, 42622, 54000.
SqlStatus CheckPath(std::string_view text);
/// 42601 about the character at byte `at` of `text`, a value of `type`.
std::unexpected<SqlError> LabelSyntaxError(std::string_view type, std::string_view text,
                                           std::size_t at);
/// Error: 42622. `end`: the byte of `text` behind the label.
SqlStatus CheckLabelLength(std::string_view label, std::string_view text, std::size_t end);

/// Bounds the work of one call that matches patterns.
class MatchBudget {
 public:
  void Spend(std::size_t steps) { spent_ += steps; }
  /// Error: 54000.
  SqlStatus Check() const;

 private:
  std::size_t spent_ = 0;
};

/// A word of a pattern, with its modifiers.
struct LabelPattern {
  std::string text;
  bool by_words = false;      ///< %
  bool ignores_case = false;  ///< @
  bool is_prefix = false;     ///< *

  /// Takes the modifiers at the front of `rest`, and returns how many there are.
  std::size_t ReadModifiers(std::string_view rest);
  void AppendTo(std::string& out) const;
};

/// A path whose labels are to be matched.
class MatchedPath {
 public:
  /// Both outlive it.
  MatchedPath(std::string_view path, MatchBudget& budget)
      : path_(path), labels_(LabelsOfPath(path)), budget_(budget) {}
  MatchedPath(const MatchedPath&) = delete;
  MatchedPath& operator=(const MatchedPath&) = delete;

  std::size_t size() const { return labels_.size(); }
  MatchBudget& budget() { return budget_; }
  bool Matches(std::size_t label, const LabelPattern& pattern);

 private:
  const std::string_view path_;
  const Labels labels_;
  MatchBudget& budget_;
  std::string lower_path_;
  Labels lower_labels_;  // empty until a pattern ignores case
};

/// An lquery: a pattern for a whole path.
struct PathPattern {
  struct Level {
    std::vector<LabelPattern> choices;  ///< none: any label
    bool negated = false;
    bool has_count = false;  ///< it was written with braces
    std::size_t least = 1;
    std::size_t most = 1;
  };

  /// Errors: 42601, 42622, 54000.
  static SqlResult<PathPattern> Parse(std::string_view text);
  std::string Text() const;
  /// Takes at most one step for each label and choice. Error: 54000.
  SqlResult<bool> Matches(MatchedPath& path) const;

  std::vector<Level> levels;
};

/// An ltxtquery: a Boolean condition on the labels that a path has.
struct LabelCondition {
  struct Term {
    char operation = '\0';  ///< '!', '&' or '|'; '\0': `word`
    LabelPattern word{};
  };

  /// Errors: 42601, 22023, 54001.
  static SqlResult<LabelCondition> Parse(std::string_view text);
  std::string Text() const;
  /// Error: 54000.
  SqlResult<bool> Matches(MatchedPath& path) const;

  std::vector<Term> postfix;
};

}  // namespace coterie::sql

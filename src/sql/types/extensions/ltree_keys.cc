// Paths in inverted indexes. A path has one key for itself, which serves ancestors, descendants and
// patterns with a fixed beginning, and one for each label in lower case.
#include <iterator>
#include <tuple>
#include <utility>

#include "sql/types/extensions/extension.h"
#include "sql/types/extensions/ltree.h"
#include "sql/types/inverted/key_scheme.h"
#include "sql/types/letter_case.h"

namespace coterie::sql {

namespace {

/// The keys of a path's ancestors take the square of its length.
constexpr std::size_t kAncestorKeysMax = 256;

/// Of the patterns that narrow one search. Each of their words takes over 100 bytes of a query.
constexpr std::size_t kSearchedPatternBytesMax = 64U << 10U;

/// It ends with a dot, so that it is a prefix of just its descendants' keys.
std::string KeyOfPath(std::string_view path) {
  return path.empty() ? "p" : "p" + std::string(path) + ".";
}
std::string KeyOfLabel(std::string_view label) { return "l" + UnicodeLower(label); }

SqlStatus AddKeysOfPath(const Datum& path, Oid /*type*/, std::vector<std::string>& keys) {
  keys.push_back(KeyOfPath(path.text()));
  for (const std::string_view label : LabelsOfPath(path.text())) keys.push_back(KeyOfLabel(label));
  return {};
}

SqlStatus AddKeysOfPaths(const Datum& array, Oid /*type*/, std::vector<std::string>& keys) {
  for (const Datum& path : array.array().elements) {
    if (!path.is_null()) std::ignore = AddKeysOfPath(path, type_oid::kLtree, keys);
  }
  return {};
}

KeyQuery IsThePath(const KeyOperand& operand) {
  return KeyQuery::Key(KeyOfPath(operand.value.text()));
}

KeyQuery IsBelowThePath(const KeyOperand& operand) {
  return KeyQuery::Prefix(KeyOfPath(operand.value.text()));
}

KeyQuery IsAboveThePath(const KeyOperand& operand) {
  const Labels labels = LabelsOfPath(operand.value.text());
  if (labels.size() > kAncestorKeysMax) return KeyQuery::All();
  std::vector<std::string> keys = {KeyOfPath("")};
  for (const std::string_view label : labels)
    keys.push_back(keys.back() + std::string(label) + ".");
  return KeyQuery::AnyKey(std::move(keys));
}

KeyQuery HasLabelLike(const LabelPattern& pattern) {
  if (pattern.by_words) return KeyQuery::All();
  std::string key = KeyOfLabel(pattern.text);
  return pattern.is_prefix ? KeyQuery::Prefix(std::move(key)) : KeyQuery::Key(std::move(key));
}

bool IsFixedLevel(const PathPattern::Level& level) {
  if (level.choices.size() != 1 || level.negated || level.least != 1 || level.most != 1)
    return false;
  const LabelPattern& only = level.choices[0];
  return !only.by_words && !only.ignores_case && !only.is_prefix;
}

KeyQuery KeysOfPathPattern(const Datum& lquery) {
  if (lquery.is_null() || lquery.text().size() > kSearchedPatternBytesMax) return KeyQuery::All();
  const SqlResult<PathPattern> pattern = PathPattern::Parse(lquery.text());
  if (!pattern) return KeyQuery::All();
  std::string beginning = KeyOfPath("");
  auto level = pattern->levels.begin();
  for (; level != pattern->levels.end() && IsFixedLevel(*level); ++level)
    beginning += level->choices[0].text + ".";
  if (level == pattern->levels.end()) return KeyQuery::Key(std::move(beginning));
  std::vector<KeyQuery> all;
  if (level != pattern->levels.begin()) all.push_back(KeyQuery::Prefix(std::move(beginning)));
  for (; level != pattern->levels.end(); ++level) {
    if (level->choices.empty() || level->negated || level->least == 0) continue;
    std::vector<KeyQuery> any;
    for (const LabelPattern& choice : level->choices) any.push_back(HasLabelLike(choice));
    all.push_back(KeyQuery::Or(std::move(any)));
  }
  return KeyQuery::And(std::move(all));
}

KeyQuery MatchesThePattern(const KeyOperand& operand) { return KeysOfPathPattern(operand.value); }

KeyQuery MatchesAnyPattern(const KeyOperand& operand) {
  std::vector<KeyQuery> any;
  std::size_t bytes = 0;
  for (const Datum& one : operand.value.array().elements) {
    bytes += one.is_null() ? 1 : one.text().size();
    if (bytes > kSearchedPatternBytesMax) return KeyQuery::All();
    any.push_back(KeysOfPathPattern(one));
  }
  return KeyQuery::Or(std::move(any));
}

KeyQuery MeetsTheCondition(const KeyOperand& operand) {
  constexpr std::size_t kTermsMax = 1000;  // each operator may copy all terms below it
  const SqlResult<LabelCondition> condition = LabelCondition::Parse(operand.value.text());
  if (!condition || condition->postfix.size() > kTermsMax) return KeyQuery::All();
  std::vector<KeyQuery> results;
  for (const LabelCondition::Term& term : condition->postfix) {
    if (term.operation == '\0') {
      results.push_back(HasLabelLike(term.word));
    } else if (term.operation == '!') {
      results.back() = KeyQuery::All();
    } else {
      std::vector<KeyQuery> both(std::make_move_iterator(results.end() - 2),
                                 std::make_move_iterator(results.end()));
      results.pop_back();
      results.back() =
          term.operation == '&' ? KeyQuery::And(std::move(both)) : KeyQuery::Or(std::move(both));
    }
  }
  return std::move(results.back());
}

constexpr IndexedOperator kPathOperators[] = {
    {"=", 0, IsThePath},
    {"=", 1, IsThePath},
    {"ltree_isparent", 0, IsAboveThePath},
    {"ltree_isparent", 1, IsBelowThePath},
    {"ltree_risparent", 0, IsBelowThePath},
    {"ltree_risparent", 1, IsAboveThePath},
    {"ltq_regex", 0, MatchesThePattern},
    {"ltq_rregex", 1, MatchesThePattern},
    {"lt_q_regex", 0, MatchesAnyPattern},
    {"lt_q_rregex", 1, MatchesAnyPattern},
    {"ltxtq_exec", 0, MeetsTheCondition},
    {"ltxtq_rexec", 1, MeetsTheCondition},
};

constexpr IndexedOperator kPathArrayOperators[] = {
    {"_ltree_isparent", 0, IsAboveThePath},  {"_ltree_r_isparent", 1, IsAboveThePath},
    {"_ltree_risparent", 0, IsBelowThePath}, {"_ltree_r_risparent", 1, IsBelowThePath},
    {"_ltq_regex", 0, MatchesThePattern},    {"_ltq_rregex", 1, MatchesThePattern},
    {"_lt_q_regex", 0, MatchesAnyPattern},   {"_lt_q_rregex", 1, MatchesAnyPattern},
    {"_ltxtq_exec", 0, MeetsTheCondition},   {"_ltxtq_rexec", 1, MeetsTheCondition},
};

}  // namespace

constinit const KeyScheme kLtreeKeys{.add_keys = AddKeysOfPath, .operators = kPathOperators};
constinit const KeyScheme kLtreeArrayKeys{.add_keys = AddKeysOfPaths,
                                          .operators = kPathArrayOperators};

}  // namespace coterie::sql

#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "cql/schema/index_options.h"

namespace coterie::cql {

/// Applies the analyzer's case and normalization.
std::string Analyze(const Analyzer& analyzer, std::string_view text);

/// LIKE, or = on a column whose index has an analyzer.
class TextMatch {
 public:
  /// Error kInvalid: the pattern is empty, or the index's mode does not allow it.
  static CqlResult<TextMatch> Create(const Index& index, ast::Operator op,
                                     std::string_view pattern);
  bool Matches(std::string_view text) const;
  /// What every matching text begins with, once it is analyzed; nullopt: nothing.
  std::optional<std::string> RequiredPrefix() const;

 private:
  bool MatchesToken(std::string_view token) const;

  Analyzer analyzer_;
  bool any_start_ = false;
  bool any_end_ = false;
  std::set<std::string, std::less<>> terms_;  // one of them must match
};

}  // namespace coterie::cql

#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sql/run/profile.h"

/// What EXPLAIN says, in no format yet. Names are those of PostgreSQL's EXPLAIN.
namespace coterie::sql {

struct ExplainOptions {
  bool analyze = false;
  bool verbose = false;
  bool costs = true;
  bool timing = true;
  bool summary = false;
  bool json = false;
};

struct ExplainProperty {
  enum class Form : std::uint8_t { kText, kList, kNumber, kMilliseconds };
  std::string name;
  std::vector<std::string> values;  ///< one, unless it is a list
  Form form = Form::kText;
};

struct ExplainedStep {
  std::string title{};
  /// What the title says, taken apart for JSON. "Node Type" is the first.
  std::vector<ExplainProperty> identity{};
  std::string relationship{};  ///< to its parent: "Outer", "Inner", "SubPlan" ...
  std::string subplan{};       ///< "SubPlan 1", "CTE name"; "": it is an input

  double startup_cost = 0;
  double total_cost = 0;
  double rows = 0;
  int width = 0;
  StepCounts actual{};  ///< with ANALYZE

  std::vector<std::string> output{};  ///< with VERBOSE
  std::vector<ExplainProperty> details{};
  std::vector<ExplainedStep> children{};
};

struct Explanation {
  ExplainedStep plan;
  std::vector<ExplainProperty> summary{};
};

/// The lines of FORMAT TEXT.
std::vector<std::string> ExplanationLines(const Explanation& explanation,
                                          const ExplainOptions& options);
/// The document of FORMAT JSON.
std::string ExplanationJson(const Explanation& explanation, const ExplainOptions& options);

}  // namespace coterie::sql

#pragma once

#include <cstdint>
#include <string_view>

#include "sql/error.h"

namespace coterie::sql {

class Settings;

/// The rules of rewrite/, which `coterie.disabled_rules` names.
enum class Rule : std::uint8_t {
  kInlineWith,
  kMergeSubqueries,
  kFoldConstants,
  kFactorOr,
  kUnnestSubqueries,
  kReduceOuterJoins,
  kPushFilters,
  kEqualColumns,
  kDecorrelate,
  kMinMax,
  kPushLimits,
  kPruneColumns,
};

/// What a session's settings allow the planner. A plan may be used again only with equal options.
struct PlannerOptions {
  std::uint32_t disabled_rules = 0;  ///< a bit for each Rule
  // As PostgreSQL's settings enable_seqscan and so on.
  bool seqscan = true;
  bool indexscan = true;
  bool indexonlyscan = true;
  bool bitmapscan = true;  ///< unions of indexes
  bool hashjoin = true;
  bool nestloop = true;
  bool sort = true;

  bool Allows(Rule rule) const { return (disabled_rules >> static_cast<int>(rule) & 1U) == 0; }
  friend bool operator==(const PlannerOptions&, const PlannerOptions&) = default;
};

PlannerOptions PlannerOptionsOf(const Settings& settings);

/// The bits of a list of rules that commas separate, or of `all`. Error: 22023.
SqlResult<std::uint32_t> ParseRules(std::string_view names);

}  // namespace coterie::sql

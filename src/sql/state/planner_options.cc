#include "sql/state/planner_options.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "sql/state/settings.h"

namespace coterie::sql {

namespace {

/// By Rule.
constexpr std::array<std::string_view, 12> kRuleNames = {
    "inline_with",        "merge_subqueries", "fold_constants", "factor_or",   "unnest_subqueries",
    "reduce_outer_joins", "push_filters",     "equal_columns",  "decorrelate", "min_max",
    "push_limits",        "prune_columns"};
static_assert(kRuleNames.size() == static_cast<std::size_t>(Rule::kPruneColumns) + 1);

}  // namespace

SqlResult<std::uint32_t> ParseRules(std::string_view names) {
  std::uint32_t out = 0;
  while (!names.empty()) {
    const std::string_view name = names.substr(0, names.find_first_of(", "));
    names.remove_prefix(std::min(names.size(), name.size() + 1));
    const auto* const found = std::ranges::find(kRuleNames, name);
    if (found != kRuleNames.end()) {
      out |= 1U << (found - kRuleNames.begin());
    } else if (name == "all") {
      out = (1U << kRuleNames.size()) - 1;
    } else if (!name.empty()) {
      SqlError error{.state = "22023",
                     .message = fmt::format("there is no planner rule \"{}\"", name)};
      error.hint = fmt::format("Available values: all, {}.", fmt::join(kRuleNames, ", "));
      return std::unexpected(std::move(error));
    }
  }
  return out;
}

PlannerOptions PlannerOptionsOf(const Settings& settings) {
  return {.disabled_rules = ParseRules(settings.Get("coterie.disabled_rules")).value_or(0),
          .seqscan = settings.IsOn("enable_seqscan"),
          .indexscan = settings.IsOn("enable_indexscan"),
          .indexonlyscan = settings.IsOn("enable_indexonlyscan"),
          .bitmapscan = settings.IsOn("enable_bitmapscan"),
          .hashjoin = settings.IsOn("enable_hashjoin"),
          .nestloop = settings.IsOn("enable_nestloop"),
          .sort = settings.IsOn("enable_sort")};
}

}  // namespace coterie::sql

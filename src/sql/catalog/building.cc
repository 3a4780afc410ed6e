#include "sql/catalog/building.h"

#include <algorithm>
#include <string_view>

#include "sql/parse/parser.h"

namespace coterie::sql {

namespace {
constexpr std::string_view kMark = "'building' IS NOT NULL";
constexpr std::string_view kAnd = " AND ";
}  // namespace

bool IsBuilding(const catalog::Index& index) { return index.predicate().ends_with(kMark); }

void BeginBuilding(catalog::Index* index) {
  const std::string own = index->predicate();
  index->set_predicate((own.empty() ? "" : "(" + own + ")" + std::string(kAnd)) +
                       std::string(kMark));
}

std::string PredicateOf(const catalog::Index& index) {
  std::string text = index.predicate();
  if (!IsBuilding(index)) return text;
  text.resize(text.size() - kMark.size());
  if (text.empty()) return text;
  text.resize(text.size() - kAnd.size());
  const SqlResult<Parsed> parsed = ParseExpression(text);
  return parsed ? TextOfExpression(parsed->statement).value_or(text) : text;
}

bool IsComputedIndex(const catalog::Index& index) {
  return (!index.predicate().empty() && index.predicate() != kMark) ||
         std::ranges::count(index.parts(), 0U, &catalog::IndexPart::column) > 0;
}

}  // namespace coterie::sql

#include "sql/run/index/row_entries.h"

#include <algorithm>
#include <utility>

#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/layout.h"
#include "sql/run/constraints/exclusion.h"
#include "sql/run/write/entry_encoding.h"

namespace coterie::sql {

using runtime::Task;

namespace {

bool AreStoredAlike(Oid type, const Datum& a, const Datum& b) {
  if (a.is_null() || b.is_null()) return a.is_null() == b.is_null();
  if (a.is_text() && b.is_text()) return a.text() == b.text();
  if (a.is_array() && b.is_array() && &a.array() == &b.array()) return true;
  return EncodeValues({&type, 1}, {&a, 1}) == EncodeValues({&type, 1}, {&b, 1});
}

}  // namespace

Task<SqlResult<std::optional<Row>>> ComputeIndexValues(Execution* x, const TableRules::Entry* rule,
                                                       const Row* row) {
  const Frame frame{.row = row};
  Row values;
  if (!rule->predicate.empty()) {
    COT_CO_TRY(co_await x->Compute(&rule->predicate, frame, &values));
    if (values[0].is_null() || !values[0].boolean()) co_return std::nullopt;
  }
  if (!x->TryInTurn(rule->parts, frame, &values))
    COT_CO_TRY(co_await x->Compute(&rule->parts, frame, &values));
  co_return values;
}

IndexPair OrderedEntryOf(const Table& table, const TableRules::Entry& rule, const Row& row,
                         std::string_view row_key, Row values) {
  if (IsInverted(*rule.index)) {
    ExclusionEntry entry = ExclusionEntryOf(rule, values, row_key);
    return {.key = std::move(entry.key), .value = std::move(entry.value)};
  }
  EntryEncoder encoder(table, rule);
  encoder.Encode(row, row_key, values);
  return {.key = std::move(encoder.key), .value = std::move(encoder.value)};
}

bool HaveSameInputs(const Table& table, const Expr& expression, const Row& a, const Row& b) {
  bool same = true;
  ForEachPlace(expression, [&](Place place) {
    const auto at = static_cast<std::size_t>(place.slot);
    same = same && at < table.types.size() && AreStoredAlike(table.types[at], a[at], b[at]);
  });
  return same;
}

bool HaveSameInputs(const Table& table, const TableRules::Entry& rule, const Row& a, const Row& b) {
  const auto reads_same = [&](const ExprPtr& e) { return HaveSameInputs(table, *e, a, b); };
  const auto is_same = [&](std::uint32_t column) {
    return AreStoredAlike(table.types[column - 1], a[column - 1], b[column - 1]);
  };
  return std::ranges::all_of(rule.parts, reads_same) &&
         std::ranges::all_of(rule.predicate, reads_same) &&
         std::ranges::all_of(rule.index->include(), is_same);
}

}  // namespace coterie::sql

#include "sql/run/write/plain_remover.h"

#include <algorithm>
#include <utility>

#include "sql/catalog/inverted_layout.h"
#include "sql/run/large_rows.h"
#include "sql/run/write/logged_changes.h"
#include "sql/run/write/sorted_entries.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

bool PlainRemover::Suits(const Modify& plan, const Execution& execution) {
  const auto is_plain = [&execution](const TableRules::Entry& rule) {
    return !IsInverted(*rule.index) && !rule.index->records_values() && rule.predicate.empty() &&
           (!rule.index->unique() || !execution.work.locks_rows());
  };
  return plan.remove && plan.returning.empty() && plan.places.first == 0 &&
         std::ranges::all_of(plan.rules->entries, is_plain) &&
         ActionsToLog(execution, plan.rules->table) == 0;
}

PlainRemover::PlainRemover(const Modify& plan, Execution& execution, SortedEntries* entries)
    : plan_(plan), x_(execution), entries_(entries), key_(plan.rules->table->prefix) {
  encoders_.reserve(plan.rules->entries.size());
  for (const TableRules::Entry& rule : plan.rules->entries)
    encoders_.emplace_back(*plan.rules->table, rule);
}

SqlResult<bool> PlainRemover::TryRemove(const Row& row, bool needs_page_lock) {
  const TableRules& rules = *plan_.rules;
  const std::string& row_key = row[static_cast<std::size_t>(plan_.key_place)].text();
  key_.erase(rules.table->prefix.size()).append(row_key);
  if (MayBeLarge(row) || (needs_page_lock && !x_.work.UsePageLock(key_))) return false;
  for (std::size_t i = 0; i < encoders_.size(); ++i) {
    if (!x_.TryCompute(rules.entries[i].parts, Frame{.row = &row}, &values_)) return false;
    encoders_[i].EncodeKey(row_key, values_);
  }
  COT_TRY(x_.work.RemoveRow(key_, txn::Departure::DELETED));
  for (const EntryEncoder& encoder : encoders_) entries_->Remove(encoder.key);
  ++rows_;
  return true;
}

void PlainRemover::CountRows() {
  const std::int64_t rows = std::exchange(rows_, 0);
  if (rows == 0) return;
  const TablePtr& table = plan_.rules->table;
  x_.session.statistics.NoteWrite(table, rows, -rows);
  x_.session.activity.CountWrites(table->oid(), {.deleted = static_cast<std::uint64_t>(rows)});
}

}  // namespace coterie::sql

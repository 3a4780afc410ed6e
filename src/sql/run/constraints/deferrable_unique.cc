// Deferrable unique constraints. Their indexes take duplicates, as plain ones do. A check looks for
// a second entry with a value, after it has locked and written the key that consists of the value
// alone. So of two transactions that add one value, the later one waits or fails.
// The entries of EXCLUDE constraints wait for their checks in the same way (exclusion.h).
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/prefix_end.h"
#include "sql/catalog/exclusion.h"
#include "sql/mutants.h"
#include "sql/run/constraints/deferred_keys.h"
#include "sql/run/constraints/exclusion.h"
#include "sql/run/locking.h"
#include "sql/run/spill/row_store.h"
#include "sql/run/table_writer.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// ScanMany takes no more parts.
constexpr std::size_t kUniqueValuesAtOnceMax = 1000;

SqlError DuplicateValues(const SessionState& session, const Table& table,
                         const catalog::Index& index, const Row& values) {
  Row row(table.types.size());
  for (int i = 0; i < index.parts_size(); ++i)
    row[index.parts(i).column() - 1] = values[static_cast<std::size_t>(i) + 1];
  return DuplicateKey(session, table, index, row);
}

Task<SqlStatus> CheckSomeUniqueValues(Execution* x, const Table* table, const catalog::Index* index,
                                      std::span<const Row> values) {
  std::vector<std::string> keys;
  std::vector<txn::ScanPart> parts;
  for (const Row& one : values) {
    keys.push_back(one[0].text());
    parts.push_back({.begin = keys.back(), .end = PrefixEnd(keys.back()), .limit = 2});
  }
  const bool shared = !x->work.IsOwn(keys[0]) && !COT_SQL_MUTANT(kDeferredTwins);
  if (shared && x->work.locks_writes()) COT_CO_TRY(co_await LockKeys(x, keys));
  COT_CO_TRY(x->work.BeginStatement());
  COT_CO_ASSIGN(std::vector<txn::ScanPage> pages, co_await x->work.ScanMany(std::move(parts)));
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (pages[i].items.size() < 2 && !pages[i].next.empty()) {
      COT_CO_ASSIGN(pages[i].items, co_await x->work.Scan(keys[i], PrefixEnd(keys[i]), 2));
    }
    if (pages[i].items.size() > 1)
      co_return std::unexpected(DuplicateValues(x->session, *table, *index, values[i]));
  }
  for (std::size_t i = 0; shared && i < keys.size(); ++i) COT_CO_TRY(x->work.Remove(keys[i]));
  if (x->work.IsFull()) COT_CO_TRY(co_await x->work.Flush());
  co_return SqlStatus();
}

}  // namespace

Task<SqlStatus> CheckUniqueValues(Execution* execution, const Table* table,
                                  const catalog::Index* index, Batch values) {
  if (IsExclusion(*index))
    co_return co_await CheckExclusion(execution, table, index, std::move(values));
  for (std::span<const Row> rest = values; !rest.empty();) {
    const std::size_t count = std::min(rest.size(), kUniqueValuesAtOnceMax);
    COT_CO_TRY(co_await CheckSomeUniqueValues(execution, table, index, rest.first(count)));
    rest = rest.subspan(count);
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::NoteUnchecked(const Row* row, const Record* now, const Record* old) {
  for (const Entry& entry : now->entries) {
    const bool excludes = IsExclusion(*entry.index);
    if (entry.values_size == 0 && !excludes) continue;
    const std::string_view key =
        std::string_view(entry.key).substr(0, excludes ? entry.key.size() : entry.values_size);
    const auto has_values = [&](const Entry& was) {
      return was.key.starts_with(key) && (!excludes || was.value == entry.value);
    };
    if (old != nullptr && std::ranges::any_of(old->entries, has_values)) continue;
    Row values = {Datum::Text(key)};
    if (excludes) {
      values.push_back(Datum::Text(entry.value));
    } else {
      for (const catalog::IndexPart& part : entry.index->parts())
        values.push_back((*row)[part.column() - 1]);
    }
    std::shared_ptr<RowStore>& store = unchecked_[entry.index];
    if (store == nullptr) store = std::make_shared<RowStore>(x_);
    COT_CO_TRY(store->Add(std::move(values)));
    COT_CO_TRY(co_await store->Write());
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::CheckNoted(const TableRules::Entry* rule, bool defers) {
  const auto found = unchecked_.extract(rule->index);
  if (found.empty()) co_return SqlStatus();
  RowStore& store = *found.mapped();
  Batch values;
  for (std::size_t at = 0; at < store.size(); ++at) {
    if (x_.Count(2)) COT_CO_TRY(co_await x_.Rest());
    COT_CO_ASSIGN(const Row* const one, co_await store.Load(at));
    if (defers) {
      COT_CO_TRY(co_await DeferCheck(&x_, table_.oid(), rule->index->oid(), *one));
      continue;
    }
    values.push_back(*one);
    if (values.size() >= kBatchRows.value() || at + 1 == store.size())
      COT_CO_TRY(co_await CheckUniqueValues(&x_, &table_, rule->index, std::exchange(values, {})));
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::CheckUnique(bool may_defer) {
  for (const TableRules::Entry& rule : rules_.entries) {
    SqlStatus checked =
        co_await CheckNoted(&rule, may_defer && IsDeferred(*rule.index, x_.session));
    // Only the validation of a table's rows may not defer.
    if (!checked && !may_defer && checked.error().Is("23P01")) {
      checked.error().message =
          fmt::format("could not create exclusion constraint \"{}\"", rule.index->name());
    }
    COT_CO_TRY(std::move(checked));
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::CheckExclusions() {
  for (const TableRules::Entry& rule : rules_.entries) {
    if (IsExclusion(*rule.index) && !rule.index->deferrable())
      COT_CO_TRY(co_await CheckNoted(&rule, /*defers=*/false));
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql

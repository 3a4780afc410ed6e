#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/contains.h"
#include "base/feature.h"
#include "base/knob.h"
#include "sql/bind/index_entry.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/exclusion.h"
#include "sql/catalog/layout.h"
#include "sql/expr/collations.h"
#include "sql/mutants.h"
#include "sql/run/constraints/conditional_keys.h"
#include "sql/run/constraints/duplicate_key.h"
#include "sql/run/constraints/exclusion.h"
#include "sql/run/constraints/postponed_keys.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"
#include "sql/run/row_version.h"
#include "sql/run/table_writer.h"
#include "sql/scoped_assign.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// LockAbsentKeys that holds none of the keys while it waits for one. PostgreSQL has not inserted
/// them by then, so the other transaction may still do so. `of_one_row`: any key with a value
/// settles the matter, and others may then be missing from the result.
Task<SqlResult<Work::Held>> LockAbsentKeysTogether(Execution* x, std::vector<std::string> keys,
                                                   bool of_one_row) {
  // Waiting in key order is sure to make progress.
  constexpr int kAttemptsMax = 4;
  for (int attempt = 0; keys.size() > 1 && attempt < kAttemptsMax; ++attempt) {
    const ScopedAssign only_absent(x->work.lock_policy().only_absent,
                                   !COT_SQL_MUTANT(kLocksExistingRows));
    COT_CO_ASSIGN(Work::Held held,
                  co_await LockKeys(x, keys, txn::LockMode::kExclusive, txn::IfLocked::kSkip));
    const auto busy =
        std::ranges::find_if(keys, [&](const auto& key) { return !held.contains(key); });
    const auto has_value = [](const auto& one) { return one.second.has_value(); };
    if (busy == keys.end() || (of_one_row && std::ranges::any_of(held, has_value))) co_return held;
    x->work.UnlockAbsent(keys);
    COT_CO_TRY(co_await LockAbsentKeys(x, {*busy}));
  }
  if (keys.size() > 1) x->work.UnlockAbsent(keys);
  co_return co_await LockAbsentKeys(x, std::move(keys));
}

/// Locks all of the keys without waiting, or none: then the result is empty.
Task<SqlResult<Work::Held>> TryLockAllKeys(Execution* x, std::vector<std::string> keys,
                                           txn::LockMode mode) {
  COT_CO_ASSIGN(const Work::Savepoint before, co_await x->work.Mark());
  SqlResult<Work::Held> held = co_await LockKeys(x, keys, mode, txn::IfLocked::kSkip);
  SqlStatus undone;
  if (held && !std::ranges::all_of(keys, [&](const auto& key) { return held->contains(key); })) {
    held->clear();
    undone = co_await x->work.RollBackTo(before);
  }
  x->work.Release(before);
  COT_CO_TRY(std::move(undone));
  co_return held;
}

/// A statement outside a block reads its keys without locks, and DO NOTHING writes nothing that
/// would meet an open DELETE of the rows that it has found. Error: 40001, one has changed.
Task<SqlStatus> AwaitWritersOfFoundKeys(Execution* x, std::vector<std::string> keys) {
  // Keys that the statement has inserted itself get locked.
  constexpr std::size_t kOwnKeysMax = 10'000;
  const Work& work = x->work;
  if (work.stands_alone() && !work.locks_rows() && !work.streams() &&
      work.lock_count() < kOwnKeysMax) {
    COT_CO_TRY(co_await LockAbsentKeys(x, std::move(keys)));
  }
  co_return SqlStatus();
}

}  // namespace

SqlError DuplicateKey(const SessionState& session, const Table& table, const catalog::Index& index,
                      const Row& row) {
  SqlError error{.state = "23505", .table = table.name(), .constraint = index.name()};
  error.schema = session.catalog->SchemaName(table.stored.schema());
  error.message =
      fmt::format("duplicate key value violates unique constraint \"{}\"", index.name());
  std::vector<int> columns;
  Row values;
  for (const catalog::IndexPart& part : index.parts()) {
    if (part.column() == 0) return error;
    columns.push_back(static_cast<int>(part.column()) - 1);
    values.push_back(row[part.column() - 1]);
  }
  error.detail = TextOfKey(session, table, columns, values);
  if (!error.detail.empty()) error.detail += " already exists.";
  return error;
}

Task<SqlStatus> RefuseDuplicateKey(Execution* x, TablePtr table, const catalog::Index* index,
                                   const Row* row) {
  SqlError error = DuplicateKey(x->session, *table, *index, *row);
  if (!std::ranges::contains(index->parts(), 0U, &catalog::IndexPart::column))
    co_return std::unexpected(error);
  // An expression may reveal any column.
  for (int i = 0; i < table->stored.columns_size(); ++i) {
    if (!table->stored.columns(i).dropped() && !MayShowColumn(x->session, *table, i))
      co_return std::unexpected(error);
  }
  const SqlResult<TableRules::Entry> rule = BindStoredIndex(x->session, table, *index);
  if (!rule) co_return std::unexpected(error);
  std::vector<ExprPtr> parts;
  parts.reserve(rule->parts.size());
  for (const ExprPtr& part : rule->parts) parts.push_back(WithoutSortKey(part));
  Row values;
  const SqlStatus computed = co_await x->Compute(&parts, Frame{.row = row}, &values);
  if (!computed) co_return std::unexpected(error);
  std::vector<std::string> names;
  std::vector<std::string> texts;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    names.push_back(PartOf(*table, index->parts(static_cast<int>(i))));
    texts.push_back(values[i].is_null() ? "null" : ToText(parts[i]->type, values[i], {}));
  }
  error.detail =
      fmt::format("Key ({})=({}) already exists.", fmt::join(names, ", "), fmt::join(texts, ", "));
  co_return std::unexpected(error);
}

bool TableWriter::locks() const { return x_.work.locks_writes() && !x_.work.IsOwn(table_.prefix); }

Task<SqlResult<std::optional<std::string>>> TableWriter::Look(std::string key) {
  if (const auto known = prefetched_.find(key); known != prefetched_.end()) co_return known->second;
  if (!locks()) {
    COT_CO_ASSIGN(std::optional<std::string> value, co_await x_.work.Get(key));
    if (remembers_) prefetched_.emplace(std::move(key), value);
    co_return value;
  }
  COT_CO_ASSIGN(Work::Held held, co_await LockKeys(&x_, {key}, txn::LockMode::kNoKeyUpdate));
  co_return std::move(held[key]);
}

bool TableWriter::locks_unique_keys() const {
  return x_.work.locks_rows() && !x_.work.IsOwn(table_.prefix);
}

Task<SqlResult<Work::Held>> TableWriter::LockArbiterKeys(std::vector<std::string> keys,
                                                         ConflictLock lock) {
  std::vector<std::optional<std::string>> in_snapshot;
  if (!lock && x_.work.isolation() != txn::Isolation::kReadCommitted) {
    COT_CO_ASSIGN(in_snapshot, co_await x_.work.GetMany(keys));
  }
  auto locked =
      lock ? LockKeys(&x_, keys, *lock) : LockAbsentKeysTogether(&x_, keys, /*of_one_row=*/false);
  COT_CO_ASSIGN(Work::Held held, co_await std::move(locked));
  for (std::size_t i = 0; i < in_snapshot.size(); ++i) {
    if (held[keys[i]] != in_snapshot[i])
      co_return Refuse("40001", "could not serialize access due to concurrent update");
  }
  for (const auto& [key, value] : held) {
    if (!value) reserved_.push_back(key);
  }
  co_return held;
}

Task<SqlResult<std::optional<std::string>>> TableWriter::LookUpArbiter(std::string key,
                                                                       ConflictLock lock) {
  if (!locks_unique_keys() || prefetched_.contains(key)) co_return co_await Look(std::move(key));
  COT_CO_ASSIGN(Work::Held held, co_await LockArbiterKeys({key}, lock));
  co_return std::move(held[key]);
}

void TableWriter::ForgetPrefetched() {
  prefetched_.clear();
  remembers_ = false;
  if (!reserved_.empty()) x_.work.UnlockAbsent(std::exchange(reserved_, {}));
}

Task<SqlStatus> TableWriter::Take(std::vector<Claim> claims, bool inserts) {
  std::vector<std::string> keys;
  for (const Claim& claim : claims) {
    if (!inserts || !prefetched_.contains(claim.key)) keys.push_back(claim.key);
  }
  auto locked = inserts ? LockAbsentKeys(&x_, std::move(keys)) : LockKeys(&x_, std::move(keys));
  COT_CO_ASSIGN(const Work::Held held, co_await std::move(locked));
  std::set<std::string_view> wanted;
  std::vector<std::string> left_over;  // entries of a row that was deleted during the wait
  for (const Claim& claim : claims) {
    const Work::Held& known = held.contains(claim.key) ? held : prefetched_;
    const auto now = known.find(claim.key);
    const bool taken = now != known.end() && now->second.has_value();
    if (claim.index == nullptr && taken && inserts) left_over.push_back(claim.key);
    if (claim.index == nullptr) continue;
    const std::size_t before = wanted.size();
    wanted.insert(wanted.end(), claim.key);  // keys often ascend
    const bool twin = wanted.size() == before && !COT_SQL_MUTANT(kTwins);
    if (!taken && !twin) continue;
    co_return co_await RefuseDuplicateKey(&x_, rules_.table, claim.index, claim.row);
  }
  if (!left_over.empty()) COT_CO_TRY(co_await LockKeys(&x_, std::move(left_over)));
  co_return SqlStatus();
}

/// A row that had the same key may have left entries that others have removed meanwhile: so all of
/// them are locked, unless the key is the row's own.
Task<SqlStatus> TableWriter::TakeAll(const std::vector<Record>* records, const Batch* rows) {
  const catalog::Index* const primary = table_.primary();
  std::vector<Claim> claims;
  for (std::size_t i = 0; i < records->size(); ++i) {
    const Row* const row = &(*rows)[i];
    if (primary != nullptr) {
      claims.push_back({.key = (*records)[i].key, .index = primary, .row = row});
    }
    for (const Entry& entry : (*records)[i].entries) {
      if (entry.unique) claims.push_back({.key = entry.key, .index = entry.index, .row = row});
      if (!entry.unique && primary != nullptr) claims.push_back({.key = entry.key});
    }
  }
  return Take(std::move(claims), /*inserts=*/true);
}

Task<SqlResult<bool>> TableWriter::Postpone(const Record* record, const Row* row) {
  const catalog::Index* const primary = table_.primary();
  std::vector<PostponedKeys::Key> keys;
  if (primary != nullptr) keys.push_back({.key = record->key, .index = primary});
  for (const Entry& entry : record->entries) {
    if (entry.unique) keys.push_back({.key = entry.key, .index = entry.index});
    if (!entry.unique && primary != nullptr) keys.push_back({.key = entry.key});
  }
  if (keys.empty()) co_return true;
  co_return co_await x_.session.postponed_keys->Take(&rules_.table, row, std::move(keys));
}

bool TableWriter::MakeConditional(const std::vector<Record>& records, const Batch& rows) {
  // The rows are kept for an error's detail, and many keys are found faster by one scan.
  static constexpr Knob kConditionalRows("sql.conditional_rows", 64);
  const SessionState::Running* const running = x_.session.running;
  ConditionalKeys* const noted = running == nullptr ? nullptr : running->conditional_keys;
  if (noted == nullptr || !noted->empty() || x_.session.depth > 0 || views_ != nullptr ||
      has_deferrable_ || has_inverted_ || rows.size() > kConditionalRows.value() ||
      std::ranges::any_of(rows, [](const Row& row) { return MayBeLarge(row); })) {
    return false;
  }
  std::vector<ConditionalKeys::Key> keys;
  for (std::size_t i = 0; table_.primary() != nullptr && i < records.size(); ++i)
    keys.push_back({.key = records[i].key, .index = table_.primary(), .row = i});
  for (const TableRules::Entry& rule : rules_.entries) {
    for (std::size_t i = 0; rule.index->unique() && i < records.size(); ++i) {
      for (const Entry& entry : records[i].entries) {
        if (entry.index == rule.index && entry.unique)
          keys.push_back({.key = entry.key, .index = entry.index, .row = i});
      }
    }
  }
  if (keys.empty() || x_.work.has_written() || !x_.work.CanPutIfAbsent(table_.prefix)) return false;
  if (rows.size() > 1) {
    std::set<std::string_view> distinct;
    for (const ConditionalKeys::Key& one : keys) distinct.insert(one.key);
    if (distinct.size() < keys.size()) return false;
  }
  noted->Set(rules_.table, rows, std::move(keys));
  return true;
}

SqlStatus TableWriter::PutIfAbsent(const Row& row, const Record& record) {
  const auto put = [this](bool unique, const std::string& key, std::string value) {
    return unique && !COT_SQL_MUTANT(kInsertsBlindly) ? x_.work.PutIfAbsent(key, std::move(value))
                                                      : x_.work.Put(key, std::move(value));
  };
  COT_TRY(put(table_.primary() != nullptr, record.key, EncodeStoredRow(x_, table_, row)));
  for (const Entry& entry : record.entries) COT_TRY(put(entry.unique, entry.key, entry.value));
  return {};
}

Task<SqlResult<std::optional<std::size_t>>> TableWriter::FirstTaken(std::vector<std::string> keys) {
  std::map<std::string, std::size_t> wanted;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const bool fresh = wanted.try_emplace(wanted.end(), std::move(keys[i]), i)->second == i;
    if (!fresh && !COT_SQL_MUTANT(kTwins)) co_return i;
  }
  if (wanted.empty()) co_return std::nullopt;
  if (wanted.size() == 1) {
    if (const auto known = prefetched_.find(wanted.begin()->first); known != prefetched_.end())
      co_return known->second ? std::optional(std::size_t{0}) : std::nullopt;
    COT_CO_ASSIGN(const std::optional<std::string> one,
                  co_await x_.work.Get(wanted.begin()->first));
    co_return one ? std::optional(std::size_t{0}) : std::nullopt;
  }
  // Rows that come together are often neighbours: then one look is enough.
  const std::size_t limit = 2 * wanted.size() + 16;
  const std::string last = wanted.rbegin()->first;
  COT_CO_ASSIGN(
      const std::vector<txn::Item> found,
      co_await x_.work.Scan(wanted.begin()->first, last + '\0', static_cast<std::uint32_t>(limit)));
  for (const txn::Item& item : found) {
    const auto taken = wanted.find(item.key());
    if (taken != wanted.end()) co_return taken->second;
  }
  if (found.size() < limit) co_return std::nullopt;
  std::vector<std::string> others;
  for (auto at = wanted.upper_bound(found.back().key()); at != wanted.end(); ++at)
    others.push_back(at->first);
  COT_CO_ASSIGN(const auto values, co_await x_.work.GetMany(others));
  for (std::size_t i = 0; i < others.size(); ++i) {
    if (values[i]) co_return wanted.at(others[i]);
  }
  co_return std::nullopt;
}

Task<SqlStatus> TableWriter::RefuseTaken(const catalog::Index* index, std::vector<std::string> keys,
                                         const Batch* rows) {
  COT_CO_ASSIGN(const std::optional<std::size_t> taken, co_await FirstTaken(std::move(keys)));
  if (!taken) co_return SqlStatus();
  co_return co_await RefuseDuplicateKey(&x_, rules_.table, index, &(*rows)[*taken]);
}

Task<SqlStatus> TableWriter::RefuseTaken(const std::vector<Record>* records, const Batch* rows) {
  if (const catalog::Index* const primary = table_.primary()) {
    std::vector<std::string> keys;
    for (const Record& record : *records) keys.push_back(record.key);
    COT_CO_TRY(co_await RefuseTaken(primary, std::move(keys), rows));
  }
  co_return co_await RefuseTakenEntries(records, rows);
}

Task<SqlStatus> TableWriter::RefuseTakenEntries(const std::vector<Record>* records,
                                                const Batch* rows) {
  for (const TableRules::Entry& rule : rules_.entries) {
    if (!rule.index->unique()) continue;
    std::vector<std::string> keys;
    Batch whose;
    for (std::size_t i = 0; i < records->size(); ++i) {
      for (const Entry& entry : (*records)[i].entries) {
        if (entry.index != rule.index || !entry.unique) continue;
        keys.push_back(entry.key);
        whose.push_back((*rows)[i]);
      }
    }
    COT_CO_TRY(co_await RefuseTaken(rule.index, std::move(keys), &whose));
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::TakeChanged(const Record* old, const Record* now, const Row* after) {
  const auto has = [](const Record* record, const std::string& key) {
    return std::ranges::find(record->entries, key, &Entry::key) != record->entries.end();
  };
  std::vector<Claim> claims;
  if (now->key != old->key)
    claims.push_back({.key = now->key, .index = table_.primary(), .row = after});
  for (const Entry& entry : now->entries) {
    if (entry.unique && !has(old, entry.key))
      claims.push_back({.key = entry.key, .index = entry.index, .row = after});
  }
  if (!locks_unique_keys()) {
    for (const Claim& claim : claims) {
      const Batch rows = {*after};
      COT_CO_TRY(co_await RefuseTaken(claim.index, {claim.key}, &rows));
    }
    co_return SqlStatus();
  }
  for (const Entry& entry : old->entries) {
    // An entry holds the row's key, so it is written again if that changes.
    if (now->key == old->key && has(now, entry.key)) continue;
    if (entry.unique) claims.push_back({.key = entry.key});
    if (entry.values_size > 0) claims.push_back({.key = entry.key.substr(0, entry.values_size)});
  }
  if (claims.empty()) co_return SqlStatus();
  // FOR KEY SHARE relies on all unique keys of the row, so the row's lock is upgraded.
  claims.push_back({.key = old->key});
  co_return co_await Take(std::move(claims));
}

std::vector<std::pair<std::string, bool>> TableWriter::ArbiterKeys(const Record& record,
                                                                   const Arbiters& arbiters) const {
  const auto decides = [&](const catalog::Index* index) {
    return arbiters.empty() || std::ranges::count(arbiters, index) > 0;
  };
  std::vector<std::pair<std::string, bool>> out;
  if (table_.primary() != nullptr && decides(table_.primary())) out.emplace_back(record.key, true);
  for (const Entry& entry : record.entries) {
    if (entry.unique && decides(entry.index)) out.emplace_back(entry.key, false);
  }
  return out;
}

// Other statements lock a row before its entries, so locking the entry here could deadlock. The row
// may therefore have lost the entry by the time that it is locked.
Task<SqlResult<std::optional<std::string>>> TableWriter::FindByEntry(std::string key,
                                                                     ConflictLock lock) {
  bool was_released = false;
  for (std::string row_key;; prefetched_.erase(key)) {
    COT_CO_ASSIGN(const std::optional<std::string> found,
                  co_await LookUpArbiter(key, std::nullopt));
    if (!found) co_return std::nullopt;
    COT_CO_ASSIGN(const IndexEntry other, DecodeEntry(*found));
    const bool is_same_row = row_key == other.row_key;
    row_key = other.row_key;
    if (!lock || (is_same_row && !was_released) || !locks_unique_keys()) co_return row_key;
    COT_CO_ASSIGN(const std::optional<std::string> stored,
                  co_await LookUpArbiter(table_.prefix + row_key, lock));
    if (COT_SQL_MUTANT(kTrustsUnlockedEntry)) co_return row_key;
    // The row's next holder may move it back to this key. A second time, the index may be damaged.
    was_released = !stored && !is_same_row;
    if (was_released) {
      prefetched_.erase(table_.prefix + row_key);
      x_.work.UnlockAbsent({table_.prefix + row_key});
    }
    if (!stored || IsLargeRow(*stored) || has_value_records_) continue;
    Row row(table_.types.size());
    COT_CO_TRY(ReadRow(table_, *stored, row));
    COT_CO_ASSIGN(const Record record, co_await RecordOf(&row, table_.prefix + row_key));
    if (std::ranges::count(record.entries, key, &Entry::key) > 0) co_return row_key;
  }
}

Task<SqlResult<std::optional<std::string>>> TableWriter::FindConflict(Row* row,
                                                                      const Arbiters* arbiters,
                                                                      ConflictLock lock) {
  COT_CO_TRY(co_await Check(row));
  COT_CO_ASSIGN(const Record record,
                co_await RecordOf(row, table_.primary() != nullptr ? KeyOf(*row) : table_.prefix));
  const auto arbiter_keys = ArbiterKeys(record, *arbiters);
  if (!lock && arbiter_keys.size() > 1 && prefetched_.empty() && locks_unique_keys()) {
    std::vector<std::string> keys;
    keys.reserve(arbiter_keys.size());
    for (const auto& [key, is_row] : arbiter_keys) keys.push_back(key);
    reserved_.insert(reserved_.end(), keys.begin(), keys.end());
    COT_CO_TRY(co_await LockAbsentKeysTogether(&x_, std::move(keys), /*of_one_row=*/true));
  }
  for (const auto& [key, is_row] : arbiter_keys) {
    const bool was_fetched = prefetched_.contains(key);
    auto lookup = is_row ? LookUpArbiter(key, lock) : FindByEntry(key, lock);
    COT_CO_ASSIGN(const std::optional<std::string> found, co_await std::move(lookup));
    if (found && !lock && !was_fetched) COT_CO_TRY(co_await AwaitWritersOfFoundKeys(&x_, {key}));
    if (found) co_return is_row ? key.substr(table_.prefix.size()) : *found;
  }
  for (const Entry& entry : record.entries) {
    if (!IsExclusion(*entry.index) ||
        (!arbiters->empty() && !RangeContains(*arbiters, entry.index)))
      continue;
    ExclusionEntry wanted{.key = entry.key, .value = entry.value};
    COT_CO_ASSIGN(std::optional<std::string> key,
                  co_await FindExcludingRow(&x_, &table_, entry.index, std::move(wanted)));
    if (key) co_return key;
  }
  co_return std::nullopt;
}

Task<SqlStatus> TableWriter::Fetch(std::vector<std::string> keys, ConflictLock lock) {
  std::ranges::sort(keys);
  keys.erase(std::ranges::unique(keys).begin(), keys.end());
  std::erase_if(keys, [this](const std::string& key) { return prefetched_.contains(key); });
  if (locks_unique_keys()) {
    COT_CO_ASSIGN(Work::Held held, co_await LockArbiterKeys(std::move(keys), lock));
    prefetched_.merge(held);
    co_return SqlStatus();
  }
  for (auto begin = keys.begin(); begin != keys.end();) {
    const auto end = std::ranges::upper_bound(begin, keys.end(), StorageOf(*begin), {}, StorageOf);
    COT_CO_ASSIGN(auto values, co_await x_.work.GetMany({begin, end}));
    for (auto value = values.begin(); begin != end; ++begin, ++value)
      prefetched_.emplace(std::move(*begin), std::move(*value));
  }
  co_return SqlStatus();
}

// The arbiters' keys come first, so that no more is locked than for one row after the other.
Task<SqlStatus> TableWriter::Prefetch(const Batch* rows, const Arbiters* arbiters,
                                      ConflictLock lock) {
  // An exclusion check moves the time that an unlocked write is compared with.
  if (std::ranges::any_of(table_.stored.indexes(), IsExclusion)) co_return SqlStatus();
  const bool has_primary = table_.primary() != nullptr;
  std::vector<Record> records;
  std::vector<std::string> keys, row_keys;
  for (Row row : *rows) {
    // A row that fails does so again in its turn.
    const SqlStatus checked = co_await Check(&row);
    if (!checked) break;
    SqlResult<Record> record = co_await RecordOf(&row, has_primary ? KeyOf(row) : table_.prefix);
    if (!record) break;
    for (auto& [key, is_row] : ArbiterKeys(*record, *arbiters))
      (is_row && lock ? row_keys : keys).push_back(std::move(key));
    records.push_back(std::move(*record));
  }
  COT_CO_TRY(co_await Fetch(std::move(row_keys), lock));
  COT_CO_TRY(co_await Fetch(std::exchange(keys, {}), std::nullopt));
  bool finds_rows = false;
  std::vector<std::string> found_keys;
  for (Record& record : records) {
    bool conflicts = false;
    for (const auto& [key, is_row] : ArbiterKeys(record, *arbiters)) {
      const auto found = prefetched_.find(key);
      if (found == prefetched_.end() || !found->second) continue;
      conflicts = true;
      if (!lock && !x_.work.IsOwn(key)) found_keys.push_back(key);
      if (is_row || !lock) continue;
      COT_CO_ASSIGN(const IndexEntry other, DecodeEntry(*found->second));
      keys.push_back(table_.prefix + std::string(other.row_key));
      finds_rows = true;
    }
    if (conflicts) continue;
    if (has_primary) keys.push_back(std::move(record.key));
    for (Entry& entry : record.entries) {
      if (entry.unique || (has_primary && locks_unique_keys()))
        keys.push_back(std::move(entry.key));
    }
  }
  COT_CO_TRY(co_await AwaitWritersOfFoundKeys(&x_, std::move(found_keys)));
  if (!finds_rows || !locks_unique_keys()) co_return co_await Fetch(std::move(keys), lock);
  // Clients avoid deadlocks by sorting on the arbiter, which is not the order of these keys. So
  // after a conflict, the rows take their locks one after the other.
  COT_CO_ASSIGN(Work::Held held, co_await TryLockAllKeys(&x_, keys, *lock));
  reserved_.insert(reserved_.end(), keys.begin(), keys.end());
  if (held.empty()) ForgetPrefetched();
  prefetched_.merge(held);
  co_return SqlStatus();
}

}  // namespace coterie::sql

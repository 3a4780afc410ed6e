#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/run/locking.h"
#include "sql/run/table_writer.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

SqlError TableWriter::Duplicate(const catalog::Index& index, const Row& row) const {
  SqlError error{.state = "23505", .table = table_.name(), .constraint = index.name()};
  error.schema = x_.session.catalog->SchemaName(table_.stored.schema());
  error.message =
      fmt::format("duplicate key value violates unique constraint \"{}\"", index.name());
  std::vector<int> columns;
  for (const catalog::IndexPart& part : index.parts()) {
    if (part.column() != 0) columns.push_back(static_cast<int>(part.column()) - 1);
  }
  error.detail = TextOfKey(table_, columns, row) + " already exists.";
  return error;
}

bool TableWriter::locks() const { return x_.work.locks_writes() && !x_.work.IsOwn(table_.prefix); }

Task<SqlResult<std::optional<std::string>>> TableWriter::Look(std::string key) {
  if (!locks()) co_return co_await x_.work.Get(std::move(key));
  COT_CO_ASSIGN(Work::Held held, co_await LockKeys(&x_, {key}));
  co_return std::move(held[key]);
}

Task<SqlStatus> TableWriter::Take(std::vector<Claim> claims) {
  std::vector<std::string> keys;
  for (const Claim& claim : claims) keys.push_back(claim.key);
  COT_CO_ASSIGN(const Work::Held held, co_await LockKeys(&x_, std::move(keys)));
  std::set<std::string_view> wanted;
  for (const Claim& claim : claims) {
    if (claim.index == nullptr) continue;
    const auto now = held.find(claim.key);
    const bool taken = now != held.end() && now->second.has_value();
    const std::size_t before = wanted.size();
    wanted.insert(wanted.end(), claim.key);  // keys often ascend
    const bool twin = wanted.size() == before && !COT_SQL_MUTANT(kTwins);
    if (taken || twin) co_return std::unexpected(Duplicate(*claim.index, *claim.row));
  }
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
  return Take(std::move(claims));
}

Task<SqlResult<std::optional<std::size_t>>> TableWriter::FirstTaken(std::vector<std::string> keys) {
  std::map<std::string, std::size_t> wanted;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const bool fresh = wanted.try_emplace(wanted.end(), std::move(keys[i]), i)->second == i;
    if (!fresh && !COT_SQL_MUTANT(kTwins)) co_return i;
  }
  if (wanted.empty()) co_return std::nullopt;
  if (wanted.size() == 1) {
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
  co_return std::unexpected(Duplicate(*index, (*rows)[*taken]));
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

Task<SqlResult<std::optional<std::string>>> TableWriter::FindConflict(Row* row,
                                                                      const catalog::Index* index) {
  COT_CO_TRY(co_await Check(row));
  const catalog::Index* const primary = table_.primary();
  const std::string key = primary != nullptr ? KeyOf(*row) : table_.prefix;
  if (primary != nullptr && (index == nullptr || index == primary)) {
    COT_CO_ASSIGN(const std::optional<std::string> found, co_await Look(key));
    if (found) co_return key.substr(table_.prefix.size());
  }
  COT_CO_ASSIGN(const Record record, co_await RecordOf(row, key));
  for (const Entry& entry : record.entries) {
    if (!entry.unique || (index != nullptr && entry.index != index)) continue;
    COT_CO_ASSIGN(const std::optional<std::string> found, co_await Look(entry.key));
    if (!found) continue;
    COT_CO_ASSIGN(const IndexEntry other, DecodeEntry(*found));
    co_return std::string(other.row_key);
  }
  co_return std::nullopt;
}

}  // namespace coterie::sql

#include "sql/run/index/amcheck.h"

#include <fmt/format.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/prefix_end.h"
#include "sql/bind/index_entry.h"
#include "sql/bind/outdated.h"
#include "sql/catalog/building.h"
#include "sql/catalog/exclusion.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/vector_layout.h"
#include "sql/plan/table_scan.h"
#include "sql/run/index/value_records.h"
#include "sql/run/open_plan.h"
#include "sql/run/reached_tables.h"
#include "sql/run/write/entry_encoding.h"
#include "sql/run/write/inverted_writer.h"
#include "sql/state/locks/schema_locks.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/extensions/extension.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Looks up all keys that each row should have in the index, and then counts the index's keys. No
/// two rows have the same key and value, so equal numbers prove that there is nothing else.
class IndexComparison {
 public:
  /// `recomputes`: expressions are evaluated even if the index has recorded their values.
  IndexComparison(Execution& x, TablePtr table, TableRules::Entry rule, bool recomputes)
      : x_(x),
        table_(std::move(table)),
        rule_(std::move(rule)),
        index_(*rule_.index),
        recomputes_(recomputes),
        records_(x, &x.snapshot),
        memory_(x) {}

  Task<SqlStatus> Run() {
    if (MetricOfIndex(index_)) co_return Refuse("0A000", "a vector index cannot be checked");
    TableScan scan;
    scan.table = table_;
    scan.key_place = static_cast<int>(table_->types.size());
    for (int i = 0; i < scan.key_place; ++i) scan.places.push_back(i);
    scan.outputs.assign(scan.places.size(), true);
    const Row blank(table_->types.size() + 1);
    const std::unique_ptr<Cursor> cursor = OpenPlan(scan, x_, Frame{.row = &blank});
    for (;;) {
      COT_CO_ASSIGN(const Batch rows, co_await cursor->Next(kBatchRows.value()));
      if (rows.empty()) break;
      std::vector<std::string> keys;
      keys.reserve(rows.size());
      for (const Row& row : rows) keys.push_back(row.back().text());
      records_.Expect(std::move(keys));
      for (const Row& row : rows) COT_CO_TRY(co_await CheckRow(&row));
    }
    if (index_.primary()) co_return SqlStatus();
    COT_CO_TRY(co_await LookUpExpected());
    COT_CO_ASSIGN(const std::uint64_t stored, co_await CountKeys());
    if (stored == found_) co_return SqlStatus();
    co_return Damage(
        "XX002", "has entries that belong to no row",
        fmt::format("The index has {} keys, and the rows account for {}.", stored, found_));
  }

 private:
  /// It shows no values, because the caller needs no privilege on the table.
  std::unexpected<SqlError> Damage(std::string_view state, std::string_view what,
                                   std::string detail = {}) const {
    SqlError error = Refuse(state, fmt::format("index \"{}\" {} of table \"{}\"", index_.name(),
                                               what, table_->name()))
                         .error();
    error.detail = std::move(detail);
    if (!index_.primary()) error.hint = "REINDEX rebuilds the index.";
    return std::unexpected(std::move(error));
  }

  Task<SqlStatus> CheckRow(const Row* row) {
    const std::string& row_key = row->back().text();
    if (index_.primary()) {
      std::string key;
      AppendPrimaryKey(*table_, *row, key);
      if (key != row_key) co_return Damage("XX002", "has a wrong key for a row");
      co_return SqlStatus();
    }
    ValueRecord record;
    if (index_.records_values() && !recomputes_) {
      COT_CO_ASSIGN(record, co_await records_.Read(&rule_, row, row_key));
    }
    if (recomputes_ || !index_.records_values() || (!record.values && rule_.predicate.empty())) {
      COT_CO_ASSIGN(record.values, co_await ComputeIndexValues(&x_, &rule_, row));
    }
    if (!record.values) co_return SqlStatus();
    const Row& values = *record.values;
    if (!IsInverted(index_) || IsExclusion(index_))
      COT_CO_TRY(co_await Expect(OrderedEntryOf(*table_, rule_, *row, row_key, values)));
    if (IsInverted(index_)) COT_CO_TRY(co_await ExpectPostings(&values, row_key));
    if (!index_.records_values()) co_return SqlStatus();
    for (IndexPair& chunk : EncodeValueRecord(rule_, row_key, values))
      COT_CO_TRY(co_await Expect(std::move(chunk)));
    co_return SqlStatus();
  }

  Task<SqlStatus> ExpectPostings(const Row* values, std::string row_key) {
    for (std::size_t part = 0; part < values->size(); ++part) {
      const KeyScheme* const scheme = KeySchemeOf(index_.parts(static_cast<int>(part)));
      if (scheme == nullptr) continue;
      COT_CO_ASSIGN(const std::vector<std::string> keys,
                    co_await KeysOfValue(&x_, scheme, rule_.parts[part]->type, (*values)[part]));
      Memory memory(x_);
      for (const std::string& key : keys) COT_CO_TRY(memory.Take(sizeof(std::string) + key.size()));
      for (const std::string& key : keys) {
        IndexPair entry{.key = PostingPrefix(index_, static_cast<char>(part) + key).append(row_key),
                        .value = EncodeEntry(row_key, "")};
        COT_CO_TRY(co_await Expect(std::move(entry)));
      }
    }
    co_return SqlStatus();
  }

  Task<SqlStatus> Expect(IndexPair pair) {
    static constexpr Knob kLookupBytes("sql.amcheck_bytes", 256U << 10, 128);
    COT_CO_TRY(memory_.Take(sizeof(pair) + pair.key.size() + pair.value.size()));
    keys_.push_back(std::move(pair.key));
    values_.push_back(std::move(pair.value));
    if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
    if (memory_.bytes() >= kLookupBytes.value()) COT_CO_TRY(co_await LookUpExpected());
    co_return SqlStatus();
  }

  Task<SqlStatus> LookUpExpected() {
    COT_CO_ASSIGN(const auto stored,
                  co_await x_.work.GetMany(std::exchange(keys_, {}), &x_.snapshot));
    for (std::size_t i = 0; i < stored.size(); ++i) {
      if (!stored[i]) co_return Damage("XX001", "lacks an entry for a row");
      if (*stored[i] != values_[i] && Reencoded(*stored[i]) != values_[i])
        co_return Damage("XX002", "has a wrong entry for a row");
    }
    found_ += stored.size();
    values_.clear();
    memory_.GiveAll();
    co_return SqlStatus();
  }

  /// An entry's value as this release would write it; "": it cannot be read.
  std::string Reencoded(std::string_view value) const {
    std::vector<Oid> types;
    types.reserve(rule_.parts.size());
    for (const ExprPtr& part : rule_.parts) types.push_back(part->type);
    for (const std::uint32_t column : index_.include()) types.push_back(table_->types[column - 1]);
    Row values(types.size());
    const SqlResult<IndexEntry> entry = DecodeEntry(value);
    if (!entry || !DecodeValues(types, entry->values, values)) return "";
    return EncodeEntry(entry->row_key, EncodeValues(types, values));
  }

  Task<SqlResult<std::uint64_t>> CountKeys() {
    static constexpr Knob kPageKeys("sql.amcheck_page", 1000);
    const std::string prefix = StorageKey(index_.storage());
    std::uint64_t count = 0;
    for (std::string next = prefix; !next.empty();) {
      std::vector<txn::ScanPart> parts(1);
      parts[0] = {.begin = next,
                  .end = PrefixEnd(prefix),
                  .limit = static_cast<std::uint32_t>(kPageKeys.value())};
      COT_CO_ASSIGN(const auto pages, co_await x_.work.ScanMany(std::move(parts), &x_.snapshot));
      count += pages[0].items.size();
      next = pages[0].next;
      COT_CO_TRY(co_await x_.Rest());
    }
    co_return count;
  }

  Execution& x_;
  const TablePtr table_;
  const TableRules::Entry rule_;
  const catalog::Index& index_;
  const bool recomputes_;
  ValueRecordReader records_;
  Memory memory_;
  std::vector<std::string> keys_;    // that are still to be looked up
  std::vector<std::string> values_;  // that they should have
  std::uint64_t found_ = 0;
};

SqlResult<Catalog::Index> FindCheckedIndex(const Catalog& catalog, Oid oid) {
  Catalog::Index found = catalog.FindIndex(oid);
  if (found.index == nullptr) {
    if (const TablePtr other = catalog.Find(oid))
      return Refuse("42809", fmt::format("\"{}\" is not an index", other->name()));
    return Refuse("42P01", fmt::format("index with OID {} does not exist", oid));
  }
  if (!found.table->is_partitioned() && !IsBuilding(*found.index)) return found;
  return Refuse("0A000", fmt::format("cannot check {} index \"{}\"",
                                     found.table->is_partitioned() ? "partitioned" : "invalid",
                                     found.index->name()));
}

Task<SqlResult<Datum>> CompareIndexWithTable(Row arguments, Execution* caller) {
  SessionState& session = caller->session;
  Work& work = caller->work;
  const auto oid = static_cast<Oid>(arguments[0].integer());
  if (work.assumes()) COT_CO_TRY(co_await work.LookUpCatalog());
  COT_CO_ASSIGN(Catalog::Index found, FindCheckedIndex(*session.catalog, oid));
  COT_CO_TRY(co_await LockReachedTable(caller, found.table->oid(), found.table->oid(), {}));
  COT_CO_ASSIGN(found, FindCheckedIndex(*session.catalog, oid));
  if (work.isolation() != txn::Isolation::kReadCommitted && session.schema_locks != nullptr &&
      session.schema_locks->IsTooNew(*found.table, *found.index)) {
    co_return TableHasChanged();
  }
  // The index's functions must not run with the privileges of the administrator who checks it.
  const UserSwitch owner(session, found.table->stored.security(), /*restricted=*/true);
  COT_CO_ASSIGN(TableRules::Entry rule, BindStoredIndex(session, found.table, *found.index));
  if (rule.is_outdated) COT_CO_TRY(AwaitMigration(session, "index", found.index->name()));
  COT_CO_TRY(work.BeginStatement());
  const Row none;
  Execution x({.world = caller->world, .work = work, .session = session}, none, caller->context());
  IndexComparison comparison(x, found.table, std::move(rule),
                             /*recomputes=*/arguments.size() > 1 && arguments[1].boolean());
  const Settings settings = session.settings;
  COT_CO_TRY(co_await comparison.Run());
  // Nor may they leave a search_path of their choice in that session.
  if (session.settings.revision() != settings.revision()) session.settings.GoBackTo(settings);
  co_return Datum::Text("");
}

}  // namespace

std::span<const SessionFunction> AmcheckFunctions() {
  static const std::vector<SessionFunction> functions = [] {
    const ExtensionDefinition extension = AmcheckExtension();
    std::vector<SessionFunction> all;
    all.reserve(extension.functions.size());
    for (const ExtensionFunction& one : extension.functions) {
      all.push_back({.name = one.name,
                     .arguments = one.arguments,
                     .result = one.result,
                     .runs_queries = true,
                     .ask = CompareIndexWithTable});
    }
    return all;
  }();
  return functions;
}

}  // namespace coterie::sql

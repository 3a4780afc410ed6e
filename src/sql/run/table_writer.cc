#include "sql/run/table_writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sql/catalog/exclusion.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/large_row.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/run/constraints/duplicate_key.h"
#include "sql/run/constraints/exclusion.h"
#include "sql/run/hooks.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"
#include "sql/run/row_version.h"
#include "sql/run/spill/sorter.h"
#include "sql/run/spill/spill_file.h"
#include "sql/run/write/entry_encoding.h"
#include "sql/run/write/inverted_writer.h"
#include "sql/run/write/sorted_entries.h"
#include "sql/run/write/triggers.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

// The referenced keys that a statement removes stay in memory until it ends.
SqlStatus TableWriter::CheckPendingKeys(std::size_t count) {
  constexpr std::size_t kPendingKeysMax = 1'000'000;
  if (count <= kPendingKeysMax) return {};
  return Refuse("54000", "a statement may have at most 1,000,000 foreign key values to check");
}

std::string FailingRowDetail(const SessionState& session, const Table& table, const Row& row) {
  if (IsRowSecurityActive(session, table)) return "";
  std::string names, values;
  bool hides = false;
  for (int i = 0; i < table.stored.columns_size(); ++i) {
    if (table.stored.columns(i).dropped()) continue;
    if (!MayShowColumn(session, table, i)) {
      hides = true;
      continue;
    }
    const auto at = static_cast<std::size_t>(i);
    if (!names.empty()) names += ", ", values += ", ";
    names += table.stored.columns(i).name();
    values += row[at].is_null() ? "null" : ToText(table.types[at], row[at], {});
  }
  if (!hides) return fmt::format("Failing row contains ({}).", values);
  return names.empty() ? "" : fmt::format("Failing row contains ({}) = ({}).", names, values);
}

std::string TextOfKey(const SessionState& session, const Table& table, std::span<const int> columns,
                      const Row& values) {
  std::string names, texts;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    if (!MayShowColumn(session, table, columns[i])) return "";
    if (i > 0) names += ", ", texts += ", ";
    names += table.stored.columns(columns[i]).name();
    const Oid type = table.types[static_cast<std::size_t>(columns[i])];
    texts += values[i].is_null() ? "null" : ToText(type, values[i], {});
  }
  return fmt::format("Key ({})=({})", names, texts);
}

bool HasSameLayout(const Table& was, const Table& is) {
  return was.types == is.types && was.Storages() == is.Storages();
}

TableWriter::TableWriter(const TableRules& rules, Execution& execution)
    : rules_(rules), x_(execution), table_(*rules.table) {
  x_.work.NoteWriting(table_.oid(), x_.session.catalog);
  x_.work.LimitBuffer(WorkMemory(x_.session));
  if (!rules.views.empty()) views_ = Hooks<RunHooks>().maintain_views(rules.views, x_);
  replica_ =
      (!rules.children.empty() || !table_.stored.foreign_keys().empty()) && IsReplica(x_.session);
  for (const TableRules::Entry& entry : rules.entries) {
    has_deferrable_ = has_deferrable_ || entry.index->deferrable() || IsExclusion(*entry.index);
    has_inverted_ = has_inverted_ || IsInverted(*entry.index) || entry.index->records_values();
    has_value_records_ = has_value_records_ || entry.index->records_values();
  }
}

Task<SqlStatus> TableWriter::KeepViews() {
  if (views_ != nullptr) COT_CO_TRY(co_await views_->Write());
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::Generate(Row* row) {
  for (const auto& [column, value] : rules_.generated) {
    const std::vector<ExprPtr> one = {value};
    Row out;
    COT_CO_TRY(co_await x_.Compute(&one, Frame{.row = row}, &out));
    (*row)[static_cast<std::size_t>(column)] = std::move(out[0]);
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::Check(Row* row) {
  const Frame frame{.row = row};
  if (!rules_.generated.empty()) COT_CO_TRY(co_await Generate(row));
  for (int i = 0; i < table_.stored.columns_size(); ++i) {
    const catalog::Column& column = table_.stored.columns(i);
    if (!column.not_null() || column.dropped() || !(*row)[static_cast<std::size_t>(i)].is_null()) {
      continue;
    }
    SqlError error{.state = "23502", .table = table_.name(), .column = column.name()};
    error.schema = x_.session.catalog->SchemaName(table_.stored.schema());
    error.message =
        fmt::format("null value in column \"{}\" of relation \"{}\" violates not-null constraint",
                    column.name(), table_.name());
    error.detail = FailingRowDetail(x_.session, table_, *row);
    co_return std::unexpected(std::move(error));
  }
  for (const TableRules::Check& check : rules_.checks) {
    Row holds;
    COT_CO_TRY(co_await x_.Compute(&check.holds, frame, &holds));
    if (holds[0].is_null() || holds[0].boolean()) continue;
    SqlError error{.state = "23514", .table = table_.name(), .constraint = check.name};
    error.schema = x_.session.catalog->SchemaName(table_.stored.schema());
    error.message = fmt::format("new row for relation \"{}\" violates check constraint \"{}\"",
                                table_.name(), check.name);
    error.detail = FailingRowDetail(x_.session, table_, *row);
    co_return std::unexpected(std::move(error));
  }
  co_return SqlStatus();
}

std::string TableWriter::KeyOf(const Row& row) const {
  std::string key = table_.prefix;
  if (table_.primary() == nullptr) return key + x_.session.NewRowKey();
  AppendPrimaryKey(table_, row, key);
  return key;
}

Task<SqlResult<TableWriter::Record>> TableWriter::RecordOf(const Row* row, std::string key,
                                                           Version version, const Row* other) {
  Record out{.key = std::move(key)};
  const std::string row_key = out.key.substr(table_.prefix.size());
  const Frame frame{.row = row};
  for (const TableRules::Entry& rule : rules_.entries) {
    if (rule.index->records_values()) {
      if (other == nullptr || !HaveSameInputs(table_, rule, *row, *other))
        COT_CO_TRY(co_await AddDrifting(&rule, row, version, &out));
      continue;
    }
    if (IsInverted(*rule.index) && !IsExclusion(*rule.index)) continue;
    Row values;
    if (!rule.predicate.empty()) {
      COT_CO_TRY(co_await x_.Compute(&rule.predicate, frame, &values));
      if (values[0].is_null() || !values[0].boolean()) continue;
    }
    if (!x_.TryCompute(rule.parts, frame, &values)) {
      COT_CO_TRY(co_await x_.Compute(&rule.parts, frame, &values));
    }
    out.entries.push_back(MakeEntry(rule, *row, row_key, std::move(values)));
  }
  co_return out;
}

TableWriter::Entry TableWriter::MakeEntry(const TableRules::Entry& rule, const Row& row,
                                          std::string_view row_key, Row values) const {
  if (IsInverted(*rule.index)) {
    auto [key, value] = ExclusionEntryOf(rule, values, row_key);
    return {.key = std::move(key), .value = std::move(value), .index = rule.index, .unique = false};
  }
  EntryEncoder encoder(table_, rule);
  encoder.Encode(row, row_key, values);
  return {.key = std::move(encoder.key),
          .value = std::move(encoder.value),
          .index = rule.index,
          .unique = rule.index->unique() && encoder.comparable_bytes != 0,
          .values_size = rule.index->deferrable() ? encoder.comparable_bytes : 0};
}

Task<SqlStatus> TableWriter::AddDrifting(const TableRules::Entry* rule, const Row* row,
                                         Version version, Record* out) {
  const bool has_entry = !IsInverted(*rule->index) || IsExclusion(*rule->index);
  const std::string row_key = out->key.substr(table_.prefix.size());
  ValueRecord record;
  if (version == Version::kStored && !COT_SQL_MUTANT(kRecomputesOldEntries)) {
    COT_CO_ASSIGN(record, co_await value_records_.Read(rule, row, row_key));
  } else {
    COT_CO_ASSIGN(record.values, co_await ComputeIndexValues(&x_, rule, row));
  }
  out->values.emplace(rule->index, record);
  if (!record.values || !has_entry) co_return SqlStatus();
  out->entries.push_back(MakeEntry(*rule, *row, row_key, std::move(*record.values)));
  co_return SqlStatus();
}

IndexedRow TableWriter::IndexedRowOf(const Row& row, const Record& record) const {
  return {.row = &row,
          .key = std::string_view(record.key).substr(table_.prefix.size()),
          .records = &record.values};
}

SqlStatus TableWriter::Write(std::string key, std::optional<std::string> value) {
  if (const auto known = prefetched_.find(key); known != prefetched_.end()) known->second = value;
  return value ? x_.work.Put(std::move(key), std::move(*value)) : x_.work.Remove(std::move(key));
}

SqlStatus TableWriter::Put(const Row& row, const Record& record) {
  COT_TRY(Write(record.key, EncodeStoredRow(x_, table_, row)));
  for (const Entry& entry : record.entries) COT_TRY(Write(entry.key, entry.value));
  return {};
}

Task<SqlStatus> TableWriter::PutLarge(const Row* row, const Record* record) {
  for (const Entry& entry : record->entries) COT_CO_TRY(Write(entry.key, entry.value));
  prefetched_.erase(record->key);
  co_return co_await PutLargeRow(&x_, &table_, record->key, row);
}

Task<SqlStatus> TableWriter::InsertInvertedEntries(const Batch* rows,
                                                   const std::vector<Record>* records) {
  // The statement may have waited for another that removed a row of the same key, with the same
  // entries. Writes without a lock conflict with all that is newer than the read time.
  if (locks() && table_.primary() != nullptr && !COT_SQL_MUTANT(kEntriesOfOldTime))
    COT_CO_TRY(x_.work.BeginStatement());
  for (std::size_t i = 0; i < rows->size(); ++i) {
    const IndexedRow added = IndexedRowOf((*rows)[i], (*records)[i]);
    COT_CO_TRY(co_await WriteInvertedEntries(&x_, &rules_, {}, added));
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::Insert(Batch* rows, std::string key) {
  std::vector<Record> records;
  for (Row& row : *rows) {
    COT_CO_TRY(co_await Check(&row));
    COT_CO_ASSIGN(Record record,
                  co_await RecordOf(&row, key.empty() ? KeyOf(row) : table_.prefix + key));
    records.push_back(std::move(record));
  }
  bool postponed = false;
  if (x_.session.postponed_keys != nullptr && records.size() == 1 && key.empty()) {
    COT_CO_ASSIGN(postponed, co_await Postpone(&records.front(), &rows->front()));
  }
  const bool conditional = !postponed && key.empty() && MakeConditional(records, *rows);
  if (!postponed && !conditional)
    COT_CO_TRY(locks_unique_keys() ? co_await TakeAll(&records, rows)
                                   : co_await RefuseTaken(&records, rows));
  for (std::size_t i = 0; i < records.size(); ++i) {
    if (conditional) {
      COT_CO_TRY(PutIfAbsent((*rows)[i], records[i]));
    } else if (MayBeLarge((*rows)[i])) {
      COT_CO_TRY(co_await PutLarge(&(*rows)[i], &records[i]));
    } else {
      COT_CO_TRY(Put((*rows)[i], records[i]));
    }
    if (has_deferrable_) COT_CO_TRY(co_await NoteUnchecked(&(*rows)[i], &records[i], nullptr));
  }
  if (has_inverted_) COT_CO_TRY(co_await InsertInvertedEntries(rows, &records));
  if (has_deferrable_) COT_CO_TRY(co_await CheckExclusions());
  const auto inserted = static_cast<std::int64_t>(rows->size());
  x_.session.statistics.NoteWrite(rules_.table, inserted, inserted);
  x_.session.activity.CountWrites(table_.oid(), {.inserted = rows->size()});
  for (const Row& row : *rows) COT_CO_TRY(NeedParents(row, nullptr));
  for (std::size_t i = 0; views_ != nullptr && i < records.size(); ++i) {
    RowChange came{.key = records[i].key.substr(table_.prefix.size()), .after = (*rows)[i]};
    COT_CO_TRY(co_await views_->Take(std::move(came)));
  }
  if (!records.empty()) last_key_ = std::move(records.back().key);
  if (has_many_needs()) COT_CO_TRY(co_await SpillNeeds());
  if (x_.work.IsFull()) COT_CO_TRY(co_await x_.work.Flush());
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::Index(const Batch* rows, Sorter* later) {
  std::vector<Record> records;
  for (const Row& row : *rows) {
    COT_CO_ASSIGN(Record record, co_await RecordOf(&row, table_.prefix + row.back().text()));
    if (has_deferrable_) COT_CO_TRY(co_await NoteUnchecked(&row, &record, nullptr));
    const IndexedRow added = IndexedRowOf(row, record);
    if (has_inverted_) COT_CO_TRY(co_await WriteInvertedEntries(&x_, &rules_, {}, added, later));
    records.push_back(std::move(record));
  }
  COT_CO_TRY(co_await RefuseTakenEntries(&records, rows));
  for (Record& record : records) {
    for (Entry& entry : record.entries) {
      if (entry.unique) {
        COT_CO_TRY(x_.work.Put(std::move(entry.key), std::move(entry.value)));
        continue;
      }
      Row pair(2);
      pair[0] = Datum::Text(std::move(entry.key));
      pair[1] = Datum::Text(std::move(entry.value));
      COT_CO_TRY(later->Add(std::move(pair)));
    }
  }
  if (x_.work.IsFull()) COT_CO_TRY(co_await x_.work.Flush());
  co_return co_await later->Write();
}

Task<SqlStatus> TableWriter::WriteSorted(Sorter* entries) {
  for (;;) {
    COT_CO_ASSIGN(const Batch pairs, co_await entries->Next(kBatchRows.value()));
    if (pairs.empty()) co_return co_await CheckUnique(/*may_defer=*/false);
    for (const Row& pair : pairs) {
      COT_CO_TRY(x_.work.Put(pair[0].text(), pair[1].text()));
      if (x_.work.IsFull()) COT_CO_TRY(co_await x_.work.Flush());
    }
  }
}

Task<SqlStatus> TableWriter::DropRecorded(std::vector<Record>* records) {
  for (const TableRules::Entry& rule : rules_.entries) {
    if (!rule.index->records_values()) continue;
    std::vector<std::string> keys;
    keys.reserve(records->size());
    for (const Record& record : *records)
      keys.push_back(ValueRecordKey(*rule.index, record.key.substr(table_.prefix.size())));
    COT_CO_ASSIGN(const auto stored, co_await x_.work.GetMany(std::move(keys)));
    for (std::size_t i = 0; i < stored.size(); ++i) {
      if (!stored[i]) continue;
      Record& record = (*records)[i];
      record.values.erase(rule.index);
      std::erase_if(record.entries, [&rule](const Entry& one) { return one.index == rule.index; });
    }
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::IndexAgain(const Batch* rows) {
  std::vector<Record> records;
  std::vector<std::string> keys;  // that nobody else must have
  for (const Row& row : *rows) {
    COT_CO_ASSIGN(Record record, co_await RecordOf(&row, table_.prefix + row.back().text()));
    records.push_back(std::move(record));
  }
  COT_CO_TRY(co_await DropRecorded(&records));
  for (const Record& record : records) {
    for (const Entry& entry : record.entries) {
      if (entry.unique) keys.push_back(entry.key);
    }
  }
  Work::Held held;
  if (!keys.empty()) {
    COT_CO_ASSIGN(held, co_await LockKeys(&x_, std::move(keys)));
  }
  for (std::size_t i = 0; i < records.size(); ++i) {
    for (const Entry& entry : records[i].entries) {
      std::optional<std::string>* const there = entry.unique ? &held[entry.key] : nullptr;
      if (there != nullptr && there->has_value()) {
        COT_CO_ASSIGN(const IndexEntry other, DecodeEntry(**there));
        if (other.row_key != (*rows)[i].back().text()) {
          co_return co_await RefuseDuplicateKey(&x_, rules_.table, entry.index, &(*rows)[i]);
        }
      }
      if (there != nullptr) *there = entry.value;
      COT_CO_TRY(x_.work.Put(entry.key, entry.value));
    }
    const IndexedRow added = IndexedRowOf((*rows)[i], records[i]);
    if (has_inverted_) COT_CO_TRY(co_await WriteInvertedEntries(&x_, &rules_, {}, added));
  }
  co_return SqlStatus();
}

// Such an entry ends with its row's key, so no other row of the statement changes it.
void TableWriter::DeferChangedEntries(Record& old, Record& now) {
  const auto is_plain = [](const Entry& entry) {
    return !entry.index->unique() && !entry.index->deferrable() && !IsExclusion(*entry.index);
  };
  for (const Entry& was : old.entries) {
    if (is_plain(was) && std::ranges::find(now.entries, was.key, &Entry::key) == now.entries.end())
      later_->Remove(was.key);
  }
  for (const Entry& is : now.entries) {
    const auto was = std::ranges::find(old.entries, is.key, &Entry::key);
    if (is_plain(is) && (was == old.entries.end() || was->value != is.value))
      later_->Put(is.key, is.value);
  }
  std::erase_if(old.entries, is_plain);
  std::erase_if(now.entries, is_plain);
}

Task<SqlStatus> TableWriter::Update(std::string key, Row before, Row* after) {
  COT_CO_TRY(co_await Check(after));
  std::string old_key = table_.prefix + key;
  std::string new_key = table_.primary() != nullptr ? KeyOf(*after) : old_key;
  const bool moves = new_key != old_key;
  COT_CO_ASSIGN(Record old, co_await RecordOf(&before, std::move(old_key), Version::kStored,
                                              moves ? nullptr : after));
  COT_CO_ASSIGN(Record now, co_await RecordOf(after, std::move(new_key), Version::kNew,
                                              moves ? nullptr : &before));

  if (later_ != nullptr && !moves) DeferChangedEntries(old, now);
  const bool keeps_keys =
      !moves && std::ranges::equal(old.entries, now.entries, {}, &Entry::key, &Entry::key);
  if (!keeps_keys) COT_CO_TRY(co_await TakeChanged(&old, &now, after));
  if (MayBeLarge(before)) COT_CO_TRY(co_await RemoveChunks(&x_, old.key));
  if (moves) {
    prefetched_.erase(old.key);
    COT_CO_TRY(x_.work.RemoveRow(old.key, txn::Departure::MOVED, now.key));
    COT_CO_TRY(co_await Unhold(old.key));
  }
  for (const Entry& entry : old.entries) {
    if (std::ranges::find(now.entries, entry.key, &Entry::key) == now.entries.end()) {
      COT_CO_TRY(Write(entry.key, std::nullopt));
    }
  }
  if (has_deferrable_) COT_CO_TRY(co_await NoteUnchecked(after, &now, &old));
  std::erase_if(now.entries, [&old](const Entry& entry) {
    return std::ranges::any_of(old.entries, [&entry](const Entry& was) {
      return was.key == entry.key && was.value == entry.value;
    });
  });
  if (MayBeLarge(*after)) {
    COT_CO_TRY(co_await PutLarge(after, &now));
  } else {
    COT_CO_TRY(Put(*after, now));
  }
  if (has_inverted_) {
    const IndexedRow was = IndexedRowOf(before, old);
    const IndexedRow is = IndexedRowOf(*after, now);
    if (moves && locks()) COT_CO_TRY(x_.work.BeginStatement());  // as for an inserted row
    COT_CO_TRY(co_await WriteInvertedEntries(&x_, &rules_, was, is));
  }
  if (has_deferrable_) COT_CO_TRY(co_await CheckExclusions());
  x_.session.statistics.NoteWrite(rules_.table, 1, 0);
  x_.session.activity.CountWrites(table_.oid(), {.updated = 1});
  COT_CO_TRY(NeedParents(*after, &before));
  if (views_ != nullptr) {
    RowChange went{.key = std::move(key), .before = before};
    RowChange came{.key = now.key.substr(table_.prefix.size()), .after = *after};
    COT_CO_TRY(co_await views_->Take(std::move(went)));
    COT_CO_TRY(co_await views_->Take(std::move(came)));
  }
  last_key_ = std::move(now.key);
  if (later_ != nullptr && later_->is_unsettled()) COT_CO_TRY(co_await later_->Settle());
  if (notes_lost_keys_) NoteLostKeys(before, after);
  COT_CO_TRY(CheckPendingKeys(lost_keys_.size()));
  if (has_many_needs()) COT_CO_TRY(co_await SpillNeeds());
  if (x_.work.IsFull()) COT_CO_TRY(co_await x_.work.Flush());
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::Remove(std::string key, Row row, txn::Departure::Kind why) {
  COT_CO_ASSIGN(const Record old, co_await RecordOf(&row, table_.prefix + key, Version::kStored));
  if (locks_unique_keys()) {
    std::vector<Claim> claims;
    for (const Entry& entry : old.entries) {
      if (entry.unique) claims.push_back({.key = entry.key});
      if (entry.values_size > 0) claims.push_back({.key = entry.key.substr(0, entry.values_size)});
    }
    // The UPDATE has locked the row in a mode that admits FOR KEY SHARE.
    if (why == txn::Departure::LEFT_PARTITION) claims.push_back({.key = old.key});
    if (!claims.empty()) COT_CO_TRY(co_await Take(std::move(claims)));
  }
  if (MayBeLarge(row)) COT_CO_TRY(co_await RemoveChunks(&x_, old.key));
  COT_CO_TRY(x_.work.RemoveRow(old.key, why));
  COT_CO_TRY(co_await Unhold(old.key));
  for (const Entry& entry : old.entries) {
    if (later_ == nullptr || (entry.unique && locks_unique_keys())) {
      COT_CO_TRY(x_.work.Remove(entry.key));
    } else {
      later_->Remove(entry.key);
    }
  }
  const IndexedRow was = IndexedRowOf(row, old);
  if (has_inverted_)
    COT_CO_TRY(co_await WriteInvertedEntries(&x_, &rules_, was, {}, nullptr, later_));
  if (later_ != nullptr && later_->is_unsettled()) COT_CO_TRY(co_await later_->Settle());
  if (views_ != nullptr) {
    RowChange went{.key = std::move(key), .before = row};
    COT_CO_TRY(co_await views_->Take(std::move(went)));
  }
  x_.session.statistics.NoteWrite(rules_.table, 1, -1);
  x_.session.activity.CountWrites(table_.oid(), {.deleted = 1});
  if (notes_lost_keys_) NoteLostKeys(row, nullptr);
  COT_CO_TRY(CheckPendingKeys(lost_keys_.size()));
  if (x_.work.IsFull()) COT_CO_TRY(co_await x_.work.Flush());
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::Replace(std::string key, std::optional<Row> before,
                                     std::optional<Row> after) {
  if (!before && !after) co_return x_.work.Remove(table_.prefix + key);
  Batch rows;
  if (after) rows.push_back(std::move(*after));
  auto write = !before  ? Insert(&rows, std::move(key))
               : !after ? Remove(std::move(key), std::move(*before))
                        : Update(std::move(key), std::move(*before), &rows.front());
  SqlStatus written = co_await std::move(write);
  co_return written;
}

Task<SqlResult<Row>> TableWriter::Read(std::string key, Datum* version) {
  COT_CO_ASSIGN(std::optional<std::string> found, co_await Look(table_.prefix + key));
  if (found && IsLargeRow(*found)) {
    COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(&x_, &*found));
    if (!exists) found.reset();
  }
  if (!found) co_return Refuse("XX002", "an index entry has no row");
  Row row(table_.types.size());
  COT_CO_TRY(ReadRow(table_, *found, row));
  if (version != nullptr) {
    COT_CO_ASSIGN(*version, VersionOfRow(table_, *found));
  }
  co_return row;
}

}  // namespace coterie::sql

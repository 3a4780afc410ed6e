#include "sql/run/write/table_loader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "sql/catalog/exclusion.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/vector_layout.h"
#include "sql/run/constraints/duplicate_key.h"
#include "sql/run/constraints/first_duplicate.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"
#include "sql/run/row_version.h"
#include "sql/run/table_writer.h"
#include "sql/run/write/inverted_writer.h"
#include "sql/run/write/logged_changes.h"
#include "sql/run/write/logged_inserts.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "txn/writes.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// A statement whose first batch is smaller than both is taken to be short.
constexpr Knob kLoadFirstRows("sql.load_first_rows", 256, 4);
constexpr std::size_t kLoadFirstBytes = 256U << 10;
/// Less is written key by key, which takes fewer rounds.
constexpr Knob kIngestedBytesMin("sql.ingested_bytes", 128U << 10, 256);

/// Deferrable and exclusion constraints read an index between its rows, and inline views may read
/// the table.
bool CanBeLoaded(const TableRules& rules, const Execution& x) {
  return x.session.database.ranges().CanIngest() && rules.views.empty() &&
         std::ranges::none_of(rules.entries, [](const TableRules::Entry& rule) {
           return rule.index->deferrable() || IsExclusion(*rule.index);
         });
}

bool AreUntouched(const TableRules& rules, const Work& work, TableLoader::Fills fills) {
  const bool rows =
      fills == TableLoader::Fills::kIndexes || work.IsUntouched(rules.table->stored.storage());
  return rows && std::ranges::all_of(rules.entries, [&work](const TableRules::Entry& rule) {
           return work.IsUntouched(rule.index->storage());
         });
}

bool IsLargeFirstBatch(const Batch& rows) {
  if (rows.size() >= kLoadFirstRows.value()) return true;
  if (rows.size() < 2) return false;
  std::size_t bytes = 0;
  for (const Row& row : rows) {
    for (const Datum& value : row) bytes += BytesOf(value);
  }
  return bytes >= kLoadFirstBytes;
}

}  // namespace

bool TableLoader::MayInsert(const Insert& plan, Execution& x, const Batch& first) {
  if (!IsLargeFirstBatch(first) || ObservesRows(plan) || plan.table_oid_place >= 0 ||
      x.snapshot.has_other_writers() || !CanBeLoaded(*plan.rules, x) ||
      LogsInserts(x, plan.rules->table) || ActionsToLog(x, plan.rules->table) != 0) {
    return false;
  }
  if (AreUntouched(*plan.rules, x.work, Fills::kTable)) return true;
  // No shard could tell that a block overlaps the writes that this transaction has buffered.
  const Table& table = *plan.rules->table;
  const bool is_copy = plan.source == nullptr;
  return is_copy && !x.work.HasBegun(table.stored.storage()) &&
         !x.work.HasWrittenTwice(table.oid());
}

Task<SqlResult<std::unique_ptr<TableLoader>>> TableLoader::OpenIfEmpty(const TableRules* rules,
                                                                       Execution* x) {
  if (const std::uint32_t storage = rules->table->stored.storage(); !x->work.HasBegun(storage)) {
    const bool empty = co_await x->work.LooksEmpty(storage);
    if (!empty) co_return nullptr;
  }
  co_return std::make_unique<TableLoader>(*rules, *x, Fills::kTable);
}

std::unique_ptr<TableLoader> TableLoader::OpenIfNew(const TableRules& rules, Execution& x,
                                                    Fills fills) {
  if (!CanBeLoaded(rules, x) || !AreUntouched(rules, x.work, fills)) return nullptr;
  return std::make_unique<TableLoader>(rules, x, fills);
}

TableLoader::TableLoader(const TableRules& rules, Execution& execution, Fills fills)
    : rules_(rules),
      table_(*rules.table),
      x_(execution),
      fills_(fills),
      sorter_(execution, 1 + rules.entries.size()),
      splits_(execution) {
  const bool has_primary = table_.primary() != nullptr;
  const bool is_new = x_.work.IsUntouched(table_.stored.storage());
  storages_.emplace_back(x_, splits_,
                         StorageLoader::Target{.storage = table_.stored.storage(),
                                               .is_new = is_new,
                                               .unique = has_primary,
                                               .locked = has_primary});
  for (const TableRules::Entry& rule : rules.entries) {
    const bool inverted = IsInverted(*rule.index);
    // An earlier row with the same key may have had the same entries (TableWriter::TakeAll).
    const StorageLoader::Target target{.storage = rule.index->storage(),
                                       .is_new = x_.work.IsUntouched(rule.index->storage()),
                                       .unique = rule.index->unique(),
                                       .locked = !inverted && (has_primary || rule.index->unique()),
                                       .follows_rows = inverted && has_primary};
    storages_.emplace_back(x_, splits_, target);
    encoders_.emplace_back(table_, rule);
  }
}

SqlStatus TableLoader::AddEntry(std::size_t stream, std::string_view key, std::string_view value) {
  const std::size_t bytes = key.size() + value.size();
  if (bytes > txn::kLargePairBytesMax) {
    return Refuse("54000", fmt::format("{} is too big: size {}, maximum size {}",
                                       stream == kRowStream ? "row" : "index row", bytes,
                                       txn::kLargePairBytesMax));
  }
  sorter_.Add(stream, key, value);
  bytes_ += bytes;
  ++keys_;
  if (storages_[stream].target().locked) ++locked_keys_;
  return {};
}

Task<SqlStatus> TableLoader::Add(const Batch* rows) {
  std::string key = table_.prefix;
  std::string encoded;
  Row values;
  const bool has_primary = table_.primary() != nullptr;
  for (const Row& row : *rows) {
    key.resize(table_.prefix.size());
    if (fills_ == Fills::kIndexes) {
      key += row.back().text();
    } else {
      if (has_primary) AppendPrimaryKey(table_, row, key);
      if (!has_primary) key += x_.session.NewRowKey();
      encoded.clear();
      AppendStoredRow(x_, table_, row, encoded);
      if (has_primary) AppendLoadPosition(keys_ + 1, encoded);
      COT_CO_TRY(AddEntry(kRowStream, key, encoded));
    }
    const std::string_view row_key = std::string_view(key).substr(table_.prefix.size());
    const Frame frame{.row = &row};
    for (std::size_t n = 0; n < rules_.entries.size(); ++n) {
      const TableRules::Entry& rule = rules_.entries[n];
      if (!rule.predicate.empty()) {
        if (!x_.TryInTurn(rule.predicate, frame, &values))
          COT_CO_TRY(co_await x_.Compute(&rule.predicate, frame, &values));
        if (values[0].is_null() || !values[0].boolean()) continue;
      }
      if (!x_.TryInTurn(rule.parts, frame, &values))
        COT_CO_TRY(co_await x_.Compute(&rule.parts, frame, &values));
      if (rule.index->records_values()) COT_CO_TRY(co_await AddValueRecord(n + 1, values, row_key));
      if (IsInverted(*rule.index)) {
        COT_CO_TRY(co_await AddInverted(n + 1, values, row_key));
        continue;
      }
      EntryEncoder& encoder = encoders_[n];
      encoder.Encode(row, row_key, values);
      if (rule.index->unique()) AppendLoadPosition(keys_ + 1, encoder.value);
      COT_CO_TRY(AddEntry(n + 1, encoder.key, encoder.value));
    }
    if (sorter_.is_unsettled()) COT_CO_TRY(co_await Settle());
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableLoader::AddValueRecord(std::size_t stream, Row values,
                                            std::string_view row_key) {
  const TableRules::Entry& rule = rules_.entries[stream - 1];
  for (IndexPair& chunk : EncodeValueRecord(rule, row_key, std::move(values))) {
    if (rule.index->unique()) AppendLoadPosition(keys_ + 1, chunk.value);
    COT_CO_TRY(AddEntry(stream, chunk.key, chunk.value));
    if (sorter_.is_unsettled()) COT_CO_TRY(co_await Settle());
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableLoader::AddInverted(std::size_t stream, Row values, std::string_view row_key) {
  const TableRules::Entry& rule = rules_.entries[stream - 1];
  if (MetricOfIndex(*rule.index)) {
    const IndexPair record = PendingRecordOf(x_, rule, values[0], row_key, /*adds=*/true);
    co_return AddEntry(stream, record.key, record.value);
  }
  const std::string value = EncodeEntry(row_key, "");
  for (std::size_t part = 0; part < rule.parts.size(); ++part) {
    const KeyScheme* const scheme = KeySchemeOf(rule.index->parts(static_cast<int>(part)));
    if (scheme == nullptr) continue;
    COT_CO_ASSIGN(
        const std::vector<std::string> keys,
        co_await KeysOfValue(&x_, scheme, rule.parts[part]->type, std::move(values[part])));
    std::size_t bytes = 0;
    for (const std::string& key : keys) bytes += sizeof(std::string) + key.size();
    Memory memory(x_);
    COT_CO_TRY(memory.Take(bytes));
    for (const std::string& key : keys) {
      std::string entry = PostingPrefix(*rule.index, static_cast<char>(part) + key);
      COT_CO_TRY(AddEntry(stream, entry.append(row_key), value));
      if (sorter_.is_unsettled()) COT_CO_TRY(co_await Settle());
    }
    if (x_.Count(keys.size())) COT_CO_TRY(co_await x_.Rest());
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableLoader::Settle() {
  COT_CO_TRY(co_await sorter_.Settle());
  if (!sorter_.IsDue()) co_return SqlStatus();
  // Rows that have come in order will probably go on so, and then need no temporary file.
  if (sorter_.IsLargeAndOrdered(kRowStream)) {
    COT_CO_TRY(co_await Drain(kRowStream));
    co_return co_await sorter_.Settle();
  }
  const bool spills = co_await sorter_.CanSpill();
  if (spills) co_return co_await sorter_.Spill();
  COT_CO_TRY(co_await DrainAll());
  co_return co_await sorter_.Settle();
}

bool TableLoader::ShouldIngest(const StorageLoader::Target& target) {
  return bytes_ >= kIngestedBytesMin.value() && (x_.work.IngestsOutside(target.storage) ||
                                                 x_.work.ShouldStream(bytes_, keys_, locked_keys_));
}

Task<SqlStatus> TableLoader::Drain(std::size_t stream) {
  COT_CO_ASSIGN(std::vector<SortedRun> runs, co_await sorter_.TakeRuns(stream));
  if (runs.empty()) co_return SqlStatus();
  RunMerger entries(x_, sorter_.file(), std::move(runs));
  StorageLoader& storage = storages_[stream];
  COT_CO_ASSIGN(std::optional<std::string> duplicate,
                co_await storage.Write(&entries, ShouldIngest(storage.target())));
  if (duplicate) co_return co_await RefuseDuplicate(stream, std::move(*duplicate));
  co_return SqlStatus();
}

// The rows come first: a repeated primary key also repeats index entries, and an entry's error
// shows its row.
Task<SqlStatus> TableLoader::DrainAll() {
  for (std::size_t stream = 0; stream < storages_.size(); ++stream)
    COT_CO_TRY(co_await Drain(stream));
  co_return co_await sorter_.file().Clear();
}

Task<SqlStatus> TableLoader::Finish() {
  if (std::exchange(finished_, true)) co_return SqlStatus();
  COT_CO_TRY(co_await DrainAll());
  co_return co_await sorter_.Settle();
}

Task<SqlStatus> TableLoader::RefuseDuplicate(std::size_t stream, std::string value) {
  // An earlier row may violate a later index, and programs act on the constraint's name.
  for (std::size_t other = stream + 1; other < storages_.size(); ++other) {
    if (!storages_[other].target().unique || LoadPositionOf(value) == 0) continue;
    COT_CO_ASSIGN(std::vector<SortedRun> runs, co_await sorter_.TakeRuns(other));
    RunMerger entries(x_, sorter_.file(), std::move(runs));
    COT_CO_ASSIGN(std::optional<std::string> found, co_await FindFirstDuplicate(&entries, {}, 0));
    if (!found || LoadPositionOf(*found) >= LoadPositionOf(value)) continue;
    stream = other;
    value = std::move(*found);
  }
  const catalog::Index* const index =
      stream == kRowStream ? table_.primary() : rules_.entries[stream - 1].index;
  std::optional<std::string> stored(WithoutLoadPosition(value));
  if (stream != kRowStream) {
    COT_CO_ASSIGN(const IndexEntry entry, DecodeEntry(WithoutLoadPosition(value)));
    COT_CO_ASSIGN(stored, co_await x_.work.Get(table_.prefix + std::string(entry.row_key)));
  }
  if (stored && IsLargeRow(*stored)) {
    COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(&x_, &*stored));
    if (!exists) stored.reset();
  }
  Row row(table_.types.size());
  if (stored) COT_CO_TRY(ReadRow(table_, *stored, row));
  SqlStatus refused = co_await RefuseDuplicateKey(&x_, rules_.table, index, &row);
  // A repeated primary key has kept the row from being written.
  if (!stored) refused.error().detail.clear();
  co_return refused;
}

// -- TableWriter's part ------------------------------------------------------------------

bool TableWriter::NeedsCheck(const Row& row) const {
  if (!rules_.generated.empty() || !rules_.checks.empty()) return true;
  for (std::size_t i = 0; i < table_.types.size(); ++i) {
    if (row[i].is_null() && table_.stored.columns(static_cast<int>(i)).not_null()) return true;
  }
  return false;
}

Task<SqlStatus> TableWriter::Load(Batch* rows, TableLoader* loader) {
  if (loader->finished()) co_return co_await Insert(rows);
  bool has_large_row = false;
  for (Row& row : *rows) {
    if (NeedsCheck(row)) COT_CO_TRY(co_await Check(&row));
    has_large_row = has_large_row || MayBeLarge(row);
  }
  // Its chunks are keys of another kind, so the rest of the statement is written as usual.
  if (has_large_row) {
    COT_CO_TRY(co_await loader->Finish());
    co_return co_await Insert(rows);
  }
  COT_CO_TRY(co_await loader->Add(rows));
  const auto inserted = static_cast<std::int64_t>(rows->size());
  x_.session.statistics.NoteWrite(rules_.table, inserted, inserted);
  x_.session.activity.CountWrites(table_.oid(), {.inserted = rows->size()});
  if (table_.stored.foreign_keys().empty()) co_return SqlStatus();
  for (const Row& row : *rows) COT_CO_TRY(NeedParents(row, nullptr));
  if (has_many_needs()) COT_CO_TRY(co_await SpillNeeds());
  co_return SqlStatus();
}

}  // namespace coterie::sql

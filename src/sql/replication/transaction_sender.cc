#include "sql/replication/transaction_sender.h"

#include <algorithm>
#include <array>
#include <set>

#include "base/prefix_end.h"
#include "sql/catalog/insert_log.h"
#include "sql/catalog/large_row.h"
#include "sql/catalog/layout.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Whether the update may change what a unique index or an exclusion constraint has for its row.
SqlResult<bool> ChangesUniqueValue(const Table& table, std::string_view before,
                                   std::string_view after) {
  Row old_row = table.missing;
  Row new_row = table.missing;
  COT_TRY(DecodeValues(table.types, before, old_row));
  COT_TRY(DecodeValues(table.types, after, new_row));
  for (const catalog::Index& index : table.stored.indexes()) {
    for (const catalog::IndexPart& part : index.parts()) {
      if (index.primary() || (!index.unique() && part.exclusion_operator().empty())) continue;
      if (part.column() == 0 || !index.predicate().empty()) return true;
      const std::size_t at = part.column() - 1;
      if (!IsSameValue(table.types[at], old_row[at], new_row[at])) return true;
    }
  }
  return false;
}

class TransactionSender {
 public:
  TransactionSender(SendingParts parts, TransactionLsns lsns)
      : database_(parts.session->database),
        transaction_(*parts.transaction),
        selection_(*parts.selection),
        plugin_(*parts.plugin),
        sink_(*parts.sink),
        lsns_(lsns) {}

  Task<SqlResult<Sent>> Run() {
    COT_CO_TRY(co_await SendMessages(/*transactional=*/false));
    if (!transaction_.replaced().empty()) COT_CO_TRY(co_await SendRemovals());
    for (const RowAction action : {RowAction::kDelete, RowAction::kUpdate, RowAction::kInsert}) {
      while (!stopped_ && transaction_.has_rows(action)) COT_CO_TRY(co_await SendBatch(action));
    }
    for (const auto& [oid, table] : transaction_.replaced()) {
      COT_CO_ASSIGN(const SelectedTable* const selected, selection_.Find(table.is));
      if (selected == nullptr || transaction_.IsLogged(oid)) continue;
      if (selected->of(RowAction::kInsert).published)
        COT_CO_TRY(co_await SendAllRows(selected, table.is.get(), RowAction::kInsert));
    }
    // An event in an outbox table should follow the rows that it is about.
    COT_CO_TRY(co_await SendLog());
    COT_CO_TRY(co_await SendMessages(/*transactional=*/true));
    if (stopped_) co_return Sent::kStopped;
    if (begun_) {
      message_.clear();
      plugin_.Commit(lsns_, message_);
      sink_.Add(lsns_.end(), lsns_.xid(), message_);
    }
    if (changes_ == 0) co_return Sent::kNothing;
    database_.world()
        .metrics()
        .counter(Metric::kSqlReplicatedChanges, {database_.keyspace()})
        .Add(changes_);
    co_return Sent::kWhole;
  }

 private:
  static constexpr std::size_t kFlushBytes = 256U << 10;
  static constexpr Duration kReadTimeout = 60s;

  void BeginOnce() {
    if (std::exchange(begun_, true)) return;
    message_.clear();
    plugin_.Begin(lsns_, message_);
    sink_.Add(lsns_.next(), lsns_.xid(), message_);
  }

  SqlStatus DescribeOnce(const SentRelation& relation) {
    BeginOnce();
    if (std::exchange(relation.described, true)) return {};
    COT_ASSIGN(const std::vector<std::string> messages, plugin_.Describe(relation));
    for (const std::string& message : messages) sink_.Add(0, lsns_.xid(), message);
    return {};
  }

  void AddMessage() {
    sink_.Add(lsns_.TakeNext(), lsns_.xid(), message_);
    ++changes_;
  }

  SqlStatus SendChange(const SelectedTable& table, const SentRow* before, const SentRow* after) {
    COT_TRY(DescribeOnce(*table.relation));
    message_.clear();
    COT_TRY(plugin_.Change(*table.relation, before, after, message_));
    AddMessage();
    return {};
  }

  /// After each row, also one that is not sent: lets the consumer read, and others run.
  Task<void> Pace(std::size_t stored_bytes) {
    constexpr std::size_t kRowBytes = 256;
    unflushed_ += stored_bytes + kRowBytes;
    if (unflushed_ < kFlushBytes) co_return;
    unflushed_ = 0;
    const bool goes_on = co_await sink_.Flush(/*whole=*/false);
    stopped_ = stopped_ || !goes_on;
  }

  SqlResult<std::unique_ptr<node::OpenTransaction>> BeginRead(bool before) const {
    const clock::HybridTime at(transaction_.at() - (before ? 1 : 0));
    auto reader = database_.ranges().Begin(database_.keyspace(), {.as_of = at},
                                           database_.world().Now() + kReadTimeout);
    if (!reader) return std::unexpected(ErrorOf(reader.error()));
    return std::move(*reader);
  }

  /// Replaces the description of a large row by the row. `memory` then covers it and its message.
  Task<SqlStatus> LoadLargeRow(Datum* stored, bool before, BufferMemory* memory) {
    if (!stored->is_text() || !IsLargeRow(stored->text())) co_return SqlStatus();
    const std::optional<LargeRow> large = LargeRow::Decode(stored->text());
    if (!large) co_return Refuse("XX001", "the description of a large row is damaged");
    const std::size_t bytes = 3 * large->bytes;
    COT_CO_TRY(co_await transaction_.execution().Reserve(bytes));
    if (!memory->Resize(bytes)) co_return std::unexpected(OverBudget());
    COT_CO_ASSIGN(const auto reader, BeginRead(before));
    auto row = co_await ReadChunks<Result<std::optional<std::string>>>(reader.get(), &*large);
    if (!row) co_return std::unexpected(ErrorOf(row.error()));
    std::optional<std::string>& whole = *row;
    if (!whole) co_return Refuse("72000", "the chunks of a large row are gone");
    *stored = Datum(std::move(*whole));
    co_return SqlStatus();
  }

  Task<SqlStatus> SendBatch(RowAction action) {
    using Buffer = TransactionBuffer;
    COT_CO_ASSIGN(Batch batch, co_await transaction_.Read(action));
    for (const Row& buffered : batch) {
      if (stopped_) break;
      const auto oid = static_cast<Oid>(buffered[Buffer::kTable].integer());
      // The log of a placed table follows its rows.
      if (transaction_.IsLogged(oid)) continue;
      COT_CO_ASSIGN(const SelectedTable* const table,
                    selection_.Find(selection_.catalog()->Find(oid)));
      Datum before = buffered[Buffer::kBefore];
      Datum after = buffered[Buffer::kAfter];
      BufferMemory memory_before(transaction_.execution());
      BufferMemory memory_after(transaction_.execution());
      COT_CO_TRY(co_await LoadLargeRow(&before, /*before=*/true, &memory_before));
      COT_CO_TRY(co_await LoadLargeRow(&after, /*before=*/false, &memory_after));
      const std::string& stored = (action == RowAction::kDelete ? before : after).text();
      if (action == RowAction::kUpdate) {
        COT_CO_TRY(co_await SendUpdate(table, &buffered, before.text(), stored));
      } else {
        const RowAction filter = before.is_boolean() ? RowAction::kUpdate : action;
        COT_CO_TRY(co_await SendRow(table, table->table.get(), action, filter, stored));
      }
      co_await Pace(stored.size());
    }
    co_return SqlStatus();
  }

  Task<SqlStatus> SendLog() {
    while (!stopped_) {
      COT_CO_ASSIGN(Batch batch, co_await transaction_.ReadLog());
      if (batch.empty()) break;
      for (Row& buffered : batch) {
        if (stopped_) break;
        const auto oid = static_cast<Oid>(buffered[TransactionBuffer::kTable].integer());
        COT_CO_ASSIGN(const SelectedTable* const table,
                      selection_.Find(selection_.catalog()->Find(oid)));
        Datum& record = buffered[TransactionBuffer::kAfter];
        BufferMemory memory(transaction_.execution());
        COT_CO_TRY(co_await LoadLargeRow(&record, /*before=*/false, &memory));
        Row change(2);
        COT_CO_TRY(DecodeValues(InsertLogTable()->types, record.text(), change));
        COT_CO_TRY(co_await SendLogged(table, &change));
        co_await Pace(record.text().size());
      }
    }
    co_return SqlStatus();
  }

  /// `change`: the stored row before and after, or NULL.
  Task<SqlStatus> SendLogged(const SelectedTable* table, const Row* change) {
    RowAction action = RowAction::kUpdate;
    if (change->front().is_null()) action = RowAction::kInsert;
    if (change->back().is_null()) action = RowAction::kDelete;
    if (!table->of(action).published) co_return SqlStatus();
    std::array<std::optional<SentRow>, 2> rows;
    for (std::size_t i = 0; i < rows.size(); ++i) {
      if ((*change)[i].is_null()) continue;
      COT_CO_ASSIGN(rows[i], co_await selection_.Select(table, table->table.get(), action,
                                                        (*change)[i].text()));
    }
    const auto& [before, after] = rows;
    if (!before && !after) co_return SqlStatus();
    co_return SendChange(*table, before ? &*before : nullptr, after ? &*after : nullptr);
  }

  /// An insert or a delete, if it passes the row filters of `filter`.
  Task<SqlStatus> SendRow(const SelectedTable* table, const Table* version, RowAction action,
                          RowAction filter, std::string_view stored) {
    COT_CO_ASSIGN(const auto row, co_await selection_.Select(table, version, filter, stored));
    if (!row) co_return SqlStatus();
    co_return action == RowAction::kDelete ? SendChange(*table, &*row, nullptr)
                                           : SendChange(*table, nullptr, &*row);
  }

  // A row that enters or leaves the filter is inserted or deleted [PG15 §31.3.3]. An update that
  // may pass a unique value to another row is split too, since no order of two such may work.
  Task<SqlStatus> SendUpdate(const SelectedTable* table, const Row* buffered,
                             std::string_view before, std::string_view after) {
    const Table* const version = table->table.get();
    COT_CO_ASSIGN(const auto old_row,
                  co_await selection_.Select(table, version, RowAction::kUpdate, before));
    COT_CO_ASSIGN(const auto new_row,
                  co_await selection_.Select(table, version, RowAction::kUpdate, after));
    bool splits = !old_row || !new_row;
    if (!splits && transaction_.PassesUniqueValues(*version)) {
      COT_CO_ASSIGN(splits, ChangesUniqueValue(*version, before, after));
    }
    if (!splits && old_row && new_row) co_return SendChange(*table, &*old_row, &*new_row);
    if (new_row) transaction_.DeferToInserts(*buffered);
    co_return old_row ? SendChange(*table, &*old_row, nullptr) : SqlStatus();
  }

  /// Deletes the rows that `version` had before the transaction, or inserts those that it has
  /// after.
  Task<SqlStatus> SendAllRows(const SelectedTable* table, const Table* version, RowAction action) {
    const bool before = action == RowAction::kDelete;
    txn::ScanPart part{.begin = version->prefix, .end = PrefixEnd(version->prefix)};
    while (!stopped_ && !part.begin.empty()) {
      COT_CO_ASSIGN(const auto reader, BeginRead(before));
      Result<txn::ScanPage> page = co_await reader->ScanSome(part);
      if (!page) co_return std::unexpected(ErrorOf(page.error()));
      for (txn::Item& item : page->items) {
        Datum stored(std::move(*item.mutable_value()));
        BufferMemory memory(transaction_.execution());
        COT_CO_TRY(co_await LoadLargeRow(&stored, before, &memory));
        COT_CO_TRY(co_await SendRow(table, version, action, action, stored.text()));
        co_await Pace(stored.text().size());
      }
      part.begin = std::move(page->next);
    }
    co_return SqlStatus();
  }

  /// Removes the old rows of replaced tables. A subscriber cannot truncate one partition of a root
  /// that it knows, so those rows are deleted one by one.
  Task<SqlStatus> SendRemovals() {
    std::vector<const SentRelation*> truncated;
    std::vector<std::pair<const SelectedTable*, const Table*>> deleted;
    for (const auto& [oid, table] : transaction_.replaced()) {
      COT_CO_ASSIGN(const SelectedTable* const selected, selection_.Find(table.is));
      if (selected == nullptr || table.was == nullptr || !selected->truncates) continue;
      const TablePtr& shown = selected->relation->table;
      if (!transaction_.replaced().contains(shown->oid())) {
        deleted.emplace_back(selected, table.was.get());
      } else if (shown->oid() == oid && (!shown->is_partitioned() || HasPartitionsAs(*selected))) {
        truncated.push_back(selected->relation);
      }
    }
    if (!truncated.empty()) {
      for (const SentRelation* relation : truncated) COT_CO_TRY(DescribeOnce(*relation));
      message_.clear();
      COT_CO_TRY(plugin_.Truncate(truncated, message_));
      AddMessage();
    }
    for (const auto& [selected, version] : deleted)
      COT_CO_TRY(co_await SendAllRows(selected, version, RowAction::kDelete));
    co_return SqlStatus();
  }

  /// Whether the partitions of a partitioned table are sent under its name.
  bool HasPartitionsAs(const SelectedTable& root) {
    return std::ranges::any_of(selection_.catalog()->ChildrenOf(root.table->oid()), [&](Oid child) {
      const auto selected = selection_.Find(selection_.catalog()->Find(child));
      return selected && *selected != nullptr && (*selected)->relation == root.relation;
    });
  }

  Task<SqlStatus> SendMessages(bool transactional) {
    while (plugin_.takes_messages() && !stopped_) {
      COT_CO_ASSIGN(const Batch batch, co_await transaction_.ReadMessages(transactional));
      if (batch.empty()) break;
      for (const Row& row : batch) {
        catalog::LogicalMessage message;
        std::ignore = message.ParseFromString(row[0].text());  // the buffer has checked it
        if (transactional) BeginOnce();
        message_.clear();
        plugin_.Message(lsns_.next(), message, message_);
        AddMessage();
        co_await Pace(message_.size());
      }
    }
    co_return SqlStatus();
  }

  Database& database_;
  TransactionBuffer& transaction_;
  TableSelection& selection_;
  OutputPlugin& plugin_;
  ChangeSink& sink_;
  TransactionLsns lsns_;
  std::string message_;
  std::size_t unflushed_ = 0;
  std::uint64_t changes_ = 0;
  bool begun_ = false;
  bool stopped_ = false;
};

}  // namespace

Task<SqlResult<Sent>> SendTransaction(SendingParts parts, TransactionLsns lsns) {
  TransactionSender sender(parts, lsns);
  co_return co_await sender.Run();
}

}  // namespace coterie::sql

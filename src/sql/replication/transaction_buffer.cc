#include "sql/replication/transaction_buffer.h"

#include <algorithm>
#include <bit>

#include "sql/catalog/layout.h"
#include "sql/catalog/publications.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// The layout's version, and the kind of record.
constexpr std::size_t kKeyKindBytes = 2;

bool HasKindOf(std::string_view key, std::string_view sample) {
  return key.starts_with(sample.substr(0, kKeyKindBytes));
}

}  // namespace

TransactionBuffer::TransactionBuffer(SessionState& session, std::uint64_t at, CatalogPtr catalog)
    : at_(at),
      before_(std::move(catalog)),
      work_(session.database),
      x_({.world = session.database.world(), .work = work_, .session = session}, no_parameters_,
         session.NestedContext()) {}

bool TransactionBuffer::AddCatalogChange(feed::Change& change) {
  static const std::string entry = EntryKey(0);
  if (!HasKindOf(change.key(), entry) || change.key().size() != entry.size()) return false;
  ++keys_;
  changed_.push_back(std::byteswap(LoadFixed32(&change.key()[kKeyKindBytes])));
  entries_.emplace_back();
  if (change.has_after()) entries_.back() = std::move(*change.mutable_after());
  return true;
}

SqlResult<CatalogPtr> TransactionBuffer::CatalogAfter() {
  if (changed_.empty()) return after_;
  COT_ASSIGN(after_, after_->Advance(after_->VersionRecord(), changed_, entries_));
  changed_.clear();
  entries_.clear();
  for (TableChanged& one : after_->TablesChangedSince(*before_)) {
    if (one.is == nullptr || !one.is->is_table()) continue;
    const Oid oid = one.is->oid();
    if (one.was == nullptr ||
        OriginalStorageOf(one.was->stored) != OriginalStorageOf(one.is->stored)) {
      replaced_[oid] = one;
    } else if (one.was->stored.storage() != one.is->stored.storage()) {
      rewritten_.insert(oid);
    } else {
      passes_values_.insert(oid);  // the entries of a new or rebuilt index would not show it
    }
  }
  return after_;
}

void TransactionBuffer::AddRow(RowAction action, const Row& row) {
  file_.Add(row, &runs_[static_cast<std::size_t>(action)]);
}

// The key of a unique entry has no row key, so an entry that changes its row has passed its value.
void TransactionBuffer::NoteIndexChange(const Table& table, std::uint32_t storage,
                                        const feed::Change& change) {
  if (!change.has_before() || !change.has_after()) return;
  const auto is_unique = [storage](const catalog::Index& index) {
    return index.storage() == storage && index.unique();
  };
  if (std::ranges::none_of(table.stored.indexes(), is_unique)) return;
  const SqlResult<IndexEntry> before = DecodeEntry(change.before());
  const SqlResult<IndexEntry> after = DecodeEntry(change.after());
  if (before && after && before->row_key != after->row_key) passes_values_.insert(table.oid());
}

SqlStatus TransactionBuffer::AddLogRecord(LoggedTable table, std::string record,
                                          TableSelection& selection) {
  const TablePtr found = after_->Find(table.oid);
  if (found == nullptr) return {};
  COT_ASSIGN(const SelectedTable* const selected, selection.Find(found));
  if (selected == nullptr || !selected->reads_log) return {};
  logged_.insert(table.oid);
  // A truncation is sent first, so the changes before it are left out.
  if (selected->truncates && table.original_storage != OriginalStorageOf(found->stored)) return {};
  Row row(3);
  row[kTable].SetInteger(table.oid);
  row[kAfter] = Datum(std::move(record));
  file_.Add(row, &log_);
  return {};
}

SqlStatus TransactionBuffer::Add(feed::Change& change, TableSelection& selection) {
  static const std::string rows = StorageKey(0);
  ++keys_;
  if (change.has_after() && change.key().starts_with(MessageKey(""))) {
    catalog::LogicalMessage message;
    if (!message.ParseFromString(change.after())) return Refuse("XX001", "a message is damaged");
    file_.Add({Datum::Text(change.after())}, &messages_[message.transactional() ? 1 : 0]);
  }
  if (!HasKindOf(change.key(), rows) || (!change.has_before() && !change.has_after())) return {};
  if (const std::optional<LoggedTable> table = TableOfChangeLogKey(change.key())) {
    if (!change.has_after()) return {};
    return AddLogRecord(*table, std::move(*change.mutable_after()), selection);
  }
  if (const std::uint32_t storage = StorageOf(change.key()); storage != storage_) {
    storage_ = storage;
    table_ = after_->TableOfStorage(storage);
  }
  if (table_ == nullptr || !table_->is_table()) return {};
  const Oid oid = table_->oid();
  if (replaced_.contains(oid) || rewritten_.contains(oid) || IsLogged(oid)) return {};
  if (table_->stored.storage() != storage_) {
    NoteIndexChange(*table_, storage_, change);
    return {};
  }
  COT_ASSIGN(const SelectedTable* const selected, selection.Find(table_));
  RowAction action = RowAction::kUpdate;
  if (!change.has_before()) action = RowAction::kInsert;
  if (!change.has_after()) action = RowAction::kDelete;
  if (selected == nullptr || !selected->of(action).published) return {};
  if (action == RowAction::kUpdate) ++updates_[oid];
  Row row(3);
  row[kTable].SetInteger(oid);
  if (change.has_before()) row[kBefore] = Datum(std::move(*change.mutable_before()));
  if (change.has_after()) row[kAfter] = Datum(std::move(*change.mutable_after()));
  AddRow(action, row);
  return {};
}

bool TransactionBuffer::PassesUniqueValues(const Table& table) const {
  const auto updates = updates_.find(table.oid());
  if (updates == updates_.end() || updates->second < 2) return false;
  const auto excludes = [](const catalog::Index& index) {
    return !index.parts().empty() && !index.parts(0).exclusion_operator().empty();
  };
  return passes_values_.contains(table.oid()) ||
         std::ranges::any_of(table.stored.indexes(), excludes);
}

void TransactionBuffer::DeferToInserts(const Row& update) {
  AddRow(RowAction::kInsert, {update[kTable], Datum(true), update[kAfter]});
}

Task<SqlResult<Batch>> TransactionBuffer::Read(RowAction action) {
  COT_CO_TRY(co_await file_.Write());
  co_return co_await file_.Read(&runs_[static_cast<std::size_t>(action)]);
}

Task<SqlResult<Batch>> TransactionBuffer::ReadMessages(bool transactional) {
  return file_.Read(&messages_[transactional ? 1 : 0]);
}

}  // namespace coterie::sql

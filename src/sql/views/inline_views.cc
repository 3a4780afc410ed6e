#include "sql/views/inline_views.h"

#include <fmt/format.h>

#include <algorithm>
#include <type_traits>
#include <utility>

#include "base/knob.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"
#include "sql/run/table_writer.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// A view that nobody else sees yet is written whenever it has come to so many: it may be large.
constexpr Knob kKeysAtOnce("views.inline_keys", 10'000);

/// A view's groups in a storage of their own.
class StoredGroups final : public GroupStore {
 public:
  StoredGroups(Work& work, const Table& view)
      : work_(work), prefix_(StorageKey(view.stored.group_storage())) {}

  /// As the statement's client is to be told of what has failed.
  SqlError Explain(const Error& error) const { return failure_.value_or(ErrorOf(error)); }

  Task<Result<Values>> GetMany(std::vector<std::string> keys) override {
    for (std::string& key : keys) key.insert(0, prefix_);
    auto values = co_await work_.GetMany(std::move(keys));
    co_return Noted(std::move(values));
  }
  Task<Result<std::vector<txn::ScanPage>>> ScanMany(std::vector<txn::ScanPart> parts) override {
    for (txn::ScanPart& part : parts) {
      part.begin.insert(0, prefix_);
      part.end.insert(0, prefix_);
    }
    auto found = co_await work_.ScanMany(std::move(parts));
    COT_CO_ASSIGN(std::vector<txn::ScanPage> pages, Noted(std::move(found)));
    for (txn::ScanPage& page : pages) {
      page.next.erase(0, prefix_.size());
      for (txn::Item& item : page.items) item.mutable_key()->erase(0, prefix_.size());
    }
    co_return pages;
  }
  Status Put(std::string key, std::string value) override {
    return Noted(work_.Put(prefix_ + key, std::move(value)));
  }
  Status Remove(std::string key) override { return Noted(work_.Remove(prefix_ + key)); }

 private:
  template <class T>
  Result<T> Noted(SqlResult<T> done) {
    if (!done) {
      failure_ = std::move(done.error());
      return Fail(ErrorCode::kCancelled);
    }
    if constexpr (std::is_void_v<T>) {
      return Ok();
    } else {
      return std::move(*done);
    }
  }

  Work& work_;
  const std::string prefix_;
  std::optional<SqlError> failure_;
};

/// Behind a view's prefix. That of the group of all is not empty.
std::string RowKeyOf(const std::string& key) { return '\1' + key; }

}  // namespace

SqlResult<std::unique_ptr<ViewQuery>> OpenInlineView(const Database& database,
                                                     const Catalog& catalog, const Table& view) {
  auto query = ViewQuery::Open(database, catalog, view.stored);
  if (query && std::ranges::equal((*query)->select().columns, view.shape->fields(), {},
                                  &Column::type, &Field::type)) {
    return query;
  }
  SqlError error{.state = "2BP01"};
  error.message = fmt::format("materialized view {} depends on what is changed", view.name());
  error.detail = query ? "It would have other columns." : query.error().message;
  error.hint = "Drop it first, and create it again afterwards.";
  return std::unexpected(std::move(error));
}

SqlResult<Folding*> InlineViews::FoldingOf(std::size_t view) {
  const TableRules::View& one = views_[view];
  if (one.query == nullptr) {
    COT_ASSIGN(one.query,
               OpenInlineView(x_.session.database, *x_.session.catalog, *one.rules->table));
  }
  if (!foldings_[view]) foldings_[view].emplace(*one.query, /*grows=*/false, unknown_);
  return &*foldings_[view];
}

Task<SqlStatus> InlineViews::Take(RowChange change) {
  for (std::size_t i = 0; i < views_.size(); ++i) {
    COT_CO_ASSIGN(Folding* const folding, FoldingOf(i));
    if (!folding->Add(change)) {
      SqlError error = co_await folding->Explain(&change);
      co_return std::unexpected(std::move(error));
    }
    if (folding->keys() >= kKeysAtOnce.value() && x_.work.IsOwn(views_[i].rules->table->prefix)) {
      COT_CO_TRY(co_await WriteOne(i));
    }
  }
  co_return SqlStatus();
}

Task<SqlStatus> InlineViews::Write() {
  for (std::size_t i = 0; i < views_.size(); ++i) {
    if (anew_ || foldings_[i]) COT_CO_TRY(co_await WriteOne(i));
  }
  co_return SqlStatus();
}

// Who does not lock writes what it has read of a group, and so begins anew if another was faster.
Task<SqlResult<GroupStore::Values>> InlineViews::Hold(std::vector<std::string> keys) {
  if (!x_.work.locks_writes() || x_.work.IsOwn(keys.front())) {
    auto found = co_await x_.work.GetMany(std::move(keys));
    co_return found;
  }
  COT_CO_ASSIGN(Work::Held held, co_await LockKeys(&x_, keys));
  if (!COT_SQL_MUTANT(kOldGroups)) COT_CO_TRY(x_.work.BeginStatement());
  GroupStore::Values values;
  for (const std::string& key : keys) values.push_back(std::move(held[key]));
  co_return values;
}

Task<SqlStatus> InlineViews::WriteOne(std::size_t view) {
  COT_CO_ASSIGN(Folding* const folding, FoldingOf(view));
  const TableRules& rules = *views_[view].rules;
  const Table& table = *rules.table;
  if (!anew_) folding->DropUnchanged();
  std::vector<std::string> keys = folding->Touched();
  for (std::string& key : keys) key = table.prefix + RowKeyOf(key);
  GroupStore::Values held;
  if (!keys.empty()) {
    COT_CO_ASSIGN(held, co_await Hold(std::move(keys)));
  }
  if (!held.empty() && views_[view].query->select().grouped) {
    StoredGroups groups(x_.work, table);
    const auto written = co_await folding->Write(&groups, "");
    if (!written) co_return std::unexpected(groups.Explain(written.error()));
  }
  TableWriter writer(rules, x_);
  auto stored = held.begin();
  for (const auto& [key, shown] : folding->rows()) {
    COT_CO_ASSIGN(std::optional<Row> after, shown.values);
    std::optional<Row> before;
    if (std::optional<std::string> was = std::move(*stored++)) {
      COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(&x_, &*was));
      if (exists) COT_CO_TRY(ReadRow(table, *was, before.emplace(table.types.size())));
    }
    COT_CO_TRY(co_await writer.Replace(RowKeyOf(key), std::move(before), std::move(after)));
    if (x_.Count(4)) COT_CO_TRY(co_await x_.Rest());
  }
  foldings_[view].reset();
  co_return SqlStatus();
}

}  // namespace coterie::sql

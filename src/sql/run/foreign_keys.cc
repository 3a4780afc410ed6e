#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/run/deferred_keys.h"
#include "sql/run/inner.h"
#include "sql/run/locking.h"
#include "sql/run/table_writer.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

using Columns = google::protobuf::RepeatedField<std::uint32_t>;

Row ValuesOf(const Columns& columns, const Row& row) {
  Row out;
  for (const std::uint32_t column : columns) out.push_back(row[column - 1]);
  return out;
}

std::vector<Oid> TypesOf(const Columns& columns, const Table& table) {
  std::vector<Oid> out;
  for (const std::uint32_t column : columns) out.push_back(table.types[column - 1]);
  return out;
}

std::vector<int> Offsets(const Columns& columns) {
  std::vector<int> out;
  for (const std::uint32_t column : columns) out.push_back(static_cast<int>(column) - 1);
  return out;
}

std::string NameOf(const Table& table, const Catalog& catalog) {
  return Quoted(catalog.SchemaName(table.stored.schema())) + "." + Quoted(table.name());
}

/// "a = $1 AND b = $2", counted from `first`.
std::string Equations(const Columns& columns, const Table& table, std::string_view between,
                      std::size_t first) {
  std::string out;
  for (const std::uint32_t column : columns) {
    if (!out.empty()) out += between;
    out += fmt::format("{} = ${}",
                       Quoted(table.stored.columns(static_cast<int>(column) - 1).name()), first++);
  }
  return out;
}

/// The rows of `child` that refer to the parameters.
std::string Referring(const Table& child, const catalog::ForeignKey& key, const Catalog& catalog) {
  return fmt::format("FROM {} WHERE {}", NameOf(child, catalog),
                     Equations(key.columns(), child, " AND ", 1));
}

/// The row of `parent` that has the parameters for its key.
std::string Referred(const Table& parent, const catalog::ForeignKey& key, const Catalog& catalog) {
  return fmt::format("FROM {} WHERE {}", NameOf(parent, catalog),
                     Equations(key.references(), parent, " AND ", 1));
}

/// At repeatable read, whether rows refer to the values that others have committed since the
/// snapshot. Requires: the parent's key is locked, which keeps more of them out, and the rows that
/// the transaction sees are dealt with. One that it has written is no concern: if another
/// transaction has too, the commit fails.
Task<SqlResult<bool>> HasUnseenChildren(Execution* x, const Table* child,
                                        const catalog::ForeignKey* key, std::vector<Oid> types,
                                        Row values) {
  if (x->work.isolation() != txn::Isolation::kSnapshot || child->is_temporary()) co_return false;
  if (x->work.streams()) {
    co_return Refuse("0A000",
                     "a large repeatable read transaction cannot change keys that are referenced");
  }
  Work present(x->session.database, txn::Isolation::kReadCommitted);
  COT_CO_TRY(present.BeginStatement());
  present.PassPrepared(false);
  Execution look({.world = x->world, .work = present, .session = x->session}, x->parameters,
                 x->context());
  const std::string text = "DELETE " + Referring(*child, *key, *x->session.catalog);
  COT_CO_ASSIGN(const std::vector<std::string> rows,
                co_await FindRowKeys(&look, text, std::move(types), std::move(values)));
  co_return std::ranges::any_of(
      rows, [&](const std::string& row) { return !x->work.HasWritten(child->prefix + row); });
}

/// Whether a value of the type `from` has the same key as an equal one of the type `to`.
bool HasSameKey(Oid from, Oid to) {
  constexpr Oid kIntegers[] = {type_oid::kInt2, type_oid::kInt4, type_oid::kInt8};
  const auto* const a = std::ranges::find(kIntegers, from);
  const auto* const b = std::ranges::find(kIntegers, to);
  const bool both = a != std::end(kIntegers) && b != std::end(kIntegers);
  return from == to || (both && a < b);
}

/// The key that a row of the parent has if its columns equal the values: of the row, or of an index
/// entry. "": it cannot be told so.
struct ParentKey {
  std::string key{};
  bool row = false;
  bool exact = true;  ///< no value was cast, so whoever has the key equals them
};
ParentKey KeyOfParent(const Table& parent, const catalog::ForeignKey& key,
                      const std::vector<Oid>& types, const Row& values, const CallContext& call) {
  const auto& columns = key.references();
  for (const catalog::Index& index : parent.stored.indexes()) {
    if (!index.unique() || !index.predicate().empty() || index.parts_size() != columns.size())
      continue;
    ParentKey out{.key = index.primary() ? parent.prefix : StorageKey(index.storage()),
                  .row = index.primary()};
    bool all = true;
    for (const catalog::IndexPart& part : index.parts()) {
      const auto at = std::ranges::find(columns, part.column());
      all = all && part.column() != 0 && at != columns.end();
      if (!all) break;
      const auto i = static_cast<std::size_t>(at - columns.begin());
      const Oid type = parent.types[part.column() - 1];
      const bool same = HasSameKey(types[i], type);
      const SqlResult<Datum> value =
          same ? values[i] : Cast(values[i], types[i], type, -1, CastContext::kExplicit, call);
      if (!value) return {};  // it is out of range, so no row has it
      out.exact = out.exact && same;
      AppendKey(type, *value, part.descending(), out.key);
    }
    if (all) return out;
  }
  return {};
}

/// A parent's key in the types of the child's columns, so that the child's indexes serve. Nullopt:
/// no value of those types equals it.
std::optional<Row> AsChildKey(const Table& parent, const TableRules::Child& child, Row values,
                              const CallContext& call) {
  const std::vector<Oid> from = TypesOf(child.key->references(), parent);
  const std::vector<Oid> to = TypesOf(child.key->columns(), *child.table);
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (from[i] == to[i]) continue;
    SqlResult<Datum> value = Cast(values[i], from[i], to[i], -1, CastContext::kExplicit, call);
    if (!value) return std::nullopt;
    const SqlResult<Datum> back = Cast(*value, to[i], from[i], -1, CastContext::kExplicit, call);
    if (!back || Compare(from[i], *back, values[i]) != 0) return std::nullopt;
    values[i] = std::move(*value);
  }
  return values;
}

bool IsAnyNull(const Row& values) { return std::ranges::any_of(values, &Datum::is_null); }

bool AreEqual(const std::vector<Oid>& types, const Row& a, const Row& b) {
  for (std::size_t i = 0; i < types.size(); ++i) {
    if (a[i].is_null() != b[i].is_null()) return false;
    if (!a[i].is_null() && Compare(types[i], a[i], b[i]) != 0) return false;
  }
  return true;
}

}  // namespace

void TableWriter::NeedParents(const Row& row, const Row* before) {
  for (const catalog::ForeignKey& key : table_.stored.foreign_keys()) {
    const std::vector<Oid> types = TypesOf(key.columns(), table_);
    Row values = ValuesOf(key.columns(), row);
    if (IsAnyNull(values)) continue;
    if (before != nullptr && AreEqual(types, values, ValuesOf(key.columns(), *before))) continue;
    std::string id = key.name() + '\0';
    for (std::size_t i = 0; i < types.size(); ++i) AppendKey(types[i], values[i], false, id);
    needs_.try_emplace(std::move(id), Need{.key = &key, .values = std::move(values)});
  }
}

Task<SqlStatus> TableWriter::HoldParents() {
  std::vector<std::string> keys;
  for (auto& [id, need] : needs_) {
    const TablePtr parent = x_.session.catalog->Find(need.key->table());
    ParentKey found =
        KeyOfParent(*parent, *need.key, TypesOf(need.key->columns(), table_), need.values, x_.call);
    if (found.key.empty() || x_.work.IsOwn(found.key)) continue;
    keys.push_back(found.row ? ReferenceKey(found.key) : found.key);
    if (found.exact) need.parent = std::move(found.key);
  }
  if (keys.empty() || COT_SQL_MUTANT(kOrphans)) co_return SqlStatus();
  COT_CO_TRY(co_await LockKeys(&x_, std::move(keys), txn::LockMode::kShared));
  co_return x_.work.BeginStatement();
}

Task<SqlStatus> TableWriter::Unhold(std::string row_key) {
  if (rules_.children.empty() || table_.primary() == nullptr) co_return SqlStatus();
  std::string key = ReferenceKey(std::move(row_key));
  if (x_.work.isolation() != txn::Isolation::kSerializable && !x_.work.IsOwn(key)) {
    COT_CO_TRY(co_await LockKeys(&x_, {key}));
  }
  co_return x_.work.Remove(std::move(key));
}

void TableWriter::NoteLostKeys(const Row& before, const Row* after) {
  for (const TableRules::Child& child : rules_.children) {
    const Columns& columns = child.key->references();
    Row values = ValuesOf(columns, before);
    if (IsAnyNull(values)) continue;
    std::optional<Row> now;
    if (after != nullptr) {
      now = ValuesOf(columns, *after);
      // By bytes, as in PostgreSQL: a change from 1.0 to 1.00 cascades.
      const std::vector<Oid> types = TypesOf(columns, table_);
      if (EncodeValues(types, values) == EncodeValues(types, *now)) continue;
    }
    lost_keys_.push_back({.child = &child, .values = std::move(values), .now = std::move(now)});
  }
}

Task<SqlStatus> TableWriter::TellChild(const TableRules::Child* child, Row values,
                                       std::optional<Row> now) {
  const Table& table = *child->table;
  const catalog::ForeignKey& key = *child->key;
  const std::vector<Oid> own_types = TypesOf(key.references(), table_);
  std::optional<Row> theirs = AsChildKey(table_, *child, values, x_.call);
  if (!theirs) co_return SqlStatus();
  if (x_.work.isolation() != txn::Isolation::kSerializable && !locks()) {
    // Unhold has locked a primary key; nothing has locked the entry of another unique index.
    ParentKey entry = KeyOfParent(table_, key, own_types, values, x_.call);
    if (!entry.row && !entry.key.empty() && !x_.work.IsOwn(entry.key))
      COT_CO_TRY(co_await LockKeys(&x_, {std::move(entry.key)}));
  }
  // Rows that are prepared may refer to it, and hold no lock for that any more.
  x_.work.PassPrepared(false);
  COT_CO_TRY(x_.work.BeginStatement());
  const std::string& action = now ? key.on_update() : key.on_delete();
  if (action == "r") co_return co_await RefuseReferred(child, std::move(values), false);
  if (action != "c" && action != "n" && action != "d") {
    doubts_.push_back({.child = child, .values = std::move(values)});
    co_return SqlStatus();
  }
  // The default may be the very key that goes.
  if (action == "d") doubts_.push_back({.child = child, .values = values, .may_defer = false});
  const std::string name = NameOf(table, *x_.session.catalog);
  const std::string which = Equations(key.columns(), table, " AND ", 1);
  std::vector<Oid> types = TypesOf(key.columns(), table);
  Row parameters = *theirs;
  std::string text;
  if (action == "c" && !now) {
    text = fmt::format("DELETE FROM {} WHERE {}", name, which);
  } else if (action == "c") {
    text = fmt::format("UPDATE {} SET {} WHERE {}", name,
                       Equations(key.columns(), table, ", ", values.size() + 1), which);
    types.insert(types.end(), own_types.begin(), own_types.end());
    std::ranges::move(*now, std::back_inserter(parameters));
  } else {
    std::string sets;
    const bool some = !now && !key.delete_sets().empty();
    for (const std::uint32_t column : some ? key.delete_sets() : key.columns()) {
      sets += fmt::format("{}{} = {}", sets.empty() ? "" : ", ",
                          Quoted(table.stored.columns(static_cast<int>(column) - 1).name()),
                          action == "n" ? "NULL" : "DEFAULT");
    }
    text = fmt::format("UPDATE {} SET {} WHERE {}", name, sets, which);
  }
  // It may come back to the rows that were just written.
  if (!COT_SQL_MUTANT(kViewsLast)) COT_CO_TRY(co_await KeepViews());
  COT_CO_TRY(co_await RunInner(&x_, std::move(text), std::move(types), std::move(parameters)));
  COT_CO_ASSIGN(const bool unseen,
                co_await HasUnseenChildren(&x_, &table, &key, TypesOf(key.columns(), table),
                                           std::move(*theirs)));
  if (unseen) co_return Refuse("40001", "could not serialize access due to concurrent update");
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::RefuseReferred(const TableRules::Child* child, Row values,
                                            bool may_defer) {
  const Table& table = *child->table;
  const std::vector<Oid> types = TypesOf(child->key->columns(), table);
  std::optional<Row> theirs = AsChildKey(table_, *child, values, x_.call);
  if (!theirs) co_return SqlStatus();
  const bool defers = may_defer && IsDeferred(*child->key, x_.session);
  // Who is about to let go of the row is waited for.
  const std::string text =
      fmt::format("SELECT 1 {} LIMIT 1{}", Referring(table, *child->key, *x_.session.catalog),
                  x_.work.locks_writes() ? " FOR KEY SHARE" : "");
  COT_CO_ASSIGN(const bool referred, co_await RunInner(&x_, text, types, *theirs));
  if (!referred) {
    COT_CO_ASSIGN(const bool unseen,
                  co_await HasUnseenChildren(&x_, &table, child->key, types, *theirs));
    if (!unseen) co_return SqlStatus();
  }
  Row row(table_.types.size());
  const std::vector<int> columns = Offsets(child->key->references());
  for (std::size_t i = 0; i < columns.size(); ++i)
    row[static_cast<std::size_t>(columns[i])] = values[i];
  SqlError error{.state = "23503", .table = table.name(), .constraint = child->key->name()};
  error.schema = x_.session.catalog->SchemaName(table.stored.schema());
  error.message = fmt::format(
      "update or delete on table \"{}\" violates foreign key constraint \"{}\" on table \"{}\"",
      table_.name(), child->key->name(), table.name());
  error.detail = fmt::format("{} is still referenced from table \"{}\".",
                             TextOfKey(table_, columns, row), table.name());
  if (!defers) co_return std::unexpected(std::move(error));
  x_.session.deferred.push_back({.table = table.oid(),
                                 .key = child->key->oid(),
                                 .types = types,
                                 .values = std::move(*theirs),
                                 .error = std::move(error)});
  co_return SqlStatus();
}

Task<SqlResult<bool>> TableWriter::IsThere(const Table* parent, const Need* need) {
  if (!need->parent.empty()) {
    COT_CO_ASSIGN(const std::optional<std::string> found, co_await x_.work.Get(need->parent));
    co_return found.has_value();
  }
  const std::string text =
      fmt::format("SELECT 1 {} LIMIT 1", Referred(*parent, *need->key, *x_.session.catalog));
  co_return co_await RunInner(&x_, text, TypesOf(need->key->columns(), table_), need->values);
}

Task<SqlStatus> TableWriter::Finish() {
  for (LostKey& lost : lost_keys_) {
    if (x_.Count(4)) COT_CO_TRY(co_await x_.Rest());
    COT_CO_TRY(co_await TellChild(lost.child, std::move(lost.values), std::move(lost.now)));
  }
  lost_keys_.clear();
  if (!doubts_.empty()) COT_CO_TRY(x_.work.BeginStatement());
  for (Doubt& doubt : doubts_) {
    // Another row may have the key by now.
    const std::string text = fmt::format("SELECT 1 {} LIMIT 1",
                                         Referred(table_, *doubt.child->key, *x_.session.catalog));
    COT_CO_ASSIGN(const bool there,
                  co_await RunInner(&x_, text, TypesOf(doubt.child->key->references(), table_),
                                    doubt.values));
    if (!there) COT_CO_TRY(co_await RefuseReferred(doubt.child, doubt.values, doubt.may_defer));
  }
  doubts_.clear();
  COT_CO_TRY(co_await HoldParents());
  for (const auto& [id, need] : needs_) {
    const TablePtr parent = x_.session.catalog->Find(need.key->table());
    COT_CO_ASSIGN(const bool there, co_await IsThere(parent.get(), &need));
    if (there) continue;
    Row row(table_.types.size());
    const std::vector<int> columns = Offsets(need.key->columns());
    for (std::size_t i = 0; i < columns.size(); ++i) {
      row[static_cast<std::size_t>(columns[i])] = need.values[i];
    }
    SqlError error{.state = "23503", .table = table_.name(), .constraint = need.key->name()};
    error.schema = x_.session.catalog->SchemaName(table_.stored.schema());
    error.message =
        fmt::format("insert or update on table \"{}\" violates foreign key constraint \"{}\"",
                    table_.name(), need.key->name());
    error.detail = fmt::format("{} is not present in table \"{}\".",
                               TextOfKey(table_, columns, row), parent->name());
    if (!IsDeferred(*need.key, x_.session)) co_return std::unexpected(std::move(error));
    x_.session.deferred.push_back({.table = table_.oid(),
                                   .key = need.key->oid(),
                                   .types = TypesOf(need.key->columns(), table_),
                                   .values = need.values,
                                   .error = std::move(error)});
  }
  needs_.clear();
  if (views_ != nullptr) COT_CO_TRY(co_await KeepViews());
  co_return SqlStatus();
}

Task<SqlStatus> CheckDeferredKeys(SessionState* session, Work* work, bool all) {
  if (session->deferred.empty()) co_return SqlStatus();
  COT_CO_TRY(work->BeginStatement());
  const Row none;
  const CatalogPtr catalog = session->catalog;
  for (const SessionState::Deferred& check : session->deferred) {
    const TablePtr table = catalog->Find(check.table);
    if (table == nullptr) continue;
    const auto& keys = table->stored.foreign_keys();
    const auto key = std::ranges::find(keys, check.key, &catalog::ForeignKey::oid);
    if (key == keys.end() || (!all && IsDeferred(*key, *session))) continue;
    Execution x({.world = session->database.world(), .work = *work, .session = *session}, none,
                session->MakeContext());
    const std::string parent =
        fmt::format("SELECT 1 {} LIMIT 1", Referred(*catalog->Find(key->table()), *key, *catalog));
    COT_CO_ASSIGN(const bool there, co_await RunInner(&x, parent, check.types, check.values));
    if (there) continue;
    const std::string child = fmt::format("SELECT 1 {} LIMIT 1", Referring(*table, *key, *catalog));
    COT_CO_ASSIGN(const bool refers, co_await RunInner(&x, child, check.types, check.values));
    if (refers) co_return std::unexpected(check.error);
    COT_CO_ASSIGN(const bool unseen,
                  co_await HasUnseenChildren(&x, table.get(), &*key, check.types, check.values));
    if (unseen) co_return std::unexpected(check.error);
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql

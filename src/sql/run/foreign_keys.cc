#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/catalog/collations.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/index_key.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/partition_map.h"
#include "sql/mutants.h"
#include "sql/run/constraints/deferred_keys.h"
#include "sql/run/inner.h"
#include "sql/run/locking.h"
#include "sql/run/reached_tables.h"
#include "sql/run/table_writer.h"
#include "sql/run/write/triggers.h"
#include "sql/state/rights.h"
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
  return fmt::format("{}{}.{}", table.is_partitioned() ? "" : "ONLY ",
                     Quoted(catalog.SchemaName(table.stored.schema())), Quoted(table.name()));
}

/// "a = $3, b = $4", counted from `first`.
std::string AssignmentsOfKey(const Columns& columns, const Table& table, std::size_t first) {
  std::string out;
  for (const std::uint32_t column : columns) {
    if (!out.empty()) out += ", ";
    out += fmt::format("{} = ${}",
                       Quoted(table.stored.columns(static_cast<int>(column) - 1).name()), first++);
  }
  return out;
}

/// "a = $1 AND b = $2" for the columns of `table`, compared as the key's referenced columns are.
std::string ConditionOfKey(const Columns& columns, const Table& table,
                           const catalog::ForeignKey& key, const Catalog& catalog) {
  const TablePtr parent = catalog.Find(key.table());
  std::string out;
  for (int i = 0; i < columns.size(); ++i) {
    const catalog::Column& column = table.stored.columns(static_cast<int>(columns[i]) - 1);
    out += fmt::format("{}{} {} ${}", i == 0 ? "" : " AND ", Quoted(column.name()),
                       EqualityOperatorOf(catalog, table.types[columns[i] - 1]), i + 1);
    if (parent == nullptr) continue;
    out += ReferenceCollateClause(catalog, column,
                                  parent->stored.columns(static_cast<int>(key.references(i)) - 1));
  }
  return out;
}

/// The rows of `child` that refer to the parameters.
std::string Referring(const Table& child, const catalog::ForeignKey& key, const Catalog& catalog) {
  return fmt::format("FROM {} WHERE {}", NameOf(child, catalog),
                     ConditionOfKey(key.columns(), child, key, catalog));
}

/// The row of `parent` that has the parameters for its key.
std::string Referred(const Table& parent, const catalog::ForeignKey& key, const Catalog& catalog) {
  return fmt::format("FROM {} WHERE {}", NameOf(parent, catalog),
                     ConditionOfKey(key.references(), parent, key, catalog));
}

/// Runs a check or an action that must miss no referencing row. Only a new snapshot finds the rows
/// of a prepared transaction that has just committed, and those that a writer from before format
/// version 12 has moved.
Task<SqlResult<bool>> RunOnAllChildren(Work* work,
                                       std::function<Task<SqlResult<bool>>()> statement) {
  constexpr int kRunsMax = 100;
  // A prepared transaction has given up its locks on parents.
  work->PassPrepared(false);
  for (int run = 0; run < kRunsMax; ++run) {
    const std::size_t missed = work->missed_rows();
    COT_CO_ASSIGN(const bool found, co_await statement());
    if (found || work->missed_rows() == missed) co_return found;
    COT_CO_TRY(work->BeginStatement());
  }
  co_return Refuse("40001", "could not serialize access due to concurrent update");
}

/// At repeatable read, whether rows refer to the values that others have committed since the
/// snapshot. Requires: the parent's key is locked, and the transaction's own rows are dealt with.
Task<SqlResult<bool>> HasUnseenChildren(Execution* x, const Table* child,
                                        const catalog::ForeignKey* key, std::vector<Oid> types,
                                        Row values) {
  if (x->work.isolation() != txn::Isolation::kSnapshot || child->is_temporary()) co_return false;
  if (x->work.streams()) {
    co_return Refuse("0A000",
                     "a large repeatable read transaction cannot change keys that are referenced");
  }
  Work present(x->session.database, txn::Isolation::kReadCommitted);
  present.watcher().session = &x->session;
  x->session.activity.works.PushBack(present);
  COT_CO_TRY(present.BeginStatement());
  Execution look({.world = x->world, .work = present, .session = x->session}, x->parameters,
                 x->context());
  const std::string text = "DELETE " + Referring(*child, *key, *x->session.catalog);
  const auto is_unwritten = [x](const std::string& row) { return !x->work.HasWritten(row); };
  co_return co_await RunOnAllChildren(
      &present, [&] { return FindsRow(&look, text, types, values, is_unwritten); });
}

/// RunInner, for a check that locks rows only to wait for their writers. Unlike a client's shared
/// locks, these do not keep the transaction from being prepared.
Task<SqlResult<bool>> RunLockingCheck(Execution* x, std::string text, std::vector<Oid> types,
                                      Row values) {
  const bool shared = x->work.shares_rows();
  SqlResult<bool> found =
      co_await RunInner(x, std::move(text), std::move(types), std::move(values));
  x->work.NoteShared(shared);
  co_return found;
}

/// Whether a row of the latest state refers to the values. Requires: the parent's key is locked.
Task<SqlResult<bool>> HasChildren(Execution* x, const Table* child, const catalog::ForeignKey* key,
                                  std::vector<Oid> types, Row values) {
  const std::string rows = Referring(*child, *key, *x->session.catalog);
  bool found = false;
  // HasUnseenChildren cannot read an index or a table that this transaction has built.
  if (x->work.isolation() == txn::Isolation::kSnapshot && !child->is_temporary() &&
      !x->session.catalog_changed && !x->work.streams()) {
    // Of the snapshot only the transaction's own rows count, since the others may be gone.
    const auto is_written = [x](const std::string& row) { return x->work.HasWritten(row); };
    COT_CO_ASSIGN(found, co_await FindsRow(x, "DELETE " + rows, types, values, is_written));
  } else {
    // The lock waits for a transaction that is deleting the row.
    const std::string text =
        fmt::format("SELECT 1 {} LIMIT 1{}", rows, x->work.locks_writes() ? " FOR KEY SHARE" : "");
    const auto check = [&] { return RunLockingCheck(x, text, types, values); };
    COT_CO_ASSIGN(found, co_await RunOnAllChildren(&x->work, check));
  }
  if (found) co_return true;
  co_return co_await HasUnseenChildren(x, child, key, std::move(types), std::move(values));
}

/// At repeatable read, fails if one of these parent rows is in the snapshot but is gone by now. Its
/// ReferenceKey does not show that if it was deleted before the table had a foreign key.
Task<SqlStatus> CheckParentsRemain(Execution* x, std::vector<std::string> rows) {
  Work present(x->session.database, txn::Isolation::kReadCommitted);
  COT_CO_TRY(present.BeginStatement());
  COT_CO_ASSIGN(const auto latest, co_await present.GetMany(rows));
  std::vector<std::string> missing;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (latest[i]) continue;
    COT_CO_ASSIGN(const auto seen, co_await x->work.Get(rows[i]));
    if (seen) missing.push_back(std::move(rows[i]));
  }
  // The lock fails unless the transaction has written the row itself.
  COT_CO_TRY(co_await LockKeys(x, std::move(missing), txn::LockMode::kShared));
  co_return SqlStatus();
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
    if (std::ranges::any_of(index.parts(), &catalog::IndexPart::key_type)) continue;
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
      SqlResult<Datum> value =
          same ? values[i] : Cast(values[i], types[i], type, -1, CastContext::kExplicit, call);
      if (value && part.has_sort_key()) value = KeyValueOf(part, type, *value);
      if (!value) return {};  // it is out of range, so no row has it
      out.exact = out.exact && same && !part.names_collation();
      AppendIndexKey(KeyTypeOf(part, type), *value, part.descending(), part.nulls_reversed(),
                     out.key);
    }
    if (all) return out;
  }
  return {};
}

/// A parent's key in the types of the child's columns, so that the child's indexes serve. Nullopt:
/// no value of those types equals it.
std::optional<Row> AsChildKey(const TableRules::Child& child, Row values, const CallContext& call) {
  const std::vector<Oid> from = TypesOf(child.key->references(), *child.parent);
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

SqlError KeyViolation(const SessionState& session, const Table& child,
                      const catalog::ForeignKey& key, std::string message) {
  SqlError error{.state = "23503", .message = std::move(message), .table = child.name()};
  error.constraint = key.name();
  error.schema = session.catalog->SchemaName(child.stored.schema());
  return error;
}

SqlError MissingParent(const SessionState& session, const Table& child,
                       const catalog::ForeignKey& key, std::string detail) {
  SqlError error = KeyViolation(
      session, child, key,
      fmt::format("insert or update on table \"{}\" violates foreign key constraint \"{}\"",
                  child.name(), key.name()));
  error.detail = std::move(detail);
  return error;
}

/// Keeps a check that has failed: the child's values, their types, and the error's texts.
Task<SqlStatus> DeferViolation(Execution* x, const Table* child, const catalog::ForeignKey* key,
                               Row values, SqlError error) {
  for (const Oid type : TypesOf(key->columns(), *child)) values.emplace_back(std::int64_t{type});
  values.push_back(Datum::Text(std::move(error.message)));
  values.push_back(Datum::Text(std::move(error.detail)));
  return DeferCheck(x, child->oid(), key->oid(), std::move(values));
}

/// The statement that does a referential action. Its parameters are the old key, and for ON UPDATE
/// CASCADE then the new one.
std::string ActionText(const TableRules::Child& child, bool updates, const Catalog& catalog) {
  const Table& table = *child.table;
  const catalog::ForeignKey& key = *child.key;
  const std::string& action = updates ? key.on_update() : key.on_delete();
  if (action == "c" && !updates) return "DELETE " + Referring(table, key, catalog);
  std::string sets;
  if (action == "c") {
    sets = AssignmentsOfKey(key.columns(), table, static_cast<std::size_t>(key.columns_size()) + 1);
  } else {
    const bool some = !updates && !key.delete_sets().empty();
    for (const std::uint32_t column : some ? key.delete_sets() : key.columns()) {
      sets += fmt::format("{}{} = {}", sets.empty() ? "" : ", ",
                          Quoted(table.stored.columns(static_cast<int>(column) - 1).name()),
                          action == "n" ? "NULL" : "DEFAULT");
    }
  }
  return fmt::format("UPDATE {} SET {} WHERE {}", NameOf(table, catalog), sets,
                     ConditionOfKey(key.columns(), table, key, catalog));
}

}  // namespace

SqlStatus TableWriter::NeedParents(const Row& row, const Row* before) {
  for (const catalog::ForeignKey& key : table_.stored.foreign_keys()) {
    if (!IsEnabled(key.check_enabled(), replica_)) continue;
    const std::vector<Oid> types = TypesOf(key.columns(), table_);
    Row values = ValuesOf(key.columns(), row);
    if (IsAnyNull(values)) {
      if (!key.match_full() || std::ranges::all_of(values, &Datum::is_null)) continue;
      return std::unexpected(
          MissingParent(x_.session, table_, key,
                        "MATCH FULL does not allow mixing of null and nonnull key values."));
    }
    if (before != nullptr && AreEqual(types, values, ValuesOf(key.columns(), *before))) continue;
    std::string id;
    AppendKey(type_oid::kOid, Datum(std::int64_t{key.oid()}), false, id);
    for (std::size_t i = 0; i < types.size(); ++i) AppendKey(types[i], values[i], false, id);
    needs_.try_emplace(std::move(id), Need{.key = &key, .values = std::move(values)});
  }
  return {};
}

Task<SqlStatus> TableWriter::HoldParents() {
  const CatalogPtr kept = x_.session.catalog;
  const Catalog& catalog = *kept;
  std::vector<std::string> keys, snapshot_rows;
  std::map<std::string, const Need*> in_partitions;
  for (auto& [id, need] : needs_) {
    const TablePtr parent = catalog.Find(need.key->table());
    const std::vector<Oid> types = TypesOf(need.key->columns(), table_);
    COT_CO_TRY(CheckCollatorVersions(*parent));
    for (const catalog::Index& index : parent->stored.indexes()) {
      if (index.unique()) COT_CO_TRY(CheckCollatorVersions(*parent, index));
    }
    ParentKey found;
    if (!parent->is_partitioned()) {
      found = KeyOfParent(*parent, *need.key, types, need.values, x_.call);
    } else if (const TablePtr partition =
                   ReferencedPartition(catalog, *need.key, types, need.values, x_.call)) {
      found = KeyOfParent(*partition, KeyOntoPartition(*need.key, *parent, *partition), types,
                          need.values, x_.call);
    }
    if (found.key.empty() || x_.work.IsOwn(found.key)) continue;
    keys.push_back(found.row ? ReferenceKey(found.key) : found.key);
    const txn::Isolation isolation = x_.work.isolation();
    if (isolation == txn::Isolation::kReadCommitted &&
        (parent->is_partitioned() || parent->is_partition()))
      in_partitions[keys.back()] = &need;
    if (isolation == txn::Isolation::kSnapshot && found.row && !x_.work.HasWritten(found.key))
      snapshot_rows.push_back(found.key);
    if (found.exact) need.parent = std::move(found.key);
  }
  if (keys.empty() || COT_SQL_MUTANT(kOrphans)) co_return SqlStatus();
  if (!in_partitions.empty()) {
    COT_CO_ASSIGN(const Work::Held free,
                  co_await LockKeys(&x_, keys, txn::LockMode::kShared, txn::IfLocked::kSkip));
    std::erase_if(keys, [&free](const std::string& key) { return free.contains(key); });
    // A wait for the row itself fails with 40001 if that is moving to another partition.
    for (const auto& [key, need] : in_partitions) {
      if (free.contains(key)) continue;
      const std::string text =
          fmt::format("SELECT 1 {} FOR KEY SHARE",
                      Referred(*catalog.Find(need->key->table()), *need->key, catalog));
      COT_CO_TRY(
          co_await RunLockingCheck(&x_, text, TypesOf(need->key->columns(), table_), need->values));
    }
  }
  COT_CO_TRY(co_await LockKeys(&x_, std::move(keys), txn::LockMode::kShared));
  if (!snapshot_rows.empty())
    COT_CO_TRY(co_await CheckParentsRemain(&x_, std::move(snapshot_rows)));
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

void TableWriter::NoteLostKeys(const Row& before, const Row* after, bool moved) {
  for (const TableRules::Child& child : rules_.children) {
    if (!child.acts || replica_) continue;
    const bool inherited = child.parent != rules_.table;
    Columns own_columns;
    for (int i = 0; inherited && i < child.key->references_size(); ++i)
      own_columns.Add(MapColumn(child.parent->stored, child.key->references(i), table_.stored));
    const Columns& columns = inherited ? own_columns : child.key->references();
    Row values = ValuesOf(columns, before);
    if (IsAnyNull(values)) continue;
    std::optional<Row> now;
    // For a key onto the partition itself, a row that has moved is deleted.
    if (after != nullptr && (inherited || !moved)) {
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
  const std::vector<Oid> own_types = TypesOf(key.references(), *child->parent);
  std::optional<Row> theirs = AsChildKey(*child, values, x_.call);
  if (!theirs) co_return SqlStatus();
  if (now)
    COT_CO_TRY(
        co_await LockUnchangedTable(&x_, table.oid(), &table, AccessOfAction(table, key, false)));
  if (x_.work.isolation() != txn::Isolation::kSerializable && !locks()) {
    // Unhold has locked a primary key; nothing has locked the entry of another unique index.
    ParentKey entry = KeyOfParent(table_, KeyOntoPartition(key, *child->parent, table_), own_types,
                                  values, x_.call);
    if (!entry.row && !entry.key.empty() && !x_.work.IsOwn(entry.key))
      COT_CO_TRY(co_await LockKeys(&x_, {std::move(entry.key)}));
  }
  COT_CO_TRY(x_.work.BeginStatement());
  const std::string& action = now ? key.on_update() : key.on_delete();
  if (action == "r") co_return co_await RefuseReferred(child, std::move(values), false);
  if (action != "c" && action != "n" && action != "d") {
    doubts_.push_back({.child = child, .values = std::move(values)});
    co_return SqlStatus();
  }
  // The default may be the very key that goes.
  if (action == "d") doubts_.push_back({.child = child, .values = values, .may_defer = false});
  std::string text = ActionText(*child, now.has_value(), *x_.session.catalog);
  std::vector<Oid> types = TypesOf(key.columns(), table);
  Row parameters = *theirs;
  if (action == "c" && now) {
    types.insert(types.end(), own_types.begin(), own_types.end());
    std::ranges::move(*now, std::back_inserter(parameters));
  }
  // It may come back to the rows that were just written.
  if (!COT_SQL_MUTANT(kViewsLast)) COT_CO_TRY(co_await KeepViews());
  {
    // The child's BEFORE triggers run as its owner.
    std::optional<UserSwitch> owner;
    if (!table.stored.triggers().empty() || table.is_partitioned())
      owner.emplace(x_.session, table.stored.security());
    const auto act = [&] { return RunInner(&x_, text, types, parameters); };
    COT_CO_TRY(co_await RunOnAllChildren(&x_.work, act));
  }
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
  std::optional<Row> theirs = AsChildKey(*child, values, x_.call);
  if (!theirs) co_return SqlStatus();
  const bool defers = may_defer && IsDeferred(*child->key, x_.session);
  COT_CO_ASSIGN(const bool referred, co_await HasChildren(&x_, &table, child->key, types, *theirs));
  if (!referred) co_return SqlStatus();
  SqlError error = KeyViolation(
      x_.session, table, *child->key,
      fmt::format(
          "update or delete on table \"{}\" violates foreign key constraint \"{}\" on table \"{}\"",
          table_.name(), child->key->name(), table.name()));
  const std::string shown =
      TextOfKey(x_.session, *child->parent, Offsets(child->key->references()), values);
  error.detail = fmt::format("{} is still referenced from table \"{}\".",
                             shown.empty() ? "Key" : shown, table.name());
  if (!defers) co_return std::unexpected(std::move(error));
  co_return co_await DeferViolation(&x_, &table, child->key, std::move(*theirs), std::move(error));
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
  if (!unchecked_.empty()) COT_CO_TRY(co_await CheckUnique(/*may_defer=*/true));
  for (LostKey& lost : lost_keys_) {
    if (x_.Count(4)) COT_CO_TRY(co_await x_.Rest());
    COT_CO_TRY(co_await TellChild(lost.child, std::move(lost.values), std::move(lost.now)));
  }
  lost_keys_.clear();
  if (!doubts_.empty()) COT_CO_TRY(x_.work.BeginStatement());
  for (Doubt& doubt : doubts_) {
    // Another row may have the key by now.
    const Table& parent = *doubt.child->parent;
    const std::string text = fmt::format("SELECT 1 {} LIMIT 1",
                                         Referred(parent, *doubt.child->key, *x_.session.catalog));
    COT_CO_ASSIGN(const bool there,
                  co_await RunInner(&x_, text, TypesOf(doubt.child->key->references(), parent),
                                    doubt.values));
    if (!there) COT_CO_TRY(co_await RefuseReferred(doubt.child, doubt.values, doubt.may_defer));
  }
  doubts_.clear();
  if (!needs_.empty()) COT_CO_TRY(co_await CheckParents(/*rechecks=*/false));
  if (views_ != nullptr) COT_CO_TRY(co_await KeepViews());
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::RecheckParents(const Row* row, const std::set<std::string>* missing) {
  COT_CO_TRY(NeedParents(*row, nullptr));
  std::erase_if(needs_, [missing](const auto& need) { return !missing->contains(need.first); });
  co_return co_await CheckParents(/*rechecks=*/true);
}

Task<SqlStatus> TableWriter::CheckParents(bool rechecks) {
  const CatalogPtr catalog = x_.session.catalog;
  // A trigger may have dropped the referenced table, and the key with it.
  std::erase_if(
      needs_, [&](const auto& need) { return catalog->Find(need.second.key->table()) == nullptr; });
  for (const catalog::ForeignKey& key : table_.stored.foreign_keys()) {
    const auto is_checked = [&key](const auto& need) { return need.second.key == &key; };
    if (HasTableLock(x_, key.table(), TableLockMode::kRowShare) ||
        std::ranges::none_of(needs_, is_checked)) {
      continue;
    }
    const TablePtr parent = catalog->Find(key.table());
    COT_CO_TRY(co_await LockUnchangedTable(&x_, key.table(), parent.get(), {.locks = true}));
  }
  // After a wait for a partition, a row may be in another one.
  for (CatalogPtr locked_in; locked_in != x_.session.catalog;) {
    locked_in = x_.session.catalog;
    for (const auto& [id, need] : needs_) {
      if (!catalog->Find(need.key->table())->is_partitioned()) continue;
      const TablePtr partition = ReferencedPartition(
          *locked_in, *need.key, TypesOf(need.key->columns(), table_), need.values, x_.call);
      if (partition != nullptr && !HasTableLock(x_, partition->oid(), TableLockMode::kRowShare))
        COT_CO_TRY(
            co_await LockReachedTable(&x_, need.key->table(), partition->oid(), {.locks = true}));
    }
  }
  COT_CO_TRY(co_await HoldParents());
  for (const auto& [id, need] : needs_) {
    const TablePtr parent = catalog->Find(need.key->table());
    COT_CO_ASSIGN(const bool there, co_await IsThere(parent.get(), &need));
    if (there) continue;
    if (missing_parents_ != nullptr) {
      missing_parents_->insert(id);
      continue;
    }
    // An action, another WITH query or a trigger may have changed the row again.
    const std::string text =
        fmt::format("SELECT 1 {} LIMIT 1", Referring(table_, *need.key, *catalog));
    const bool defers = IsDeferred(*need.key, x_.session);
    if (!defers && (rechecks || x_.snapshot.has_other_writers())) {
      COT_CO_ASSIGN(
          const bool refers,
          co_await RunInner(&x_, text, TypesOf(need.key->columns(), table_), need.values));
      if (!refers) continue;
    }
    const std::string shown =
        TextOfKey(x_.session, table_, Offsets(need.key->columns()), need.values);
    SqlError error = MissingParent(x_.session, table_, *need.key,
                                   fmt::format("{} is not present in table \"{}\".",
                                               shown.empty() ? "Key" : shown, parent->name()));
    if (!defers) co_return std::unexpected(std::move(error));
    COT_CO_TRY(co_await DeferViolation(&x_, &table_, need.key, need.values, std::move(error)));
  }
  needs_.clear();
  co_return SqlStatus();
}

Task<SqlStatus> RecheckForeignKey(Execution* execution, const Table* table,
                                  const catalog::ForeignKey* key, Row event) {
  const CatalogPtr catalog = execution->session.catalog;
  const TablePtr parent = catalog->Find(key->table());
  if (parent == nullptr) co_return SqlStatus();
  const auto count = static_cast<std::size_t>(key->columns_size());
  std::vector<Oid> types;
  types.reserve(count);
  for (std::size_t i = 0; i < count; ++i)
    types.push_back(static_cast<Oid>(event[count + i].integer()));
  SqlError error = KeyViolation(execution->session, *table, *key, event[2 * count].text());
  error.detail = event.back().text();
  event.resize(count);
  const std::string referred =
      fmt::format("SELECT 1 {} LIMIT 1", Referred(*parent, *key, *catalog));
  COT_CO_ASSIGN(const bool there, co_await RunInner(execution, referred, types, event));
  if (there) co_return SqlStatus();
  COT_CO_ASSIGN(const bool refers, co_await HasChildren(execution, table, key, types, event));
  if (refers) co_return std::unexpected(std::move(error));
  co_return SqlStatus();
}

}  // namespace coterie::sql

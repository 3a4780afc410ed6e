// The referenced side of a foreign key: actions, and the checks that no row refers to a lost key.

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/catalog/collations.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/partition_map.h"
#include "sql/mutants.h"
#include "sql/run/constraints/deferred_keys.h"
#include "sql/run/constraints/foreign_key_parts.h"
#include "sql/run/inner.h"
#include "sql/run/locking.h"
#include "sql/run/reached_tables.h"
#include "sql/run/table_writer.h"
#include "sql/run/write/triggers.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/arrays.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// "a = $3, b = $4", counted from `first`.
std::string AssignmentsOfKey(const fk::Columns& columns, const Table& table, std::size_t first) {
  std::string out;
  for (const std::uint32_t column : columns) {
    if (!out.empty()) out += ", ";
    out += fmt::format("{} = ${}",
                       Quoted(table.stored.columns(static_cast<int>(column) - 1).name()), first++);
  }
  return out;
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
Task<SqlResult<bool>> HasUnseenChildren(Execution* x, const Table* child, std::string rows,
                                        std::vector<Oid> types, Row values) {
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
  const std::string text = "DELETE " + rows;
  const auto is_unwritten = [x](const std::string& row) { return !x->work.HasWritten(row); };
  co_return co_await RunOnAllChildren(
      &present, [&] { return FindsRow(&look, text, types, values, is_unwritten); });
}

/// Whether a row of the latest state refers to the values. Requires: the parent's key is locked.
/// `rows`: as fk::Referring has them.
Task<SqlResult<bool>> HasChildren(Execution* x, const Table* child, std::string rows,
                                  std::vector<Oid> types, Row values) {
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
    const auto check = [&] { return fk::RunLockingCheck(x, text, types, values); };
    COT_CO_ASSIGN(found, co_await RunOnAllChildren(&x->work, check));
  }
  if (found) co_return true;
  co_return co_await HasUnseenChildren(x, child, rows, std::move(types), std::move(values));
}

/// A parent's key in the types of the child's columns, so that the child's indexes serve. Nullopt:
/// no value of those types equals it.
std::optional<Row> AsChildKey(const TableRules::Child& child, Row values, const CallContext& call) {
  const std::vector<Oid> from = fk::TypesOf(child.key->references(), *child.parent);
  const std::vector<Oid> to = fk::TypesOf(child.key->columns(), *child.table);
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

/// The statement that does a referential action. Its parameters are the old key, and for ON UPDATE
/// CASCADE then the new one.
std::string ActionText(const TableRules::Child& child, bool updates, const Catalog& catalog) {
  const Table& table = *child.table;
  const catalog::ForeignKey& key = *child.key;
  const std::string& action = updates ? key.on_update() : key.on_delete();
  if (action == "c" && !updates) return "DELETE " + fk::Referring(table, key, catalog);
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
  return fmt::format("UPDATE {} SET {} WHERE {}", fk::NameOf(table, catalog), sets,
                     fk::ConditionOfKey(key.columns(), table, key, catalog));
}

/// Whether ForKeyArray applies to the statements of the key.
bool TakesKeyArray(const TableRules::Child& child, const Catalog& catalog) {
  const Oid type = child.table->types[child.key->columns(0) - 1];
  // A domain may be over an array, which ANY cannot take as an element.
  return child.key->columns_size() == 1 && !IsDomain(type) && ArrayTypeOf(type) != 0 &&
         fk::Referring(*child.table, *child.key, catalog).ends_with(" $1");
}

/// Makes a text that ends with the comparison of one key take an array of keys.
std::string ForKeyArray(std::string text) {
  text.replace(text.rfind("$1"), 2, "ANY ($1)");
  return text;
}

/// Whether deleting rows of the table can do nothing but delete further rows.
bool OnlyCascades(const Table& table, const Catalog& catalog, std::set<Oid>& reached) {
  constexpr std::size_t kTablesMax = 64;
  if (!reached.insert(table.oid()).second) return true;
  if (reached.size() > kTablesMax || !table.stored.triggers().empty() || table.is_partitioned() ||
      table.is_partition())
    return false;
  for (const TablePtr& child : catalog.ReferencingTables(table.oid())) {
    for (const catalog::ForeignKey& key : child->stored.foreign_keys()) {
      if (key.table() == table.oid() &&
          (key.on_delete() != "c" || !OnlyCascades(*child, catalog, reached)))
        return false;
    }
  }
  return true;
}

}  // namespace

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
    fk::Columns own_columns;
    for (int i = 0; inherited && i < child.key->references_size(); ++i)
      own_columns.Add(MapColumn(child.parent->stored, child.key->references(i), table_.stored));
    const fk::Columns& columns = inherited ? own_columns : child.key->references();
    Row values = fk::ValuesOf(columns, before);
    if (fk::IsAnyNull(values)) continue;
    std::optional<Row> now;
    // For a key onto the partition itself, a row that has moved is deleted.
    if (after != nullptr && (inherited || !moved)) {
      now = fk::ValuesOf(columns, *after);
      // By bytes, as in PostgreSQL: a change from 1.0 to 1.00 cascades.
      const std::vector<Oid> types = fk::TypesOf(columns, table_);
      if (EncodeValues(types, values) == EncodeValues(types, *now)) continue;
    }
    lost_keys_.push_back({.child = &child, .values = std::move(values), .now = std::move(now)});
  }
}

// Unhold has locked a primary key; nothing has locked the entry of another unique index.
std::string TableWriter::UnlockedEntryOf(const TableRules::Child& child, const Row& values) const {
  if (x_.work.isolation() == txn::Isolation::kSerializable || locks()) return {};
  fk::ParentKey entry =
      fk::KeyOfParent(table_, KeyOntoPartition(*child.key, *child.parent, table_),
                      fk::TypesOf(child.key->references(), *child.parent), values, x_.call);
  return entry.row || entry.key.empty() || x_.work.IsOwn(entry.key) ? "" : std::move(entry.key);
}

// PostgreSQL acts row by row. Another order must not show in a trigger or in a check's result.
bool TableWriter::CanTellTogether() const {
  static constexpr Knob kKeysMin("sql.cascade_keys", 8, 2);
  const auto is_update = [](const LostKey& lost) { return lost.now.has_value(); };
  if (lost_keys_.size() < kKeysMin.value() || std::ranges::any_of(lost_keys_, is_update))
    return false;
  std::set<Oid> reached;
  bool restricts = false;
  for (const TableRules::Child& child : rules_.children) {
    const std::string& action = child.key->on_delete();
    const bool sets_null = action == "n";
    if (!TakesKeyArray(child, *x_.session.catalog) || action == "d") return false;
    if (sets_null &&
        (rules_.children.size() > 1 || x_.session.catalog->IsReferenced(child.table->oid())))
      return false;
    if ((action == "c" || sets_null) && !OnlyCascades(*child.table, *x_.session.catalog, reached))
      return false;
    restricts = restricts || action == "r";
  }
  return !restricts || reached.empty();
}

Task<SqlStatus> TableWriter::TellChildrenTogether() {
  static constexpr Knob kKeysAtOnce("sql.cascade_batch_keys", 1000, 2);
  // An action may come back to the rows that were just written.
  if (!COT_SQL_MUTANT(kViewsLast)) COT_CO_TRY(co_await KeepViews());
  for (const TableRules::Child& child : rules_.children) {
    // The rows of many keys together could be more than CheckPendingKeys allows.
    if (child.key->on_delete() == "c" && x_.session.catalog->IsReferenced(child.table->oid()))
      continue;
    for (auto next = lost_keys_.begin(); next != lost_keys_.end();) {
      std::vector<LostKey*> some;
      for (; next != lost_keys_.end() && some.size() < kKeysAtOnce.value(); ++next) {
        if (next->child == &child) some.push_back(&*next);
      }
      if (x_.Count(some.size())) COT_CO_TRY(co_await x_.Rest());
      if (!some.empty()) COT_CO_TRY(co_await TellChildOfAll(&child, std::move(some)));
    }
  }
  std::erase_if(lost_keys_, [](const LostKey& lost) { return lost.child == nullptr; });
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::TellChildOfAll(const TableRules::Child* child,
                                            std::vector<LostKey*> keys) {
  std::vector<std::string> entries;
  std::vector<Datum> elements;
  for (const LostKey* lost : keys) {
    std::optional<Row> theirs = AsChildKey(*child, lost->values, x_.call);
    if (!theirs) continue;
    elements.push_back(std::move(theirs->front()));
    if (std::string entry = UnlockedEntryOf(*child, lost->values); !entry.empty())
      entries.push_back(std::move(entry));
  }
  if (!entries.empty()) COT_CO_TRY(co_await LockKeys(&x_, std::move(entries)));
  COT_CO_TRY(x_.work.BeginStatement());
  const Table* const table = child->table.get();
  const Oid type = table->types[child->key->columns(0) - 1];
  const std::vector<Oid> types(1, ArrayTypeOf(type));
  const Row array(1, ArrayOf(type, std::move(elements)));
  const std::string rows = ForKeyArray(fk::Referring(*table, *child->key, *x_.session.catalog));
  if (child->key->on_delete() == "c" || child->key->on_delete() == "n") {
    const std::string text =
        ForKeyArray(ActionText(*child, /*updates=*/false, *x_.session.catalog));
    const auto act = [&] { return RunInner(&x_, text, types, array); };
    COT_CO_TRY(co_await RunOnAllChildren(&x_.work, act));
    COT_CO_ASSIGN(const bool unseen, co_await HasUnseenChildren(&x_, table, rows, types, array));
    if (unseen) co_return Refuse("40001", "could not serialize access due to concurrent update");
  } else {
    COT_CO_ASSIGN(const bool referred, co_await HasChildren(&x_, table, rows, types, array));
    if (referred) co_return SqlStatus();  // TellChild finds out by which key
  }
  for (LostKey* lost : keys) lost->child = nullptr;
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::TellChild(const TableRules::Child* child, Row values,
                                       std::optional<Row> now) {
  const Table& table = *child->table;
  const catalog::ForeignKey& key = *child->key;
  const std::vector<Oid> own_types = fk::TypesOf(key.references(), *child->parent);
  std::optional<Row> theirs = AsChildKey(*child, values, x_.call);
  if (!theirs) co_return SqlStatus();
  if (now)
    COT_CO_TRY(
        co_await LockUnchangedTable(&x_, table.oid(), &table, AccessOfAction(table, key, false)));
  if (std::string entry = UnlockedEntryOf(*child, values); !entry.empty())
    COT_CO_TRY(co_await LockKeys(&x_, {std::move(entry)}));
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
  std::vector<Oid> types = fk::TypesOf(key.columns(), table);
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
  COT_CO_ASSIGN(const bool unseen, co_await HasUnseenChildren(
                                       &x_, &table, fk::Referring(table, key, *x_.session.catalog),
                                       fk::TypesOf(key.columns(), table), std::move(*theirs)));
  if (unseen) co_return Refuse("40001", "could not serialize access due to concurrent update");
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::RefuseReferred(const TableRules::Child* child, Row values,
                                            bool may_defer) {
  const Table& table = *child->table;
  const std::vector<Oid> types = fk::TypesOf(child->key->columns(), table);
  std::optional<Row> theirs = AsChildKey(*child, values, x_.call);
  if (!theirs) co_return SqlStatus();
  const bool defers = may_defer && IsDeferred(*child->key, x_.session);
  COT_CO_ASSIGN(
      const bool referred,
      co_await HasChildren(&x_, &table, fk::Referring(table, *child->key, *x_.session.catalog),
                           types, *theirs));
  if (!referred) co_return SqlStatus();
  SqlError error = fk::KeyViolation(
      x_.session, table, *child->key,
      fmt::format(
          "update or delete on table \"{}\" violates foreign key constraint \"{}\" on table \"{}\"",
          table_.name(), child->key->name(), table.name()));
  const std::string shown =
      TextOfKey(x_.session, *child->parent, fk::Offsets(child->key->references()), values);
  error.detail = fmt::format("{} is still referenced from table \"{}\".",
                             shown.empty() ? "Key" : shown, table.name());
  if (!defers) co_return std::unexpected(std::move(error));
  co_return co_await fk::DeferViolation(&x_, &table, child->key, std::move(*theirs), error);
}

Task<SqlStatus> TableWriter::Finish() {
  if (!unchecked_.empty()) COT_CO_TRY(co_await CheckUnique(/*may_defer=*/true));
  if (CanTellTogether()) COT_CO_TRY(co_await TellChildrenTogether());
  for (LostKey& lost : lost_keys_) {
    if (x_.Count(4)) COT_CO_TRY(co_await x_.Rest());
    COT_CO_TRY(co_await TellChild(lost.child, std::move(lost.values), std::move(lost.now)));
  }
  lost_keys_.clear();
  if (!doubts_.empty()) COT_CO_TRY(x_.work.BeginStatement());
  for (Doubt& doubt : doubts_) {
    // Another row may have the key by now.
    const Table& parent = *doubt.child->parent;
    const catalog::ForeignKey& key = *doubt.child->key;
    COT_CO_ASSIGN(const bool there,
                  co_await fk::HasParent(&x_, parent, key, fk::TypesOf(key.references(), parent),
                                         doubt.values));
    if (!there) COT_CO_TRY(co_await RefuseReferred(doubt.child, doubt.values, doubt.may_defer));
  }
  doubts_.clear();
  if (spilled_needs_ != nullptr) COT_CO_TRY(co_await CheckSpilledParents());
  if (!needs_.empty()) COT_CO_TRY(co_await CheckParents(/*rechecks=*/false));
  if (views_ != nullptr) COT_CO_TRY(co_await KeepViews());
  co_return SqlStatus();
}

Task<SqlStatus> RecheckForeignKey(Execution* execution, const Table* table,
                                  const catalog::ForeignKey* key, Batch events) {
  const TablePtr parent = execution->session.catalog->Find(key->table());
  if (parent == nullptr) co_return SqlStatus();
  const auto count = static_cast<std::size_t>(key->columns_size());
  const auto types_of = [count](const Row& event) {
    std::vector<Oid> types(count);
    for (std::size_t i = 0; i < count; ++i) types[i] = static_cast<Oid>(event[count + i].integer());
    return types;
  };
  std::vector<std::string> keys;
  keys.reserve(events.size());
  for (const Row& event : events) {
    const Row values(event.begin(), event.begin() + key->columns_size());
    fk::ParentKey located = fk::LocateParent(*execution, *parent, *key, types_of(event), values);
    keys.push_back(located.exact ? std::move(located.key) : "");
  }
  COT_CO_ASSIGN(const std::vector<bool> found,
                co_await fk::FindKeys(&execution->work, std::move(keys)));
  for (std::size_t i = 0; i < events.size(); ++i) {
    if (found[i]) continue;
    if (execution->Count(4)) COT_CO_TRY(co_await execution->Rest());
    Row& event = events[i];
    const std::vector<Oid> types = types_of(event);
    SqlError error = fk::KeyViolation(execution->session, *table, *key, event[2 * count].text());
    error.detail = event.back().text();
    event.resize(count);
    COT_CO_ASSIGN(const bool there, co_await fk::HasParent(execution, *parent, *key, types, event));
    if (there) continue;
    COT_CO_ASSIGN(const bool refers,
                  co_await HasChildren(execution, table,
                                       fk::Referring(*table, *key, *execution->session.catalog),
                                       types, event));
    if (refers) co_return std::unexpected(std::move(error));
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/run/inner.h"
#include "sql/run/locking.h"
#include "sql/run/session_state.h"
#include "sql/run/table_writer.h"
#include "sql/run/work.h"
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

/// What tells later whether a key still refers to nothing.
std::vector<std::string> BrokenIf(const Table& child, const Table& parent,
                                  const catalog::ForeignKey& key, const Catalog& catalog) {
  return {fmt::format("SELECT 1 FROM {} WHERE {} LIMIT 1", NameOf(child, catalog),
                      Equations(key.columns(), child, " AND ", 1)),
          fmt::format("SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM {} WHERE {})",
                      NameOf(parent, catalog), Equations(key.references(), parent, " AND ", 1))};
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
};
ParentKey KeyOfParent(const Table& parent, const catalog::ForeignKey& key,
                      const std::vector<Oid>& types, const Row& values) {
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
      if (!HasSameKey(types[i], type)) return {};
      AppendKey(type, values[i], part.descending(), out.key);
    }
    if (all) return out;
  }
  return {};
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
        KeyOfParent(*parent, *need.key, TypesOf(need.key->columns(), table_), need.values);
    if (found.key.empty() || x_.work.IsOwn(found.key)) continue;
    keys.push_back(found.row ? ReferenceKey(found.key) : found.key);
    need.parent = std::move(found.key);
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

Task<SqlStatus> TableWriter::TellChildren(const Row* before, const Row* after) {
  for (const TableRules::Child& child : rules_.children) {
    const Columns& columns = child.key->references();
    Row values = ValuesOf(columns, *before);
    if (IsAnyNull(values)) continue;
    std::optional<Row> now;
    if (after != nullptr) {
      now = ValuesOf(columns, *after);
      if (AreEqual(TypesOf(columns, table_), values, *now)) continue;
    }
    COT_CO_TRY(co_await TellChild(&child, std::move(values), std::move(now)));
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::TellChild(const TableRules::Child* child, Row values,
                                       std::optional<Row> now) {
  const Table& table = *child->table;
  const Columns& columns = child->key->columns();
  // Rows that are prepared may refer to it, and hold no lock for that any more.
  x_.work.PassPrepared(false);
  COT_CO_TRY(x_.work.BeginStatement());
  const std::string& action = now ? child->key->on_update() : child->key->on_delete();
  if (action == "r") co_return co_await RefuseReferred(child, std::move(values));
  if (action != "c" && action != "n" && action != "d") {
    doubts_.push_back({.child = child, .values = std::move(values)});
    co_return SqlStatus();
  }
  const std::string name = NameOf(table, *x_.session.catalog);
  const std::string which = Equations(columns, table, " AND ", 1);
  std::vector<Oid> types = TypesOf(columns, table);
  std::string text;
  if (action == "c" && !now) {
    text = fmt::format("DELETE FROM {} WHERE {}", name, which);
  } else if (action == "c") {
    text = fmt::format("UPDATE {} SET {} WHERE {}", name,
                       Equations(columns, table, ", ", values.size() + 1), which);
    const std::vector<Oid> again = types;
    types.insert(types.end(), again.begin(), again.end());
    std::ranges::move(*now, std::back_inserter(values));
  } else {
    std::string sets;
    for (const std::uint32_t column : columns) {
      sets += fmt::format("{}{} = {}", sets.empty() ? "" : ", ",
                          Quoted(table.stored.columns(static_cast<int>(column) - 1).name()),
                          action == "n" ? "NULL" : "DEFAULT");
    }
    text = fmt::format("UPDATE {} SET {} WHERE {}", name, sets, which);
  }
  // It may come back to the rows that were just written.
  if (!COT_SQL_MUTANT(kViewsLast)) COT_CO_TRY(co_await KeepViews());
  COT_CO_TRY(co_await RunInner(&x_, std::move(text), std::move(types), std::move(values)));
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::RefuseReferred(const TableRules::Child* child, Row values) {
  const Table& table = *child->table;
  // Who is about to let go of the row is waited for.
  const std::string text =
      fmt::format("SELECT 1 FROM {} WHERE {} LIMIT 1{}", NameOf(table, *x_.session.catalog),
                  Equations(child->key->columns(), table, " AND ", 1),
                  x_.work.locks_writes() ? " FOR KEY SHARE" : "");
  const Row known = values;
  COT_CO_ASSIGN(
      const bool referred,
      co_await RunInner(&x_, text, TypesOf(child->key->columns(), table), std::move(values)));
  if (!referred) co_return SqlStatus();
  Row row(table_.types.size());
  const std::vector<int> columns = Offsets(child->key->references());
  for (std::size_t i = 0; i < columns.size(); ++i)
    row[static_cast<std::size_t>(columns[i])] = known[i];
  SqlError error{.state = "23503", .table = table.name(), .constraint = child->key->name()};
  error.schema = x_.session.catalog->SchemaName(table.stored.schema());
  error.message = fmt::format(
      "update or delete on table \"{}\" violates foreign key constraint \"{}\" on table \"{}\"",
      table_.name(), child->key->name(), table.name());
  error.detail = fmt::format("{} is still referenced from table \"{}\".",
                             TextOfKey(table_, columns, row), table.name());
  if (child->key->deferred()) {
    x_.session.deferred.push_back(
        {.queries = BrokenIf(table, table_, *child->key, *x_.session.catalog),
         .types = TypesOf(child->key->columns(), table),
         .values = known,
         .error = std::move(error)});
    co_return SqlStatus();
  }
  co_return std::unexpected(std::move(error));
}

Task<SqlResult<bool>> TableWriter::IsThere(const Table* parent, const Need* need) {
  if (!need->parent.empty()) {
    COT_CO_ASSIGN(const std::optional<std::string> found, co_await x_.work.Get(need->parent));
    co_return found.has_value();
  }
  const std::string text =
      fmt::format("SELECT 1 FROM {} WHERE {} LIMIT 1", NameOf(*parent, *x_.session.catalog),
                  Equations(need->key->references(), *parent, " AND ", 1));
  co_return co_await RunInner(&x_, text, TypesOf(need->key->columns(), table_), need->values);
}

Task<SqlStatus> TableWriter::Finish() {
  if (!doubts_.empty()) COT_CO_TRY(x_.work.BeginStatement());
  for (Doubt& doubt : doubts_) {
    // Another row may have the key by now.
    const std::string text =
        fmt::format("SELECT 1 FROM {} WHERE {} LIMIT 1", NameOf(table_, *x_.session.catalog),
                    Equations(doubt.child->key->references(), table_, " AND ", 1));
    COT_CO_ASSIGN(const bool there,
                  co_await RunInner(&x_, text, TypesOf(doubt.child->key->references(), table_),
                                    doubt.values));
    if (!there) COT_CO_TRY(co_await RefuseReferred(doubt.child, doubt.values));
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
    if (!need.key->deferred()) co_return std::unexpected(std::move(error));
    x_.session.deferred.push_back(
        {.queries = BrokenIf(table_, *parent, *need.key, *x_.session.catalog),
         .types = TypesOf(need.key->columns(), table_),
         .values = need.values,
         .error = std::move(error)});
  }
  needs_.clear();
  if (views_ != nullptr) COT_CO_TRY(co_await KeepViews());
  co_return SqlStatus();
}

}  // namespace coterie::sql

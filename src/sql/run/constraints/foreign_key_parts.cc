#include "sql/run/constraints/foreign_key_parts.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "sql/catalog/collations.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/index_key.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/partition_map.h"
#include "sql/run/constraints/deferred_keys.h"
#include "sql/run/inner.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/type.h"

namespace coterie::sql::fk {

using runtime::Task;

namespace {

/// Whether a value of the type `from` has the same key as an equal one of the type `to`.
bool HasSameKey(Oid from, Oid to) {
  constexpr Oid kIntegers[] = {type_oid::kInt2, type_oid::kInt4, type_oid::kInt8};
  const auto* const a = std::ranges::find(kIntegers, from);
  const auto* const b = std::ranges::find(kIntegers, to);
  const bool both = a != std::end(kIntegers) && b != std::end(kIntegers);
  return from == to || (both && a < b);
}

}  // namespace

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

std::string Referring(const Table& child, const catalog::ForeignKey& key, const Catalog& catalog) {
  return fmt::format("FROM {} WHERE {}", NameOf(child, catalog),
                     ConditionOfKey(key.columns(), child, key, catalog));
}

std::string Referred(const Table& parent, const catalog::ForeignKey& key, const Catalog& catalog) {
  return fmt::format("FROM {} WHERE {}", NameOf(parent, catalog),
                     ConditionOfKey(key.references(), parent, key, catalog));
}

Task<SqlResult<bool>> RunLockingCheck(Execution* x, std::string text, std::vector<Oid> types,
                                      Row values) {
  const bool shared = x->work.shares_rows();
  SqlResult<bool> found =
      co_await RunInner(x, std::move(text), std::move(types), std::move(values));
  x->work.NoteShared(shared);
  co_return found;
}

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

bool IsAnyNull(const Row& values) { return std::ranges::any_of(values, &Datum::is_null); }

SqlError KeyViolation(const SessionState& session, const Table& child,
                      const catalog::ForeignKey& key, std::string message) {
  SqlError error{.state = "23503", .message = std::move(message), .table = child.name()};
  error.constraint = key.name();
  error.schema = session.catalog->SchemaName(child.stored.schema());
  return error;
}

Task<SqlStatus> DeferViolation(Execution* x, const Table* child, const catalog::ForeignKey* key,
                               Row values, const SqlError& error) {
  for (const Oid type : TypesOf(key->columns(), *child)) values.emplace_back(std::int64_t{type});
  values.push_back(Datum::Text(error.message));
  values.push_back(Datum::Text(error.detail));
  return DeferCheck(x, child->oid(), key->oid(), std::move(values));
}

ParentKey LocateParent(const Execution& x, const Table& parent, const catalog::ForeignKey& key,
                       const std::vector<Oid>& types, const Row& values) {
  if (!parent.is_partitioned()) return KeyOfParent(parent, key, types, values, x.call);
  const TablePtr partition = ReferencedPartition(*x.session.catalog, key, types, values, x.call);
  if (partition == nullptr) return {};
  return KeyOfParent(*partition, KeyOntoPartition(key, parent, *partition), types, values, x.call);
}

Task<SqlResult<std::vector<bool>>> FindKeys(Work* work, std::vector<std::string> keys) {
  // Rows may be wide, so each request is sized by the one before it.
  constexpr std::size_t kFirstKeys = 64, kKeysMax = 1000, kBytesAtOnce = 1U << 20;
  std::map<std::uint32_t, std::vector<std::size_t>> by_storage;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (!keys[i].empty()) by_storage[StorageOf(keys[i])].push_back(i);
  }
  std::vector<bool> found(keys.size());
  for (const auto& [storage, places] : by_storage) {
    for (std::size_t next = 0, count = kFirstKeys; next < places.size();) {
      std::vector<std::string> some(std::min(count, places.size() - next));
      for (std::size_t i = 0; i < some.size(); ++i) some[i] = std::move(keys[places[next + i]]);
      COT_CO_ASSIGN(const auto values, co_await work->GetMany(std::move(some)));
      std::size_t widest = 1;
      for (const std::optional<std::string>& value : values) {
        found[places[next++]] = value.has_value();
        if (value) widest = std::max(widest, value->size());
      }
      count = std::clamp<std::size_t>(kBytesAtOnce / widest, 1, kKeysMax);
    }
  }
  co_return found;
}

Task<SqlResult<bool>> HasParent(Execution* x, const Table& parent, const catalog::ForeignKey& key,
                                std::vector<Oid> types, Row values) {
  return RunInner(x, fmt::format("SELECT 1 {} LIMIT 1", Referred(parent, key, *x->session.catalog)),
                  std::move(types), std::move(values));
}

}  // namespace coterie::sql::fk

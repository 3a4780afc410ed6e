#include "sql/run/current_row.h"

#include <utility>

#include "sql/catalog/inheritance.h"
#include "sql/run/hooks.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"
#include "sql/run/row_locks.h"
#include "sql/run/row_version.h"
#include "sql/state/nested.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

SqlResult<Datum> KeyOfPrimaryValues(std::span<const Datum> arguments, Execution& /*execution*/) {
  const Array& record = arguments[0].array();
  std::string key;
  for (std::size_t i = 0; i < record.elements.size(); ++i)
    AppendKey(record.fields[i], record.elements[i], false, key);
  return Datum::Text(std::move(key));
}

Task<SqlResult<Datum>> ReadCurrentRow(Row arguments, Execution* x) {
  if (arguments[0].is_null()) co_return Refuse("22004", "cursor variable is null");
  const CatalogPtr catalog = x->session.catalog;
  const TablePtr table = catalog->Find(static_cast<Oid>(arguments[1].integer()));
  if (table == nullptr) co_return Datum();
  COT_CO_ASSIGN(const auto current,
                Hooks<RunHooks>().current_row_key(x->session, arguments[0].text(), *table));
  const TablePtr holder = current ? catalog->Find(current->first) : nullptr;
  if (holder == nullptr || (holder != table && !arguments[2].boolean())) co_return Datum();
  const RowLockTarget target{.table = holder, .mode = txn::LockMode::kNoKeyUpdate};
  RowLock lock{.origin = current->second};
  lock.origin.set_key(holder->prefix + current->second.key());
  // The rows of a new table may have been committed after the cursor's read time.
  if (x->work.IsOwn(holder->prefix)) lock.origin.clear_at();
  COT_CO_TRY(co_await FollowAndLock(x, &target, {&lock, 1}));
  std::optional<std::string>& stored = lock.stored;
  if (!stored) co_return Datum();
  COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(x, &*stored));
  if (!exists) co_return Datum();
  Row row(holder->types.size());
  COT_CO_TRY(ReadRow(*holder, *stored, row));
  if (holder != table) row = ColumnMap(*table, *holder).ToAncestor(std::move(row));
  row.push_back(Datum::Text(lock.origin.key().substr(holder->prefix.size())));
  row.emplace_back(std::int64_t{holder->oid()});
  COT_CO_ASSIGN(row.emplace_back(), VersionOfRow(*holder, *stored));
  std::vector<Oid> types = table->types;
  types.insert(types.end(), {type_oid::kBytea, type_oid::kOid, type_oid::kXid});
  co_return Datum(Array{.elements = std::move(row), .fields = std::move(types)});
}

}  // namespace

const SessionFunction& RowKeyFunction() {
  static const SessionFunction function{.name = "row_key",
                                        .arguments = {type_oid::kRecord},
                                        .result = type_oid::kBytea,
                                        .call = KeyOfPrimaryValues};
  return function;
}

const SessionFunction& CurrentRowFunction() {
  static const SessionFunction function{
      .name = "current_of",
      .arguments = {type_oid::kText, type_oid::kOid, type_oid::kBool},
      .result = type_oid::kRecord,
      .strict = false,
      .ask = ReadCurrentRow};
  return function;
}

}  // namespace coterie::sql

#include "sql/state/sequences.h"
#include <utility>
#include "sql/catalog/layout.h"
#include "sql/state/database.h"
#include "sql/types/type.h"

namespace coterie::sql {

using node::RangeTransaction;
using runtime::Task;

namespace {

Task<Status> Store(RangeTransaction* transaction, std::string key, std::string state) {
  co_return transaction->Put(std::move(key), std::move(state));
}

Task<Status> PinState(RangeTransaction* transaction, const Table* sequence, std::int64_t* last) {
  const std::string& key = sequence->prefix;
  COT_CO_ASSIGN(const auto found, co_await transaction->Scan(key, key + '\0', 1));
  catalog::SequenceState state;
  state.set_last(sequence->stored.sequence().start());
  if (!found.empty() && !state.ParseFromString(found.front().value()))
    co_return Fail(ErrorCode::kMalformed, "a sequence");
  *last = state.last();
  co_return found.empty() ? transaction->Put(key, state.SerializeAsString()) : Ok();
}

}  // namespace

Task<SqlStatus> StoreSequence(Database* database, std::string key, std::string state) {
  const auto done = co_await database->ranges().Run(
      database->keyspace(), [&](RangeTransaction& t) { return Store(&t, key, state); },
      database->world().Now() + kSequenceTimeout);
  if (!done) co_return std::unexpected(ErrorOf(done.error()));
  co_return SqlStatus();
}

Task<SqlResult<std::int64_t>> PinSequence(Database* database, const Table* sequence) {
  std::int64_t last = 0;
  const auto done = co_await database->ranges().Run(
      database->keyspace(), [&](RangeTransaction& t) { return PinState(&t, sequence, &last); },
      database->world().Now() + kSequenceTimeout);
  if (!done) co_return std::unexpected(ErrorOf(done.error()));
  co_return last;
}

TablePtr SequenceAsTable(const Table& sequence) {
  catalog::Relation relation;
  relation.set_name(sequence.name());
  relation.set_schema(sequence.stored.schema());
  relation.set_kind("r");
  *relation.mutable_sequence() = sequence.stored.sequence();
  for (const auto& [name, type] :
       {std::pair("last_value", type_oid::kInt8), std::pair("log_cnt", type_oid::kInt8),
        std::pair("is_called", type_oid::kBool)}) {
    catalog::Column& column = *relation.add_columns();
    column.set_name(name);
    column.set_type(type);
    column.set_modifier(-1);
    column.set_not_null(true);
  }
  auto table = std::make_shared<Table>(std::move(relation));
  table->prefix = sequence.prefix;
  return table;
}

}  // namespace coterie::sql

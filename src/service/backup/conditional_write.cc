#include "service/backup/conditional_write.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "keyspace/tables.h"
#include "node/kind/ranges.h"
#include "service/backup/restore_marks.h"

namespace coterie::node::backup {
namespace {

using runtime::Task;

constexpr Knob kExpectedKeysAtOnce("restore.expected_keys", 1000);

Task<Result<bool>> HasValues(RangeTransaction* transaction,
                             const std::vector<ConditionalWrite::Row>* rows) {
  for (std::size_t first = 0; first < rows->size(); first += kExpectedKeysAtOnce.value()) {
    const std::size_t count = std::min(kExpectedKeysAtOnce.value(), rows->size() - first);
    std::vector<std::string> keys;
    keys.reserve(count);
    for (std::size_t i = 0; i < count; ++i) keys.push_back((*rows)[first + i].key);
    COT_CO_ASSIGN(const auto values, co_await transaction->GetMany(std::move(keys)));
    for (std::size_t i = 0; i < count; ++i) {
      if (values[i] != (*rows)[first + i].value) co_return false;
    }
  }
  co_return true;
}

Task<Status> WriteRowsIf(RangeTransaction* transaction, const ConditionalWrite* write,
                         bool* applied) {
  COT_CO_ASSIGN(*applied, co_await HasValues(transaction, &write->expected));
  if (!*applied) {
    if (write->writes.empty()) co_return Ok();
    COT_CO_ASSIGN(*applied, co_await HasValues(transaction, &write->writes));
    co_return Ok();
  }
  transaction->AllowLargeValues();
  for (const ConditionalWrite::Row& row : write->writes)
    COT_CO_TRY(row.value ? transaction->Put(row.key, *row.value) : transaction->Remove(row.key));
  co_return Ok();
}

Task<Result<bool>> WriteSchemaIf(Control* control, View view, const ConditionalWrite* write,
                                 Instant deadline) {
  std::optional<placement::TableSchema> next;
  if (write->expected.size() == 1 && write->writes.size() == 1)
    next = DecodeSchemaRecord(write->writes.front().value.value_or(""));
  if (!next) co_return Fail(ErrorCode::kInvalidArgument, "The write is not of a schema.");
  const placement::TableSchema& now = *view.keyspace->schema;
  std::optional<std::string> record;
  if (now.revision > 0) record = EncodeSchemaRecord(now);
  if (record == write->writes.front().value) co_return true;
  if (record != write->expected.front().value) co_return false;
  next->revision = now.revision + 1;
  // Statements that are prepared for the other tables stay valid.
  for (auto& [id, table] : next->tables) {
    const auto known = now.tables.find(id);
    table.revision = known == now.tables.end() ? next->revision : known->second.revision;
  }
  Status changed =
      co_await control->ChangeSchema(view.keyspace->promise.name, view.keyspace->shards.front().id,
                                     std::move(*next), "", deadline);
  if (changed || changed.error().code == ErrorCode::kStaleEpoch) co_return changed.has_value();
  co_return std::unexpected(std::move(changed.error()));
}

}  // namespace

Task<Result<bool>> ApplyConditionalWrite(const Directory* directory, std::string keyspace,
                                         ConditionalWrite write, Instant deadline) {
  Control* const control = &directory->control();
  View view = directory->Find(keyspace);
  if (view.keyspace == nullptr || keyspace::HoldsTables(view.keyspace->promise)) {
    COT_CO_TRY(co_await control->Newest(deadline));
    view = directory->Find(keyspace);
  }
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, std::move(keyspace));
  if (keyspace::HoldsTables(view.keyspace->promise))
    co_return co_await WriteSchemaIf(control, view, &write, deadline);
  Ranges* const ranges = directory->ranges();
  if (ranges == nullptr) co_return Fail(ErrorCode::kNotReplica, std::move(keyspace));
  const auto has_no_key = [](const ConditionalWrite::Row& row) { return row.key.empty(); };
  if (std::ranges::any_of(write.expected, has_no_key) ||
      std::ranges::any_of(write.writes, has_no_key))
    co_return Fail(ErrorCode::kEmptyKey);
  bool applied = false;
  const auto body = [&](RangeTransaction& transaction) {
    return WriteRowsIf(&transaction, &write, &applied);
  };
  COT_CO_TRY(co_await ranges->Run(keyspace, body, deadline));
  co_return applied;
}

}  // namespace coterie::node::backup

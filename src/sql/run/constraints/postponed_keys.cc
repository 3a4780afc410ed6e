#include "sql/run/constraints/postponed_keys.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/run/constraints/duplicate_key.h"
#include "sql/run/locking.h"
#include "sql/run/table_writer.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Adds to `existing` those of the keys, which are in one storage, that the snapshot sees.
Task<SqlStatus> FindExistingKeys(Work* work, Snapshot* snapshot, std::vector<std::string> keys,
                                 std::set<std::string>* existing) {
  std::ranges::sort(keys);
  // The keys are often neighbours, and one scan costs far less than a lookup of each. A transaction
  // block at serializable would conflict with the writers of all keys between them.
  if (work->isolation() != txn::Isolation::kSerializable || work->stands_alone()) {
    std::vector<txn::ScanPart> span = {{.begin = keys.front(),
                                        .end = keys.back() + '\0',
                                        .limit = static_cast<std::uint32_t>(keys.size())}};
    COT_CO_ASSIGN(const std::vector<txn::ScanPage> pages,
                  co_await work->ScanMany(std::move(span), snapshot));
    for (const txn::Item& item : pages[0].items) {
      if (std::ranges::binary_search(keys, item.key())) existing->insert(item.key());
    }
    if (pages[0].next.empty()) co_return SqlStatus();
    keys.erase(keys.begin(), std::ranges::lower_bound(keys, pages[0].next));
  }
  COT_CO_ASSIGN(const auto values, co_await work->GetMany(keys, snapshot));
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (values[i]) existing->insert(keys[i]);
  }
  co_return SqlStatus();
}

}  // namespace

PostponedKeys::PostponedKeys(Execution& execution)
    : x_(execution),
      outer_(std::exchange(execution.session.postponed_keys, this)),
      savepoint_depth_(execution.work.savepoint_depth()),
      before_(execution.work) {}

PostponedKeys::~PostponedKeys() { x_.session.postponed_keys = outer_; }

Task<SqlResult<bool>> PostponedKeys::Take(const TablePtr* table, const Row* row,
                                          std::vector<Key> keys) {
  if (is_due() || x_.work.savepoint_depth() != savepoint_depth_ || x_.work.IsOwn((*table)->prefix))
    co_return false;
  for (const Key& one : keys) {
    if (one.index == nullptr) continue;
    // The snapshot does not tell what a key holds that was written since.
    COT_CO_ASSIGN(const Work::Writer writer, co_await x_.work.WriterOf(one.key, &before_));
    if (writer != Work::Writer::kNone) co_return false;
  }
  for (const Datum& value : *row) bytes_ += BytesOf(value);
  rows_.push_back({.table = *table, .row = *row, .keys = std::move(keys)});
  co_return true;
}

Task<SqlStatus> PostponedKeys::Verify() {
  const std::vector<PostponedRow> rows = std::exchange(rows_, {});
  bytes_ = 0;
  SqlStatus verified;
  if (!rows.empty()) verified = co_await VerifyRows(&rows);
  before_.Take(x_.work);
  co_return verified;
}

Task<SqlStatus> PostponedKeys::VerifyRows(const std::vector<PostponedRow>* rows) {
  std::vector<std::string> locked;
  std::map<std::uint32_t, std::vector<std::string>> unique;  // by storage
  for (const PostponedRow& row : *rows) {
    for (const Key& one : row.keys) {
      if (x_.work.locks_writes()) locked.push_back(one.key);
      if (one.index != nullptr) unique[StorageOf(one.key)].push_back(one.key);
    }
  }
  if (!locked.empty()) COT_CO_TRY(co_await LockKeys(&x_, std::move(locked)));
  COT_CO_TRY(x_.work.BeginStatement());
  before_.ForgetTime();
  std::set<std::string> taken;
  for (auto& [storage, keys] : unique)
    COT_CO_TRY(co_await FindExistingKeys(&x_.work, &before_, std::move(keys), &taken));
  for (const PostponedRow& row : *rows) {
    for (const Key& one : row.keys) {
      if (!taken.contains(one.key)) continue;
      co_return co_await RefuseDuplicateKey(&x_, row.table, one.index, &row.row);
    }
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql

#include "sql/serve/table_fences.h"

#include <string>
#include <utility>
#include <vector>

#include "sql/catalog/layout.h"
#include "sql/run/locking.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr txn::LockMode kTableFenceMode = txn::LockMode::kNoKeyUpdate;

std::vector<std::string> KeysOfTableFence(Oid table) { return {TurnKey() + EntryKey(table) + 'b'}; }

}  // namespace

Task<SqlStatus> TableFences::Take(Oid table, std::size_t depth) {
  if (fences_.contains(table)) co_return SqlStatus();
  auto holder = std::make_unique<Work>(session_.database, txn::Isolation::kReadCommitted);
  session_.activity.works.PushBack(*holder);
  const Row none;
  Execution x({.world = session_.database.world(), .work = *holder, .session = session_}, none,
              session_.MakeContext());
  COT_CO_TRY(co_await LockKeys(&x, KeysOfTableFence(table), kTableFenceMode));
  fences_.emplace(table, Fence{.depth = depth, .holder = std::move(holder)});
  co_return SqlStatus();
}

// Locking a key again fails if the leader has lost the first grant.
Task<SqlStatus> TableFences::Confirm() {
  for (const auto& [table, fence] : fences_) {
    COT_CO_ASSIGN(node::RangeTransaction* const holder, co_await fence.holder->Lend());
    const auto locked =
        co_await holder->Lock(KeysOfTableFence(table), kTableFenceMode, txn::IfLocked::kFail);
    if (!locked) co_return Refuse("40001", "could not serialize access: a table lock was lost");
  }
  co_return SqlStatus();
}

void TableFences::Release(std::size_t depth) {
  std::erase_if(fences_,
                [depth](const auto& one) { return depth == 0 || one.second.depth > depth; });
}

}  // namespace coterie::sql

// A session's own tables, where its transactions end. They lie in the keyspace like all others, but
// the catalog that everybody reads has nothing of them.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <ranges>
#include <utility>

#include "sql/run/inner.h"
#include "sql/serve/sql_session.h"

namespace coterie::sql {

using runtime::Task;

namespace {

std::set<std::uint32_t> StoragesOf(const SessionState::Temporaries& all) {
  std::set<std::uint32_t> out;
  for (const auto& [oid, one] : all) out.merge(one.table->Storages());
  return out;
}

bool IsDanglingView(const Table& view, const SessionState::Temporaries& all) {
  return std::ranges::any_of(view.stored.bindings().names(), [&all](const auto& name) {
    return name.oid() >= kFirstTemporaryOid && !all.contains(name.oid());
  });
}

/// Removes the foreign keys, the sequences and the views of tables that are gone.
void DropDanglingTemporaries(SessionState::Temporaries* all) {
  const auto is_dangling = [all](const auto& one) {
    return IsDanglingView(*one.second.table, *all);
  };
  for (bool more = true; more;) more = std::erase_if(*all, is_dangling) > 0;
  std::erase_if(*all, [all](const auto& one) {
    const Oid owner = one.second.table->stored.sequence().owner_table();
    return owner != 0 && !all->contains(owner);
  });
  for (auto& [oid, one] : *all) {
    catalog::Relation changed = one.table->stored;
    auto& keys = *changed.mutable_foreign_keys();
    const auto dangles = [all](const catalog::ForeignKey& key) {
      return !all->contains(key.table());
    };
    keys.erase(std::remove_if(keys.begin(), keys.end(), dangles), keys.end());
    if (keys.size() < one.table->stored.foreign_keys_size())
      one.table = std::make_shared<const Table>(std::move(changed));
  }
}

}  // namespace

Task<SqlStatus> SqlSession::SettleTemporary(Work* work) {
  using AtCommit = SessionState::Temporary::AtCommit;
  const SessionState::Temporaries all = state_.temporary;
  SessionState::Temporaries left = all;
  for (const auto& [oid, child] : all) {
    for (const catalog::ForeignKey& key : child.table->stored.foreign_keys()) {
      if (child.at_commit != AtCommit::kEmpty && all.at(key.table()).at_commit == AtCommit::kEmpty)
        co_return Refuse("0A000", "unsupported ON COMMIT and foreign key combination");
    }
  }
  const Row none;
  // The newest first, so that children are emptied before their parents.
  for (const auto& [oid, one] : std::views::reverse(all)) {
    if (one.at_commit == AtCommit::kDrop) {
      left.erase(oid);
      for (const std::uint32_t storage : one.table->Storages())
        COT_CO_TRY(work->EndStorage(storage));
    } else if (one.at_commit == AtCommit::kEmpty && work->written().contains(oid)) {
      Execution x({.world = state_.database.world(), .work = *work, .session = state_}, none,
                  state_.MakeContext());
      COT_CO_TRY(work->BeginStatement());
      COT_CO_TRY(co_await RunInner(
          &x, fmt::format("DELETE FROM pg_temp.{}", Quoted(one.table->name())), {}, {}));
    }
  }
  if (left.size() < all.size()) {
    DropDanglingTemporaries(&left);
    state_.ChangeTemporary(std::move(left));
  }
  if (!state_.temporary_changed) co_return SqlStatus();
  for (const std::uint32_t storage : StoragesOf(state_.temporary)) {
    if (!storages_.contains(storage)) work->KeepNoted(storage);
  }
  co_return SqlStatus();
}

void SqlSession::KeepStorages() {
  std::set<std::uint32_t> now = StoragesOf(state_.temporary);
  std::vector<std::uint32_t> gone;
  std::ranges::set_difference(storages_, now, std::back_inserter(gone));
  for (const std::uint32_t storage : now) state_.database.Keep(storage);
  storages_ = std::move(now);
  state_.database.Sweep(std::move(gone));
}

}  // namespace coterie::sql

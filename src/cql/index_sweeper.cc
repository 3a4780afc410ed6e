#include "cql/index_sweeper.h"

#include <algorithm>

#include "base/coding.h"
#include "base/contains.h"
#include "base/knob.h"
#include "cql/engine.h"
#include "cql/index.h"
#include "cql/view_entries.h"

namespace coterie::cql {
namespace {

constexpr std::uint64_t kChecksPerWrittenEntry = 2;
/// Where less than one entry in this many is stale, a check costs this much credit.
constexpr std::uint64_t kCleanIndexFactor = 8;
/// A step in an empty shard uses credit too.
constexpr std::uint64_t kEmptyStepCredit = 2;
constexpr Duration kSweepBlockedPoll = 1s;
constexpr Knob kSweepCreditMin("cql_index_sweep_credit", 1000, 16);

/// The IDs of the indexes and views whose stale entries can be deleted.
std::vector<tables::TableId> SweptIds(const Table& table) {
  std::vector<tables::TableId> ids;
  for (const Index& index : table.indexes) {
    // Entries for a key column have no timestamp, so a deletion would also hide later ones.
    if (!table.ColumnById(index.column).is_key()) ids.push_back(index.id);
  }
  for (const View& view : table.views) ids.push_back(view.table.version.id);
  return ids;
}

/// Requires: `id` is one of those.
runtime::Task<Result<SweptEntries>> SweepEntries(Engine* engine, const KeyspacePtr& keyspace,
                                                 const Table* table, tables::TableId id,
                                                 IndexPosition* position) {
  for (const View& view : table->views) {
    if (view.table.version.id == id) return SweepView(engine, keyspace, {table, &view}, position);
  }
  return SweepIndex(engine, keyspace, table, &*std::ranges::find(table->indexes, id, &Index::id),
                    position);
}

}  // namespace

IndexSweeper::IndexSweeper(Engine& engine) : engine_(engine), due_(engine.world().executor()) {}

void IndexSweeper::NoteWrite(const Keyspace& keyspace, const Table& table,
                             std::span<const tables::RecordUpdate> records) {
  for (const tables::TableId id : SweptIds(table)) {
    const std::string prefix = tables::TablePrefix(id);
    const auto entries = std::ranges::count_if(records, [&](const tables::RecordUpdate& record) {
      return record.key.starts_with(prefix);
    });
    if (entries == 0) continue;
    const auto [at, is_new] = sweeps_.try_emplace({id, keyspace.name});
    Sweep& sweep = at->second;
    if (is_new) {
      sweep.table = table.name;
      // Reactors and restarted nodes begin in different shards.
      PutBigEndian64(sweep.position.shard, engine_.world().random().Next());
    }
    sweep.credit += kChecksPerWrittenEntry * static_cast<std::uint64_t>(entries);
    if (sweep.credit < kSweepCreditMin.value()) continue;
    due_.NotifyAll();
    if (!scope_.empty()) continue;
    scope_.Spawn(runtime::RunJob(&engine_.world(),
                                 {.kind = runtime::JobKind::kPurge, .subject = "CQL indexes"},
                                 [this] { return Step(); }));
  }
}

runtime::Task<Result<runtime::JobStep>> IndexSweeper::Step() {
  const auto is_due = [](const auto& one) { return one.second.credit >= kSweepCreditMin.value(); };
  if (std::ranges::none_of(sweeps_, is_due))
    co_return runtime::JobStep::IdleUntil(due_, Duration::zero());
  // A keyspace that is being restored or lacks a replica keeps its credit, and does not hold up the
  // others.
  const auto may_run = [&](const auto& one) {
    if (!is_due(one)) return false;
    const KeyspacePtr owner = engine_.catalog()->Find(one.first.second);
    return owner == nullptr || (!engine_.control().IsBeingRestored(owner->stored_name) &&
                                CanDeleteEntries(engine_, *owner, one.second.position.shard));
  };
  auto at = std::find_if(sweeps_.upper_bound(last_), sweeps_.end(), may_run);
  if (at == sweeps_.end()) at = std::ranges::find_if(sweeps_, may_run);
  if (at == sweeps_.end()) co_return runtime::JobStep::IdleFor(kSweepBlockedPoll);
  last_ = at->first;
  Sweep& sweep = at->second;
  const KeyspacePtr keyspace = engine_.catalog()->Find(last_.second);
  const Table* table = nullptr;
  if (keyspace != nullptr && keyspace->tables.contains(sweep.table)) {
    table = &keyspace->tables.at(sweep.table);
  }
  if (table == nullptr || !RangeContains(SweptIds(*table), last_.first)) {
    sweeps_.erase(at);
    co_return runtime::JobStep::Continue({});
  }
  COT_CO_ASSIGN(const SweptEntries swept,
                co_await SweepEntries(&engine_, keyspace, table, last_.first, &sweep.position));
  const bool clean = swept.stale * kCleanIndexFactor < swept.checked;
  const std::uint64_t cost =
      swept.checked == 0 ? kEmptyStepCredit : swept.checked * (clean ? kCleanIndexFactor : 1);
  sweep.credit -= std::min(sweep.credit, cost);
  runtime::JobProgress progress{.done = std::max<std::uint64_t>(swept.checked, 1)};
  for (const auto& [key, each] : sweeps_) progress.backlog += each.credit;
  co_return runtime::JobStep::Continue(std::move(progress));
}

}  // namespace coterie::cql

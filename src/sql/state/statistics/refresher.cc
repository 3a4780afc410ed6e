#include "sql/state/statistics/refresher.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "sql/state/database.h"
#include "sql/state/hooks.h"
#include "sql/state/session_state.h"
#include "sql/state/statistics/statistics_cache.h"
#include "sql/stats/refresh_policy.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kRefresherTick = 1s;
/// After an update of a table's record that was not urgent, or has failed.
constexpr Duration kRefresherPause = 10s;

/// Null: this reactor's catalog does not have it with that storage.
TablePtr WatchedTable(Database& database, std::uint32_t storage) {
  const StatisticsCache::Entry* const entry = database.statistics().Find(storage);
  if (entry == nullptr) return nullptr;
  const TablePtr table =
      entry->temporary != nullptr ? entry->temporary : database.catalog()->Find(entry->table);
  return table != nullptr && table->stored.storage() == storage ? table : nullptr;
}

/// When the table's record is to be updated; nullopt: there is no need to.
std::optional<Instant> UpdateTime(runtime::World& world, const StatisticsCache::Entry& entry,
                                  const Table& table) {
  const std::optional<std::int64_t> due_ns = RefreshTime(entry.Current(), table);
  const bool due = due_ns && *due_ns <= world.WallNow().earliest_ns;
  if (due || entry.unstored) return entry.retry_at;
  if (IsWorthReporting(entry.unreported, entry.record))
    return std::max(entry.retry_at, entry.report_at);
  return due_ns ? std::optional(world.Now() + kRefresherTick) : std::nullopt;
}

}  // namespace

void StatisticsRefresher::Wake() {
  if (database_.host.refreshes_statistics && scope_.empty()) scope_.Spawn(Run());
}

Task<void> StatisticsRefresher::Run() {
  runtime::World& world = database_.world();
  if (!job_) {
    // Rows that are still to be sampled use up nothing, so they are no reason to slow clients down.
    job_.emplace(world, runtime::JobSpec{.kind = runtime::JobKind::kStatistics,
                                         .subject = "tables of database " + database_.keyspace(),
                                         .urgent_backlog = UINT64_MAX});
  }
  for (Next next = Next::kLater; next != Next::kIdle;) {
    if (next == Next::kLater) {
      job_->Idle({});
      co_await runtime::Sleep(world.executor(), kRefresherTick);
    }
    // Reporting a table's changes counts as one record.
    co_await job_->Pace({.done = next == Next::kNow ? 1U : 0U});
    next = co_await Step();
  }
  job_->Idle({});
}

Task<StatisticsRefresher::Next> StatisticsRefresher::Step() {
  runtime::World& world = database_.world();
  StatisticsCache& cache = database_.statistics();
  std::set<std::uint32_t>& watched = cache.watched();
  if (database_.host.dropped()) watched.clear();
  TablePtr table;
  auto at = watched.upper_bound(last_);
  for (std::size_t left = watched.size(); left > 0 && table == nullptr; --left) {
    if (at == watched.end()) at = watched.begin();
    TablePtr candidate = WatchedTable(database_, *at);
    const std::optional<Instant> when =
        candidate == nullptr ? std::nullopt : UpdateTime(world, *cache.Find(*at), *candidate);
    if (when && *when <= world.Now()) table = std::move(candidate);
    at = when ? std::next(at) : watched.erase(at);
  }
  if (watched.empty()) co_return Next::kIdle;
  if (table == nullptr || database_.host.being_restored()) co_return Next::kLater;
  last_ = table->stored.storage();
  const Status done = co_await Refresh(std::move(table));
  if (!done && done.error().code == ErrorCode::kNotFound) cache.Forget(last_);
  if (StatisticsCache::Entry* const entry = cache.Find(last_)) {
    entry->report_at = world.Now() + kRefresherPause;
    entry->retry_at = world.Now() + (done ? kRefresherTick : kRefresherPause);
  }
  co_return Next::kNow;
}

Task<Status> StatisticsRefresher::Refresh(TablePtr table) {
  StatisticsCache& cache = database_.statistics();
  // A full disk refuses the claim, and so nothing is sampled.
  std::optional<StatisticsRecord> claimed;
  const std::int64_t now_ns = database_.world().WallNow().earliest_ns;
  COT_CO_TRY(co_await cache.Update(table, [&](StatisticsRecord* record) {
    claimed = ClaimRefresh(*table, now_ns, record) ? std::optional(*record) : std::nullopt;
    return claimed.has_value();
  }));
  if (!claimed) co_return Ok();

  // Another node may have added an index, whose statistics must not be left out.
  const SqlResult<CatalogPtr> latest = co_await database_.LatestCatalog();
  if (!latest) co_return Fail(ErrorCode::kTimedOut);
  if (!table->is_temporary()) table = WatchedTable(database_, table->stored.storage());
  if (table == nullptr) co_return Fail(ErrorCode::kNotFound);
  SessionState session(database_, {.user = "postgres",
                                   .database = database_.keyspace(),
                                   .client_address = {},
                                   .memory = runtime::MemoryAccount(
                                       database_.world(), runtime::MemoryConsumer::kBackground)});
  session.catalog = *latest;
  if (table->is_temporary()) session.catalog = (*latest)->With({table});
  SqlResult<Analysis> analysis =
      co_await Hooks<StateHooks>().analyze_table(&session, table, job_ ? &*job_ : nullptr);
  if (!analysis) {
    database_.world().log().Warn("sql", "cannot analyze table {}: SQLSTATE {}", table->name(),
                                 analysis.error().state);
    co_return Fail(ErrorCode::kTimedOut);
  }
  if (cache.Find(table->stored.storage()) == nullptr) co_return Fail(ErrorCode::kNotFound);
  // The first few rows of a table say little about what it will hold.
  if (claimed->statistics == nullptr &&
      std::max(analysis->rows, claimed->changes.changed) < kRefreshChangesMin) {
    analysis->statistics = nullptr;
  } else {
    database_.world().metrics().counter(Metric::kSqlAnalyses, {"automatic"}).Add();
    database_.usage().CountAnalysis(table->oid(), /*automatic=*/true,
                                    TimestampNow(database_.world()));
  }
  co_return co_await cache.Update(table, [&](StatisticsRecord* record) {
    // What an ANALYZE has stored meanwhile stays.
    if (record->sampled_ns != claimed->sampled_ns) return false;
    ApplyAnalysis(*analysis, record);
    return true;
  });
}

}  // namespace coterie::sql

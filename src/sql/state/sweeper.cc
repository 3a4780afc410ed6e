#include "sql/state/sweeper.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <tuple>
#include <utility>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "sql/catalog/insert_log.h"
#include "sql/catalog/layout.h"
#include "sql/state/database.h"

namespace coterie::sql {

using runtime::JobStep;
using runtime::Task;

namespace {

constexpr Duration kSweepTimeout = 30s;
constexpr Duration kSweepRestoreInterval = 1s;
constexpr Knob kSweptAtOnce("sql.swept_storages", 32);

Task<Status> RemoveNote(node::RangeTransaction* transaction, std::uint32_t storage) {
  COT_CO_ASSIGN(const auto record, co_await transaction->Get(StatisticsKey(storage)));
  if (record) COT_CO_TRY(transaction->Remove(StatisticsKey(storage)));
  co_return transaction->Remove(GarbageKey(storage));
}

}  // namespace

struct Sweeper::Round {
  runtime::Notification ended;
  std::size_t running = 0;
  std::uint64_t swept = 0;
  Status failure = Ok();
};

Sweeper::Sweeper(Database& database) : database_(database), added_(database.world().executor()) {}

void Sweeper::Add(std::span<const std::uint32_t> storages) {
  for (const std::uint32_t storage : storages) {
    if (storage == InsertLogStorage(storage)) {
      change_log_.Wake(storage);
    } else {
      storages_.push_back(storage);
    }
  }
  if (storages_.empty()) return;
  added_.NotifyAll();
  if (!scope_.empty()) return;
  runtime::JobSpec spec{.kind = runtime::JobKind::kPurge,
                        .subject = "dropped tables of database " + database_.keyspace(),
                        .urgent_backlog = 1000};
  scope_.Spawn(runtime::RunJob(&database_.world(), std::move(spec), [this] { return Step(); }));
}

Task<Result<JobStep>> Sweeper::Step() {
  if (database_.host.dropped()) storages_.clear();
  if (storages_.empty()) co_return JobStep::IdleUntil(added_, {});
  if (database_.host.being_restored())
    co_return JobStep::IdleFor(kSweepRestoreInterval, {.backlog = storages_.size()});
  Round round{.ended = runtime::Notification(database_.world().executor())};
  runtime::Scope sweeping;
  for (std::size_t n = std::min(storages_.size(), kSweptAtOnce.value()); n > 0; --n) {
    const std::uint32_t storage = storages_.front();
    storages_.pop_front();
    sweeping.Spawn(SweepInRound(storage, &round));
  }
  while (round.running > 0) std::ignore = co_await round.ended.Wait();
  runtime::JobProgress progress{.done = round.swept, .backlog = storages_.size()};
  if (round.swept > 0 || round.failure) co_return JobStep::Continue(std::move(progress));
  co_return std::unexpected(std::move(round.failure.error()));
}

Task<void> Sweeper::SweepInRound(std::uint32_t storage, Round* round) {
  ++round->running;
  Status swept = co_await SweepOne(storage);
  if (swept) {
    ++round->swept;
  } else {
    storages_.push_back(storage);
    round->failure = std::move(swept);
  }
  if (--round->running == 0) round->ended.NotifyAll();
}

Task<Status> Sweeper::SweepOne(std::uint32_t storage) {
  node::Ranges& ranges = database_.ranges();
  const auto deadline = [this] { return database_.world().Now() + kSweepTimeout; };
  const std::string rows = StorageKey(storage);
  COT_CO_TRY(co_await ranges.DeleteRange(database_.keyspace(), rows, PrefixEnd(rows), deadline()));
  // Few storages have chunks, and every range that is deleted slows down later reads a little.
  const std::string chunks = ChunksKey(storage);
  COT_CO_ASSIGN(const auto reader, ranges.Begin(database_.keyspace(), {}, deadline()));
  const auto first = co_await reader->Scan(chunks, PrefixEnd(chunks), 1);
  if (!first || !first->empty()) {
    COT_CO_TRY(
        co_await ranges.DeleteRange(database_.keyspace(), chunks, PrefixEnd(chunks), deadline()));
  }
  COT_CO_TRY(co_await ranges.Run(
      database_.keyspace(), [=](node::RangeTransaction& t) { return RemoveNote(&t, storage); },
      deadline()));
  co_return Ok();
}

}  // namespace coterie::sql

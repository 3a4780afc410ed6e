#include "sql/state/log_trimming.h"

#include <optional>
#include <utility>

#include "base/coding.h"
#include "sql/catalog/change_log.h"
#include "sql/catalog/large_row.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::JobStep;
using runtime::Task;

namespace {

constexpr Duration kLogTrimTimeout = 10s;
constexpr Duration kChangeLogPause = 5s;
/// A scan moves the commit of each open transaction whose records it covers, which can fail a
/// serializable one. It therefore leaves out recent records.
constexpr std::uint64_t kChangeLogAgeUs = 30'000'000;

std::uint64_t MicrosecondOf(std::int64_t ns) { return static_cast<std::uint64_t>(ns) / 1000; }

Task<Status> RemoveLogKeys(node::RangeTransaction* transaction,
                           const std::vector<std::string>* keys) {
  for (const std::string& key : *keys) COT_CO_TRY(transaction->Remove(key));
  co_return Ok();
}

}  // namespace

void AddKeysOfLogRecord(const std::string& key, std::string_view stored,
                        std::vector<std::string>* keys) {
  keys->push_back(key);
  const std::optional<LargeRow> large =
      IsLargeRow(stored) ? LargeRow::Decode(stored) : std::nullopt;
  for (std::size_t i = 0; large && i < large->chunks(); ++i) keys->push_back(large->ChunkKey(i));
}

Task<Status> TrimLogKeys(runtime::World* world, node::Ranges* ranges, std::string database,
                         std::vector<std::string> keys) {
  if (keys.empty()) co_return Ok();
  const auto remove = [&keys](node::RangeTransaction& t) { return RemoveLogKeys(&t, &keys); };
  COT_CO_TRY(co_await ranges->Run(std::move(database), remove, world->Now() + kLogTrimTimeout));
  co_return Ok();
}

Task<Result<std::string>> TrimLogPage(runtime::World* world, node::Ranges* ranges,
                                      std::string database, txn::ScanPart part) {
  COT_CO_ASSIGN(const auto reader, ranges->Begin(database, {.isolation = txn::Isolation::kSnapshot},
                                                 world->Now() + kLogTrimTimeout));
  COT_CO_ASSIGN(txn::ScanPage page, co_await reader->ScanSome(std::move(part)));
  std::vector<std::string> keys;
  keys.reserve(page.items.size());
  for (const txn::Item& item : page.items) AddKeysOfLogRecord(item.key(), item.value(), &keys);
  COT_CO_TRY(co_await TrimLogKeys(world, ranges, std::move(database), std::move(keys)));
  co_return std::move(page.next);
}

void TrimChangeLogs(Database& database, const Work& work, const Catalog& catalog) {
  for (const auto& [oid, then] : work.written()) {
    for (const Catalog* const version : {then.get(), &catalog}) {
      if (LoggedActionsOf(*version, oid) != 0)
        database.Sweep({InsertLogStorage(version->Find(oid)->stored.storage())});
    }
  }
}

ChangeLogTrimmer::ChangeLogTrimmer(Database& database)
    : database_(database), woken_(database.world().executor()) {}

void ChangeLogTrimmer::Wake(std::uint32_t storage) {
  due_[storage] = MicrosecondOf(database_.world().WallNow().latest_ns);
  woken_.NotifyAll();
  if (!scope_.empty()) return;
  runtime::JobSpec spec{.kind = runtime::JobKind::kPurge,
                        .subject = "change log of database " + database_.keyspace()};
  scope_.Spawn(runtime::RunJob(&database_.world(), std::move(spec), [this] { return Step(); }));
}

void ChangeLogTrimmer::BeginRound() {
  // Keys have the earliest time that the clock allows, which may be far from the latest.
  const std::uint64_t end =
      MicrosecondOf(database_.world().WallNow().earliest_ns) - kChangeLogAgeUs;
  for (const auto& [storage, woken] : due_) {
    txn::ScanPart& part = round_[storage];
    part.begin = part.end = ChangeLogPrefix(storage);
    PutBigEndian64(part.end, end);
  }
  std::erase_if(due_, [end](const auto& one) { return one.second < end; });
}

Task<Result<JobStep>> ChangeLogTrimmer::Step() {
  if (database_.host.dropped() || (due_.empty() && round_.empty()))
    co_return JobStep::IdleUntil(woken_, kChangeLogPause);
  if (database_.host.being_restored()) co_return JobStep::IdleFor(kChangeLogPause);
  if (round_.empty()) BeginRound();
  auto& [storage, part] = *round_.begin();
  Result<std::string> next =
      co_await TrimLogPage(&database_.world(), &database_.ranges(), database_.keyspace(), part);
  // An open transaction may keep records there for any time, which is no failure of the job.
  if (!next) Wake(storage);
  part.begin = std::move(next).value_or("");
  if (part.begin.empty()) round_.erase(round_.begin());
  co_return round_.empty() ? JobStep::IdleFor(kChangeLogPause, {.done = 1})
                           : JobStep::Continue({.done = 1});
}

}  // namespace coterie::sql

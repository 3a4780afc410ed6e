#include "sql/state/log_trimming.h"

#include <optional>
#include <utility>

#include "base/coding.h"
#include "sql/catalog/change_log.h"
#include "sql/catalog/large_row.h"

namespace coterie::sql {

using runtime::JobStep;
using runtime::Task;

namespace {

constexpr Duration kLogTrimTimeout = 10s;
constexpr Duration kChangeLogPause = 1s;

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

ChangeLogTrimmer::ChangeLogTrimmer(Database& database)
    : database_(database), woken_(database.world().executor()) {}

void ChangeLogTrimmer::Wake(std::uint32_t storage) {
  // A key begins with the microsecond of its change. To read beyond now would delay later writers.
  txn::ScanPart& part = due_[storage];
  part.begin = part.end = ChangeLogPrefix(storage);
  PutBigEndian64(part.end,
                 (static_cast<std::uint64_t>(database_.world().WallNow().latest_ns) / 1000) + 1);
  woken_.NotifyAll();
  if (!scope_.empty()) return;
  runtime::JobSpec spec{.kind = runtime::JobKind::kPurge,
                        .subject = "change log of database " + database_.keyspace()};
  scope_.Spawn(runtime::RunJob(&database_.world(), std::move(spec), [this] { return Step(); }));
}

Task<Result<JobStep>> ChangeLogTrimmer::Step() {
  if (database_.host.dropped() || (due_.empty() && round_.empty()))
    co_return JobStep::IdleUntil(woken_, kChangeLogPause);
  if (database_.host.being_restored()) co_return JobStep::IdleFor(kChangeLogPause);
  if (round_.empty()) round_.swap(due_);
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

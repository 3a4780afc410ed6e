#include "sql/state/vector_indexes.h"

#include <fmt/format.h>

#include <cstring>

#include "runtime/jobs.h"
#include "sql/catalog/vector_layout.h"
#include "sql/state/session_state.h"
#include "sql/state/vector_indexer.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kCentroidsKeptFor = 600s;
/// Writers that commit within this time share a step.
constexpr Duration kIndexerDelay = 1s;
constexpr Duration kIndexerPoll = 20ms;

}  // namespace

VectorIndexes::PartitionsPtr VectorIndexes::Cached(std::uint32_t storage) {
  const Instant now = database_.world().Now();
  std::erase_if(cache_, [&](const auto& one) {
    return one.first != storage && now - one.second.used > kCentroidsKeptFor;
  });
  Entry& entry = cache_[storage];
  entry.used = now;
  return entry.partitions;
}

void VectorIndexes::Keep(std::uint32_t storage, PartitionsPtr partitions) {
  if (partitions->next_id < Cached(storage)->next_id) return;
  std::size_t bytes = 0;
  for (const VectorPartition& one : partitions->all)
    bytes += (4 * sizeof(one)) + std::span(*one.centroid).size_bytes();
  Entry& entry = cache_[storage];
  entry.partitions = std::move(partitions);
  entry.charge = database_.world().memory().Charge(runtime::MemoryConsumer::kCatalogs, bytes);
}

Task<SqlResult<VectorIndexes::PartitionsPtr>> VectorIndexes::Load(Work* work, Snapshot* snapshot,
                                                                  std::uint32_t storage) {
  constexpr std::size_t kCentroidsAtOnce = 128;
  const VectorKeys keys(storage);
  COT_CO_ASSIGN(const auto directory, co_await work->Get(keys.Directory(), snapshot));
  const auto out = std::make_shared<VectorPartitions>();
  if (!directory) co_return out;
  COT_CO_ASSIGN(*out, DecodeDirectory(*directory));
  const PartitionsPtr cached = Cached(storage);
  std::vector<VectorPartition*> missing;
  for (VectorPartition& one : out->all) {
    const auto known = std::ranges::lower_bound(cached->all, one.id, {}, &VectorPartition::id);
    if (known != cached->all.end() && known->id == one.id) one.centroid = known->centroid;
    if (one.centroid == nullptr) missing.push_back(&one);
  }
  for (std::size_t begin = 0; begin < missing.size(); begin += kCentroidsAtOnce) {
    const auto some =
        std::span(missing).subspan(begin, std::min(kCentroidsAtOnce, missing.size() - begin));
    std::vector<std::string> wanted;
    for (const VectorPartition* one : some) wanted.push_back(keys.Centroid(one->id));
    COT_CO_ASSIGN(const auto values, co_await work->GetMany(std::move(wanted), snapshot));
    for (std::size_t i = 0; i < some.size(); ++i) {
      const std::string value = values[i].value_or("");
      if (value.size() <= sizeof(float)) co_return Refuse("XX002", "a partition has no centroid");
      std::vector<float> centroid((value.size() - 1) / sizeof(float));
      std::memcpy(centroid.data(), &value[1], std::span(centroid).size_bytes());
      some[i]->centroid = std::make_shared<const std::vector<float>>(std::move(centroid));
    }
  }
  Keep(storage, out);
  co_return out;
}

void VectorIndexes::Wake(std::uint32_t storage) {
  const auto [run, is_new] = runs_.try_emplace(storage);
  run->second.woken = true;
  if (is_new) scope_.Spawn(RunJob(storage));
}

Task<void> VectorIndexes::CatchUp(SessionState* session, std::uint32_t storage) {
  Wake(storage);
  // A round that has begun may have read before the caller's commit.
  const std::uint64_t rounds = runs_[storage].begun + 1;
  for (auto run = runs_.find(storage); run != runs_.end(); run = runs_.find(storage)) {
    if (run->second.rounds >= rounds || !session->CheckRunning()) break;
    run->second.hurried = true;
    co_await runtime::Sleep(database_.world().executor(), kIndexerPoll);
  }
}

// Any reactor of any node may run it. Each step locks the directory, so they take turns.
Task<void> VectorIndexes::RunJob(std::uint32_t storage) {
  constexpr int kFailuresMax = 10;
  constexpr std::uint64_t kLargeBacklog = 100'000;
  runtime::World& world = database_.world();
  runtime::Job job(world, {.kind = runtime::JobKind::kBackfill,
                           .subject = fmt::format("vector index {} of database {}", storage,
                                                  database_.keyspace())});
  Run& run = runs_[storage];
  for (int failures = 0; std::exchange(run.woken, false) && failures < kFailuresMax; ++run.rounds) {
    job.Idle({});
    for (const Instant start = world.Now() + kIndexerDelay; !run.hurried && world.Now() < start;)
      co_await runtime::Sleep(world.executor(), 5 * kIndexerPoll);
    ++run.begun;
    while (database_.CheckExists() && !database_.host.being_restored() && failures < kFailuresMax) {
      const SqlResult<IndexerStep> step = co_await RunIndexerStep(&database_, storage);
      failures = step ? 0 : failures + 1;
      if (!step) {
        co_await job.Retry(Fail(ErrorCode::kContended, step.error().message).error());
      } else if (step->is_taken) {
        job.Idle({});
        co_await runtime::Sleep(world.executor(), kIndexerDelay);
      } else if (step->has_more) {
        co_await job.Pace({.done = step->records + 1, .backlog = kLargeBacklog, .position = ""});
      } else {
        job.Report({.done = step->records, .backlog = 0, .position = ""});
        break;
      }
    }
    run.hurried = false;
  }
  runs_.erase(storage);
}

}  // namespace coterie::sql

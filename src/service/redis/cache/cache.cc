#include "service/redis/cache/cache.h"

#include <algorithm>
#include <utility>

#include "model/kv/redis_model.h"
#include "model/redis/commands/settings.h"
#include "model/redis/reply/text.h"
#include "service/redis/cache/cache_mutants.h"
#include "storage/nonblocking_read.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;

/// Room for about seven million keys.
constexpr std::size_t kAccessTableBytesMax = std::size_t{64} << 20U;
/// Writers do not wait for an excess of up to this part of the limit.
constexpr std::uint64_t kToleratedPart = 128;
/// When the limit is lowered, they wait for this much, and the rest is evicted beside them.
constexpr std::uint64_t kEvictedAtOnceBytes = 4U << 20U;
/// The write has happened, so its reply is sent even if eviction is stuck.
constexpr Duration kRoomTimeout = 2s;
constexpr std::size_t kPageBytesMax = 1U << 20U;  // of the names of records

AccessReports::Group GroupOf(node::KvKeyspace* keyspace) {
  if (keyspace == nullptr) return {};
  node::GroupView view = keyspace->replica().group();
  AccessReports::Group group{keyspace->replica().status().self, std::move(view.voters)};
  group.others.insert(group.others.end(), view.learners.begin(), view.learners.end());
  std::erase(group.others, group.self);
  return group;
}

/// The letter by which RecordTotals knows the records of `range`.
char SectionOf(const KeyRange& range) { return range.begin[kReservedPrefix.size()]; }

}  // namespace

Cache& RaftJobs::cache() {
  if (cache_ == nullptr) cache_ = std::make_shared<Cache>(*this);
  return *cache_;
}

Task<Result<runtime::JobStep>> RaftJobs::EvictSome() { return cache().EvictSome(); }

Cache::Cache(RaftJobs& jobs)
    : jobs_(jobs),
      world_(jobs.world_),
      state_(world_.Now()),
      table_memory_(world_.memory().Charge(runtime::MemoryConsumer::kCatalogs)),
      sweep_(std::make_shared<Sweep>()),
      over_limit_(world_.executor()),
      freed_(world_.executor()),
      reports_(
          world_, state_, [&jobs] { return GroupOf(jobs.call_node ? jobs.keyspace_() : nullptr); },
          [&jobs](NodeId node, std::string request, Instant deadline) {
            return jobs.call_node(node, std::move(request), deadline);
          }) {}

void Cache::Reset() {
  state_.accesses.Clear();
  settings_until_ = Instant::min();
  settings_revision_ = exhausted_at_ = 0;
  uncounted_evictions_ = 0;
  sweep_ = std::make_shared<Sweep>();
}

bool Cache::SettingsChanged(const kv::Store& store) const {
  return kv::SettingsRevision(store) > settings_revision_;
}

void Cache::ReadSettings(const kv::Store& store) {
  const Instant now = world_.Now();
  if (now < settings_until_ && !SettingsChanged(store)) return;
  settings_until_ = now + RaftJobs::kSettingsKept;
  table_memory_.Resize(state_.accesses.bytes());
  if (store.revision() == settings_revision_) return;
  KvTransaction kv(store);
  const CacheSettings settings = ReadCacheSettings(kv);
  const auto record = kv.Peek(LayoutRecord());
  if (kv.error()) return;  // commands will report it
  const auto layout = record ? DecodeKeyLayout(record->value) : std::nullopt;
  converted_ = layout && layout->complete;
  settings_revision_ = store.revision();
  if (settings.policy.name != state_.settings().policy.name) {
    sweep_ = std::make_shared<Sweep>();
    exhausted_at_ = 0;
    tolerated_in_ = Term();
  }
  const std::size_t of_budget = world_.memory().pool()->limit() / (8 * jobs_.shards);
  state_.Configure(settings, std::min(kAccessTableBytesMax, of_budget));
}

void Cache::Measure(const kv::Store& store) {
  static const char deadline_section = SectionOf(DeadlineIndex());
  static const char dropped_section = SectionOf(DroppedIdentities());
  static const kv::RecordTotals uncounted;
  const kv::RecordTotals* const counted = kv::TotalsOf(store);
  const kv::RecordTotals& totals = counted != nullptr ? *counted : uncounted;
  const kv::RecordTotals::Sum all = totals.all();
  revision_ = store.revision();
  keys_ = static_cast<std::uint64_t>(totals.keys());
  deadlines_ = totals.Of(deadline_section).records;
  has_garbage_ = totals.Of(dropped_section).records > 0 && !COT_CACHE_MUTANT(kIgnoreGarbage);
  state_.used_bytes = static_cast<std::uint64_t>(all.bytes + (kStoredRecordBytes * all.records));

  const CacheSettings& settings = state_.settings();
  const std::uint64_t limit =
      settings.maxmemory == 0 ? 0 : std::max<std::uint64_t>(settings.maxmemory / jobs_.shards, 1);
  if (std::exchange(limit_, limit) != limit) tolerated_in_ = Term();
  excess_ = limit == 0 ? 0 : state_.used_bytes - std::min(state_.used_bytes, limit);
  if (excess_ == 0) exhausted_at_ = 0;
  const bool evicts = settings.policy.order != EvictionOrder::kNone && exhausted_at_ == 0;
  state_.out_of_memory = excess_ > 0 && !evicts;
  if (limit == 0) return;

  // What is tolerated only falls, so the excess cannot grow for longer than one write.
  const Term term = jobs_.LeadingTerm();
  if (std::exchange(tolerated_in_, term) != term) {
    tolerated_ = excess_ - std::min(excess_, kEvictedAtOnceBytes);
  }
  tolerated_ = evicts ? std::max(limit / kToleratedPart, std::min(tolerated_, excess_)) : 0;
  if (CanFreeMemory()) over_limit_.NotifyAll();
}

CacheState* Cache::Refresh() {
  node::KvKeyspace* const keyspace = jobs_.keyspace_();
  if (keyspace == nullptr || !kv::HasRedisModel(keyspace->store())) {
    excess_ = 0;
    return nullptr;
  }
  state_.accesses.Advance(world_.Now());
  ReadSettings(keyspace->store());
  Measure(keyspace->store());
  return &state_;
}

// A large job that writes would have to start again if its keys were evicted.
bool Cache::CanFreeMemory() const {
  if (excess_ == 0 || tolerated_in_ == Term() || jobs_.lock_holder_ != nullptr) return false;
  const bool evicts = converted_ && state_.settings().policy.order != EvictionOrder::kNone;
  return has_garbage_ || (evicts && exhausted_at_ != revision_);
}

bool Cache::IsBehind() {
  if (limit_ == 0) {
    node::KvKeyspace* const keyspace = jobs_.keyspace_();
    if (keyspace == nullptr || !SettingsChanged(keyspace->store())) return false;
  }
  if (COT_CACHE_MUTANT(kNoBackpressure)) return false;
  return Refresh() != nullptr && excess_ > tolerated_ && CanFreeMemory();
}

Task<void> Cache::AwaitRoom() {
  const Instant until = world_.Now() + kRoomTimeout;
  for (bool in_time = true; in_time && IsBehind();) in_time = co_await freed_.WaitUntil(until);
}

bool Cache::AsksForAccesses(const Job& job) const {
  const auto asks = [](const QueuedCommand& queued) {
    return queued.command->id == CommandId::kObject && queued.words.size() == 3 &&
           (IsWord(queued.words[1], "idletime") || IsWord(queued.words[1], "freq"));
  };
  return std::ranges::any_of(job.commands, asks) && jobs_.HasRedisModel();
}

Task<Status> Cache::ReadPage(RecordCursor* cursor, std::size_t max,
                             std::vector<ListedRecord>* records) {
  const std::size_t before = records->size();
  std::size_t bytes = 0;
  const auto visit = [&](std::string_view record, std::string_view value, kv::Revision) {
    records->push_back({std::string(record), DecodePosition(value)});
    bytes += record.size();
    return bytes < kPageBytesMax;
  };
  for (storage::ReadAttempts attempts;;) {
    node::KvKeyspace* const keyspace = jobs_.keyspace_();
    if (keyspace == nullptr) co_return Fail(ErrorCode::kNotReplica, "the replica has moved");
    const kv::Store& store = keyspace->store();
    kv::Store::VisitProgress progress{.revision = store.revision(), .next = cursor->next};
    const Status visited = attempts.Run([&] {
      return store.VisitSome(cursor->range.begin, cursor->range.end, progress, max, visit);
    });
    if (!attempts.missed()) {
      COT_CO_TRY(visited);
      cursor->bytes += bytes;
      if (bytes >= kPageBytesMax) {
        cursor->range.begin = records->back().name + '\0';
        cursor->next.clear();
      } else {
        cursor->next = std::move(progress.next);
        cursor->done = progress.done;
      }
      co_return Ok();
    }
    bytes = 0;
    records->resize(before);
    co_await attempts.Fetch();
  }
}

}  // namespace coterie::redis::ordered

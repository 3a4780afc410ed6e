#include "service/redis/following.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "model/redis/commands/layout.h"
#include "model/redis/commands/mutants.h"
#include "service/redis/raft.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::string_view kFollows = "follows";
constexpr Knob kBytesMax{"redis.followed_bytes", 64u << 10, 64};
/// Of the writers of revisions, the newest.
constexpr std::size_t kWritersMax = 4096;
/// For so long after somebody followed, writers are noted.
constexpr Duration kNoted = 30s;

/// The key that a record is about. A change of a collection writes its header.
std::optional<std::string> KeyOf(const KeyRange& range, std::string_view record) {
  if (range == Headers()) return KeyOfHeader(record);
  if (range == Expiries()) return KeyOfExpiry(record);
  return KeyOfString(record);
}

/// Watches of all records that tell of a key.
class KeyWatchers {
 public:
  KeyWatchers(kv::Store& store, std::int64_t since, runtime::Notification& changed) {
    for (KeyRange& range : std::vector{PlainStrings(), EscapedStrings(), Headers(), Expiries()}) {
      auto watcher = store.Watch(
          {.key = range.begin, .range_end = range.end, .start = since + 1, .resumed_later = true},
          changed);
      watchers_.emplace_back(std::move(range), std::move(watcher));
    }
  }
  bool pending() const {
    return std::ranges::any_of(watchers_, [](const auto& one) { return one.second->pending(); });
  }
  /// Adds what is there. Errors: kCompacted and what else ends a watch.
  Status Poll(Changes& changes) {
    std::int64_t told = INT64_MAX;
    for (auto& [range, watcher] : watchers_) {
      COT_ASSIGN(const kv::Watcher::Events events, watcher->Poll(kBytesMax.value()));
      for (const mvccpb::Event& event : events.events) {
        auto key = KeyOf(range, event.kv().key());
        if (key) changes.keys.push_back({std::move(*key), event.kv().mod_revision()});
      }
      told = std::min(told, watcher->synced_to());
    }
    changes.revision = std::max(changes.revision, told);
    return Ok();
  }

 private:
  std::vector<std::pair<KeyRange, std::unique_ptr<kv::Watcher>>> watchers_;
};

/// A string and its deadline change together.
void DropRepeated(std::vector<Changes::Change>& keys) {
  std::ranges::sort(keys, [](const Changes::Change& a, const Changes::Change& b) {
    return std::tie(a.revision, a.key) < std::tie(b.revision, b.key);
  });
  keys.erase(std::ranges::unique(keys).begin(), keys.end());
}

}  // namespace

std::string EncodeFollows(std::int64_t since) {
  std::string out(kFollows);
  PutVarint(out, static_cast<std::uint64_t>(since));
  return out;
}

std::optional<std::int64_t> DecodeFollows(std::string_view operation) {
  if (!operation.starts_with(kFollows)) return std::nullopt;
  operation.remove_prefix(kFollows.size());
  const auto since = GetVarint(operation);
  if (!since || !operation.empty()) return std::nullopt;
  return static_cast<std::int64_t>(*since);
}

std::string EncodeChanges(const Changes& changes) {
  std::string out;
  PutVarint(out, static_cast<std::uint64_t>(changes.revision));
  PutVarint(out, changes.lost ? 1 : 0);
  for (const Changes::Change& one : changes.keys) {
    PutLengthPrefixed(out, one.key);
    PutVarint(out, static_cast<std::uint64_t>(one.revision));
  }
  return out;
}

std::optional<Changes> DecodeChanges(std::string_view bytes) {
  const auto revision = GetVarint(bytes);
  const auto lost = revision ? GetVarint(bytes) : std::nullopt;
  if (!lost) return std::nullopt;
  Changes changes{static_cast<std::int64_t>(*revision), *lost != 0, {}};
  while (!bytes.empty()) {
    const auto key = GetLengthPrefixed(bytes);
    const auto at = key ? GetVarint(bytes) : std::nullopt;
    if (!at) return std::nullopt;
    changes.keys.push_back({std::string(*key), static_cast<std::int64_t>(*at)});
  }
  return changes;
}

runtime::Task<std::string> RaftJobs::Follow(std::int64_t since, Instant until, Instant deadline) {
  std::string out;
  Reply reply(out);
  const Error moved{ErrorCode::kNotReplica, Outcome::kNotApplied, "it has just moved"};
  node::KvKeyspace* keyspace = keyspace_();
  followed_until_ = world_.Now() + kNoted;
  Changes changes{.revision = since, .lost = since == 0, .keys = {}};
  if (keyspace == nullptr) {
    reply.Error(moved);
    co_return out;
  }
  if (since == 0) {
    changes.revision = keyspace->store().revision();
    // A store without history records from now on what the next request asks for.
    runtime::Notification unused(world_.executor());
    const KeyWatchers recording(keyspace->store(), changes.revision, unused);
  }
  if (since != 0) {
    runtime::Notification changed(world_.executor());
    if (COT_ORDERED_MUTANT(kFollowFromNow)) since = keyspace->store().revision();
    KeyWatchers watchers(keyspace->store(), since, changed);
    bool in_time = true;
    while (in_time && changes.keys.empty() && !changes.lost) {
      while (in_time && !watchers.pending()) in_time = co_await changed.WaitUntil(until);
      if (keyspace_() != keyspace) {
        reply.Error(moved);
        co_return out;
      }
      const bool too_many = changes.revision < kv::LastLargeRevision(keyspace->store());
      if (too_many || !watchers.Poll(changes)) changes = {keyspace->store().revision(), true, {}};
      if (changes.keys.empty()) co_await runtime::Yield(world_.executor());
    }
  }
  // Who hears of nothing may be cut off from the others.
  if (changes.keys.empty() && since != 0) {
    const Status passed = co_await keyspace->replica().ReadBarrier(deadline);
    if (!passed) {
      reply.Error(passed.error());
      co_return out;
    }
  }
  DropRepeated(changes.keys);
  reply.Bulk(EncodeChanges(changes));
  co_return out;
}

void RaftJobs::NoteWriters(const model::StateMachine::Answer& answer, const Jobs& jobs,
                           std::size_t n) {
  const std::uint64_t client = jobs.front()->client;
  const bool alone = std::all_of(jobs.begin(), jobs.begin() + static_cast<std::ptrdiff_t>(n),
                                 [&](const Job* job) { return job->client == client; });
  if (!alone) return;
  const auto& response = static_cast<const kv::Answer&>(answer).response;
  const auto* txn = response ? std::get_if<etcdserverpb::TxnResponse>(&*response) : nullptr;
  if (txn != nullptr) NoteWriter(txn->header().revision(), client);
}

void RaftJobs::NoteWriter(kv::Revision revision, std::uint64_t client) {
  if (client == 0 || world_.Now() >= followed_until_) return;
  writers_[revision] = client;
  if (writers_.size() > kWritersMax) writers_.erase(writers_.begin());
}

std::uint64_t RaftJobs::WriterOf(std::int64_t revision) const {
  const auto found = writers_.find(revision);
  return found == writers_.end() ? 0 : found->second;
}

}  // namespace coterie::redis::ordered

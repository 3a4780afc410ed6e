// Reads of whole large collections: at one revision, and in turns that leave room for others.
#include "service/redis/large_reads.h"

#include <utility>

#include "base/knob.h"
#include "model/redis/keys/pack.h"
#include "service/redis/raft.h"
#include "service/redis/scan_attempts.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;

/// Smaller ones are read in one turn.
constexpr Knob kLarge{"redis.large_read", 2'000};

/// What a command answers that is about all elements of its key.
struct Whole {
  ObjectType type = ObjectType::kNone;
  bool names = false, values = false;  ///< of sorted sets: members, scores
};

template <class Arguments>
std::optional<Whole> WholeOf(CommandId id, const Arguments& words) {
  const bool all = words.size() >= 4 && words[2] == "0" && words[3] == "-1";
  switch (id) {
    case CommandId::kHgetall:
    case CommandId::kHkeys:
    case CommandId::kHvals: {
      if (words.size() != 2) return std::nullopt;
      return Whole{ObjectType::kHash, id != CommandId::kHvals, id != CommandId::kHkeys};
    }
    case CommandId::kSmembers:
      if (words.size() != 2) return std::nullopt;
      return Whole{ObjectType::kSet, true, false};
    case CommandId::kLrange:
      if (!all || words.size() != 4) return std::nullopt;
      return Whole{ObjectType::kList, false, true};
    case CommandId::kZrange:
      if (!all || words.size() != 4) return std::nullopt;
      return Whole{ObjectType::kSortedSet, true, false};
    default:
      return std::nullopt;
  }
}

std::optional<Whole> WholeOf(const Job& job) {
  if (job.exec || job.commands.size() != 1) return std::nullopt;
  return WholeOf(job.commands.front().command->id, job.commands.front().words);
}

bool IsReadInSteps(const View::Object& object, const Whole& whole) {
  return object.type == whole.type && !object.long_values && !object.long_names &&
         object.packing != Packing::kInline &&
         object.count >= static_cast<std::int64_t>(kLarge.value());
}

void ReplyHead(Reply& reply, const Whole& whole, std::size_t count) {
  if (whole.names && whole.values) return reply.Map(count);
  if (whole.type == ObjectType::kSet) return reply.Set(count);
  reply.Array(count);
}

/// Returns what the job's key holds, and records the access.
View::Object AccessCollection(const kv::Store& store, View::Surroundings surroundings,
                              const Job& job) {
  const std::string& key = job.commands.front().words[1];
  Objects objects(store, surroundings);
  job.accesses.attempt = 0;
  objects.accesses = &job.accesses;
  objects.Find(key);
  if (objects.cache() != nullptr) objects.cache()->NoteRead(objects, key);
  return objects.Find(key);
}

}  // namespace

bool ReadsLargeCollection(Objects& objects, const Command& command, Words words) {
  const auto whole = WholeOf(command.id, words);
  return whole && IsReadInSteps(objects.Find(words[1]), *whole);
}

bool RaftJobs::ReadsMuch(const Job& job) {
  const auto whole = WholeOf(job);
  node::KvKeyspace* const keyspace = whole ? keyspace_() : nullptr;
  if (keyspace == nullptr) return false;
  Objects objects(keyspace->store(), surroundings());
  return IsReadInSteps(objects.Glance(job.commands.front().words[1]), *whole);
}

Task<std::optional<std::string>> RaftJobs::ReadInSteps(const Job* job) {
  const Whole whole = *WholeOf(*job);
  const std::string& key = job->commands.front().words[1];
  const Duration timeout = job->deadline - world_.Now();
  ScanAttempts scans(world_, job->memory, long_scans_, memory_line_);
  while (keyspace_() != nullptr) {
    const std::int64_t size = Objects(keyspace_()->store(), surroundings()).Glance(key).count;
    // Without a leader, the first barrier keeps reads from timing out one after the other.
    Status ready = Ok();
    if (scans.MustQueue(size)) {
      ready = co_await reads_.Await(job->need, world_.Now() + timeout);
      if (ready) ready = co_await scans.AwaitTurn(size);
    }
    if (ready) ready = co_await reads_.Await(job->need, world_.Now() + timeout);
    if (!ready) co_return Encoded(ready.error(), job->protocol);
    std::set<std::string> keys = {key};
    const Status removed = co_await RemoveExpired(std::move(keys), world_.Now() + timeout);
    if (!removed) co_return Encoded(removed.error(), job->protocol);
    if (!ReadsMuch(*job)) co_return std::nullopt;
    const kv::Store& store = keyspace_()->store();
    const kv::Revision revision = store.revision();
    const View::Object object = AccessCollection(store, surroundings(), *job);
    if (object.type != whole.type) co_return std::nullopt;  // it has just expired
    const Identity& owner = object.identity;
    if (job->shown != nullptr) *job->shown = static_cast<std::uint64_t>(revision);
    std::string body;
    Reply elements(body, job->protocol);
    std::size_t count = 0;
    const bool sorted = whole.type == ObjectType::kSortedSet;
    const Status visited = co_await VisitAll(
        sorted ? Scores(owner) : Elements(owner), revision, scans.deadline, &scans.memory, &body,
        [&](std::string_view record, std::string_view value) {
          if (object.packed()) {
            for (PackReader in(value); in.Next(); ++count) elements.Bulk(in.value());
            return;
          }
          const std::string_view name = sorted ? std::string_view() : ElementOf(owner, record);
          const bool list = whole.type == ObjectType::kList;
          if (list && name.size() != sizeof(std::uint64_t)) return;  // not ours
          ++count;
          if (sorted) return elements.Bulk(ScoredOf(owner, record).member);
          if (whole.names) elements.Bulk(name);
          if (whole.values) elements.Bulk(value);
        },
        object.packed());
    if (!visited) {
      std::string().swap(body);
      ready = co_await scans.AwaitRetry(visited.error());
      if (!ready) co_return Encoded(ready.error(), job->protocol);
      continue;
    }
    std::string out;
    Reply reply(out, job->protocol);
    ReplyHead(reply, whole, count);
    body.insert(0, out);
    co_return body;
  }
  co_return std::nullopt;
}

}  // namespace coterie::redis::ordered

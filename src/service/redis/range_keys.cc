// What concerns a keyspace of ranges as a whole: KEYS, DBSIZE, FLUSHDB, and keys that expire.
#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/knob.h"
#include "model/redis/commands/places.h"
#include "model/redis/reply/text.h"
#include "model/redis/words/range_kind.h"
#include "node/route/range_keyspace.h"
#include "service/redis/range_jobs.h"

namespace coterie::redis::ordered {
namespace {

using node::RangeTransaction;
using runtime::Task;

constexpr Knob kLookedAtOnce{"redis.range_expired_keys", 1000};  // keys
constexpr std::size_t kFlushedAtOnce = 10'000;                   // records

/// Whether these words are FLUSHDB's, or FLUSHALL's.
bool Flushes(const Command& command, const OwnedWords& words) {
  const bool named = command.id == CommandId::kFlushdb || command.id == CommandId::kFlushall;
  const bool plain = words.size() == 1;
  return named &&
         (plain || (words.size() == 2 && (IsWord(words[1], "sync") || IsWord(words[1], "async"))));
}

std::optional<std::int64_t> ExpiryIn(const KeyReader::Record& one) {
  const auto expiry = one.record == ExpiryRecord(one.key) ? DecodeExpiry(one.value) : std::nullopt;
  if (!expiry) return std::nullopt;
  return expiry->due_ms();
}

struct AllFound {
  std::size_t count = 0;
  std::vector<std::string> keys;     ///< only if there is a pattern
  std::vector<std::string> expired;  ///< of them, perhaps
};

Task<Status> FindAll(RangeTransaction* transaction, const std::optional<std::string>* pattern,
                     std::int64_t now_ms, WorkingMemory* memory, AllFound* found) {
  *found = {};
  std::size_t bytes = 0;
  KeyReader reader("", "");
  while (!reader.done()) {
    COT_CO_ASSIGN(auto records, co_await reader.Next(transaction, 0));
    for (KeyReader::Record& one : records) {
      if (*pattern && !GlobMatch(**pattern, one.key)) continue;
      if (one.record != ExpiryRecord(one.key)) {
        ++found->count;
        if (*pattern) bytes += sizeof(std::string) + (2 * one.key.size());  // also in the reply
        if (*pattern) found->keys.push_back(std::move(one.key));
      } else if (*pattern && ExpiryIn(one).value_or(INT64_MAX) <= now_ms) {
        found->expired.push_back(std::move(one.key));
      }
    }
    COT_CO_TRY(memory->Reserve(bytes));
  }
  co_return Ok();
}

Task<Status> FindExpiring(RangeTransaction* transaction, std::int64_t now_ms, ExpiringKeys* found) {
  *found = {};
  KeyReader reader("", "");
  while (!reader.done()) {
    COT_CO_ASSIGN(const auto records, co_await reader.Next(transaction, 0));
    for (const KeyReader::Record& one : records) {
      if (one.record != ExpiryRecord(one.key)) continue;
      if (const auto expiry = DecodeExpiry(one.value)) found->Add(expiry->at_ms, now_ms);
    }
  }
  co_return Ok();
}

/// `reader` is moved on once that is sure.
Task<Status> ReadSome(RangeTransaction* transaction, KeyReader reader, KeyReader* moved,
                      std::vector<KeyReader::Record>* records) {
  COT_CO_ASSIGN(*records, co_await reader.Next(transaction, 0));
  *moved = std::move(reader);
  co_return Ok();
}

}  // namespace

Task<std::string> RangeJobs::RunOne(Context context, OwnedWords words) {
  const Command& command = *context.command;
  std::string reply;
  if (AsksToWait(command, words)) {
    Reply(reply, context.protocol)
        .Error(RefusalOf(command, kRanges, "without BLOCK it is served, and with it by raft ones"));
  } else if (command.id == CommandId::kKeys) {
    reply =
        co_await AllKeys(std::move(words[1]), context.protocol, context.deadline, context.memory);
  } else if (command.id == CommandId::kDbsize && context.operation == ExpiringKeys::kOperation) {
    reply = co_await EncodeExpiring(CountExpiring(context.deadline));
  } else if (command.id == CommandId::kDbsize) {
    reply = co_await AllKeys(std::nullopt, context.protocol, context.deadline, context.memory);
  } else if (Flushes(command, words)) {
    reply = co_await Flush(context.protocol, context.deadline);
  } else {
    Job job{.protocol = context.protocol, .deadline = context.deadline, .memory = context.memory};
    job.commands.push_back({&command, std::move(words)});
    reply = co_await Run(std::move(job));
  }
  co_return reply;
}

Task<std::string> RangeJobs::AllKeys(std::optional<std::string> pattern, int protocol,
                                     Instant deadline, RequestAccount account) {
  WorkingMemory memory(world_, std::move(account));
  AllFound found;
  const std::int64_t now_ms = DateMilliseconds(world_);
  const auto body = [&](RangeTransaction& transaction) {
    return FindAll(&transaction, &pattern, now_ms, &memory, &found);
  };
  const Duration timeout = deadline - world_.Now();
  const Instant waits_until = world_.Now() + RaftJobs::kLargeTimeout;
  auto at = co_await Transact(body, deadline);
  while (!at && memory.refused()) {
    found = {};
    const Status admitted = co_await memory.AwaitTurn(nullptr, waits_until);
    if (!admitted) co_return Encoded(admitted.error(), protocol);
    deadline = world_.Now() + timeout;
    at = co_await Transact(body, deadline);
  }
  if (!at) co_return Encoded(at.error(), protocol);
  std::string out;
  Reply reply(out, protocol);
  if (!pattern) {
    reply.Integer(static_cast<std::int64_t>(found.count));
    co_return out;
  }
  // Looking for an expired key removes it: only then it may be said to be gone.
  std::set<std::string> gone;
  while (!found.expired.empty()) {
    const std::ptrdiff_t n =
        std::min(std::ssize(found.expired), static_cast<std::ptrdiff_t>(kLookedAtOnce.value()));
    const auto some = found.expired.end() - n;
    std::vector<std::string> keys(std::move_iterator(some), std::move_iterator(some + n));
    found.expired.erase(some, found.expired.end());
    const auto looked_at = co_await Watch(std::move(keys), deadline);
    if (!looked_at) co_return Encoded(looked_at.error(), protocol);
    for (const Watched& one : *looked_at) {
      if (!one.version.exists) gone.insert(one.key);
    }
  }
  std::erase_if(found.keys, [&](const std::string& key) { return gone.contains(key); });
  reply.Array(found.keys.size());
  for (const std::string& key : found.keys) reply.Bulk(key);
  co_return out;
}

Task<Result<ExpiringKeys>> RangeJobs::CountExpiring(Instant deadline) {
  ExpiringKeys found;
  const std::int64_t now_ms = DateMilliseconds(world_);
  const auto body = [&](RangeTransaction& transaction) {
    return FindExpiring(&transaction, now_ms, &found);
  };
  COT_CO_TRY(co_await Transact(body, deadline));
  co_return found;
}

Task<Status> RangeJobs::FlushSome(std::string* from, Instant deadline) {
  node::RemovedPart removed;
  const auto body = [&](RangeTransaction& transaction) {
    return node::RemoveSome(&transaction, *from, "", kFlushedAtOnce, &removed);
  };
  COT_CO_TRY(co_await Transact(body, deadline));
  *from = std::move(removed.next);
  co_return Ok();
}

Task<std::string> RangeJobs::Flush(int protocol, Instant deadline) {
  const Duration patience = deadline - world_.Now();  // of each part
  std::string from(kFirstPlace);
  for (bool first = true; !from.empty(); first = false) {
    Status done = co_await FlushSome(&from, world_.Now() + patience);
    if (done) continue;
    if (!first) done.error().outcome = Outcome::kUnknown;
    co_return Encoded(done.error(), protocol);
  }
  std::string out;
  Reply(out, protocol).Ok();
  co_return out;
}

Task<Result<std::size_t>> RangeJobs::SweepSome(Instant deadline) {
  std::vector<KeyReader::Record> records;
  KeyReader moved = sweep_;
  const auto body = [&](RangeTransaction& transaction) {
    return ReadSome(&transaction, sweep_, &moved, &records);
  };
  COT_CO_TRY(co_await Transact(body, deadline));
  if (being_restored()) co_return Fail(ErrorCode::kBeingRestored);
  // Keys that cannot be removed now are left to the next pass, so that they hold up no others.
  sweep_ = std::move(moved);
  passes_.NotePage();
  std::vector<std::string> past;
  const std::int64_t now_ms = DateMilliseconds(world_);
  for (KeyReader::Record& one : records) {
    if (passes_.Note(ExpiryIn(one).value_or(kNever), now_ms)) past.push_back(std::move(one.key));
  }
  const std::size_t due = past.size();
  if (due > 0) COT_CO_TRY(co_await Watch(std::move(past), deadline));
  co_return due;
}

Task<Result<runtime::JobStep>> RangeJobs::ExpireSome() {
  using runtime::JobStep;
  if (ranges_() == nullptr || being_restored() || !world_.date().settled()) {
    co_return JobStep::IdleFor(kIdleCheckInterval);
  }
  if (!passes_.running()) {
    if (!passes_.Begin(world_.Now(), DateMilliseconds(world_))) {
      co_return JobStep::IdleFor(kIdleCheckInterval);
    }
    sweep_ = KeyReader("", "");
  }
  Result<std::size_t> removed = co_await SweepSome(world_.Now() + kJobWriteTimeout);
  const bool dropped = !removed && removed.error().code == ErrorCode::kNoKeyspace;
  if (dropped || sweep_.done()) passes_.End(world_.Now());
  if (!removed && !dropped) co_return std::unexpected(std::move(removed.error()));
  runtime::JobProgress progress = passes_.Progress(removed.value_or(0), 0);
  if (passes_.running()) co_return JobStep::Continue(std::move(progress));
  co_return JobStep::IdleFor(kIdleCheckInterval, std::move(progress));
}

}  // namespace coterie::redis::ordered

#include "service/redis/shards/across_shards.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>

#include "base/text.h"
#include "model/redis/commands/view.h"
#include "model/redis/reply/reply_limits.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"
#include "runtime/lane.h"
#include "service/redis/expiring_keys.h"
#include "service/redis/raft.h"
#include "service/redis/shards/shard_routing.h"

namespace coterie::redis {
namespace {

using runtime::Task;

/// Rewrites the error of one shard for a command that another shard has applied.
std::string AsPartlyApplied(std::string error) {
  constexpr std::string_view kNotApplied = "(not applied)";
  if (const std::size_t at = error.find(kNotApplied); at != std::string::npos) {
    error.replace(at, kNotApplied.size(), "(outcome unknown)");
  }
  error.insert(error.size() - 2, " Only some shards have applied the command; send it again.");
  return error;
}

/// One command on its way through the shards.
class ShardFanOut {
 public:
  ShardFanOut(runtime::World& world, RunOnShard run, Context context, OwnedWords words,
              std::vector<ShardId> shards)
      : world_(world),
        run_(std::move(run)),
        context_(std::move(context)),
        words_(std::move(words)),
        shards_(std::move(shards)) {}

  Task<std::string> Run();

 private:
  Task<std::string> RunOn(ShardId shard, OwnedWords words) const {
    Context routed = context_;
    routed.shard = shard;
    routed.command = FindCommand(words.front());
    return run_(std::move(routed), std::move(words));
  }
  /// In parallel.
  Task<std::vector<std::string>> RunOnEach(std::span<const ShardId> shards,
                                           const OwnedWords& words) const {
    std::vector<Task<std::string>> runs;
    runs.reserve(shards.size());
    for (const ShardId shard : shards) runs.push_back(RunOn(shard, words));
    return All(world_.executor(), std::move(runs));
  }
  bool Is(std::string_view subcommand) const {
    return words_.size() > 1 && IsWord(words_[1], subcommand);
  }

  Task<std::string> CountKeys();
  Task<std::string> CountExpiring();
  Task<std::string> ListKeys();
  Task<std::string> DrawKey();
  Task<std::string> Scan();
  Task<std::string> FindScripts();
  Task<std::string> Broadcast();
  Task<std::string> ChangeFunctions();

  runtime::World& world_;
  const RunOnShard run_;
  const Context context_;
  const OwnedWords words_;
  const std::vector<ShardId> shards_;
};

Task<std::string> ShardFanOut::Run() {
  switch (context_.command->id) {
    case CommandId::kDbsize:
      if (context_.operation == ordered::ExpiringKeys::kOperation) return CountExpiring();
      return CountKeys();
    case CommandId::kKeys:
      return ListKeys();
    case CommandId::kRandomkey:
      return DrawKey();
    case CommandId::kScan:
      return Scan();
    case CommandId::kScript:
      return Is("exists") ? FindScripts() : Broadcast();
    case CommandId::kFunction:
      if (Is("list") || Is("stats") || Is("dump")) return RunOn(shards_.front(), words_);
      return ChangeFunctions();
    case CommandId::kConfig:
      return Is("get") ? RunOn(shards_.front(), words_) : Broadcast();
    default:
      return Broadcast();
  }
}

Task<std::string> ShardFanOut::CountKeys() {
  const std::vector<std::string> replies = co_await RunOnEach(shards_, words_);
  std::int64_t sum = 0;
  for (const std::string& reply : replies) {
    const auto count = IntegerOf(reply);
    if (!count) co_return reply;
    sum += *count;
  }
  std::string out;
  Reply(out).Integer(sum);
  co_return out;
}

Task<std::string> ShardFanOut::CountExpiring() {
  const std::vector<std::string> replies = co_await RunOnEach(shards_, words_);
  ordered::ExpiringKeys sum;
  for (const std::string& reply : replies) {
    const auto found = ordered::DecodeExpiring(reply);
    if (!found) co_return reply;
    sum.count += found->count;
    sum.ttl_sum_ms += found->ttl_sum_ms;
  }
  co_return co_await ordered::EncodeExpiring(runtime::Ready(Result<ordered::ExpiringKeys>(sum)));
}

// One shard after the other, so that a reply that is too large is noticed early.
Task<std::string> ShardFanOut::ListKeys() {
  WorkingMemory memory(world_, context_.memory);
  const Duration timeout = context_.deadline - world_.Now();
  const Instant deadline = world_.Now() + ordered::RaftJobs::kLargeTimeout;
  std::string keys;
  std::string head;
  std::size_t count = 0;
  for (std::size_t next = 0; next < shards_.size();) {
    Context routed = context_;
    routed.shard = shards_[next++];
    routed.deadline = world_.Now() + timeout;
    // A shard must not wait for memory while this holds the keys of others.
    routed.memory.exempt = routed.memory.exempt || !memory.MayWait();
    std::string reply = co_await run_(std::move(routed), words_);
    const std::size_t head_end = reply.find("\r\n");
    if (!reply.starts_with('*')) co_return reply;
    const auto more = ParseInteger(std::string_view(reply).substr(1, head_end - 1));
    count += static_cast<std::size_t>(more.value_or(0));
    keys.append(reply, head_end + 2);
    std::string().swap(reply);
    // Shards have about equally many keys, so a shortage shows at the first.
    Status reserved =
        ExceedsReplyLimit(keys)
            ? std::unexpected(ReplyTooLarge())
            : memory.Reserve(std::max(
                  keys.capacity(), std::min(keys.size() / next * shards_.size(), kReplyBytesMax)));
    if (memory.refused()) {
      std::string().swap(keys);
      count = next = 0;
      reserved = co_await memory.AwaitTurn(nullptr, deadline);
    }
    if (!reserved) {
      Reply(head).Error(reserved.error());
      co_return head;
    }
  }
  Reply(head).Array(count);
  keys.insert(0, head);
  co_return keys;
}

// A shard is drawn in proportion to its keys, so that every key is equally likely.
Task<std::string> ShardFanOut::DrawKey() {
  const OwnedWords dbsize = {"DBSIZE"};
  const std::vector<std::string> sizes = co_await RunOnEach(shards_, dbsize);
  std::vector<std::uint64_t> weights;
  std::uint64_t total = 0;
  for (const std::string& reply : sizes) {
    const auto count = IntegerOf(reply);
    if (!count) co_return reply;
    total += weights.emplace_back(static_cast<std::uint64_t>(*count));
  }
  std::string null;
  Reply(null, context_.protocol).Null();
  while (total > 0) {
    std::size_t index = 0;
    for (std::uint64_t drawn = world_.random().Below(total); drawn >= weights[index]; ++index) {
      drawn -= weights[index];
    }
    std::string reply = co_await RunOn(shards_[index], words_);
    if (reply != null) co_return reply;
    total -= std::exchange(weights[index], 0);  // its keys have expired, or were deleted
  }
  co_return null;
}

// The cursor is the shard's own cursor times the number of shards, plus the shard's position.
Task<std::string> ShardFanOut::Scan() {
  const placement::Keyspace& keyspace = *context_.keyspace;
  const std::uint64_t count = keyspace.shards.size();
  const auto cursor = text::ParseUnsigned(words_[1]);
  std::string out;
  Reply reply(out, context_.protocol);
  if (!cursor) {
    reply.Error("ERR invalid cursor");
    co_return out;
  }
  ShardId shard = keyspace.shards[*cursor % count].id;
  if (*cursor < count) {  // a shard that was begun is finished even if it has left `shards_`
    const auto first = std::ranges::lower_bound(shards_, shard);
    if (first == shards_.end()) co_return "*2\r\n$1\r\n0\r\n*0\r\n";
    shard = *first;
  }
  OwnedWords words = words_;
  words[1] = std::to_string(*cursor / count);
  const std::string page = co_await RunOn(shard, std::move(words));
  const auto parts = ElementsOf(page);
  if (!parts || parts->size() != 2) co_return page;
  const std::uint64_t within = text::ParseUnsigned(BytesOf(parts->front())).value_or(0);
  std::uint64_t next = (within * count) + ShardIndexOf(keyspace, shard);
  if (within == 0) {
    const auto following = std::ranges::upper_bound(shards_, shard);
    next = following == shards_.end() ? 0 : ShardIndexOf(keyspace, *following);
  }
  reply.Array(2);
  reply.Bulk(std::to_string(next));
  out += parts->back();
  co_return out;
}

// A script exists only if EVALSHA would find it on every shard.
Task<std::string> ShardFanOut::FindScripts() {
  const std::vector<std::string> replies = co_await RunOnEach(shards_, words_);
  std::vector<bool> everywhere(words_.size() - 2, true);
  for (const std::string& reply : replies) {
    const auto found = ElementsOf(reply);
    if (!found || found->size() != everywhere.size()) co_return reply;
    for (std::size_t i = 0; i < everywhere.size(); ++i) {
      if (IntegerOf((*found)[i]) != 1) everywhere[i] = false;
    }
  }
  std::string out;
  Reply reply(out);
  reply.Array(everywhere.size());
  for (const bool found : everywhere) reply.Integer(found ? 1 : 0);
  co_return out;
}

// The first shard goes first, so that a command with a wrong argument has no effect anywhere.
Task<std::string> ShardFanOut::Broadcast() {
  std::string first = co_await RunOn(shards_.front(), words_);
  if (first.starts_with('-')) co_return first;
  std::vector<std::string> others = co_await RunOnEach(std::span(shards_).subspan(1), words_);
  for (std::string& reply : others) {
    if (reply.starts_with('-')) co_return AsPartlyApplied(std::move(reply));
  }
  co_return first;
}

// The first shard decides, and the others get a copy of all its libraries. A concurrent change may
// be overwritten with an older copy, so the copying is repeated until the original is unchanged.
// It also follows a command that the first shard rejects, which may be the retry of one that failed
// halfway.
Task<std::string> ShardFanOut::ChangeFunctions() {
  std::string decided = co_await RunOn(shards_.front(), words_);
  if (decided.starts_with('-') && decided.contains(" COT-")) co_return decided;
  for (std::string copied;;) {
    OwnedWords dump = {"FUNCTION", "DUMP"};
    std::string libraries = co_await RunOn(shards_.front(), std::move(dump));
    if (libraries.starts_with('-')) co_return AsPartlyApplied(std::move(libraries));
    if (libraries == copied) co_return decided;
    const OwnedWords restore = {"FUNCTION", "RESTORE", std::string(BytesOf(libraries)), "FLUSH"};
    std::vector<std::string> others = co_await RunOnEach(std::span(shards_).subspan(1), restore);
    for (std::string& reply : others) {
      if (reply.starts_with('-')) co_return AsPartlyApplied(std::move(reply));
    }
    copied = std::move(libraries);
  }
}

}  // namespace

bool SpansShards(const Command& command) {
  return command.id == CommandId::kScript || command.id == CommandId::kFunction ||
         command.id == CommandId::kConfig || ordered::KeyspaceHandler(command.id) != nullptr;
}

Task<std::string> RunAcrossShards(runtime::World* world, RunOnShard run, Context context,
                                  OwnedWords words, std::vector<ShardId> shards) {
  ShardFanOut fan_out(*world, std::move(run), std::move(context), std::move(words),
                      std::move(shards));
  co_return co_await fan_out.Run();
}

}  // namespace coterie::redis

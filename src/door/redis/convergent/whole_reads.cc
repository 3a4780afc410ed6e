// A command's changes within a shard become visible together. A replica that is catching up can
// hold only some of them, and then leaves the reads that would show this to another replica.
#include <algorithm>
#include <array>
#include <utility>

#include "door/redis/convergent/commands.h"
#include "model/redis/reply/reply.h"
#include "model/redis/words/command_keys.h"
#include "node/route/client_session.h"

namespace coterie::door::redis {
namespace {

/// Whether a command on one key cannot show half of a write: it reads one value, or it is a scan,
/// which is not atomic in Redis either.
bool ReadsOneValue(const Command& command) {
  constexpr std::array kOfCollections = {
      CommandId::kHget,   CommandId::kHexists, CommandId::kHstrlen, CommandId::kSismember,
      CommandId::kZscore, CommandId::kHscan,   CommandId::kSscan,   CommandId::kZscan};
  return command.group == "string" || command.group == "generic" ||
         std::ranges::contains(kOfCollections, command.id);
}

}  // namespace

bool CellCommands::SeesWholeWrites(const Context& context, Words words) const {
  const Command& command = *context.command;
  if ((command.flags & kRead) == 0) return true;
  const auto is_whole = [&](std::size_t position) {
    const std::string_view key = words[position];
    return leaderless_.HasWholeWrites(context.keyspace->ShardOf(key).id, key);
  };
  if (IsOneKey(command)) return ReadsOneValue(command) || is_whole(1);
  const auto keys = KeyPositions(command, words);
  return !keys || (keys->size() == 1 && ReadsOneValue(command)) ||
         std::ranges::all_of(*keys, is_whole);
}

runtime::Task<std::string> CellCommands::ReadElsewhere(Context context, OwnedWords words) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  const std::vector<std::size_t> keys = *KeyPositions(*context.command, views);
  Error behind{ErrorCode::kNotReplica, Outcome::kNotApplied,
               "this replica is catching up on a write that may affect these keys"};
  if (!context.forwarded && SameShard(context, views, keys)) {
    placement::Shard shard = context.keyspace->ShardOf(views[keys.front()]);
    // The connection may have written or read whatever this replica has.
    if (context.session != nullptr)
      context.session->seen[shard.id].Join(leaderless_.store().Applied(shard.id));
    std::string reply =
        co_await forwarder_.RunElsewhere(std::move(shard), context, std::move(words));
    if (!reply.starts_with('-') || !reply.contains(CodeText(ErrorCode::kTooFewReplicas)))
      co_return reply;
    // The hint of this code suggests a smaller R, which would not help.
    behind.code = ErrorCode::kTooFewReplicas;
    behind.message += ", so the read needs another replica even at R = 1";
  }
  if (context.forwarding != nullptr) context.forwarding->refusal = behind;
  std::string out;
  Reply(out, context.protocol).Error(behind);
  co_return out;
}

}  // namespace coterie::door::redis

// A command's changes within a shard become visible together. A replica that is catching up can
// hold only some of them, and then leaves the reads that would show this to another replica.
#include <algorithm>
#include <utility>

#include "door/redis/convergent/commands.h"
#include "model/redis/reply/reply.h"
#include "model/redis/words/command_keys.h"

namespace coterie::door::redis {

bool CellCommands::SeesWholeWrites(const Context& context, Words words) const {
  const Command& command = *context.command;
  if ((command.flags & kRead) == 0) return true;
  const auto is_whole = [&](std::size_t position) {
    const std::string_view key = words[position];
    return leaderless_.HasWholeWrites(context.keyspace->ShardOf(key).id, key);
  };
  if (IsOneKey(command))
    return command.group == "string" || command.group == "generic" || is_whole(1);
  const auto keys = KeyPositions(command, words);
  return !keys || std::ranges::all_of(*keys, is_whole);
}

runtime::Task<std::string> CellCommands::ReadElsewhere(Context context, OwnedWords words) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  const std::vector<std::size_t> keys = *KeyPositions(*context.command, views);
  if (!context.forwarded && SameShard(context, views, keys)) {
    placement::Shard shard = context.keyspace->ShardOf(views[keys.front()]);
    co_return co_await forwarder_.RunElsewhere(std::move(shard), context, std::move(words));
  }
  const Error behind{ErrorCode::kNotReplica, Outcome::kNotApplied,
                     "this replica is catching up on a write to these keys"};
  if (context.forwarding != nullptr) context.forwarding->refusal = behind;
  std::string out;
  Reply(out, context.protocol).Error(behind);
  co_return out;
}

}  // namespace coterie::door::redis

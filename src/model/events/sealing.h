#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "coterie/events.pb.h"

namespace coterie::events {

/// Whether the events of a stream are sealed. What is said of it, in "$$name", never is.
bool IsEncrypted(const Encryption& encryption, std::string_view stream);

/// The stream of the keyspace of keys whose only event is the key of `stream`. It does not tell
/// that one's name, and is the same wherever a backup is restored.
std::string NameOfKey(const Encryption& encryption, std::string_view stream);

/// The answer to an append of which something is not sealed that has to be; none: it may go on.
/// Errors: those of `stream_of`.
Result<std::optional<Reply>> AskToSeal(
    const ShardRecord& shard, const Append& append,
    const std::function<Result<StreamRecord>(const std::string&)>& stream_of);

}  // namespace coterie::events

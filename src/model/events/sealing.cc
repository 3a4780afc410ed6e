#include "model/events/sealing.h"

#include <algorithm>

#include "base/coding.h"
#include "model/events/chain.h"

namespace coterie::events {

bool IsEncrypted(const Encryption& encryption, std::string_view stream) {
  const auto covers = [&](const std::string& prefix) { return stream.starts_with(prefix); };
  return !stream.starts_with('$') && std::ranges::any_of(encryption.prefixes(), covers);
}

std::string NameOfKey(const Encryption& encryption, std::string_view stream) {
  return Hex(ChainOf(encryption.salt(), stream));
}

Result<std::optional<Reply>> AskToSeal(
    const ShardRecord& shard, const Append& append,
    const std::function<Result<StreamRecord>(const std::string&)>& stream_of) {
  std::optional<Reply> reply;
  for (int i = 0; i < append.writes_size(); ++i) {
    const Write& write = append.writes(i);
    if (write.sealed() || !IsEncrypted(shard.encryption(), write.stream())) continue;
    if (!reply) *reply.emplace().mutable_encryption() = shard.encryption();
    COT_ASSIGN(const StreamRecord stream, stream_of(write.stream()));
    (*reply->mutable_to_seal())[i] = stream.next() > 0;
  }
  return reply;
}

}  // namespace coterie::events

#include "node/settings/split_bytes.h"

#include <fmt/format.h>

#include "placement/hash_range.h"

namespace coterie::node {

std::uint64_t SplitBytesOf(const Policy& policy, const keyspace::Promise& promise) {
  if (!placement::SplitsByHash(promise)) return 0;
  const auto found = policy.settings.find({promise.name, std::string(kSplitBytesSetting)});
  if (found != policy.settings.end()) return ParseBytes(found->second).value_or(0);
  return promise.shards > 1 ? kSplitBytesDefault : 0;
}

Result<std::string> CheckedSplitBytes(const keyspace::Promise& promise, std::string_view value) {
  if (value.empty()) return std::string();
  if (promise.partition == keyspace::Partition::kRange) {
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("Keyspace '{}' is partitioned by range; use `coterie shard limit {} "
                            "--split-bytes SIZE`.",
                            promise.name, promise.name));
  }
  if (!placement::SplitsByHash(promise)) {
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("The shards of keyspace '{}' do not split: split_bytes needs a CQL "
                            "keyspace, or a leaderless one with the policy crdt or siblings.",
                            promise.name));
  }
  const Result<std::uint64_t> bytes = ParseBytes(value);
  if (!bytes || (*bytes != 0 && *bytes < kSplitBytesMin)) {
    return Fail(ErrorCode::kInvalidConfig,
                fmt::format("split_bytes = '{}': it must be 0, or a size of at least {}.", value,
                            BytesText(kSplitBytesMin)));
  }
  return *bytes == 0 ? std::string("0") : BytesText(*bytes);
}

}  // namespace coterie::node

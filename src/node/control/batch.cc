#include "node/control/batch.h"

#include <utility>

namespace coterie::node {

std::vector<std::string> EncodeBatches(std::vector<control::Command> commands) {
  std::vector<std::string> entries;
  for (std::size_t next = 0; next < commands.size();) {
    control::Command entry;
    control::Batch& batch = *entry.mutable_batch();
    const std::size_t first = next;
    for (std::size_t bytes = 0; next < commands.size() && next - first < kBatchCommandsMax;
         ++next) {
      bytes += commands[next].ByteSizeLong();
      if (bytes > kBatchBytesMax && next > first) break;
      *batch.add_commands() = std::move(commands[next]);
    }
    entries.push_back((next - first == 1 ? batch.commands(0) : entry).SerializeAsString());
  }
  return entries;
}

}  // namespace coterie::node

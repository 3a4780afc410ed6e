#include "model/streams/command.h"

#include "base/coding.h"
#include "model/streams/layout.h"

namespace coterie::streams {

namespace {
constexpr char kAppend = 0;
}  // namespace

std::optional<AppendCommand> ReadAppend(std::string_view command) {
  if (command.empty() || command.front() != kAppend) return std::nullopt;
  command.remove_prefix(1);
  const auto name = GetLengthPrefixed(command);
  const auto at_ms = GetFixed64(command);
  if (!name || !at_ms) return std::nullopt;
  return AppendCommand{std::string(*name), *at_ms, command};
}

MutableBuffer WriteAppend(const AppendCommand& append, std::size_t headroom) {
  std::string head(1, kAppend);
  PutLengthPrefixed(head, append.partition);
  PutFixed64(head, append.at_ms);
  MutableBuffer command(headroom + head.size() + append.batch.size());
  command.Commit(headroom);
  command.Append(head);
  command.Append(append.batch);
  return command;
}

std::string CommandOf(const Request& request) {
  if (!request.has_append()) return request.SerializeAsString();
  const AppendCommand append{layout::PartitionName(request.partition()), request.at_ms(),
                             request.append().batch()};
  return std::string(WriteAppend(append, 0).view());
}

}  // namespace coterie::streams

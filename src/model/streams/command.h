#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/buffer.h"
#include "coterie/streams.pb.h"

namespace coterie::streams {

/// An append as logs have it. Nearly all of a log is such, so its batch is used where it lies:
///
///     0 | partition's name (length, bytes) | time u64 | batch
///
/// No protobuf message begins with 0.
struct AppendCommand {
  std::string partition;  ///< a layout::PartitionName
  std::uint64_t at_ms = 0;
  std::string_view batch;  ///< of the command
};
/// nullopt: it is another command.
std::optional<AppendCommand> ReadAppend(std::string_view command);

/// The command, after `headroom` bytes that the caller has to fill.
MutableBuffer WriteAppend(const AppendCommand& append, std::size_t headroom);

/// A request as a log has it.
std::string CommandOf(const Request& request);

}  // namespace coterie::streams

#pragma once

// The client's side of Redis's protocol, RESP2. Nothing here blocks.

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "runtime/network.h"
#include "runtime/task.h"

namespace coterie::cli {

/// Appends a command as an array of bulk strings.
void AppendRespCommand(std::string& out, const std::vector<std::string_view>& words);
/// Where the reply that begins at `at` ends, or npos if it is incomplete. Any input is safe.
std::size_t ReplyEnd(std::string_view bytes, std::size_t at);

/// A connection with its unconsumed input. It has no timeout, and is unusable after an error.
struct RespConnection {
  std::shared_ptr<runtime::Stream> stream{};
  std::string input{};
  std::string_view peer = "Redis server";  ///< for error messages
  std::size_t read_bytes_max = 256U << 10;

  /// Appends at least one byte to `input`.
  runtime::Task<Status> Receive();
  /// Sends the commands, and returns the bytes of each of the next `count` replies.
  runtime::Task<Result<std::vector<std::string>>> Exchange(std::string commands, std::size_t count);
};

}  // namespace coterie::cli

#pragma once

#include <cstddef>
#include <string>

#include "base/status.h"
#include "base/time.h"

namespace coterie::encryption {

inline constexpr std::size_t kKeyTextBytesMax = std::size_t{64} << 10U;

/// Runs `command` with /bin/sh and returns its standard output. Its standard error is this
/// process's. Blocks. Error kEncryptionKey, which quotes neither the command nor its output.
Result<std::string> RunKeyCommand(const std::string& command, Duration timeout);

}  // namespace coterie::encryption

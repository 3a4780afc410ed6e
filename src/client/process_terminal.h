#pragma once

#include <string>

#include "base/status.h"

namespace coterie::cli {

/// Asks the terminal's user for a secret, which is not shown. Error kInvalidArgument: there is no
/// terminal.
Result<std::string> AskSecret(const std::string& prompt);
/// The first line of a file; "-": of what comes in. Errors: as ReadTextFile.
Result<std::string> ReadSecret(const std::string& path);

}  // namespace coterie::cli

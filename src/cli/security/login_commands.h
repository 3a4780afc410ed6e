#pragma once

#include <string>

#include "base/status.h"
#include "cli/common/command.h"

namespace coterie::cli {

// As the functions of command.h.
void AddLoginCommands(Command& app, Run& run);       // login, logout
void AddOidcCommands(Command& auth, Run& run);       // auth oidc
void AddAccessKeyCommands(Command& user, Run& run);  // user key

/// A duration such as "24h" in whole seconds, rounded up, as the admin API takes it. Empty stays
/// empty. Errors: those of ParseDuration.
Result<std::string> SecondsArgument(const std::string& duration);

}  // namespace coterie::cli

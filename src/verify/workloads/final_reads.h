#pragma once

#include <functional>
#include <string>
#include <string_view>
#include "verify/run/runner.h"

namespace coterie::verify {

/// Whether a final read that lacks an acknowledged update may still get it by waiting.
bool MayCatchUp(std::string_view level);

/// Reads `key` at every endpoint, until all return the same and `settled` accepts that. It tries at
/// least once, and returns false if `deadline` passed before that.
Task<bool> ReadUntilSettled(Client* client, std::string key, Instant deadline,
                            std::function<bool(const check::Action&)> settled);

}  // namespace coterie::verify

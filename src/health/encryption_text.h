#pragma once

#include <string>

#include "client/json.h"

namespace coterie::cli {

/// One node's encryption at rest, from GET /encryption or that member of GET /status.
std::string EncryptionText(const Json& encryption);

}  // namespace coterie::cli

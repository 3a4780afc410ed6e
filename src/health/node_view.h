#pragma once

#include <string>

#include "client/json.h"

namespace coterie::cli {

/// What is left on a machine that drains, and what that waits for: "12 replicas: cart 8 (copied by
/// n4, which does not answer), ..."; "" if there is nothing.
std::string DrainText(const Json& node);
/// The rows of `node list`, of GET /nodes' "nodes". Pure.
std::string NodeTable(const Json& nodes);

/// "alive", "suspected for 4.2 s, by the word of n1"; "-" for null. Pure.
std::string HealthText(const std::string& state, std::int64_t since_ms, const std::string& by);

}  // namespace coterie::cli

#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include "base/random.h"
#include "base/time.h"
#include "mesh/registry.h"

namespace coterie::door::dns {

/// What a response depends on besides the query.
struct Zone {
  const mesh::Registry& registry;
  Random& random;
  std::string_view site{};
  std::string_view address{};  ///< of this name server
  bool ready = true;           ///< false: SERVFAIL
  bool refused = false;
  std::optional<Duration> stale{};  ///< the registry's age, if the node is cut off
  std::function<bool(const mesh::Record&)> visible = [](const mesh::Record&) { return true; };
};

/// The response to one DNS message; empty if none is to be sent.
std::string Respond(const Zone& zone, std::string_view query, bool tcp);

}  // namespace coterie::door::dns

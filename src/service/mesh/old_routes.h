#pragma once

#include <string>
#include <vector>

#include "access/users.h"
#include "mesh/registry.h"

namespace coterie::mesh {

/// The routes of earlier releases, as "from -> to", that the destination does not allow and whose
/// author may not change the destination's policy. Version 10 asked for no consent. Its policies
/// look like later ones whose author has since lost the right, so they cannot be refused.
std::vector<std::string> RoutesWithoutConsent(const Registry& registry, const access::Users& users);

}  // namespace coterie::mesh

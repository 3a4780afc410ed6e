#pragma once

#include <re2/re2.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mesh/fields.h"
#include "mesh/registry.h"

// Consul's prepared queries.
namespace coterie::mesh {

/// A user's regular expression. Null: it is invalid, or too large.
std::unique_ptr<RE2> CompilePattern(const std::string& pattern);

/// Mistakes are left in `body`.
Query ReadQuery(const Field& body);
/// The query with that ID or name, or else the template with the longest prefix of it, with its
/// variables replaced.
std::optional<Record> ResolveQuery(const Registry& registry, std::string_view name);
/// The instances that a resolved query selects.
std::vector<Endpoint> SelectInstances(const Registry& registry, const Query& query);

}  // namespace coterie::mesh

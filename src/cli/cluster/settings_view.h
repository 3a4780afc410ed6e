#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "client/cluster_nodes.h"
#include "client/json.h"
#include "keyspace/explain.h"

namespace coterie::cli {

/// What GET /settings of each node that answers says. Errors: as FindNodes, and of the last node if
/// none answers. Blocks.
Result<std::vector<Json>> AskSettings(const ClusterChoice& choice);

/// One row a setting, with the nodes that have another value; then the quotas of keyspaces, of
/// `keyspace` alone unless that is "".
std::string SettingsText(const std::vector<Json>& answers, std::string_view keyspace);
/// The same in one document.
Json SettingsDocument(const std::vector<Json>& answers);

/// Every setting that `coterie set` accepts: name, scope, values, default and help.
Json AvailableSettings();
std::string AvailableSettingsText();

/// How much of its quota a keyspace uses; no rows: it has none.
keyspace::Explanation::Section ExplainQuota(const std::vector<Json>& answers,
                                            const keyspace::Promise& promise);

}  // namespace coterie::cli

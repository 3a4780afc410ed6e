#pragma once

#include <string>
#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "cli/admin_client.h"
#include "cli/cluster_view.h"

namespace coterie::cli {

class Command;

/// Which cluster a command is about: the endpoints named, the demo of `dir`, or the context named;
/// else COTERIE_ENDPOINTS, else the context in use (cli/contexts.h), else the demo that runs.
struct ClusterChoice {
  std::string dir;
  std::string context;
  std::vector<std::string> endpoints;
  std::string certs;  ///< to show at the endpoints; a demo knows its own
  std::string user;   ///< as whom to ask; "": as nobody
  std::string password_file;
};
/// The same with what a context or the environment says filled in; without endpoints it is a demo.
/// Errors: as ChooseContext.
Result<ClusterChoice> Resolved(ClusterChoice choice);
/// Adds --dir, --endpoints, --context, --certs, --user and --password-file.
void AddClusterChoice(Command& command, ClusterChoice& choice);
void AddCertificates(Command& command, std::string& certs);

/// The nodes that the choice names, none asked yet; its certificates and its user are used from now
/// on; the user's password is asked for if nothing names it. Errors: kNoDemo, kInvalidArgument.
Result<std::vector<NodeView>> NodesOf(const ClusterChoice& choice);

/// Those nodes and every other machine of the cluster map, each with its standing and its report:
/// the map is the newest of those who answer, and whoever it names is asked as well. Errors: as
/// NodesOf. Blocks, for each round at most `patience`; there are at most three.
Result<std::vector<NodeView>> FindNodes(const ClusterChoice& choice, Duration patience);

/// For what a cluster has to agree on: more than a node's request_timeout, since its word is
/// better.
inline constexpr Duration kChangePatience = std::chrono::seconds(15);

/// One request to a cluster, whoever of its members answers. A node that cannot be reached, or that
/// knows of no leader, is passed over; any other answer, a refusal too, is the cluster's. If nobody
/// is left, what a node said counts before that another could not be reached. While they elect a
/// leader, all are asked again for a few seconds. Errors: as CallAdmin. Blocks.
Result<Json> AskCluster(const ClusterChoice& choice, AdminRequest request, Duration timeout);

/// The newest of the cluster maps that the nodes know: of GET `path`, "/keyspaces" or "/nodes".
/// Errors: as CallAdmin, of the last node, if none answers. Blocks.
Result<Json> NewestMap(const ClusterChoice& choice, const std::string& path, Duration timeout);
/// The same of nodes that were found.
Result<Json> NewestMapOf(const std::vector<NodeView>& nodes, const std::string& path,
                         Duration timeout);

}  // namespace coterie::cli

#pragma once

#include <string>
#include <vector>

#include "client/json.h"

// What `coterie doctor` says about protections that are weaker than they look. The functions read
// the responses of the HTTP API, so they also work on a cluster that is not upgraded yet.
namespace coterie::cli {

struct AccessFinding {
  std::string found;
  std::string hint;  ///< what replaces it
};

/// The responses of the GET routes of these names. One that could not be read is null.
struct GrantSources {
  Json users;
  Json keyspaces;
  Json views;
  Json cql;
};
std::vector<AccessFinding> FindWideGrants(const GrantSources& sources);
/// The Redis databases that the key patterns of the cluster's users do not cover.
std::vector<AccessFinding> FindDatabasesClosedToPatterns(const GrantSources& sources);

/// The queues with an encryption attribute that is not true. `streams` is the response of GET
/// /streams.
std::vector<AccessFinding> FindUnencryptedQueues(const Json& streams, bool all_nodes_encrypt);

}  // namespace coterie::cli

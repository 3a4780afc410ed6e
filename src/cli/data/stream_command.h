#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cli/common/command.h"
#include "client/cluster_nodes.h"
#include "client/json.h"

namespace coterie::cli {

// As those of command.h: `coterie stream`, `coterie group`, `coterie queue`, `coterie events` and
/// `coterie feed`.
void AddStreams(Command& app, Run& run);
void AddGroups(Command& app, Run& run);
void AddQueues(Command& app, Run& run);
void AddEvents(Command& app, Run& run);
void AddFeed(Command& app, Run& run);

/// What a stream is to be like; settings are "name=value".
struct WantedStream {
  std::string name;
  std::string keyspace;  ///< "": the default one
  std::uint32_t partitions = 1;
  std::vector<std::string> settings;
};
/// Errors: kInvalidArgument, and as AskCluster.
Result<Json> MakeStream(const ClusterChoice& cluster, const WantedStream& wanted);
/// The stream with its partitions, each as its leader knows it. Errors: as CallAdmin.
Result<Json> DescribeStream(const ClusterChoice& cluster, const std::string& name);

}  // namespace coterie::cli

#pragma once

#include <string_view>

#include "base/feature.h"
#include "placement/cluster_map.h"

namespace coterie::door::redis {

/// The version of Redis that INFO and HELLO report. Clients choose commands by it, so it rises only
/// when every node has them.
inline std::string_view ReportedVersion(const placement::ClusterMap& map) {
  return HasFeature(map.active_version, Feature::kRedis8) ? "8.8.0" : "7.0.15";
}

}  // namespace coterie::door::redis

#include "placement/cluster_load.h"

#include <algorithm>
#include <chrono>
#include <cmath>

namespace coterie::placement {

double SustainedRequests(const ShardLoad& load, Instant now) {
  if (load.sustained == load.requests) return load.requests;
  constexpr double kTimeConstantSeconds = 60;
  const double seconds = std::chrono::duration<double>(now - load.reported_at).count();
  const double remaining = std::exp(-std::max(seconds, 0.0) / kTimeConstantSeconds);
  return load.requests + ((load.sustained - load.requests) * remaining);
}

}  // namespace coterie::placement

#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include "base/metrics.h"
#include "mesh/xds/subscriber.h"

namespace coterie::mesh {

/// The xDS subscribers of this node, and the traffic that they report.
class Proxies {
 public:
  struct Proxy {
    xds::Subscriber subscriber;
    Report::Proxy about;
    std::size_t resources = 0;
  };
  struct Traffic {
    std::uint64_t requests = 0;
    std::uint64_t errors = 0;
    Histogram latency;
  };

  /// `registry` outlives it.
  explicit Proxies(const Registry& registry) : registry_(registry), cache_(registry) {}

  /// The proxy is listed until the result is destroyed. Error kOverloaded.
  Result<std::shared_ptr<Proxy>> Add(xds::Workload workload, Report::Proxy about);
  /// To be called after each Poll. Error kOverloaded: all subscribers together hold too much.
  Status Account(Proxy& proxy);
  /// Beyond a limit, new pairs share one entry.
  Traffic& TrafficOf(const std::string& source, const std::string& destination);

  Report MakeReport() const;
  void CollectMetrics(MetricSamples& samples) const;

 private:
  const Registry& registry_;
  xds::ResourceCache cache_;
  std::list<Proxy> proxies_;
  std::size_t resources_ = 0;
  std::map<std::pair<std::string, std::string>, Traffic> traffic_;
};

/// "current", "pending" or "rejected".
std::string_view ProxyState(bool current, std::string_view rejection);

}  // namespace coterie::mesh

#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include "base/metrics.h"
#include "mesh/xds/subscriber.h"
#include "runtime/world.h"

namespace coterie::mesh {

/// The xDS subscribers of this node, and the traffic that they report.
class Proxies {
 public:
  struct Proxy {
    xds::Subscriber subscriber;
    Report::Proxy about;
    std::size_t resources = 0;
    std::string lacks{};  ///< the grant for want of which a service is hidden from it
    /// Whether nothing that concerns it has changed since its last Poll. Empty: unknown.
    std::function<bool()> unaffected{};
  };
  struct Traffic {
    std::uint64_t requests = 0;
    std::uint64_t errors = 0;
    std::uint64_t denied = 0;
    Histogram latency;
  };

  /// Both outlive it.
  Proxies(runtime::World& world, const Registry& registry)
      : world_(world), registry_(registry), cache_(registry) {}

  /// The proxy is listed until the result is destroyed. Error kOverloaded.
  Result<std::shared_ptr<Proxy>> Add(xds::Workload workload, Report::Proxy about);
  /// To be called after each Poll. Error kOverloaded: all subscribers together hold too much.
  Status Account(Proxy& proxy);
  /// A proxy whose stream is refused goes on with its old configuration, so it stays listed for a
  /// while.
  void NoteRefusal(const Proxy& proxy, const std::string& reason);
  /// Keeps a refused proxy listed while it retries. An unknown one is not added.
  void NoteRetry(const Report::Proxy& about);
  /// Beyond a limit, new pairs share one entry.
  Traffic& TrafficOf(const std::string& source, const std::string& destination);

  Report MakeReport() const;
  void CollectMetrics(MetricSamples& samples) const;

 private:
  struct Refused {
    Report::Proxy report;
    Instant until;
  };
  Report::Proxy ReportOf(const Proxy& proxy) const;

  runtime::World& world_;
  const Registry& registry_;
  xds::ResourceCache cache_;
  std::list<Proxy> proxies_;
  std::map<std::string, Refused> refused_;  // by ProxyKey
  std::size_t resources_ = 0;
  std::map<std::pair<std::string, std::string>, Traffic> traffic_;
};

/// The same for all streams of one proxy, and after its restart.
std::string ProxyKey(const Report::Proxy& proxy);
/// "current", "pending" or "rejected".
std::string_view ProxyState(bool current, std::string_view rejection);

}  // namespace coterie::mesh

#include "node/mesh/proxies.h"

#include <utility>

namespace coterie::mesh {
namespace {

constexpr std::size_t kProxiesMax = 10'000;
constexpr std::size_t kSubscribedResourcesMax = 500'000;
constexpr std::size_t kTrafficPairsMax = 5000;

/// The version of a policy that was in force at an index; 0: none.
std::uint64_t PolicyVersionAt(const Registry& registry, const std::string& service,
                              std::uint64_t index) {
  for (const RecordPtr& record : registry.Scan(HistoryPrefix(service)) | std::views::reverse) {
    if (record->modify_index() <= index) return record->policy().version();
  }
  return 0;
}

}  // namespace

std::string_view ProxyState(bool current, std::string_view rejection) {
  if (!rejection.empty()) return "rejected";
  return current ? "current" : "pending";
}

Result<std::shared_ptr<Proxies::Proxy>> Proxies::Add(xds::Workload workload, Report::Proxy about) {
  if (proxies_.size() >= kProxiesMax)
    return Fail(ErrorCode::kOverloaded, "A node serves at most 10,000 xDS streams.");
  const auto place = proxies_.emplace(proxies_.end(), xds::Subscriber(cache_, std::move(workload)),
                                      std::move(about));
  return std::shared_ptr<Proxy>(&*place, [this, place](const Proxy* proxy) {
    resources_ -= proxy->resources;
    proxies_.erase(place);
  });
}

Status Proxies::Account(Proxy& proxy) {
  resources_ -= std::exchange(proxy.resources, proxy.subscriber.size());
  resources_ += proxy.resources;
  if (resources_ <= kSubscribedResourcesMax) return Ok();
  return Fail(ErrorCode::kOverloaded,
              "The xDS streams of a node may subscribe to 500,000 resources in all.");
}

Proxies::Traffic& Proxies::TrafficOf(const std::string& source, const std::string& destination) {
  const std::pair key(source, destination);
  const bool fits = traffic_.size() < kTrafficPairsMax || traffic_.contains(key);
  return fits && IsServiceName(destination) ? traffic_[key] : traffic_[{"(other)", "(other)"}];
}

Report Proxies::MakeReport() const {
  Report report;
  for (const Proxy& proxy : proxies_) {
    Report::Proxy& one = *report.add_proxies() = proxy.about;
    one.set_acknowledged(proxy.subscriber.acknowledged());
    one.set_current(proxy.subscriber.current());
    one.set_rejection(proxy.subscriber.rejection());
    for (const std::string& service : proxy.subscriber.Services()) {
      PolicyVersion& policy = *one.add_policies();
      policy.set_service(service);
      policy.set_version(PolicyVersionAt(registry_, service, one.acknowledged()));
    }
  }
  for (const auto& [pair, traffic] : traffic_) {
    Report::Traffic& one = *report.add_traffic();
    one.set_source(pair.first);
    one.set_destination(pair.second);
    one.set_requests(traffic.requests);
    one.set_errors(traffic.errors);
    for (std::size_t bucket = 0; bucket <= Histogram::kBounds; ++bucket)
      one.add_latency(traffic.latency.CountIn(bucket));
  }
  return report;
}

void Proxies::CollectMetrics(MetricSamples& samples) const {
  for (const Proxy& proxy : proxies_)
    samples.Add(Metric::kMeshProxies, 1,
                {ProxyState(proxy.subscriber.current(), proxy.subscriber.rejection())});
  for (const auto& [pair, traffic] : traffic_) {
    samples.Add(Metric::kMeshRequests, static_cast<double>(traffic.requests),
                {pair.first, pair.second});
    samples.Add(Metric::kMeshErrors, static_cast<double>(traffic.errors),
                {pair.first, pair.second});
    samples.Add(Metric::kMeshLatency, traffic.latency, {pair.first, pair.second});
  }
}

}  // namespace coterie::mesh

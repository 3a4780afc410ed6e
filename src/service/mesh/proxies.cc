#include "service/mesh/proxies.h"
#include "base/assert.h"

#include <utility>

namespace coterie::mesh {
namespace {

constexpr std::size_t kProxiesMax = 10'000;
constexpr std::size_t kSubscribedResourcesMax = 500'000;
constexpr std::size_t kTrafficPairsMax = 5000;
constexpr Duration kRefusalListed = 30s;

std::string RejectionOf(const Proxies::Proxy& proxy) {
  const std::string rejection = proxy.subscriber.rejection();
  // A missing grant does not keep the proxy from accepting what is on its way.
  return rejection.empty() && proxy.subscriber.current() ? proxy.lacks : rejection;
}

/// The version of a policy that was in force at an index; 0: none.
std::uint64_t PolicyVersionAt(const Registry& registry, const std::string& service,
                              std::uint64_t index) {
  for (const RecordPtr& record : registry.Scan(HistoryPrefix(service)) | std::views::reverse) {
    if (record->modify_index() <= index) return record->policy().version();
  }
  return 0;
}

}  // namespace

std::string ProxyKey(const Report::Proxy& proxy) {
  return Segment(proxy.service()) + Segment(proxy.id()) +
         proxy.address().substr(0, proxy.address().rfind(':'));
}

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
    COT_ASSERT(proxy->resources <= resources_);
    resources_ -= proxy->resources;
    proxies_.erase(place);
    COT_ASSERT(!proxies_.empty() || resources_ == 0);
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

void Proxies::NoteRefusal(const Proxy& proxy, const std::string& reason) {
  const Instant now = world_.Now();
  std::erase_if(refused_, [now](const auto& one) { return one.second.until <= now; });
  if (refused_.size() >= kProxiesMax) return;
  Report::Proxy report = ReportOf(proxy);
  report.set_current(false);
  report.set_refused(true);
  report.set_rejection(reason);
  refused_[ProxyKey(proxy.about)] = {std::move(report), now + kRefusalListed};
}

void Proxies::NoteRetry(const Report::Proxy& about) {
  if (const auto found = refused_.find(ProxyKey(about)); found != refused_.end())
    found->second.until = world_.Now() + kRefusalListed;
}

Report::Proxy Proxies::ReportOf(const Proxy& proxy) const {
  Report::Proxy one = proxy.about;
  const bool has_all = proxy.subscriber.current() && proxy.unaffected && proxy.unaffected();
  one.set_acknowledged(has_all ? registry_.index() : proxy.subscriber.acknowledged());
  one.set_current(proxy.subscriber.current());
  one.set_rejection(RejectionOf(proxy));
  for (const std::string& service : proxy.subscriber.Services()) {
    PolicyVersion& policy = *one.add_policies();
    policy.set_service(service);
    if (!proxy.subscriber.hidden().contains(service))
      policy.set_version(PolicyVersionAt(registry_, service, one.acknowledged()));
  }
  for (const std::string& service : proxy.subscriber.Incomplete()) one.add_incomplete(service);
  return one;
}

Report Proxies::MakeReport() const {
  Report report;
  for (const Proxy& proxy : proxies_) *report.add_proxies() = ReportOf(proxy);
  for (const auto& [key, refused] : refused_) {
    if (refused.until > world_.Now()) *report.add_proxies() = refused.report;
  }
  for (const auto& [pair, traffic] : traffic_) {
    Report::Traffic& one = *report.add_traffic();
    one.set_source(pair.first);
    one.set_destination(pair.second);
    one.set_requests(traffic.requests);
    one.set_errors(traffic.errors);
    one.set_denied(traffic.denied);
    for (std::size_t bucket = 0; bucket <= Histogram::kBounds; ++bucket)
      one.add_latency(traffic.latency.CountIn(bucket));
  }
  return report;
}

void Proxies::CollectMetrics(MetricSamples& samples) const {
  for (const Proxy& proxy : proxies_)
    samples.Add(Metric::kMeshProxies, 1,
                {ProxyState(proxy.subscriber.current(), RejectionOf(proxy))});
  for (const auto& [key, refused] : refused_) {
    if (refused.until > world_.Now())
      samples.Add(Metric::kMeshProxies, 1, {ProxyState(false, refused.report.rejection())});
  }
  for (const auto& [pair, traffic] : traffic_) {
    samples.Add(Metric::kMeshRequests, static_cast<double>(traffic.requests),
                {pair.first, pair.second});
    samples.Add(Metric::kMeshErrors, static_cast<double>(traffic.errors),
                {pair.first, pair.second});
    samples.Add(Metric::kMeshDenied, static_cast<double>(traffic.denied),
                {pair.first, pair.second});
    samples.Add(Metric::kMeshLatency, traffic.latency, {pair.first, pair.second});
  }
}

}  // namespace coterie::mesh

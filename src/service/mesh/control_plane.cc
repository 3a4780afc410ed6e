#include "service/mesh/control_plane.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <set>
#include <tuple>
#include <utility>
#include "mesh/names.h"
#include "mesh/rules.h"
#include "runtime/at_once.h"
#include "service/mesh/old_routes.h"

namespace coterie::mesh {
namespace {

constexpr std::size_t kInstancesTried = 3;
constexpr Duration kReportTimeout = 2s;
constexpr std::size_t kReportsAtOnce = 128;
constexpr Duration kSubscribersCheckInterval = 500ms;
// From this age on, subscribers look at the mirror themselves, each with its own limit.
constexpr Duration kMirrorLagging = 3s;
constexpr Duration kOldRoutesCheckInterval = 5s;
constexpr std::size_t kOldRoutesNamedMax = 10;

}  // namespace

ControlPlane::ControlPlane(Parts parts)
    : parts_(std::move(parts)),
      mirror_(parts_.world, parts_.shards, parts_.peers, parts_.feeds),
      writer_(
          mirror_, [this] { return LiveNodeNames(); }, parts_.request_timeout),
      checker_(mirror_, writer_, parts_.name, [this] { return LiveNodeNames(); }),
      ca_(mirror_, writer_, [this] { return parts_.users.users()->secret; }),
      proxies_(parts_.world, mirror_.registry()),
      metrics_(world().metrics().AddSource([this](MetricSamples& samples) {
        proxies_.CollectMetrics(samples);
        samples.Add(Metric::kMeshChecks, static_cast<double>(checker_.size()));
        samples.Add(Metric::kMeshAge, std::chrono::duration<double>(mirror_.age()).count());
      })) {
  parts_.peers.OnCall(node::Method::kMesh, [this](NodeId, std::string body, Instant deadline) {
    return ServePeer(std::move(body), deadline);
  });
}

void ControlPlane::Start() {
  mirror_.Start();
  writer_.Start();
  checker_.Start();
  scope_.Spawn(WatchForSubscribers());
  scope_.Spawn(WatchOldRoutes());
}

Task<void> ControlPlane::WatchOldRoutes() {
  for (;;) {
    std::vector<std::string> routes;
    if (mirror_.shard() && writer_.leads())
      routes = RoutesWithoutConsent(registry(), *parts_.users.users());
    if (routes.empty()) {
      world().Clear(ConditionKind::kRouteWithoutConsent);
    } else {
      const std::size_t count = routes.size();
      routes.resize(std::min(count, kOldRoutesNamedMax));
      world().Raise(
          ConditionKind::kRouteWithoutConsent, {},
          fmt::format("Routes without consent ({}): {}.", count, fmt::join(routes, ", ")));
    }
    if (mirror_.shard()) {
      co_await runtime::Sleep(world().executor(), kOldRoutesCheckInterval);
    } else {
      co_await parts_.shards.directory().control().changed().Wait();
    }
  }
}

Task<void> ControlPlane::WatchForSubscribers() {
  Subscriptions& subscriptions = mirror_.subscriptions();
  const auto state = [this] {
    return std::tuple(parts_.users.users()->revision, mirror_.shard().has_value(),
                      registry().index() == Registry::kEmptyIndex);
  };
  bool changed = false;
  for (auto seen = state();;) {
    if (subscriptions.empty()) {
      co_await subscriptions.added().Wait();
      seen = state();
    }
    co_await runtime::Sleep(world().executor(), kSubscribersCheckInterval);
    // Twice, because AccessControl may learn of new users a moment after their store.
    const auto now = state();
    const bool changed_before = std::exchange(changed, std::exchange(seen, now) != now);
    if (changed || changed_before || mirror_.age() > kMirrorLagging) subscriptions.NotifyAll();
  }
}

std::set<std::string> ControlPlane::LiveNodeNames() const {
  const placement::ClusterMapPtr map = parts_.shards.directory().map();
  std::set<std::string> names;
  for (const auto& [id, info] : map->nodes) names.insert(info.name);
  for (const node::NodeHealth& one : parts_.detector.Unhealthy()) {
    names.erase(map->NameOf(one.node));
  }
  return names;
}

void ControlPlane::LogWarnings(const std::vector<std::string>& warnings) {
  for (const std::string& warning : warnings) {
    if (const auto omitted = warnings_.Admit(world().Now(), warning))
      world().log().Warn("mesh", "{}{}", warning, *omitted);
  }
}

Task<Result<Reply>> ControlPlane::Execute(const Caller* caller, Command command) {
  if (caller->access.on()) COT_CO_TRY(co_await Sync());
  COT_CO_TRY(caller->Authorize(registry(), command));
  co_return co_await writer_.Submit(std::move(command));
}

Task<Result<std::string>> ControlPlane::ServePeer(std::string body, Instant deadline) {
  PeerRequest request;
  if (!request.ParseFromString(body))
    co_return Fail(ErrorCode::kMalformed, "a request of the service mesh");
  if (request.report()) co_return proxies_.MakeReport().SerializeAsString();
  Reply reply;
  if (request.read_index()) {
    COT_CO_ASSIGN(const std::uint64_t index, co_await mirror_.ReadIndex(deadline));
    reply.set_index(index);
  } else {
    COT_CO_ASSIGN(reply, co_await writer_.Enqueue(request.command(), deadline));
  }
  co_return reply.SerializeAsString();
}

Task<void> ControlPlane::FetchReport(NodeId node, Result<Report>* report) {
  if (node == parts_.shards.directory().self()) {
    *report = proxies_.MakeReport();
    co_return;
  }
  PeerRequest request;
  request.set_report(true);
  const auto bytes = co_await parts_.shards.CallNode(
      node, {}, node::Method::kMesh, request.SerializeAsString(), world().Now() + kReportTimeout);
  if (!bytes) *report = std::unexpected(bytes.error());
  if (bytes && !(*report)->ParseFromString(*bytes))
    *report = Fail(ErrorCode::kMalformed, "a report");
}

Task<std::map<std::string, Result<Report>>> ControlPlane::GatherReports() {
  const placement::ClusterMapPtr map = parts_.shards.directory().map();
  std::map<std::string, Result<Report>> reports;
  const auto fetch = [&](std::size_t i) {
    const auto& [id, info] = *std::next(map->nodes.begin(), static_cast<std::ptrdiff_t>(i));
    return FetchReport(id, &reports[info.name]);
  };
  co_await runtime::ForEachAtOnce(&world().executor(), map->nodes.size(), kReportsAtOnce, &fetch);
  co_return reports;
}

Result<std::vector<runtime::Address>> ControlPlane::Resolve(const std::string& host) {
  std::vector<runtime::Address> addresses;
  const std::optional<DnsName> name = ParseDnsName(host, registry().settings());
  if (!name || name->kind != DnsName::Kind::kService || !registry().HasService(name->subject))
    return addresses;
  if (!AdmissionOf(registry(), name->subject).Contains(kNodeCaller)) {
    ++proxies_.TrafficOf(kNodeCaller, name->subject).denied;
    return Fail(ErrorCode::kConnectFailed,
                fmt::format("The rules of service '{}' do not admit the caller '{}'.",
                            name->subject, kNodeCaller));
  }
  std::vector<Endpoint> endpoints = Discover(registry(), *name, site());
  std::erase_if(endpoints, std::mem_fn(&Endpoint::mutual_tls));
  if (registry().PolicyOf(name->subject)->require_mtls) endpoints.clear();
  if (endpoints.empty())
    return Fail(
        ErrorCode::kConnectFailed,
        fmt::format("Service '{}' has no healthy instance that accepts calls without mutual TLS.",
                    name->subject));
  DrawByWeight(endpoints, kInstancesTried, world().random());
  for (const Endpoint& endpoint : endpoints)
    addresses.emplace_back(endpoint.address(), endpoint.instance().port());
  return addresses;
}

}  // namespace coterie::mesh

#include "node/mesh/control_plane.h"

#include <fmt/format.h>
#include <set>
#include <utility>
#include "base/feature.h"
#include "mesh/names.h"
#include "runtime/at_once.h"

namespace coterie::mesh {
namespace {

constexpr std::size_t kInstancesTried = 3;
constexpr Duration kReportTimeout = 2s;

}  // namespace

ControlPlane::ControlPlane(Parts parts)
    : parts_(std::move(parts)),
      mirror_(parts_.world, parts_.shards, parts_.feeds),
      writer_(mirror_, [this] { return LiveNodeNames(); }),
      checker_(mirror_, writer_, parts_.name, [this] { return LiveNodeNames(); }),
      ca_(mirror_, writer_, [this] { return parts_.users.users()->secret; }),
      proxies_(mirror_.registry()),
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
}

std::set<std::string> ControlPlane::LiveNodeNames() const {
  const placement::ClusterMapPtr map = parts_.shards.directory().map();
  std::set<std::string> names;
  for (const auto& [id, info] : map->nodes) names.insert(info.name);
  for (const node::NodeHealth& one : parts_.detector.view()) {
    if (one.health != node::Health::kAlive) names.erase(map->NameOf(one.node));
  }
  return names;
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
  const node::Directory& directory = parts_.shards.directory();
  if (node == directory.self()) *report = proxies_.MakeReport();
  if (node == directory.self() || !HasFeature(directory.map()->active_version, Feature::kMesh))
    co_return;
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
  co_await runtime::ForEachAtOnce(&world().executor(), map->nodes.size(), map->nodes.size(),
                                  &fetch);
  co_return reports;
}

Result<std::vector<runtime::Address>> ControlPlane::Resolve(const std::string& host) {
  std::vector<runtime::Address> addresses;
  const std::optional<DnsName> name = ParseDnsName(host, registry().settings());
  if (!name || name->kind != DnsName::Kind::kService || !registry().HasService(name->subject))
    return addresses;
  std::vector<Endpoint> endpoints = Discover(registry(), *name, site());
  std::erase_if(endpoints, std::mem_fn(&Endpoint::mutual_tls));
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

#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>
#include "base/log_throttle.h"
#include "service/mesh/caller.h"
#include "service/mesh/checker.h"
#include "service/mesh/proxies.h"
#include "service/mesh/workload_ca.h"

namespace coterie::mesh {

/// A node's part of the service mesh, which the Consul, DNS, xDS and admin front ends share. It
/// runs on the first reactor, and does nothing until the registry's keyspace exists.
class ControlPlane {
 public:
  /// All outlive it.
  struct Parts {
    runtime::World& world;
    node::ShardClient& shards;
    node::Peers& peers;
    node::Feeds& feeds;
    const node::FailureDetector& detector;
    node::UserStore& users;
    std::string name;
    std::string site;
    std::function<Duration()> request_timeout;
  };

  explicit ControlPlane(Parts parts);
  void Start();

  runtime::World& world() const { return parts_.world; }
  const std::string& site() const { return parts_.site; }
  const Registry& registry() { return mirror_.registry(); }
  Mirror& mirror() { return mirror_; }
  Writer& writer() { return writer_; }
  WorkloadCa& ca() { return ca_; }
  Proxies& proxies() { return proxies_; }
  std::set<std::string> LiveNodeNames() const;

  Task<Status> Sync() { return mirror_.Sync(world().Now() + kRegistryTimeout); }
  /// Authorizes a client's command and submits it. `caller` outlives the task.
  Task<Result<Reply>> Execute(const Caller* caller, Command command);
  /// Logs Field::warnings of a request, because Consul's responses have no place for them.
  void LogWarnings(const std::vector<std::string>& warnings);
  /// The report of each node, by its name.
  Task<std::map<std::string, Result<Report>>> GatherReports();
  /// As net::ServiceClient::Discovery, for names such as `web.service.consul`.
  Result<std::vector<runtime::Address>> Resolve(const std::string& host);

 private:
  /// Looks, on behalf of all subscribers, for the changes that concern them and have no topic.
  Task<void> WatchForSubscribers();
  /// The registry's leader raises the condition for RoutesWithoutConsent.
  Task<void> WatchOldRoutes();
  Task<Result<std::string>> ServePeer(std::string body, Instant deadline);
  Task<void> FetchReport(NodeId node, Result<Report>* report);

  const Parts parts_;
  Mirror mirror_;
  Writer writer_;
  Checker checker_;
  WorkloadCa ca_;
  Proxies proxies_;
  LogThrottle warnings_;
  std::shared_ptr<const Metrics::Source> metrics_;
  runtime::Scope scope_;
};

}  // namespace coterie::mesh

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "placement/cluster_map.h"
#include "runtime/sim/simulation.h"
#include "runtime/sync.h"
#include "server/server.h"

namespace coterie::sim {

/// Any number of whole servers in one simulation: seven founders, and nodes that join them. A
/// machine is named by its position, which need not match its node ID.
class ScaleCluster {
 public:
  static constexpr std::size_t kFounders = 7;
  using Job = std::function<runtime::Task<void>(server::Server&)>;
  using Request = std::function<runtime::Task<Status>(server::Server&)>;

  ScaleCluster(std::uint64_t seed, std::function<void(std::string_view)> log);

  runtime::Simulation& simulation() { return simulation_; }
  std::size_t size() const { return machines_.size(); }
  runtime::NodeHandle handle(std::size_t machine) const { return machines_[machine].handle; }
  /// 0: it has not joined yet.
  NodeId id(std::size_t machine) const { return machines_[machine].id; }
  /// Null: it does not serve.
  server::Server* server(std::size_t machine) const { return machines_[machine].server; }
  /// The machines that serve, in order.
  std::vector<std::size_t> Serving() const;
  /// A random one of them. Requires: there is one.
  std::size_t AnyServing();
  /// The newest that a founder knows.
  placement::ClusterMapPtr map() const;
  /// Why servers crashed, or did not start.
  const std::vector<std::string>& failures() const { return failures_; }

  /// Starts `count` more machines. The first call starts the founders.
  void Add(std::size_t count);
  /// Runs `job` on a machine that serves. The job ends with the machine.
  void Post(std::size_t machine, Job job);
  /// Runs `request` on any machine, and repeats it until it succeeds or `limit` has passed.
  Status Retry(const Request& request, Duration limit);
  /// Runs the simulation until `done` holds, which is asked every 100 ms. False: `limit` passed.
  bool Await(const std::function<bool()>& done, Duration limit);
  /// Whether every running machine serves, is ready, and has the newest map.
  bool AllFollow() const;

 private:
  struct Machine {
    runtime::NodeHandle handle;
    node::NodeConfig config;
    NodeId id;
    server::Server* server = nullptr;
    std::deque<Job> jobs;
    runtime::Notification* posted = nullptr;
  };

  runtime::Task<void> Serve(Machine* machine, runtime::World* world);

  std::deque<Machine> machines_;
  std::vector<std::string> failures_;
  runtime::Simulation simulation_;  // last, because its nodes use the members above
};

}  // namespace coterie::sim

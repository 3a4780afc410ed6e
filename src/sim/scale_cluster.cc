#include "sim/scale_cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "runtime/scope.h"

namespace coterie::sim {
namespace {

using runtime::Task;

constexpr Duration kPollInterval = 100ms;
constexpr Duration kRetryPause = 500ms;
constexpr std::size_t kHostsPerSubnet = 250;

node::MemberConfig MemberAt(std::size_t machine) {
  const std::string host =
      fmt::format("10.0.{}.{}", machine / kHostsPerSubnet, 1 + (machine % kHostsPerSubnet));
  return {.id = NodeId(machine + 1),
          .name = fmt::format("n{}", machine + 1),
          .peer = {host, 7071},
          .addresses = {{"admin", {host, 7070}}, {"etcd", {host, 2379}}}};
}

node::NodeConfig ConfigAt(std::size_t machine) {
  const node::MemberConfig self = MemberAt(machine);
  node::NodeConfig config;
  config.name = self.name;
  config.cluster = "scale";
  config.data_dir = "/data";
  config.peer_listen = self.peer;
  config.listen = self.addresses;
  config.security.insecure = true;
  const bool founder = machine < ScaleCluster::kFounders;
  if (founder) config.id = self.id;
  for (std::size_t i = 0; i < ScaleCluster::kFounders; ++i) {
    if (founder) config.members.push_back(MemberAt(i));
    if (!founder) config.join.push_back(MemberAt((machine + i) % ScaleCluster::kFounders).peer);
  }
  return config;
}

Task<void> StoreResult(Task<Status> task, std::shared_ptr<std::optional<Status>> result) {
  Status status = co_await std::move(task);
  *result = std::move(status);
}

}  // namespace

ScaleCluster::ScaleCluster(std::uint64_t seed, std::function<void(std::string_view)> log)
    : simulation_({.seed = seed,
                   .streams = {.split = 0},
                   .log_minimum = log ? LogLevel::kInfo : LogLevel::kError,
                   .log = std::move(log)}) {
  simulation_.OnCrash([this](runtime::NodeHandle node, const std::string& reason) {
    failures_.push_back(fmt::format("{} crashed: {}", simulation_.name(node), reason));
  });
}

std::vector<std::size_t> ScaleCluster::Serving() const {
  std::vector<std::size_t> serving;
  for (std::size_t i = 0; i < size(); ++i) {
    if (server(i) != nullptr) serving.push_back(i);
  }
  return serving;
}

std::size_t ScaleCluster::AnyServing() {
  for (;;) {
    const std::size_t machine = simulation_.random().Below(size());
    if (server(machine) != nullptr) return machine;
  }
}

placement::ClusterMapPtr ScaleCluster::map() const {
  auto newest = std::make_shared<const placement::ClusterMap>();
  for (std::size_t i = 0; i < kFounders; ++i) {
    if (server(i) == nullptr) continue;
    placement::ClusterMapPtr known = server(i)->node().control().map();
    if (known->version > newest->version) newest = std::move(known);
  }
  return newest;
}

void ScaleCluster::Add(std::size_t count) {
  for (; count > 0; --count) {
    node::NodeConfig config = ConfigAt(size());
    Machine* const machine = &machines_.emplace_back();
    machine->handle = simulation_.AddNode(config.name, config.peer_listen.host);
    machine->config = std::move(config);
    simulation_.Start(machine->handle,
                      [this, machine](runtime::World& world) { return Serve(machine, &world); });
  }
}

Task<void> ScaleCluster::Serve(Machine* machine, runtime::World* world) {
  auto started =
      co_await server::Server::Start(*world, machine->config, storage::MemoryEngineFactory());
  if (!started) {
    failures_.push_back(
        fmt::format("{} did not start: {}", machine->config.name, Describe(started.error())));
    co_return;
  }
  runtime::Notification posted(world->executor());
  const auto unlist = [](Machine* listed) { listed->server = nullptr; };
  const std::unique_ptr<Machine, decltype(unlist)> listing(machine, unlist);
  machine->server = started->get();
  machine->posted = &posted;
  machine->id = machine->server->node().config().id;
  // A job's coroutine may refer to what its function holds.
  std::deque<Job> begun;
  for (runtime::Scope jobs;;) {
    if (jobs.empty()) begun.clear();
    for (; !machine->jobs.empty(); machine->jobs.pop_front()) {
      jobs.Spawn(begun.emplace_back(std::move(machine->jobs.front()))(*machine->server));
    }
    co_await posted.Wait();
  }
}

void ScaleCluster::Post(std::size_t machine, Job job) {
  COT_ASSERT(server(machine) != nullptr);
  machines_[machine].jobs.push_back(std::move(job));
  machines_[machine].posted->NotifyAll();
}

Status ScaleCluster::Retry(const Request& request, Duration limit) {
  const Instant deadline = simulation_.Now() + limit;
  for (;;) {
    const auto result = std::make_shared<std::optional<Status>>();
    Post(AnyServing(),
         [request, result](server::Server& at) { return StoreResult(request(at), result); });
    if (!simulation_.RunUntil([&] { return result->has_value(); }, limit)) {
      return FailUnknown(ErrorCode::kTimedOut, "the request never ended");
    }
    if (**result || simulation_.Now() >= deadline) return **result;
    simulation_.RunFor(kRetryPause);
  }
}

bool ScaleCluster::Await(const std::function<bool()>& done, Duration limit) {
  for (const Instant deadline = simulation_.Now() + limit; !done();) {
    if (simulation_.Now() >= deadline || !failures_.empty()) return false;
    simulation_.RunFor(kPollInterval);
  }
  return true;
}

bool ScaleCluster::AllFollow() const {
  const std::uint64_t version = map()->version;
  return version != 0 && std::ranges::all_of(machines_, [&](const Machine& machine) {
           if (!simulation_.running(machine.handle)) return true;
           if (machine.server == nullptr) return false;
           node::Node& node = machine.server->node();
           return node.control().map()->version >= version && node.ready();
         });
}

}  // namespace coterie::sim

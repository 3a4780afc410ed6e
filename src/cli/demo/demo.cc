#include "cli/demo/demo.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>

#include "cli/config/config.h"
#include "cli/config/keyspace_text.h"
#include "cli/security/cert_files.h"
#include "client/admin_client.h"
#include "client/cluster_nodes.h"
#include "client/owner.h"
#include "node/host/join.h"

namespace coterie::cli {
namespace {

constexpr int kNodesMax = 9;
constexpr Duration kStopGrace = 5s;
constexpr Duration kCertificatesLast = std::chrono::days(365);

/// The keyspaces of a demo without --production-defaults.
constexpr std::string_view kDefaultKeyspaces[] = {
    "main:redis-database=1",
    "cart:replication=leaderless:replicas=3:read=1:write=1:conflict=crdt:redis-database=0",
    "lock:replication=paxos:replicas=3:redis-database=2"};
/// They replace the examples of doors.inc, which use the keyspaces above.
constexpr std::string_view kProductionRedisExamples =
    "redis-cli{tls}{certs} -h {host} SET visits 1\n"
    "redis-cli{tls}{certs} -h {host} INCR visits\n";

/// "127.0.0.1" and 2 give "127.0.0.3". Error kInvalidArgument unless all of it is loopback.
Result<std::string> AddressAfter(const std::string& first, int distance) {
  in_addr address;
  if (inet_pton(AF_INET, first.c_str(), &address) != 1) {
    return Fail(ErrorCode::kInvalidArgument, fmt::format("'{}' is not an IPv4 address.", first));
  }
  address.s_addr = htonl(ntohl(address.s_addr) + static_cast<std::uint32_t>(distance));
  char text[INET_ADDRSTRLEN];
  inet_ntop(AF_INET, &address, text, sizeof text);
  if (ntohl(address.s_addr) >> 24 != 127) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("A demo listens on 127.x.x.x only, not on {}.", text));
  }
  return std::string(text);
}

/// Node n`number` of the demo, not yet started. Error kInvalidArgument.
Result<DemoNode> PlanNode(const DemoState& state, int number) {
  DemoNode node;
  node.id = static_cast<std::uint64_t>(number);
  node.name = fmt::format("n{}", number);
  COT_ASSIGN(node.host, AddressAfter(state.first_address, number - 1));
  node.config_path = fmt::format("{}/{}.toml", state.dir, node.name);
  node.log_path = fmt::format("{}/{}.log", state.dir, node.name);
  return node;
}

/// Its nodes know one another by their addresses, so a demo is started again where it was.
std::string FirstAddressOf(const DemoOptions& options) {
  if (!options.first_address.empty()) return options.first_address;
  const auto earlier =
      options.dir ? LoadDemo(AbsolutePath(*options.dir)) : Fail(ErrorCode::kNoDemo);
  return earlier ? earlier->first_address : "127.0.0.1";
}

Result<DemoState> PlanDemo(const DemoOptions& options) {
  if (options.nodes < 1 || options.nodes > kNodesMax) {
    return Fail(ErrorCode::kInvalidArgument, fmt::format("A demo has 1 to {} nodes.", kNodesMax));
  }
  if (options.data_centers > options.nodes) {
    return Fail(ErrorCode::kInvalidArgument, "Each data center needs a node.");
  }
  if (options.delay != Duration::zero() && options.data_centers < 2) {
    return Fail(ErrorCode::kInvalidArgument, "--delay requires --data-centers 2 or more.");
  }
  if (options.sites > options.nodes) {
    return Fail(ErrorCode::kInvalidArgument, "Each site needs a node.");
  }
  DemoState state;
  state.temporary = !options.dir.has_value();
  state.executable = options.executable.empty() ? SelfExecutable() : options.executable;
  state.first_address = FirstAddressOf(options);
  state.tls = options.tls;
  state.production_defaults = options.production_defaults;
  state.made = options.nodes;
  // Before anything is made on disk.
  COT_TRY(AddressAfter(state.first_address, 0));
  COT_TRY(AddressAfter(state.first_address, options.nodes - 1));
  if (options.dir) {
    state.dir = AbsolutePath(*options.dir);
    COT_TRY(MakeDirectories(state.dir));
  } else {
    COT_ASSIGN(state.dir, MakeTemporaryDirectory("demo-"));
  }
  for (int number = 1; number <= options.nodes; ++number) {
    COT_ASSIGN(DemoNode node, PlanNode(state, number));
    state.nodes.push_back(std::move(node));
  }
  return state;
}

/// A directory used before: its demo must have ended, and data of n nodes serves n nodes only.
/// Where nodes came or went, those that are left are started as they were. True: `state` is such.
Result<bool> TakeEarlierDemo(DemoState& state) {
  Result<DemoState> earlier = LoadDemo(state.dir);
  if (!earlier) {
    if (earlier.error().code == ErrorCode::kNoDemo) return false;
    return std::unexpected(earlier.error());
  }
  if (earlier->AnyAlive()) {
    return Fail(ErrorCode::kDataDirInUse,
                fmt::format("A demo runs in {}; stop it with `coterie demo --stop --dir {}`.",
                            state.dir, state.dir));
  }
  if (earlier->nodes.size() != state.nodes.size()) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("{} holds the data of {} nodes, not of {}; name another directory.",
                            state.dir, earlier->nodes.size(), state.nodes.size()));
  }
  if (state.production_defaults && !earlier->production_defaults) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("{} holds a demo that was created without --production-defaults. "
                            "Omit the option, or choose another directory.",
                            state.dir));
  }
  state.production_defaults = earlier->production_defaults;
  if (!earlier->Changed()) return false;
  state.tls = earlier->tls;
  state.first_address = earlier->first_address;
  state.made = earlier->made;
  state.nodes = std::move(earlier->nodes);
  return true;
}

node::DoorAddresses DoorsOf(const DemoNode& node) {
  node::DoorAddresses all;
  for (const door::DoorInfo& door : door::kDoors) all.emplace(door.name, node.at(door.name));
  return all;
}

/// What every node of the demo is told.
node::NodeConfig ConfigOf(const DemoState& state, const DemoNode& node) {
  node::NodeConfig config;
  config.id = NodeId(node.id);
  config.name = node.name;
  config.cluster = "demo";
  config.data_dir = fmt::format("{}/{}", state.dir, node.name);
  config.peer_listen = node.peer();
  config.listen = DoorsOf(node);
  config.demo = true;
  config.security.certs = state.CertsOf(node.name);
  return config;
}

Status IssueFor(const DemoState& state, security::Certificate holder) {
  if (!state.tls) return Ok();
  const auto made = IssueCertificate(state.dir + "/certs", std::move(holder), kCertificatesLast);
  return made ? Ok() : Status(std::unexpected(made.error()));
}

Status IssueForNode(const DemoState& state, const DemoNode& node) {
  return IssueFor(
      state, {.name = node.name, .role = security::Role::kNode, .hosts = {node.host, "localhost"}});
}

/// What a demo's nodes and clients show each other.
Status MakeCertificates(const DemoState& state) {
  if (!state.tls) return Ok();
  if (!ListCertificates(state.dir + "/certs")) {
    COT_TRY(InitAuthority(state.dir + "/certs", "demo", 10 * kCertificatesLast));
  }
  for (const DemoNode& node : state.nodes) COT_TRY(IssueForNode(state, node));
  return IssueFor(state, {.name = DemoState::kClientHolder});
}

Status WriteConfig(const DemoNode& node, const node::NodeConfig& config) {
  return WriteTextFile(
      node.config_path,
      "# Written by `coterie demo`, for a demo: with demo = true whoever reaches the admin port "
      "may\n"
      "# inject faults (POST /fault). Take that line out of a file made from this one.\n" +
          ConfigFileText(config));
}

Status WriteConfigs(const DemoState& state, const DemoOptions& options) {
  std::vector<node::MemberConfig> members;
  for (const DemoNode& node : state.nodes) {
    const std::size_t site =
        members.size() * static_cast<std::size_t>(options.sites) / state.nodes.size();
    members.push_back({NodeId(node.id), node.name, node.peer(), DoorsOf(node),
                       options.sites == 0 ? "" : fmt::format("s{}", site + 1)});
  }
  std::vector<keyspace::Promise> keyspaces;
  for (const std::string_view text : kDefaultKeyspaces) {
    COT_ASSIGN(keyspace::Promise promise, ParseKeyspace(text));
    // A demo of one or two nodes has as many copies as it can.
    promise.replicas = std::min(promise.replicas, static_cast<std::uint32_t>(state.nodes.size()));
    keyspaces.push_back(std::move(promise));
  }
  for (const DemoNode& node : state.nodes) {
    node::NodeConfig config = ConfigOf(state, node);
    config.members = members;
    if (options.data_centers > 0) {
      const auto position = &node - state.nodes.data();
      config.data_center =
          fmt::format("dc{}", position * options.data_centers / std::ssize(state.nodes) + 1);
    }
    if (!state.production_defaults) config.default_keyspaces = keyspaces;
    config.log_level = options.log_level;
    config.demo_delay = options.delay;
    COT_TRY(WriteConfig(node, config));
  }
  return Ok();
}

Status LaunchNode(DemoState& state, DemoNode& node, bool end_with_parent) {
  LaunchSpec spec;
  spec.executable = state.executable;
  spec.arguments = {"start", "--config", node.config_path};
  spec.log_path = node.log_path;
  spec.end_with_parent = end_with_parent;
  COT_ASSIGN(node.process, Launch(spec));
  return Ok();
}

/// Errors: kStopped or what its log says (a node ended), kCancelled, kTimedOut.
Status WaitReady(const std::vector<DemoNode>& nodes, Duration limit,
                 const std::function<bool()>& interrupted) {
  constexpr Duration kPause = 25ms;
  const Instant deadline = MonotonicNow() + limit;
  std::vector<runtime::Address> admins;
  for (const DemoNode& node : nodes) admins.push_back(node.admin());
  const DemoNode* late = nullptr;
  std::string names;
  for (Duration left = limit; left > Duration::zero(); left = deadline - MonotonicNow()) {
    for (const DemoNode& node : nodes) {
      if (StateOf(node.process) == ProcessState::kGone) return std::unexpected(EndedError(node));
    }
    if (interrupted()) return Fail(ErrorCode::kCancelled, "The start was interrupted.");
    late = nullptr;
    names.clear();
    // While users are asked for a demo's own commands look as the owners of its nodes.
    for (const DemoNode& node : nodes) (void)UseOwnerOf(node.data_dir());
    const auto reports = AskStatus(admins, std::min<Duration>(left, 1s));
    for (std::size_t i = 0; i < reports.size(); ++i) {
      if (reports[i] && reports[i]->ready && reports[i]->name == nodes[i].name) continue;
      if (late == nullptr) late = &nodes[i];
      names += (names.empty() ? "" : ", ") + nodes[i].name;
    }
    if (late == nullptr) return Ok();
    SleepFor(std::min(kPause, left));
  }
  return Fail(ErrorCode::kTimedOut, fmt::format("Not ready in time: {}. Last words of {}: {}",
                                                names, late == nullptr ? "nobody" : late->name,
                                                late == nullptr ? "" : LastWords(late->log_path)));
}

/// A node is ready once `main` serves, but `redis` elects its leader separately. A cluster that
/// stays unhealthy is still started, so that `coterie status` can say why.
void WaitHealthy(const std::vector<DemoNode>& nodes, Duration limit,
                 const std::function<bool()>& interrupted) {
  std::vector<AdminRequest> requests;
  requests.reserve(nodes.size());
  for (const DemoNode& node : nodes) requests.push_back({node.admin(), "GET", "/healthz", "", ""});
  const auto healthy = [](const Result<Json>& answer) { return answer.has_value(); };
  for (const Instant until = MonotonicNow() + limit; MonotonicNow() < until && !interrupted();) {
    if (std::ranges::all_of(CallAdmin(requests, 2s), healthy)) return;
    SleepFor(25ms);
  }
}

/// The data of an earlier release is served at the previous format version, without newer features,
/// until the leader has heard from every node.
void WaitForFormatVersion(const std::vector<DemoNode>& nodes,
                          const std::function<bool()>& interrupted) {
  constexpr Duration kLimit = 15s;
  std::vector<AdminRequest> requests;
  requests.reserve(nodes.size());
  for (const DemoNode& node : nodes) requests.push_back({node.admin(), "GET", "/upgrade", "", ""});
  const auto is_behind = [](const Result<Json>& state) {
    if (!state) return false;
    const auto active = (*state)["active_version"].Int();
    return active < (*state)["supported_version"].Int() && active != (*state)["held_version"].Int();
  };
  for (const Instant until = MonotonicNow() + kLimit; MonotonicNow() < until && !interrupted();) {
    if (std::ranges::none_of(CallAdmin(requests, kLimit), is_behind)) return;
    SleepFor(50ms);
  }
}

/// Nodes report their data centers a moment after they are ready, and a placement needs them.
void WaitForDataCenters(const std::vector<DemoNode>& nodes,
                        const std::function<bool()>& interrupted) {
  std::vector<AdminRequest> requests;
  requests.reserve(nodes.size());
  for (const DemoNode& node : nodes) requests.push_back({node.admin(), "GET", "/nodes", "", ""});
  const auto knows_all = [](const Result<Json>& map) {
    const auto labeled = [](const Json& node) {
      return node["data_center"].Text().starts_with("dc");
    };
    return !map || std::ranges::all_of((*map)["nodes"].items(), labeled);
  };
  for (const Instant until = MonotonicNow() + 10s; MonotonicNow() < until && !interrupted();) {
    if (std::ranges::all_of(CallAdmin(requests, 2s), knows_all)) return;
    SleepFor(50ms);
  }
}

void StopProcesses(const DemoState& state) {
  // All of them get the signal before any is waited for.
  for (const DemoNode& node : state.nodes) (void)RequestStop(node.process);
  for (const DemoNode& node : state.nodes) Stop(node.process, kStopGrace);
}

/// Asked before anything starts: a foreign node that answers on one of our ports would pass for
/// ours.
Status CheckPorts(const std::vector<DemoNode>& nodes) {
  for (const DemoNode& node : nodes) {
    std::vector<runtime::Address> listens;
    for (const door::DoorInfo& door : door::kDoors) listens.push_back(node.at(door.name));
    listens.push_back(node.peer());
    for (const runtime::Address& address : listens) {
      const Status free = CheckFree(address);
      if (free) continue;
      return Fail(free.error().code, fmt::format("Node {}: {}.", node.name, free.error().message));
    }
  }
  return Ok();
}

Status LaunchAndWait(DemoState& state, const DemoOptions& options,
                     const std::function<bool()>& interrupted) {
  COT_TRY(CheckPorts(state.nodes));
  for (DemoNode& node : state.nodes) {
    RemoveTree(node.log_path);  // so that its last words are of this start
    COT_TRY(LaunchNode(state, node, options.end_with_parent));
  }
  COT_TRY(SaveDemo(state));
  COT_TRY(WaitReady(state.nodes, options.ready_within, interrupted));
  if (!state.Changed()) WaitForFormatVersion(state.nodes, interrupted);
  if (state.production_defaults) WaitHealthy(state.nodes, options.ready_within, interrupted);
  if (options.data_centers > 0 && !state.Changed()) WaitForDataCenters(state.nodes, interrupted);
  return RememberDemo(state.dir);
}

}  // namespace

Result<DemoState> StartDemo(const DemoOptions& options, const std::function<bool()>& interrupted) {
  COT_ASSIGN(DemoState state, PlanDemo(options));
  COT_ASSIGN(const FileLock lock, LockDemo(state.dir));
  COT_ASSIGN(const bool as_it_was, TakeEarlierDemo(state));
  if (!as_it_was) COT_TRY(WriteConfigs(state, options));
  COT_TRY(MakeCertificates(state));
  UseCertificates(state.CertsOf(DemoState::kClientHolder));
  const Status started = LaunchAndWait(state, options, interrupted);
  if (started) return state;
  StopProcesses(state);
  if (state.temporary) RemoveTree(state.dir);
  return std::unexpected(started.error());
}

Status StopDemo(const std::string& dir) {
  COT_ASSIGN(const FileLock lock, LockDemo(dir));
  COT_ASSIGN(DemoState state, LoadDemo(dir));
  StopProcesses(state);
  ForgetDemo(dir);
  state.stopped = true;
  COT_TRY(SaveDemo(state));
  if (state.temporary) RemoveTree(dir);
  return Ok();
}

Status RestartNode(DemoState& state, std::string_view name) {
  COT_ASSIGN(const FileLock lock, LockDemo(state.dir));
  COT_ASSIGN(state, LoadDemo(state.dir));  // another command may have started it
  const auto node = std::ranges::find(state.nodes, name, &DemoNode::name);
  if (node == state.nodes.end()) {
    return Fail(ErrorCode::kInvalidArgument, fmt::format("There is no node '{}'.", name));
  }
  if (StateOf(node->process) != ProcessState::kGone) {
    return Fail(ErrorCode::kDataDirInUse, fmt::format("{} still runs; kill it first.", name));
  }
  COT_TRY(LaunchNode(state, *node, /*end_with_parent=*/false));
  return SaveDemo(state);
}

namespace {

/// A join token if the demo has authentication and no certificates, and otherwise "".
Result<std::string> CreateDemoJoinToken(const DemoState& state) {
  if (state.tls) return "";
  const ClusterChoice cluster{.dir = state.dir};
  const Result<Json> session = AskCluster(cluster, {.method = "GET", .path = "/session"}, 2s);
  // If no node responds, the new one waits for them.
  const bool open = session ? (*session)["user"].IsNull() && (*session)["admin"].Bool()
                            : session.error().code != ErrorCode::kPermissionDenied;
  if (open) return "";
  AdminRequest request{
      .method = "POST", .path = "/nodes/token", .body = R"({"valid_for_s":"3600"})"};
  COT_ASSIGN(const Json created, AskCluster(cluster, std::move(request), kChangePatience));
  return created["token"].Text();
}

/// Starts the node and records it, so that stopping the demo stops it, too.
Result<DemoNode> LaunchAdded(DemoState& state) {
  COT_ASSIGN(const std::string token, CreateDemoJoinToken(state));
  COT_ASSIGN(const FileLock lock, LockDemo(state.dir));
  COT_ASSIGN(state, LoadDemo(state.dir));  // another command may have added one
  COT_ASSIGN(DemoNode node, PlanNode(state, state.made + 1));
  node.joined = true;
  COT_TRY(CheckPorts({node}));
  node::NodeConfig config = ConfigOf(state, node);
  config.id = NodeId();  // the cluster gives it one
  for (const DemoNode& other : state.nodes) config.join.push_back(other.peer());
  COT_TRY(IssueForNode(state, node));
  COT_TRY(WriteConfig(node, config));
  if (!token.empty()) {
    COT_TRY(MakeDirectories(node.data_dir()));
    COT_TRY(WriteTextFile(node.data_dir() + node::kJoinTokenFile, token));
  }
  COT_TRY(LaunchNode(state, node, /*end_with_parent=*/false));
  ++state.made;
  state.nodes.push_back(node);
  COT_TRY(SaveDemo(state));
  return node;
}

/// Changes what the demo remembers of a node; `change` answers whether to keep it.
Status ChangeRecord(DemoState& state, std::string_view name,
                    const std::function<bool(DemoNode&)>& change) {
  COT_ASSIGN(const FileLock lock, LockDemo(state.dir));
  COT_ASSIGN(state, LoadDemo(state.dir));
  const auto node = std::ranges::find(state.nodes, name, &DemoNode::name);
  if (node == state.nodes.end()) return Fail(ErrorCode::kNoNode, fmt::format("'{}'.", name));
  if (!change(*node)) state.nodes.erase(node);
  return SaveDemo(state);
}

}  // namespace

Result<DemoNode> AddDemoNode(DemoState& state, Duration ready_within,
                             const std::function<bool()>& interrupted) {
  UseCertificates(state.CertsOf(DemoState::kClientHolder));
  COT_ASSIGN(DemoNode node, LaunchAdded(state));
  // Without the lock: what a joiner waits for may need another command.
  const Status ready = WaitReady({node}, ready_within, interrupted);
  if (ready) {
    const std::vector<Result<NodeReport>> report = AskStatus({node.admin()}, 2s);
    if (report.front()) node.id = report.front()->id;
    COT_TRY(ChangeRecord(state, node.name, [&](DemoNode& recorded) {
      recorded.id = node.id;
      return true;
    }));
    return node;
  }
  if (ready.error().code == ErrorCode::kTimedOut) {
    return FailUnknown(ErrorCode::kTimedOut,
                       fmt::format("{} It runs and goes on joining: `coterie node list` tells when "
                                   "it is a member; `coterie node remove {}` ends it.",
                                   ready.error().message, node.name));
  }
  if (ready.error().code == ErrorCode::kCancelled) {
    Stop(node.process, kStopGrace);
    return FailUnknown(ErrorCode::kCancelled,
                       fmt::format("{0} was stopped and may be a member by now: `coterie node "
                                   "remove {0}` forgets it, `coterie fault restart {0}` lets it go "
                                   "on.",
                                   node.name));
  }
  // It ended by itself, for the reason that its log gives.
  COT_TRY(ChangeRecord(state, node.name, [](DemoNode&) { return false; }));
  return std::unexpected(ready.error());
}

Status RetireDemoNode(const std::string& dir, std::string_view name) {
  COT_ASSIGN(DemoState state, LoadDemo(dir));
  return ChangeRecord(state, name, [](DemoNode& node) {
    Stop(node.process, kStopGrace);
    return false;
  });
}

Error EndedError(const DemoNode& node) {
  const std::string words = LastWords(node.log_path);
  Error error{ErrorCode::kStopped, Outcome::kNotApplied,
              fmt::format("Node {} ({}) ended while starting: {}", node.name, node.host,
                          words.empty() ? "its log is empty." : words)};
  const std::size_t code = words.find("COT-");
  if (code == std::string::npos) return error;
  if (const ErrorInfo* info = FindError(words.substr(code, 8))) error.code = info->code;
  return error;
}

std::string LastWords(const std::string& log_path) {
  const Result<std::string> text = ReadTextFile(log_path);
  if (!text) return "";
  std::string_view rest = *text;
  std::string last;
  std::string with_code;
  while (!rest.empty()) {
    const std::size_t end = std::min(rest.find('\n'), rest.size());
    const std::string_view line = rest.substr(0, end);
    rest.remove_prefix(std::min(end + 1, rest.size()));
    if (line.empty()) continue;
    last = line;
    if (line.find("COT-") != std::string_view::npos) with_code = line;
  }
  std::string words = with_code.empty() ? last : with_code;
  // Who quotes it has an outcome and a hint of its own.
  for (const std::string_view end : {" (not applied)", " (outcome unknown)"}) {
    words.resize(std::min(words.find(end), words.size()));
  }
  return words;
}

namespace {

/// What may be tried at one door: its examples, each on a line of its own.
std::string ExamplesOf(const door::DoorInfo& door, const DemoState& state) {
  std::string all;
  for (const DemoNode& node : state.nodes) {
    all += (all.empty() ? "" : ",") + ToText(node.at(door.name));
  }
  const DemoNode& first = state.nodes.front();
  const bool replaced = state.production_defaults && door.name == "redis";
  const std::string filled = fmt::format(
      fmt::runtime(replaced ? kProductionRedisExamples : door.examples),
      fmt::arg("host", first.host), fmt::arg("at", ToText(first.at(door.name))),
      fmt::arg("all", all), fmt::arg("tls", state.tls ? " --tls" : ""),
      fmt::arg("s", state.tls ? "s" : ""), fmt::arg("certs", state.tls ? " $CERTS" : ""));
  std::string text;
  std::string_view rest = filled;
  while (!rest.empty()) {
    const std::size_t end = std::min(rest.find('\n'), rest.size());
    text += fmt::format("  {:<7} {}\n", text.empty() ? door.name : "", rest.substr(0, end));
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  return text;
}

}  // namespace

std::string ConsoleUrl(const DemoState& state) {
  return fmt::format("http{}://{}/", state.tls ? "s" : "", ToText(state.nodes.front().admin()));
}

std::string DemoBanner(const DemoState& state) {
  std::string text =
      fmt::format("\nA cluster of {} nodes is ready. Data: {}{}\n\n", state.nodes.size(), state.dir,
                  state.temporary ? " (removed when it stops)" : "");
  std::string ports;
  for (const door::DoorInfo& door : door::kDoors) {
    ports += fmt::format("{} :{}  ", door.name, door.port);
  }
  for (const DemoNode& node : state.nodes) {
    text += fmt::format("  {}  {:<11} {}pid {}\n", node.name, node.host, ports, node.process.pid);
  }
  text += fmt::format("\nConsole: {}\n\nIn another terminal:\n\n", ConsoleUrl(state));
  if (state.tls) {
    text += fmt::format("  CERTS=\"--cacert {0}/ca.crt --cert {0}/tls.crt --key {0}/tls.key\"\n",
                        state.CertsOf(DemoState::kClientHolder));
  }
  for (const door::DoorInfo& door : door::kDoors) text += ExamplesOf(door, state);
  text += fmt::format(
      "  look    {0} status\n"
      "          {0} keyspace list                 (and: keyspace explain {2})\n"
      "  grow    {0} node add                      (then: node drain n{1} --wait)\n",
      state.executable, state.made + 1, state.production_defaults ? "redis" : "cart");
  if (state.nodes.size() > 1) {
    const std::string& last = state.nodes.back().name;
    text += fmt::format(
        "  break   {0} fault partition {1}    (then: {0} fault heal)\n"
        "          {0} fault kill {1}         (then: {0} fault restart {1})\n",
        state.executable, last);
  }
  return text;
}

}  // namespace coterie::cli

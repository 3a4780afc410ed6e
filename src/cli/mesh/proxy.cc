// `coterie mesh proxy`: runs Envoy, and keeps a sidecar registered while its application is
// healthy.
#include <fmt/format.h>
#include <utility>
#include "base/text.h"
#include "cli/mesh/commands.h"
#include "client/process.h"
#include "net/http_call.h"
#include "net/http_url.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

constexpr Duration kSidecarLook = 1s;
constexpr Duration kSidecarHeartbeat = 4s;
constexpr Duration kSidecarProbeTimeout = 3s;

/// The application usually listens on loopback, where no node could check it. So it is checked from
/// here, and the result goes into a TTL check, which also fails when this process is gone.
class Sidecar {
 public:
  static Result<Sidecar> Create(MeshClient& client, const MeshOptions& options) {
    Sidecar sidecar(client, options);
    COT_ASSIGN(sidecar.listen_, runtime::ParseAddress(options.listen));
    COT_TRY(CheckFree(sidecar.listen_));
    COT_ASSIGN(sidecar.application_,
               net::ParseHttpUrl("http://" + options.app + options.http_check));
    COT_ASSIGN(const runtime::Address advertised,
               options.address.empty() ? sidecar.listen_ : ResolveEndpoint(options.address));
    if (advertised.host == "0.0.0.0" || advertised.host == "::")
      return Fail(
          ErrorCode::kInvalidArgument,
          "With --listen on all interfaces, --advertise must name the address for clients.");
    COT_ASSIGN(sidecar.world_,
               runtime::RealWorld::Create({.log_minimum = LogLevel::kError, .pool_threads = 1}));
    InstanceOptions instance = options.instance;
    instance.mtls = true;
    sidecar.registration_ = RegistrationOf(options.service, advertised, instance);
    // Without this permission Envoy would wait for its certificate forever.
    COT_TRY(client.Call("POST", "/identities/" + options.service));
    client.set_timeout(kSidecarProbeTimeout);
    return sidecar;
  }

  /// Error: the first registration was refused.
  Status Heartbeat() {
    const std::string problem = FindProblem();
    // The first instance with mutual TLS takes all of its service's traffic, so it must be ready.
    if (!registered_ && !problem.empty()) return Ok();
    if (problem == problem_ && MonotonicNow() < next_heartbeat_) return Ok();
    Json check = Json::Object().Set("TTL", "15s").Set("DeregisterCriticalServiceAfter", "1h");
    check.Set("Status", problem.empty() ? "passing" : "critical").Set("Output", problem);
    const Result<Json> sent =
        client_.Call("POST", registered_ ? "/services" : "/services?replace=true",
                     Json(registration_).Set("Check", check));
    if (!sent) {
      const ErrorCode code = sent.error().code;
      if (!registered_ &&
          (code == ErrorCode::kPermissionDenied || code == ErrorCode::kInvalidArgument))
        return std::unexpected(sent.error());
      if (!std::exchange(failing_, true))
        fmt::print(stderr, "warning: cannot report this instance's health: {}\n",
                   Describe(sent.error()));
      return Ok();
    }
    if (!registered_ || problem != problem_)
      fmt::print(stderr, "{}: {}\n", registration_["ID"].Text(),
                 problem.empty() ? "healthy" : problem);
    registered_ = true;
    failing_ = false;
    problem_ = problem;
    next_heartbeat_ = MonotonicNow() + kSidecarHeartbeat;
    return Ok();
  }

  /// Returns once no proxy sends new requests here.
  Status Leave() {
    if (!registered_) return Ok();
    client_.set_timeout(kChangePatience);
    COT_ASSIGN(const Json removed,
               client_.Call("DELETE", InstancePath(options_.service, registration_["ID"].Text())));
    return client_.AwaitProxies(options_.service, removed["index"].Int(), 10s);
  }

 private:
  Sidecar(MeshClient& client, const MeshOptions& options) : client_(client), options_(options) {}

  std::string FindProblem() {
    for (const runtime::Address& address : {listen_, application_.address}) {
      if (!runtime::BlockOn(*world_, world_->network().Connect(address, kSidecarProbeTimeout)))
        return fmt::format("{} does not accept connections", ToText(address));
    }
    if (options_.http_check.empty()) return "";
    const auto answer = runtime::BlockOn(
        *world_, net::AskHttp(*world_, application_.address, {"GET", application_.path},
                              world_->Now() + kSidecarProbeTimeout, nullptr, 1u << 20));
    if (answer && answer->status / 100 == 2) return "";
    return fmt::format("GET {}: {}", application_.path,
                       answer ? std::to_string(answer->status) : answer.error().message);
  }

  MeshClient& client_;
  const MeshOptions& options_;
  std::unique_ptr<runtime::RealWorld> world_;
  runtime::Address listen_;
  net::HttpUrl application_;
  Json registration_;
  bool registered_ = false;
  bool failing_ = false;
  std::string problem_;
  Instant next_heartbeat_;
};

std::vector<std::string> EnvoyArguments(const MeshOptions& options, const std::string& bootstrap) {
  std::map<std::string, std::string> flags{{"config-path", bootstrap},
                                           {"disable-hot-restart", ""},
                                           {"concurrency", "2"},
                                           {"log-level", "warning"},
                                           {"drain-time-s", std::to_string(options.drain_s)},
                                           {"drain-strategy", "immediate"}};
  for (std::string_view value : options.envoy_arguments) {
    const std::string name(text::Cut(value, '='));
    flags[name] = value;
  }
  std::vector<std::string> arguments;
  for (const auto& [name, value] : flags) {
    arguments.push_back("--" + name);
    if (!value.empty()) arguments.push_back(value);
  }
  return arguments;
}

Status SuperviseEnvoy(MeshClient& client, const MeshOptions& options, const LaunchSpec& spec) {
  SignalWatch signals;
  std::optional<Sidecar> sidecar;
  if (!options.listen.empty()) {
    COT_ASSIGN(Sidecar created, Sidecar::Create(client, options));
    sidecar.emplace(std::move(created));
    fmt::print(stderr, "The instance will be registered once the application at {} is healthy.\n",
               options.app);
  }
  COT_ASSIGN(const Process envoy, Launch(spec));
  Status running;
  while (running && !signals.Wait(kSidecarLook)) {
    if (sidecar) running = sidecar->Heartbeat();
    if (StateOf(envoy) == ProcessState::kGone)
      running = Fail(ErrorCode::kIo, "Envoy has exited; its messages are above.");
  }
  if (const Status left = sidecar ? sidecar->Leave() : Ok(); !left)
    fmt::print(stderr, "warning: the instance was not drained: {}\n", Describe(left.error()));
  if (running) std::ignore = signals.Wait(1s * options.drain_s);  // a second signal cuts it short
  Stop(envoy, 5s);
  return running;
}

}  // namespace

Result<std::string> FindEnvoy() {
  if (const std::optional<std::string> path = FindProgram("envoy")) return *path;
  return Fail(ErrorCode::kInvalidConfig,
              "Envoy is not on PATH. Install it as "
              "https://www.envoyproxy.io/docs/envoy/latest/start/install describes, "
              "or give the output of --print-bootstrap to an Envoy in a container.");
}

Status MeshProxy(MeshClient& client, const MeshOptions& options) {
  if (options.listen.empty() && options.upstreams.empty() && options.gateway.empty())
    return Fail(ErrorCode::kInvalidArgument, "A proxy needs --listen, --upstream or --gateway.");
  COT_ASSIGN(const std::string bootstrap, EnvoyBootstrap(client, options));
  if (options.print_bootstrap) {
    fmt::print("{}\n", bootstrap);
    return Ok();
  }
  COT_ASSIGN(const std::string envoy, FindEnvoy());
  COT_ASSIGN(const std::string directory, MakeTemporaryDirectory("proxy-"));
  const std::string path = directory + "/bootstrap.json";
  Status done = WriteTextFile(path, bootstrap);
  if (done)
    done = SuperviseEnvoy(
        client, options,
        {.executable = envoy, .arguments = EnvoyArguments(options, path), .end_with_parent = true});
  RemoveTree(directory);
  return done;
}

}  // namespace coterie::cli

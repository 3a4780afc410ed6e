// `coterie mesh demo`: a frontend that calls two versions of a backend. All three run in this
// process, beside a temporary cluster.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <utility>
#include "base/text.h"
#include "cli/demo/demo.h"
#include "cli/mesh/commands.h"
#include "client/process.h"
#include "net/http.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

constexpr std::uint16_t kDemoServicePort = 8080;
constexpr std::uint16_t kDemoUpstreamPort = 9001;
constexpr int kDemoRequests = 200;

class DemoService {
 public:
  DemoService(runtime::World& world, std::unique_ptr<runtime::Listener> listener,
              net::HttpHandler handler)
      : server_(world, {}, no_methods_, std::move(handler)) {
    scope_.Spawn(Accept(std::move(listener)));
  }

 private:
  static runtime::Task<void> Serve(std::unique_ptr<net::StreamServer::Connection> connection) {
    co_await connection->Run();
  }
  runtime::Task<void> Accept(std::unique_ptr<runtime::Listener> listener) {
    for (auto stream = co_await listener->Accept(); stream; stream = co_await listener->Accept())
      scope_.Spawn(Serve(server_.Open(std::move(*stream))));
  }

  net::GrpcMethods no_methods_;
  net::HttpServer server_;
  runtime::Scope scope_;
};

class MeshScenario {
 public:
  MeshScenario(runtime::RealWorld& world, const DemoState& demo, MeshClient& client,
               SignalWatch& signals)
      : world_(world), demo_(demo), client_(client), signals_(signals) {}
  MeshScenario(const MeshScenario&) = delete;
  MeshScenario& operator=(const MeshScenario&) = delete;
  ~MeshScenario() { Stop(proxy_, 10s); }

  Status Play() {
    fmt::print(
        "\n1. Discovery. A frontend and two instances of a backend register with health checks.\n");
    COT_TRY(StartService(1, [this](const net::HttpRequest&) { return CallBackend(); }));
    COT_TRY(StartService(2, [](const net::HttpRequest&) { return Respond("v1"); }));
    COT_TRY(StartService(3, [](const net::HttpRequest&) { return Respond("v2"); }));
    COT_TRY(Register("frontend", 1, {.id = "frontend-1"}));
    COT_TRY(RegisterBackends(1));
    COT_TRY(StartProxy());
    COT_TRY(ShowBackends(2));
    fmt::print("\n2. A weighted split: 90% to v1 and 10% to v2.\n");
    COT_TRY(SplitTraffic());
    SendRequests();
    fmt::print("\n3. Failover. The split is removed, v1 stops, and its health check fails.\n");
    COT_TRY(client_.Call("DELETE", "/policies/backend"));
    services_.erase(2);
    return ShowBackends(1);
  }

 private:
  /// The services follow the nodes.
  runtime::Address AddressOf(int service, std::uint16_t port = kDemoServicePort) const {
    const std::string& last = demo_.nodes.back().host;
    const std::size_t dot = last.rfind('.') + 1;
    return {last.substr(0, dot) +
                std::to_string(text::ParseUnsigned(last.substr(dot)).value_or(0) + service),
            port};
  }

  static runtime::Task<net::HttpResponse> Respond(std::string version) {
    co_return net::HttpResponse{.body = std::move(version)};
  }
  runtime::Task<void> Pause() { co_await runtime::Sleep(world_.executor(), 100ms); }

  /// The first address in the answer to a DNS query.
  runtime::Task<Result<runtime::Address>> LookUpBackend() {
    using namespace std::string_view_literals;
    constexpr std::string_view kQuery =
        "\0\0\0\0\0\1\0\0\0\0\0\0\7backend\7service\6consul\0\0\1\0\1"sv;
    constexpr std::size_t kAddressAt = kQuery.size() + 12;
    COT_CO_ASSIGN(const auto socket, world_.network().Bind(AddressOf(1, 0)));
    COT_CO_TRY(socket->Send(demo_.nodes.front().at("dns"), kQuery));
    const auto answer =
        co_await runtime::WithDeadline(world_.executor(), socket->Receive(), world_.Now() + 5s);
    const std::string wire = answer && *answer ? (*answer)->payload : "";
    if (wire.size() < kAddressAt + 4 || wire[7] == 0)
      co_return Fail(ErrorCode::kUnknownHost, "backend.service.consul");
    const std::vector<std::uint8_t> bytes(wire.begin() + kAddressAt, wire.begin() + kAddressAt + 4);
    co_return runtime::Address{fmt::format("{}", fmt::join(bytes, ".")), kDemoServicePort};
  }

  runtime::Task<net::HttpResponse> Get(runtime::Address address) {
    const net::HttpRequest request{"GET", "/"};
    const auto response =
        co_await net::HttpCall(world_, std::move(address), request, world_.Now() + 10s);
    co_return response && response->status == 200 ? *response : net::HttpResponse{.status = 502};
  }

  runtime::Task<net::HttpResponse> CallBackend() {
    Result<runtime::Address> backend = AddressOf(1, kDemoUpstreamPort);
    if (proxy_.pid == 0) backend = co_await LookUpBackend();
    if (!backend) co_return net::HttpResponse{.status = 502};
    co_return co_await Get(*backend);
  }

  Status StartService(int service, const net::HttpHandler& handler) {
    COT_ASSIGN(auto listener, world_.network().Listen(AddressOf(service)));
    services_.try_emplace(service, world_, std::move(listener), handler);
    return Ok();
  }

  Status Register(const std::string& name, int service, const InstanceOptions& instance) {
    const Json check =
        Json::Object().Set("TCP", ToText(AddressOf(service))).Set("Interval", "500ms");
    COT_TRY(client_.Call("POST", "/services",
                         RegistrationOf(name, AddressOf(service), instance).Set("Check", check)));
    return Ok();
  }

  Status RegisterBackends(std::uint32_t first_weight) {
    COT_TRY(Register("backend", 2, {.id = "backend-1", .tags = {"v1"}, .weight = first_weight}));
    return Register("backend", 3, {.id = "backend-2", .tags = {"v2"}});
  }

  Status StartProxy() {
    if (!FindEnvoy()) {
      fmt::print("Envoy is not on PATH, so the frontend looks up backend.service.consul in DNS.\n");
      return Ok();
    }
    const std::string upstream = "backend=" + ToText(AddressOf(1, kDemoUpstreamPort));
    fmt::print("$ coterie mesh proxy frontend --upstream {}\n", upstream);
    COT_ASSIGN(proxy_, Launch({SelfExecutable(),
                               {"mesh", "proxy", "frontend", "--upstream", upstream, "--drain-time",
                                "0", "--dir", demo_.dir},
                               demo_.dir + "/proxy.log",
                               true}));
    return Ok();
  }

  Status SplitTraffic() {
    if (proxy_.pid == 0) {
      fmt::print("The instances get the weights 9 and 1, by which DNS orders its answers.\n");
      return RegisterBackends(9);
    }
    const std::string policy =
        "service: backend\nsplit:\n  - {tag: v1, weight: 90}\n  - {tag: v2, weight: 10}\n";
    const MeshOptions options{.path = demo_.dir + "/backend.yaml", .wait = true};
    fmt::print("$ cat backend.yaml\n{}$ coterie mesh apply backend.yaml --wait\n", policy);
    COT_TRY(WriteTextFile(options.path, policy));
    return MeshApply(client_, options);
  }

  /// Once that many instances are healthy.
  Status ShowBackends(int healthy) {
    for (const Instant deadline = MonotonicNow() + 60s; MonotonicNow() < deadline;) {
      if (signals_.Wait(0s)) return Fail(ErrorCode::kCancelled, "The demo was interrupted.");
      runtime::BlockOn(world_, Pause());
      COT_ASSIGN(const Json backend, client_.Call("GET", "/services/backend"));
      const auto available = std::ranges::count_if(
          backend["instances"].items(), [](const Json& one) { return one["available"].Bool(); });
      if (available != healthy || runtime::BlockOn(world_, Get(AddressOf(1))).status != 200)
        continue;
      COT_TRY(client_.AwaitProxies("backend", backend["index"].Int(), 60s));
      fmt::print("$ coterie mesh services backend\n");
      COT_TRY(MeshServices(client_, {.service = "backend"}));
      SendRequests();
      return Ok();
    }
    return Fail(ErrorCode::kTimedOut, "The frontend did not reach the backend within a minute.");
  }

  void SendRequests() {
    runtime::BlockOn(world_, Pause());
    std::map<std::string, int> counts;
    for (int i = 0; i < kDemoRequests; ++i)
      ++counts[runtime::BlockOn(world_, Get(AddressOf(1))).body];
    fmt::print("Of {} requests to the frontend, v1 served {}, v2 served {}, and {} failed.\n",
               kDemoRequests, counts["v1"], counts["v2"], counts[""]);
  }

  runtime::RealWorld& world_;
  const DemoState& demo_;
  MeshClient& client_;
  SignalWatch& signals_;
  std::map<int, DemoService> services_;
  Process proxy_;
};

Status PlayOn(const DemoState& demo, SignalWatch& signals) {
  COT_ASSIGN(MeshClient client, MeshClient::Connect({.dir = demo.dir}));
  COT_ASSIGN(const auto world, runtime::RealWorld::Create({.log_minimum = LogLevel::kError}));
  return MeshScenario(*world, demo, client, signals).Play();
}

}  // namespace

Status MeshDemo(const std::string& first_address) {
  SignalWatch signals;
  fmt::print("Starting a temporary cluster of three nodes.\n");
  const DemoOptions options{
      .first_address = first_address, .production_defaults = true, .end_with_parent = true};
  COT_ASSIGN(const DemoState demo,
             StartDemo(options, [&signals] { return signals.Wait(0s).has_value(); }));
  Status played = PlayOn(demo, signals);
  COT_TRY(StopDemo(demo.dir));
  return played;
}

}  // namespace coterie::cli

// The command line of `coterie mesh`.
#include "cli/mesh/commands.h"

#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"

namespace coterie::cli {
namespace {

class MeshCommands {
 public:
  MeshCommands(Command& mesh, Run& run) : mesh_(mesh), run_(run) {}

  void AddRegistry() {
    Add("services", "List the services, or the instances of one.", MeshServices)
        .AddOption("service", options_->service, "service name");
    Command& add = AddForService("register", "Register an instance of a service.", MeshRegister);
    add.AddOption("address", options_->address, "HOST:PORT at which clients reach it")->Required();
    DescribeInstance(add);
    add.AddOption("--http-check", options_->http_check, "check it with GET of this path or URL")
        ->TypeName("PATH");
    add.AddFlag("--tcp-check", options_->tcp_check, "check that it accepts connections")
        ->Excludes("--http-check");
    add.AddFlag("--grpc-check", options_->grpc_check, "check it with gRPC's health service")
        ->Excludes("--http-check")
        ->Excludes("--tcp-check");
    add.AddOption("--check-interval", options_->check_interval, "time between checks")
        ->TypeName("DURATION")
        ->ShowDefault();
    add.AddFlag("--mtls", options_->instance.mtls,
                "it requires mutual TLS, as a gRPC server with xDS credentials does");
    Command& remove = AddForService("deregister", "Remove an instance.", MeshDeregister);
    Command& drain = AddForService("drain", "Stop sending new requests to an instance.", MeshDrain);
    drain.AddFlag("--undo", options_->undo, "send it requests again");
    for (Command* const command : {&remove, &drain}) {
      command->AddOption("id", options_->instance.id, "instance ID")->Required();
      command->AddOption("--node", options_->node,
                         "its node in the catalog, if several have that ID");
    }
    for (Command* const command : {&add, &remove, &drain}) Waits(*command);
  }

  void AddPolicies() {
    Waits(Add("apply", "Check and apply the traffic policy of a service.", MeshApply))
        .AddOption("file", options_->path, "YAML or JSON file; - is standard input")
        ->Required();
    AddForService("history", "Show the versions of a service's policy.", MeshHistory)
        .AddOption("version", options_->version, "print this version as a policy file")
        ->Positive();
    Waits(
        AddForService("rollback", "Apply an earlier version of a service's policy.", MeshRollback))
        .AddOption("version", options_->version, "by default the one before the current")
        ->Positive();
    Waits(AddForService("delete", "Delete a service's policy; its history stays.", MeshDelete));
    Waits(Add("settings", "Show or change the settings of the mesh.", MeshSettings))
        .AddOption("setting", options_->settings, "NAME=VALUE, such as default=deny");
    Add("status", "Show which proxy has acknowledged or rejected which policy.", MeshStatus)
        .AddOption("service", options_->service, "only the proxies that use this service");
    Command& top = Add("top", "Show request rate, errors and latency between services.", MeshTop);
    top.AddOption("--interval", options_->interval_s, "seconds to measure")
        ->InRange(1, 3600)
        ->ShowDefault();
    top.AddFlag("--watch", options_->watch, "repeat until interrupted");
  }

  void DescribeGateway(Command& proxy) {
    Option* const gateway =
        proxy.AddOption("--gateway", options_->gateway, "accept HTTP from outside the mesh here")
            ->TypeName("IP:PORT");
    gateway->Needs(proxy
                       .AddOption("--expose", options_->exposed,
                                  "route a host name of the gateway, or all others, to a service")
                       ->TypeName("SERVICE[=HOST]")
                       ->Needs(gateway));
    Option* const certificate =
        proxy
            .AddOption("--gateway-cert", options_->gateway_certificate,
                       "serve HTTPS at the gateway with this PEM certificate chain")
            ->TypeName("FILE")
            ->Needs(gateway);
    certificate->Needs(
        proxy
            .AddOption("--gateway-key", options_->gateway_key, "the private key of --gateway-cert")
            ->TypeName("FILE")
            ->Needs(certificate));
    proxy
        .AddOption("--trusted-hops", options_->trusted_hops,
                   "number of proxies before the gateway whose X-Forwarded headers are trusted")
        ->Needs(gateway);
  }

  void AddDataPlane() {
    Command& proxy =
        AddForService("proxy", "Run Envoy as a service's sidecar or as a gateway.", MeshProxy);
    proxy.AddFlag("--delta-xds", options_->delta_xds, "receive updates by incremental xDS");
    Option* const listen = proxy
                               .AddOption("--listen", options_->listen,
                                          "accept mutual TLS here, and register as an instance")
                               ->TypeName("IP:PORT");
    listen->Needs(proxy.AddOption("--app", options_->app, "where the application listens")
                      ->TypeName("IP:PORT")
                      ->Needs(listen));
    proxy
        .AddOption("--advertise", options_->address, "address to register, if not that of --listen")
        ->TypeName("IP:PORT")
        ->Needs(listen);
    proxy
        .AddOption("--http-check", options_->http_check,
                   "check the application with GET of this path, not only by connecting")
        ->TypeName("PATH")
        ->Needs(listen);
    proxy.AddOption("--upstream", options_->upstreams, "forward a local port to a service")
        ->TypeName("SERVICE=[IP:]PORT");
    DescribeGateway(proxy);
    DescribeInstance(proxy);
    proxy
        .AddOption("--drain-time", options_->drain_s,
                   "seconds that requests get to finish on a stop")
        ->InRange(0, 3600)
        ->ShowDefault();
    proxy
        .AddOption("--admin", options_->admin,
                   "open Envoy's admin interface, which has no authentication")
        ->TypeName("IP:PORT");
    proxy
        .AddOption("--server", options_->servers,
                   "xDS address to use instead of those of the nodes")
        ->TypeName("HOST:PORT");
    proxy
        .AddOption("--envoy-option", options_->envoy_arguments,
                   "option for Envoy, such as concurrency=4")
        ->TypeName("NAME[=VALUE]");
    proxy.AddFlag("--print-bootstrap", options_->print_bootstrap,
                  "print Envoy's bootstrap and exit");
    Command& bootstrap =
        AddForService("bootstrap", "Print the file that GRPC_XDS_BOOTSTRAP names.", MeshBootstrap);
    bootstrap
        .AddOption("--identity-dir", options_->path,
                   "the directory of `coterie mesh identity`, for mutual TLS")
        ->TypeName("DIR");
    bootstrap.AddOption("--site", options_->instance.site, "the client's site");
    bootstrap
        .AddOption("--server", options_->servers,
                   "gRPC target to use instead of the nodes' addresses")
        ->TypeName("TARGET");
    Command& identity = AddForService(
        "identity", "Write a service's certificate and key, and the CA's certificate.",
        MeshIdentity);
    identity.AddOption("directory", options_->path, "where to write tls.crt, tls.key and ca.crt")
        ->Required();
    identity.AddFlag("--watch", options_->watch, "keep running and renew them");
    Waits(Add("rotate-ca", "Replace the workload CA.", MeshRotateCa))
        .AddFlag("--revoke", options_->revoke, "distrust the previous CA at once");
  }

  void AddMeshDemo() {
    Command& demo = *mesh_.AddSubcommand(
        "demo", "Show discovery, a weighted split and a failover on a temporary cluster.");
    const auto address = std::make_shared<std::string>("127.0.85.1");
    demo.AddOption("--first-address", *address, "first of the six loopback addresses to use")
        ->ShowDefault();
    demo.OnChosen(
        [address, &run = run_] { run = [address] { return ExitWith(MeshDemo(*address)); }; });
  }

 private:
  static int ExitWith(const Status& done) { return done ? kExitOk : Complain(done.error()); }

  Command& Add(const std::string& name, const std::string& help, MeshAction* action) {
    Command& command = *mesh_.AddSubcommand(name, help);
    MakeClusterCommand(
        command, run_, options_->cluster, options_->format, [options = options_, action]() -> int {
          Result<MeshClient> client = MeshClient::Connect(options->cluster);
          return client ? ExitWith(action(*client, *options)) : Complain(client.error());
        });
    return command;
  }

  Command& AddForService(const std::string& name, const std::string& help, MeshAction* action) {
    Command& command = Add(name, help, action);
    command.AddOption("service", options_->service, "service name")->Required();
    return command;
  }

  Command& Waits(Command& command) {
    command.AddFlag("--wait", options_->wait, "return when all connected proxies have the change");
    command.AddOption("--timeout", options_->timeout_s, "seconds to wait")
        ->InRange(1, 3600)
        ->ShowDefault();
    return command;
  }

  void DescribeInstance(Command& command) {
    command.AddOption("--id", options_->instance.id, "instance ID; by default SERVICE@ADDRESS");
    command.AddOption("--tag", options_->instance.tags, "tag, such as a version")->Delimiter(',');
    command.AddOption("--site", options_->instance.site, "the site that it runs in");
    command.AddOption("--weight", options_->instance.weight, "its share of the requests")
        ->InRange(1, UINT16_MAX)
        ->ShowDefault();
  }

  Command& mesh_;
  Run& run_;
  const std::shared_ptr<MeshOptions> options_ = std::make_shared<MeshOptions>();
};

}  // namespace

void AddMesh(Command& app, Run& run) {
  Command& mesh =
      *app.AddSubcommand("mesh", "Register services, run their proxies and manage their traffic.");
  mesh.RequireSubcommand();
  mesh.SetFooter(R"(Examples:
  coterie mesh register web 127.0.0.1:8080 --tag v1
  coterie mesh services web)");
  MeshCommands commands(mesh, run);
  commands.AddRegistry();
  commands.AddPolicies();
  commands.AddDataPlane();
  commands.AddMeshDemo();
}

}  // namespace coterie::cli

#include <fmt/format.h>
#include <utility>
#include "door/common/door.h"
#include "door/common/host.h"
#include "door/xds/streams.h"
#include "net/http.h"

namespace coterie::door::xds {
namespace {

constexpr char kName[] = "xds";
constexpr net::HttpLimits kLimits{.streams_max = 1024,
                                  .door = kName,
                                  .keepalive_interval = 30s,
                                  .consumer = runtime::MemoryConsumer::kMesh};

net::GrpcCode CodeOf(ErrorCode code) {
  switch (code) {
    case ErrorCode::kCancelled:
      return net::GrpcCode::kOk;
    case ErrorCode::kInvalidArgument:
      return net::GrpcCode::kInvalidArgument;
    case ErrorCode::kPermissionDenied:
      return net::GrpcCode::kPermissionDenied;
    case ErrorCode::kTooLarge:
    case ErrorCode::kOverloaded:
      return net::GrpcCode::kResourceExhausted;
    default:
      return net::GrpcCode::kUnavailable;
  }
}

class XdsDoor final : public Door {
 public:
  explicit XdsDoor(const Host& host)
      : host_(host),
        logins_(host.world, host.access, kName),
        server_(host.world, kLimits, methods_, {}),
        acceptor_(host.world, kName, server_) {
    Add("/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources",
        ServeDiscovery);
    Add("/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources",
        ServeDeltaDiscovery);
    Add("/envoy.service.accesslog.v3.AccessLogService/StreamAccessLogs", ServeAccessLogs);
    Add("/envoy.service.load_stats.v3.LoadReportingService/StreamLoadStats", ServeLoadReports);
  }
  Acceptor& acceptor() override { return acceptor_; }

 private:
  using Handler = Task<Status> (*)(Client*);

  void Add(std::string path, Handler handler) {
    methods_.Streaming(std::move(path),
                       [this, handler](net::GrpcStream& stream) { return Run(&stream, handler); });
  }

  Task<net::GrpcStatus> Run(net::GrpcStream* stream, Handler handler) {
    Client client{*host_.mesh, logins_, *stream, {host_.access}};
    const Status ended = co_await handler(&client);
    if (ended) co_return net::GrpcStatus();
    if (ended.error().code == ErrorCode::kPermissionDenied) {
      host_.access.audit().Note({.door = kName,
                                 .client = stream->context().client,
                                 .user = client.caller.user(),
                                 .action = "subscribe",
                                 .object = client.workload.service,
                                 .outcome = ended.error().message,
                                 .refused = true});
    }
    co_return net::GrpcStatus{CodeOf(ended.error().code), ended.error().message};
  }

  const Host& host_;
  node::Logins logins_;
  net::GrpcMethods methods_;
  net::HttpServer server_;
  Acceptor acceptor_;
};

}  // namespace

Task<Status> Client::Receive(google::protobuf::Message* message) const {
  const std::optional<std::string> bytes = co_await stream.Receive();
  if (!bytes) co_return Fail(ErrorCode::kCancelled);
  if (message->ParseFromString(*bytes)) co_return Ok();
  co_return Fail(ErrorCode::kInvalidArgument,
                 fmt::format("The message is not a valid {}.", message->GetDescriptor()->name()));
}

Task<Status> Client::Authenticate() {
  if (!caller.access.on()) co_return Ok();
  const net::GrpcContext& context = stream.context();
  std::string authorization = workload.token.empty() ? std::string(context.Header("authorization"))
                                                     : "Bearer " + workload.token;
  COT_CO_ASSIGN(caller.identity,
                co_await logins.Identify(std::move(authorization), std::string(context.certificate),
                                         std::string(context.client)));
  co_return caller.Require(access::kRead, mesh::Object::kService, workload.service);
}

std::unique_ptr<Door> NewDoor(const Host& host) { return std::make_unique<XdsDoor>(host); }

}  // namespace coterie::door::xds

#include "server/old_format.h"

#include <string_view>
#include <utility>

#include "base/conditions.h"
#include "door/common/acceptor.h"
#include "json/writer.h"
#include "net/grpc.h"
#include "net/http.h"
#include "node/host/config.h"

namespace coterie::server {
namespace {

constexpr std::string_view kOldFormatListener = "admin";

/// An error as the admin API has it, so that every command shows the message.
runtime::Task<net::HttpResponse> ReportOldFormat(node::Node* node) {
  const auto& conditions = node->world().conditions().all();
  const auto waiting = conditions.find({ConditionKind::kOldFormat, ""});
  const ErrorInfo& info = InfoOf(ErrorCode::kOldFormat);
  const json::Object body{{"code", CodeText(info.code)},
                          {"outcome", "not applied"},
                          {"message", waiting == conditions.end() ? "" : waiting->second.text},
                          {"cause", info.cause},
                          {"hint", info.hint},
                          {"node", node->config().name},
                          {"active_version", node->control().map()->active_version},
                          {"supported_version", node->config().version}};
  co_return net::HttpResponse{
      .status = 503, .content_type = "application/json", .body = body.text() + "\n"};
}

}  // namespace

runtime::Task<Error> RaiseOldFormat(node::Node* node) {
  runtime::World& world = node->world();
  const net::GrpcMethods no_methods;
  net::HttpServer server(world, {.door = kOldFormatListener}, no_methods,
                         [node](const net::HttpRequest&) { return ReportOldFormat(node); });
  door::Acceptor acceptor(world, kOldFormatListener, server, door::Acceptor::From::kOperator);
  const runtime::Address address = node::AddressOf(node->config().listen, kOldFormatListener);
  if (address.port != 0) {
    auto listener = world.network().Listen(address);
    if (!listener) co_return listener.error();
    acceptor.Serve(std::move(*listener), node->config().credentials.get());
  }
  co_return co_await node->RaiseOldFormat();
}

}  // namespace coterie::server

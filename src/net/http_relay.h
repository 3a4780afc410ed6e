#pragma once

#include <string>

#include "net/grpc.h"
#include "net/http.h"
#include "runtime/lane.h"

namespace coterie::net {

/// An HTTP and gRPC server on one lane whose handlers are those of a server on another. Sockets,
/// TLS and framing are this lane's work, and the handlers' state keeps a single owner. Cancellation
/// and flow control reach the handlers as they do on their own lane.
class HttpRelay {
 public:
  /// On `here`. `origin` is on `home`, and outlives both lanes' tasks.
  HttpRelay(runtime::Lane& here, runtime::Lane& home, const HttpServer& origin);

  HttpServer& server() { return server_; }

 private:
  GrpcMethods RelayMethods(const GrpcMethods& origin);
  HttpHandler RelayPages(const HttpHandler& origin);
  runtime::Task<GrpcReply> Unary(const UnaryHandler* handler, const GrpcContext* context,
                                 std::string request);
  runtime::Task<GrpcStatus> Streaming(const StreamHandler* handler, GrpcStream* stream);
  bool IsOverloaded() const { return home_.full(); }

  runtime::Lane& here_;
  runtime::Lane& home_;
  const GrpcMethods methods_;
  HttpServer server_;
};

/// Runs `handler` on `there` for a request whose connection is on `here`, as HttpRelay does. The
/// request's memory counts for `consumer`.
runtime::Task<HttpResponse> RelayRequest(runtime::Lane* here, runtime::Lane* there,
                                         runtime::MemoryConsumer consumer, HttpHandler handler,
                                         HttpRequest request);

}  // namespace coterie::net

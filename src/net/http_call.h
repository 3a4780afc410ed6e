#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "net/http.h"

namespace coterie::net {

/// An answer as it came.
struct HttpAnswer {
  int status = 0;
  Headers headers;  ///< lower-case names
  std::string body;
  bool keep_alive = false;  ///< the server keeps the connection open
};
/// HttpCall of a server that is not trusted: an answer whose body is over `answer_bytes_max` is
/// kMalformed, and no more than that of it is held. `host`: as HttpUrl::host.
runtime::Task<Result<HttpAnswer>> AskHttp(runtime::World& world, runtime::Address to,
                                          HttpRequest request, Instant deadline,
                                          security::Credentials* credentials,
                                          std::size_t answer_bytes_max, std::string host = {});

/// The same request on a connection that is open already. `host` is the Host header.
runtime::Task<Result<HttpAnswer>> ExchangeHttp(runtime::World& world,
                                               std::unique_ptr<runtime::Stream> stream,
                                               HttpRequest request, Instant deadline,
                                               std::size_t answer_bytes_max, std::string host);
/// The same without a deadline, on a connection that the caller keeps for further requests. It is
/// of no use after an error, or after a response without `keep_alive`.
runtime::Task<Result<HttpAnswer>> ExchangeKeepAlive(runtime::Stream* stream, HttpRequest request,
                                                    std::size_t answer_bytes_max, std::string host);
/// ExchangeHttp of a unary call by gRPC, whose message is the body: see OutgoingRequest::grpc.
runtime::Task<Result<HttpAnswer>> ExchangeGrpc(runtime::World& world,
                                               std::unique_ptr<runtime::Stream> stream,
                                               HttpRequest request, Instant deadline,
                                               std::size_t answer_bytes_max, std::string host);

}  // namespace coterie::net

#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include "net/grpc_client.h"
#include "verify/run/target.h"

namespace coterie::verify {

/// The error for a status of etcd. A lease that does not exist is kLeaseNotFound.
std::unexpected<Error> EtcdFailure(const net::GrpcStatus& status);

/// A gRPC connection to one endpoint of etcd's API.
class EtcdClient {
 public:
  using FailureOf = std::unexpected<Error> (*)(const net::GrpcStatus& status);

  /// Logs in if the target has a user and `*token` is empty. All connections of a workload share
  /// the token, which is cleared when the server no longer accepts it. Both arguments outlive it.
  /// A node without a leader refuses the calls of such a connection at once.
  static Task<Result<std::unique_ptr<EtcdClient>>> Connect(const Target* target,
                                                           std::size_t endpoint,
                                                           std::string* token);
  EtcdClient(runtime::World& world, std::unique_ptr<runtime::Stream> stream, std::string authority,
             std::string& token, FailureOf failure = EtcdFailure);

  bool alive() const { return channel_.alive(); }

  /// `path` is static.
  template <class Response, class Request>
  Task<Result<Response>> Call(std::string_view path, const Request& request,
                              Duration timeout = kRequestTimeout) {
    return Parse<Response>(Unary(path, request.SerializeAsString(), timeout));
  }

  std::unique_ptr<net::GrpcClientStream> Open(std::string path);
  /// The stream's next message. Error kTimedOut: there was none, and the stream is still usable.
  template <class Response>
  Task<Result<Response>> Receive(net::GrpcClientStream* stream, Instant deadline) {
    return Parse<Response>(ReceiveBytes(stream, deadline));
  }

 private:
  template <class Response>
  static Task<Result<Response>> Parse(Task<Result<std::string>> reply) {
    COT_CO_ASSIGN(const std::string bytes, co_await std::move(reply));
    Response response;
    if (!response.ParseFromString(bytes))
      co_return FailUnknown(ErrorCode::kMalformed, "the response is not etcd's");
    co_return response;
  }
  Task<Result<std::string>> Unary(std::string_view path, std::string request, Duration timeout);
  Task<Result<std::string>> ReceiveBytes(net::GrpcClientStream* stream, Instant deadline);
  Result<std::string> ToResult(net::GrpcReply reply);
  Task<Status> LogIn(const Target* target);

  runtime::World& world_;
  std::string& token_;
  const FailureOf failure_;
  net::Http2ClientChannel channel_;
};

}  // namespace coterie::verify

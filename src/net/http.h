#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "net/grpc.h"
#include "net/stream_server.h"
#include "runtime/network.h"
#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::security {
class Credentials;
}

namespace coterie::net {

/// An answer that goes out while it is made, and whose length nobody knows: events.
class HttpEvents {
 public:
  virtual ~HttpEvents() = default;
  /// Sends the head of a 200, once. The answer then ends when the handler does; what that returns
  /// is not sent.
  virtual void BeginEvents(std::string_view content_type) = 0;
  /// Queues some bytes of the body; answers when there is room for more. Requires: begun.
  virtual runtime::Task<void> Send(std::string bytes) = 0;
  /// As Send, which shares a large message by itself, for one that is shared already.
  virtual runtime::Task<void> SendShared(runtime::SharedMessage message) {
    return Send(message.ToString());
  }
  /// From now on the handler's frame is destroyed when the client goes. Over HTTP/1.1 that cannot
  /// be told from a client that only ends its side, which has an answer otherwise. To be called
  /// before the handler suspends.
  virtual void EndWithClient() = 0;
};

/// A plain HTTP request and answer (admin, metrics, health).
struct HttpRequest {
  std::string method;  ///< "GET"
  std::string path;    ///< without the query
  std::string query;   ///< after '?', undecoded
  Headers headers;
  std::string body;
  HttpEvents* events = nullptr;     ///< of a request that is served; valid while its handler runs
  std::string client = {};          ///< of a request that is served: its address
  std::string certificate = {};     ///< and whose it showed; "": none
  bool tls = false;                 ///< of a request that is served: it arrived over TLS
  RequestMemory* memory = nullptr;  ///< of a request that is served: for ReserveIn
};
struct HttpResponse {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body;
  std::string challenge = {};  ///< with 401: how to say who one is (`www-authenticate`)
  Headers headers = {};        ///< others to send, with names in lower case; never a client's text
};
using HttpHandler = std::function<runtime::Task<HttpResponse>(HttpRequest)>;

/// 503 with Retry-After, for a request that was not applied.
HttpResponse OverloadedResponse(const Error& why);

/// Every bound has a number.
struct HttpLimits {
  std::size_t message_bytes_max = 2u
                                  << 20;  ///< one gRPC request message; over it kResourceExhausted
  std::size_t body_bytes_max = 2u << 20;  ///< one HTTP/1.1 body
  std::size_t header_bytes_max = 64u << 10;  ///< decoded headers of one request
  std::size_t streams_max = 16384;  ///< open at once per connection; over it kResourceExhausted
  std::size_t stream_send_buffer_max = 1u << 20;  ///< queued per streaming call before Send waits
  std::size_t connection_send_buffer_max =
      16u
      << 20;  ///< past it, of streams that are read: no handler starts, a stuck peer is not read
  std::size_t connection_receive_buffer_max = 64u << 20;  ///< requests held, whole or in part
  std::string_view door = "http";                         ///< what its requests are counted as
  Duration handshake_timeout = 10s;          ///< from accept to the first request or preface
  Duration idle_timeout = Duration::zero();  ///< without a call; zero: none
  Duration keepalive_interval = 7200s;       ///< HTTP/2: a ping after this long without a word
  Duration keepalive_timeout = 20s;          ///< the connection ends if that brings nothing
  runtime::MemoryConsumer consumer = runtime::MemoryConsumer::kAdmin;
  /// A request reserves this many times its size: as it arrived, parsed, as a command, in the log.
  std::size_t request_copies = 4;
  Duration admission_timeout = 10s;  ///< a request waits so long for memory, and is then refused
  /// The refusals for lack of memory. Null: OverloadedResponse, and kResourceExhausted.
  HttpResponse (*overloaded_http)(const Error&) = nullptr;
  GrpcStatus (*overloaded_grpc)(const Error&) = nullptr;
};

/// As StreamServer::protocols.
inline constexpr std::string_view kHttpProtocols = "\x02h2\x08http/1.1";

struct ServerShared;

/// Serves HTTP/2 (gRPC, prior knowledge) and HTTP/1.1 on the same port, told apart by the first
/// bytes, on the World's reactor. Where a client is refused, its first call is answered with the
/// reason, and the connection ends.
class HttpServer final : public StreamServer {
 public:
  /// `methods` and `http` (may be empty: 404) must outlive it.
  HttpServer(runtime::World& world, HttpLimits limits, const GrpcMethods& methods,
             HttpHandler http);
  ~HttpServer() override;
  /// Drain sends GOAWAY and refuses new streams; the connection ends when the open ones have.
  std::unique_ptr<Connection> Open(std::unique_ptr<runtime::Stream> stream) override;
  std::unique_ptr<Connection> Refuse(std::unique_ptr<runtime::Stream> stream,
                                     const Error& why) override;
  std::string_view protocols() const override { return kHttpProtocols; }
  std::uint64_t requests() const;
  // As given to the constructor. They are constant, so any reactor may read them.
  const HttpLimits& limits() const;
  const GrpcMethods& methods() const;
  const HttpHandler& pages() const;

 private:
  const std::unique_ptr<ServerShared> shared_;
  std::map<ErrorCode, std::unique_ptr<ServerShared>> refusing_;  // connections, for that reason
};

/// A client's streaming call.
class GrpcClientStream {
 public:
  virtual ~GrpcClientStream() = default;  ///< cancels the call if it has not ended
  virtual runtime::Task<void> Send(std::string message) = 0;
  virtual void CloseSend() = 0;
  /// The next message; the call's final status as the error (kOk at a good end).
  virtual runtime::Task<GrpcReply> Receive() = 0;
};

/// One HTTP/2 connection to a gRPC server. Calls may overlap. After the connection ends every call
/// answers kUnavailable; make a new channel.
class GrpcChannel {
 public:
  /// With TLS if there are `credentials`. Errors: as security::Connect.
  static runtime::Task<Result<std::unique_ptr<GrpcChannel>>> Connect(
      runtime::World& world, runtime::Address to, Duration timeout,
      security::Credentials* credentials = nullptr);
  virtual ~GrpcChannel() = default;
  /// `deadline` is sent as grpc-timeout and enforced here (kDeadlineExceeded).
  virtual runtime::Task<GrpcReply> Unary(std::string path, std::string request,
                                         Instant deadline) = 0;
  virtual std::unique_ptr<GrpcClientStream> Open(std::string path) = 0;
  virtual bool alive() const = 0;
};

/// One HTTP/1.1 request over a connection of its own, with TLS if there are `credentials`. Errors:
/// as security::Connect; kTimedOut, kMalformed.
runtime::Task<Result<HttpResponse>> HttpCall(runtime::World& world, runtime::Address to,
                                             HttpRequest request, Instant deadline,
                                             security::Credentials* credentials = nullptr);

}  // namespace coterie::net

#include "door/etcd/forwarded_calls.h"

#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "base/text.h"
#include "door/etcd/forwarder.h"
#include "node/control/control.h"
#include "node/host/transport.h"
#include "node/node.h"
#include "placement/map_tree.h"

namespace coterie::door::etcd {
namespace {

using net::GrpcContext;
using net::GrpcReply;
using net::GrpcStatus;
using runtime::Task;

/// The context of a forwarded call, with the client in the place of the follower.
struct ClientContext {
  explicit ClientContext(const GrpcContext& forwarded)
      : certificate(text::HexDecode(forwarded.Header(kCertificateHeader)).value_or("")),
        context(forwarded) {
    context.client = forwarded.Header(kClientHeader);
    context.certificate = certificate;
  }
  ClientContext(const ClientContext&) = delete;

  const std::string certificate;
  GrpcContext context;
};

class ClientStream final : public net::GrpcStream {
 public:
  explicit ClientStream(net::GrpcStream& stream) : stream_(stream), client_(stream.context()) {}
  const GrpcContext& context() const override { return client_.context; }
  Task<std::optional<std::string>> Receive() override { return stream_.Receive(); }
  Task<void> Send(std::string message) override { return stream_.Send(std::move(message)); }
  Task<std::size_t> Room() override { return stream_.Room(); }
  std::size_t buffered() const override { return stream_.buffered(); }

 private:
  net::GrpcStream& stream_;
  const ClientContext client_;
};

GrpcStatus NotAVoter() { return {net::GrpcCode::kUnavailable, std::string(kNotAVoter)}; }

Task<GrpcReply> RunUnary(const node::Node* node, const net::UnaryHandler* handler,
                         const GrpcContext* forwarded, std::string request) {
  if (!node->serves_main()) co_return std::unexpected(NotAVoter());
  const ClientContext client(*forwarded);
  GrpcReply reply = co_await (*handler)(client.context, std::move(request));
  co_return reply;
}

Task<GrpcStatus> RunStreaming(const node::Node* node, const net::StreamHandler* handler,
                              net::GrpcStream* forwarded) {
  if (!node->serves_main()) co_return NotAVoter();
  ClientStream stream(*forwarded);
  GrpcStatus status = co_await (*handler)(stream);
  co_return status;
}

net::GrpcMethods MethodsOf(const node::Node* node, const net::GrpcMethods& local) {
  net::GrpcMethods methods;
  for (const auto& method : local.unary()) {
    methods.Unary(method.first, [node, &method](const GrpcContext& context, std::string request) {
      return RunUnary(node, &method.second, &context, std::move(request));
    });
  }
  for (const auto& method : local.streaming()) {
    methods.Streaming(method.first, [node, &method](net::GrpcStream& stream) {
      return RunStreaming(node, &method.second, &stream);
    });
  }
  return methods;
}

/// A follower that has lost power must not keep its clients' watches and locks for hours.
net::HttpLimits WithKeepalive(net::HttpLimits limits) {
  limits.keepalive_interval = 60s;
  return limits;
}

}  // namespace

/// The transport's streams as a listener, so that they count toward `connections_max`.
class ForwardedCalls::Inbox final : public runtime::Listener {
 public:
  explicit Inbox(const Host& host) : queue_(std::make_shared<Queue>(host.world.executor())) {
    host.transport.OnStream(node::Method::kEtcdCalls, [weak = std::weak_ptr(queue_)](
                                                          std::unique_ptr<runtime::Stream> stream) {
      const std::shared_ptr<Queue> queue = weak.lock();
      if (queue == nullptr) return;
      queue->streams.push_back(std::move(stream));
      queue->added.NotifyAll();
    });
  }

  Task<Result<std::unique_ptr<runtime::Stream>>> Accept() override {
    while (queue_->streams.empty()) co_await queue_->added.Wait();
    std::unique_ptr<runtime::Stream> stream = std::move(queue_->streams.front());
    queue_->streams.pop_front();
    co_return std::move(stream);
  }
  runtime::Address local() const override { return {}; }

 private:
  struct Queue {
    explicit Queue(runtime::Executor& executor) : added(executor) {}
    std::deque<std::unique_ptr<runtime::Stream>> streams;
    runtime::Notification added;
  };
  const std::shared_ptr<Queue> queue_;
};

ForwardedCalls::ForwardedCalls(const Host& host, const net::GrpcMethods& local,
                               const net::HttpLimits& limits, Acceptor& clients)
    : host_(host),
      methods_(MethodsOf(&host.node, local)),
      server_(host.world, WithKeepalive(limits), methods_, nullptr),
      acceptor_(host.world, clients.door(), server_) {
  acceptor_.Serve(std::make_unique<Inbox>(host));
  scope_.Spawn(CloseWhenDemoted(&clients));
}

ForwardedCalls::~ForwardedCalls() = default;

Task<void> ForwardedCalls::CloseWhenDemoted(Acceptor* clients) {
  const auto follows = [this] {
    return placement::IsMapFollower(*host_.control.map(), host_.config.id);
  };
  for (;;) {
    while (follows()) co_await host_.control.changed().Wait();
    while (!follows()) co_await host_.control.changed().Wait();
    co_await clients->Drained(host_.world.Now());
    co_await acceptor_.Drained(host_.world.Now());
  }
}

}  // namespace coterie::door::etcd

#include "door/etcd/forwarder.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "door/etcd/service.h"
#include "net/grpc_client.h"
#include "net/grpc_wire.h"
#include "node/control/control.h"
#include "node/host/transport.h"
#include "node/node.h"
#include "placement/data_centers.h"
#include "placement/map_tree.h"
#include "runtime/span.h"

namespace coterie::door::etcd {
namespace {

using net::GrpcCode;
using net::GrpcReply;
using net::GrpcStatus;
using runtime::Task;

/// A client that does not read holds 1 MiB of its connection's window of 16 MiB. With fewer streams
/// than that, no client can stall another.
constexpr std::size_t kStreamsPerLink = 15;
constexpr int kAttemptsMax = 3;
constexpr Duration kLinkCheck = 1s;
constexpr Duration kLinkIdleTimeout = 30s;

/// The metadata that the services read.
constexpr std::array<std::string_view, 7> kForwardedHeaders = {
    "authorization", "client-api-version", "coterie-read", "coterie-token", "hasleader",
    "token",         "traceparent"};

net::Headers MetadataOf(const net::GrpcContext& context, Instant now) {
  net::Headers metadata;
  for (const std::string_view name : kForwardedHeaders) {
    if (const std::string_view value = context.Header(name); !value.empty()) {
      metadata.emplace_back(name, value);
    }
  }
  metadata.emplace_back(kClientHeader, context.client);
  // Any bytes may be in a certificate's name, but not in a header.
  metadata.emplace_back(kCertificateHeader, Hex(context.certificate));
  if (context.deadline != Instant::max()) {
    metadata.emplace_back("grpc-timeout",
                          net::FormatGrpcTimeout(std::max<Duration>(context.deadline - now, 1ms)));
  }
  return metadata;
}

Task<void> SendRequests(net::GrpcStream* from, net::GrpcClientStream* to) {
  for (;;) {
    std::optional<std::string> request = co_await from->Receive();
    if (!request) co_return to->CloseSend();
    co_await to->Send(std::move(*request));
  }
}

}  // namespace

bool Forwards(const Shared& shared) {
  return shared.options.forwarder != nullptr && shared.options.forwarder->active();
}

bool HasLeader(const Shared& shared) {
  if (!Forwards(shared)) return shared.status().leader != NodeId();
  return shared.options.forwarder->host().control.leader().node != NodeId();
}

/// One HTTP/2 connection to a voter.
struct Forwarder::Link {
  NodeId voter;
  std::unique_ptr<net::Http2ClientChannel> channel;  // null once it is closed
  std::size_t streams = 0;
  Instant used_at{};

  bool alive() const { return channel != nullptr && channel->alive(); }
};

/// A forwarded call, which keeps its link open. Destroying it cancels the call.
class Forwarder::Call {
 public:
  /// Requires: the link is alive.
  Call(std::shared_ptr<Link> link, std::string_view path, net::Headers metadata, bool streaming)
      : link_(std::move(link)), streams_(streaming ? 1 : 0) {
    link_->streams += streams_;
    link_->channel->SetMetadata(std::move(metadata));
    stream_ = link_->channel->Open(std::string(path));
  }
  Call(const Call&) = delete;
  ~Call() { link_->streams -= streams_; }

  net::GrpcClientStream& stream() const { return *stream_; }

 private:
  const std::shared_ptr<Link> link_;
  const std::size_t streams_;
  std::unique_ptr<net::GrpcClientStream> stream_;
};

Forwarder::Forwarder(const Host& host) : host_(host), connected_(host.world.executor()) {}
Forwarder::~Forwarder() = default;

bool Forwarder::active() const { return !host_.node.serves_main(); }
Task<Status> Forwarder::CheckQuorum(Instant deadline) const {
  return host_.node.CheckQuorum(deadline);
}

net::GrpcMethods Forwarder::Wrap(const net::GrpcMethods& local, bool unauthenticated) {
  net::GrpcMethods methods;
  for (const auto& method : local.unary()) {
    // The voter cannot know that anyone may reach this listener. These two need no replica.
    if (unauthenticated &&
        (method.first.ends_with("/MemberAdd") || method.first.ends_with("/MemberRemove"))) {
      methods.Unary(method.first, method.second);
      continue;
    }
    methods.Unary(method.first, [this, &method](const net::GrpcContext& context, std::string in) {
      return active() ? Unary(method.first, &context, std::move(in))
                      : method.second(context, std::move(in));
    });
  }
  for (const auto& method : local.streaming()) {
    methods.Streaming(method.first, [this, &method](net::GrpcStream& stream) {
      return active() ? Streaming(method.first, &stream) : method.second(stream);
    });
  }
  return methods;
}

Task<GrpcReply> Forwarder::Unary(std::string_view path, const net::GrpcContext* context,
                                 std::string request) {
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  const runtime::Span span(host_.world.executor(), waits, "call etcd", runtime::SpanKind::kClient);
  for (int attempt = 1;; ++attempt) {
    const std::shared_ptr<Link> link = co_await LinkFor(/*streaming=*/false, context->deadline);
    if (link == nullptr) co_return Refuse(EtcdError::kNoLeader);
    net::Headers metadata = MetadataOf(*context, host_.world.Now());
    if (span) {
      metadata.emplace_back(runtime::kTraceParentName, runtime::FormatTraceParent(waits->trace()));
    }
    const Call call(link, path, std::move(metadata), /*streaming=*/false);
    co_await call.stream().Send(request);
    call.stream().CloseSend();
    GrpcReply reply = co_await call.stream().Receive();
    GrpcReply end = std::unexpected(reply ? GrpcStatus() : reply.error());
    if (reply) end = co_await call.stream().Receive();
    if (end) co_return std::unexpected(GrpcStatus{GrpcCode::kInternal, "a second response"});
    if (reply && end.error().code == GrpcCode::kOk) co_return reply;
    GrpcStatus status = Judge(*link, end.error());
    if (end.error().message != kNotAVoter || attempt == kAttemptsMax) {
      co_return std::unexpected(std::move(status));
    }
  }
}

Task<GrpcStatus> Forwarder::Streaming(std::string_view path, net::GrpcStream* stream) {
  const net::GrpcContext& context = stream->context();
  const std::shared_ptr<Link> link = co_await LinkFor(/*streaming=*/true, context.deadline);
  if (link == nullptr) co_return StatusOf(EtcdError::kNoLeader);
  const Call call(link, path, MetadataOf(context, host_.world.Now()), /*streaming=*/true);
  runtime::Scope sending;
  sending.Spawn(SendRequests(stream, &call.stream()));
  for (;;) {
    GrpcReply response = co_await call.stream().Receive();
    if (!response) co_return Judge(*link, std::move(response.error()));
    co_await stream->Send(std::move(*response));
  }
}

// A voter that is unavailable may be the only one that is cut off.
GrpcStatus Forwarder::Judge(const Link& link, GrpcStatus status) {
  if (status.code != GrpcCode::kUnavailable) return status;
  if (link.voter == voter_) voter_ = NodeId();
  if (status.message == kNotAVoter) return StatusOf(EtcdError::kLeaderChanged);
  if (status.message.starts_with("etcdserver: ") || link.alive()) return status;
  return StatusOf(EtcdError::kTimedOutConnectionLost);
}

Task<std::shared_ptr<Forwarder::Link>> Forwarder::LinkFor(bool streaming, Instant deadline) {
  deadline = std::min(deadline, host_.world.Now() + host_.config.request_timeout);
  const std::size_t failed_before = failed_dials_;
  for (;;) {
    if (voter_ != NodeId() && (placement::IsMapFollower(*host_.control.map(), voter_) ||
                               !host_.transport.connected(voter_))) {
      voter_ = NodeId();
    }
    for (const std::shared_ptr<Link>& link : links_) {
      const bool has_space = !streaming || link->streams < kStreamsPerLink;
      if (link->voter != voter_ || !link->alive() || !has_space) continue;
      link->used_at = host_.world.Now();
      co_return link;
    }
    if (failed_dials_ - failed_before >= kAttemptsMax) co_return nullptr;
    if (connecting_.empty()) connecting_.Spawn(Connect());
    if (connecting_.empty()) continue;
    const bool notified = co_await connected_.WaitUntil(deadline);
    if (!notified) co_return nullptr;
  }
}

// Those in this node's data center come first. The order is otherwise random, to spread the load.
std::vector<NodeId> Forwarder::Voters() const {
  const placement::ClusterMapPtr map = host_.control.map();
  const NodeId self = host_.config.id;
  std::vector<NodeId> voters = placement::VotersOf(*map);
  std::erase_if(voters, [&](NodeId voter) {
    return voter == self || !map->nodes.at(voter).addresses.contains("etcd") ||
           !host_.transport.connected(voter);
  });
  std::ranges::sort(voters, {}, [&](NodeId voter) {
    const bool remote = placement::DataCenterOf(*map, voter) != placement::DataCenterOf(*map, self);
    return std::pair(remote, placement::KeyHash(fmt::format("{} {}", self.value, voter.value)));
  });
  return voters;
}

// A task of its own, because the call that needs the link may be canceled.
Task<void> Forwarder::Connect() {
  if (voter_ == NodeId()) {
    const std::vector<NodeId> voters = Voters();
    if (!voters.empty()) voter_ = voters[switches_++ % voters.size()];
  }
  const NodeId voter = voter_;
  Result<std::unique_ptr<runtime::Stream>> stream = Fail(ErrorCode::kConnectFailed);
  if (voter != NodeId()) {
    stream = co_await host_.transport.OpenStream(voter, node::Method::kEtcdCalls);
  }
  if (stream) {
    links_.push_back(std::make_shared<Link>(
        voter, std::make_unique<net::Http2ClientChannel>(host_.world, std::move(*stream), "voter"),
        0, host_.world.Now()));
    if (closing_.empty()) closing_.Spawn(CloseUnused());
  } else {
    ++failed_dials_;
    if (voter_ == voter) voter_ = NodeId();
  }
  connected_.NotifyAll();
}

// A voter that has lost power does not close its connections, so its calls are ended here.
Task<void> Forwarder::CloseUnused() {
  while (!links_.empty()) {
    co_await runtime::Sleep(host_.world.executor(), kLinkCheck);
    const Instant now = host_.world.Now();
    for (const std::shared_ptr<Link>& link : links_) {
      const bool in_use = link.use_count() > 1;
      const bool spent = !link->alive() || now - link->used_at >= kLinkIdleTimeout;
      if ((spent && !in_use) || !host_.transport.connected(link->voter)) link->channel.reset();
    }
    std::erase_if(links_, [](const auto& link) { return link->channel == nullptr; });
  }
  switches_ = 0;  // the next call begins with the nearest voter again
  voter_ = NodeId();
}

}  // namespace coterie::door::etcd

#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "door/common/host.h"
#include "net/grpc.h"
#include "runtime/scope.h"
#include "runtime/sync.h"

namespace coterie::door::etcd {

// The metadata by which a map follower names the client of a forwarded call. Only connections
// between nodes are trusted with it.
inline constexpr std::string_view kClientHeader = "coterie-client";
inline constexpr std::string_view kCertificateHeader = "coterie-certificate";
/// A node that does not serve `main` refuses a forwarded call with this text, without running it.
inline constexpr std::string_view kNotAVoter = "etcdserver: this node no longer serves the keys";

struct Shared;

/// Whether this node forwards the keyspace's calls, rather than serving them from its replica.
bool Forwards(const Shared& shared);
/// Whether this node knows a leader: of `main`, or of the control group if it forwards.
bool HasLeader(const Shared& shared);

/// Sends the etcd calls of a map follower to a voter, over connections between nodes. The voter
/// authenticates and authorizes them. On the first reactor.
class Forwarder {
 public:
  /// `host` outlives it.
  explicit Forwarder(const Host& host);
  ~Forwarder();

  /// Whether calls are forwarded now.
  bool active() const;
  /// As Node::CheckQuorum.
  runtime::Task<Status> CheckQuorum(Instant deadline) const;
  const Host& host() const { return host_; }

  /// Methods that run `local` or forward, as active() is when each call begins. `local` and this
  /// outlive the result. `unauthenticated`: clients may connect without a certificate.
  net::GrpcMethods Wrap(const net::GrpcMethods& local, bool unauthenticated);

 private:
  struct Link;
  class Call;

  runtime::Task<net::GrpcReply> Unary(std::string_view path, const net::GrpcContext* context,
                                      std::string request);
  runtime::Task<net::GrpcStatus> Streaming(std::string_view path, net::GrpcStream* stream);
  /// Null: no voter could be reached.
  runtime::Task<std::shared_ptr<Link>> LinkFor(bool streaming, Instant deadline);
  runtime::Task<void> Connect();
  std::vector<NodeId> Voters() const;
  /// The status that the client receives for a call that ended with `status`.
  net::GrpcStatus Judge(const Link& link, net::GrpcStatus status);
  runtime::Task<void> CloseUnused();

  const Host& host_;
  std::vector<std::shared_ptr<Link>> links_;
  NodeId voter_;              // takes the new calls; 0: the next one is to be tried
  std::size_t switches_ = 0;  // from one voter to the next
  std::size_t failed_dials_ = 0;
  runtime::Notification connected_;
  runtime::Scope connecting_;
  runtime::Scope closing_;
};

}  // namespace coterie::door::etcd

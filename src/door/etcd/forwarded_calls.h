#pragma once

#include <memory>

#include "door/common/acceptor.h"
#include "door/common/host.h"
#include "net/http.h"
#include "runtime/scope.h"

namespace coterie::door::etcd {

/// Serves the calls that map followers forward to this node (forwarder.h), as calls of their
/// clients. When this node becomes a map follower, it closes these connections and those of its own
/// clients, whose watches and locks would otherwise wait on a replica that gets no more entries.
class ForwardedCalls {
 public:
  /// `local`: the guarded methods. `limits`: those of the clients' server. All outlive this.
  ForwardedCalls(const Host& host, const net::GrpcMethods& local, const net::HttpLimits& limits,
                 Acceptor& clients);
  ~ForwardedCalls();

 private:
  class Inbox;

  runtime::Task<void> CloseWhenDemoted(Acceptor* clients);

  const Host& host_;
  const net::GrpcMethods methods_;
  net::HttpServer server_;
  Acceptor acceptor_;
  runtime::Scope scope_;
};

}  // namespace coterie::door::etcd

#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "door/etcd/service.h"
#include "door/etcd/touched.h"
#include "node/access/access_control.h"

namespace coterie::door::etcd {

/// Whether users are asked for.
inline bool IsGuarded(const Shared& shared) {
  return shared.options.access != nullptr && shared.options.access->on();
}

/// As whom a call is served: by its token, or by its client's certificate. Requires: IsGuarded.
std::expected<node::Identity, net::GrpcStatus> Identify(const Shared& shared,
                                                        const net::GrpcContext& context);

/// Why the user may not touch all of `touched.keys`; nullopt: it may. Requires: IsGuarded.
std::optional<net::GrpcStatus> RefusalOf(Shared& shared, const node::Identity& identity,
                                         const Touched& touched);

/// The user of a call that waits, whose permissions are checked again afterwards. Both arguments
/// outlive it.
class WaitingCaller {
 public:
  WaitingCaller(Shared& shared, const net::GrpcContext& context);

  /// Why the user may not read the keys of that lock or election now, or with `writes` not write
  /// them; nullopt: it may.
  std::optional<net::GrpcStatus> RefusalOfQueue(const std::string& name, bool writes) const;

 private:
  Shared& shared_;
  const net::GrpcContext& context_;
  std::optional<node::Identity> identity_;  // kept, since the call outlives its token
};

/// All of the door's methods, for clients: while users are asked for, none is run for who may not
/// do what it does. What is not in the table of guard.cc is served to nobody.
net::GrpcMethods Guarded(Shared& shared, const net::GrpcMethods& methods);
/// The same for its pages.
net::HttpHandler Guarded(Shared& shared, net::HttpHandler pages);

/// A refusal as a watch is told it: clients look for the text of gRPC's own errors.
std::string WatchText(const net::GrpcStatus& status);

}  // namespace coterie::door::etcd

#pragma once

#include <cstddef>

#include "runtime/memory_budget.h"

namespace coterie::net {

/// The memory of one HTTP or gRPC request, on the reactor on which its handler runs. The server
/// reserves the request before the handler starts, and counts the reply once the handler has
/// returned it. A handler reserves whatever else a client can make large, such as the reply while
/// it is being built.
struct RequestMemory {
  RequestMemory(runtime::World& world, runtime::MemoryConsumer consumer)
      : account(world, consumer), request(account) {}

  const runtime::MemoryAccount account;
  /// The server's reservation for the request and its copies.
  runtime::Reservation request;
};

/// An empty reservation in the request's account, to be kept in the handler's frame. The account
/// can be large already, so use Grow and not Admit. Without `memory`, nothing is counted.
inline runtime::Reservation ReserveIn(const RequestMemory* memory) {
  return memory == nullptr ? runtime::Reservation() : runtime::Reservation(memory->account);
}

/// For a long poll, before it begins to wait. A large request stays reserved, since it is held.
inline void ReleaseWhileWaiting(RequestMemory* memory) {
  if (memory != nullptr && !memory->account.large()) memory->request.Resize(0);
}

}  // namespace coterie::net

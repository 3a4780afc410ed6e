#pragma once

#include <string>

#include "net/outgoing.h"
#include "node/host/shard_locator.h"
#include "node/kind/streams.h"
#include "runtime/world.h"
#include "service/saga/writers.h"
#include "txn/saga/fold.h"

namespace coterie::node {

/// Who is asked on the way out of a saga's own keyspace. All outlive it.
struct SagaCallers {
  runtime::World& world;
  /// The first reactor's, which has the node's circuit breakers and credentials.
  net::Outgoing& outgoing;
  Streams* streams = nullptr;  ///< null: this node has none
  SagaWriters& writers;
  const ShardLocator* locator = nullptr;  ///< null: the node has one reactor
};

/// One attempt at a step whose call is_outside, or whether it has happened. `changed` is read
/// before it suspends. What cannot even be asked is refused.
runtime::Task<saga::Answer> AskOutside(SagaCallers callers, std::string keyspace,
                                       const saga::Instance& instance,
                                       const saga::Definition& definition, saga::Order order);

/// Errors: kInvalidArgument: a URL that is not valid, or with a secret in it.
Status CheckCalls(const saga::Definition& definition);

}  // namespace coterie::node

#pragma once

#include <memory>

#include "base/time.h"
#include "node/kind/sns_topics.h"
#include "runtime/world.h"

namespace coterie::node {
class Control;
class StreamKeyspaces;
}  // namespace coterie::node

namespace coterie::door::queues {

/// Publishes as a client's request does, also on a node that serves no such clients. The
/// references belong to one reactor, and outlive the result.
std::unique_ptr<node::SnsTopics> NewSnsPublisher(runtime::World& world,
                                                 node::StreamKeyspaces& streams,
                                                 node::Control& control, Duration timeout);

}  // namespace coterie::door::queues

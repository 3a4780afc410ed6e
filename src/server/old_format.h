#pragma once

#include "base/status.h"
#include "node/node.h"
#include "runtime/task.h"

namespace coterie::server {

/// As Node::RaiseOldFormat. Meanwhile it listens on the node's admin port, which must be free, and
/// responds to every request with what the node waits for. That needs no login, and reveals no
/// data.
runtime::Task<Error> RaiseOldFormat(node::Node* node);

}  // namespace coterie::server

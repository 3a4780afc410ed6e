#pragma once

#include <string>
#include "door/admin/call.h"

namespace coterie::door::admin {

/// Names the node that is to serve a request.
inline constexpr char kNodeHeader[] = "coterie-node";

/// Sends a request to another node's admin port, as the user of `call`.
/// Errors: kNoNode, and those of net::HttpCall.
AsyncResponse CallOtherNode(const Call* call, std::string name, net::HttpRequest request,
                            Duration timeout);
/// Serves a request whose kNodeHeader names another node.
Handler ForwardToNode;

}  // namespace coterie::door::admin

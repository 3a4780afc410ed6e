#pragma once

#include "door/common/acceptor.h"
#include "door/common/host.h"
#include "net/http.h"

namespace coterie::door {

/// Deals the acceptor's clients to all reactors of the node. Each does the I/O, TLS and framing of
/// its connections, and runs the handlers of `server` on the first (net::HttpRelay). Before
/// Acceptor::Serve.
void SpreadHttp(const Host& host, Acceptor& acceptor, const net::HttpServer& server);

}  // namespace coterie::door

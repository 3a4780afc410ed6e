#include "door/common/spread_http.h"

#include <cstddef>
#include <memory>

#include "net/http_relay.h"
#include "node/kind/lanes.h"

namespace coterie::door {

void SpreadHttp(const Host& host, Acceptor& acceptor, const net::HttpServer& server) {
  if (host.lanes == nullptr) return;
  const node::Reactors& reactors = host.lanes->reactors();
  acceptor.SpreadOver(reactors, [home = reactors.front().lane, door = acceptor.door(), &server](
                                    const node::Reactor& at, std::size_t) {
    const auto relay = std::make_shared<net::HttpRelay>(*at.lane, *home, server);
    const auto branch = std::make_shared<Acceptor>(at.lane->world(), door, relay->server());
    at.lane->Keep(relay);
    at.lane->Keep(branch);
    return branch.get();
  });
}

}  // namespace coterie::door

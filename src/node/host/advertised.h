#pragma once

#include <string_view>

#include "node/host/config.h"
#include "runtime/network.h"

// The addresses that a node gives to clients and other nodes. They differ from its listen addresses
// behind NAT, in a container, and for a listener on all interfaces.
namespace coterie::node {

inline bool IsWildcard(std::string_view host) {
  return host.empty() || host == "0.0.0.0" || host == "::";
}

inline runtime::Address AdvertisedPeer(const NodeConfig& config) {
  runtime::Address address = config.peer_listen;
  if (!config.peer_advertise.host.empty()) address.host = config.peer_advertise.host;
  if (config.peer_advertise.port != 0) address.port = config.peer_advertise.port;
  return address;
}

/// One address for each open client listener. A host may be a DNS name.
inline DoorAddresses AdvertisedDoors(const NodeConfig& config) {
  DoorAddresses addresses = config.listen;
  for (auto& [door, address] : addresses) {
    const runtime::Address chosen = AddressOf(config.advertise, door);
    if (IsWildcard(address.host)) address.host = AdvertisedPeer(config).host;
    if (!config.advertise_host.empty()) address.host = config.advertise_host;
    if (!chosen.host.empty()) address.host = chosen.host;
    if (chosen.port != 0) address.port = chosen.port;
  }
  return addresses;
}

}  // namespace coterie::node

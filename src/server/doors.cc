#include "server/doors.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "door/common/doors.h"
#include "node/host/advertised.h"

namespace coterie::server {
namespace {

std::string ListenerText(std::string_view name, const runtime::Address& listen,
                         const runtime::Address& advertised) {
  const std::string text = fmt::format("{} {}", name, ToText(listen));
  return listen == advertised ? text
                              : fmt::format("{} (advertised as {})", text, ToText(advertised));
}

}  // namespace

Status Doors::Listen(runtime::World& world, node::NodeConfig& config) {
  // In the order of door::kDoors.
  constexpr NewDoor kNewDoors[] = {
#define COT_DOOR(name, port, serves, examples) &door::name::NewDoor,
#include "door/common/doors.inc"
#undef COT_DOOR
  };
  for (std::size_t i = 0; i < std::size(door::kDoors); ++i) {
    const auto wanted = config.listen.find(door::kDoors[i].name);
    if (wanted == config.listen.end()) continue;
    auto listener = world.network().Listen(wanted->second);
    if (listener) {
      wanted->second.port = (*listener)->local().port;
      ports_.push_back({kNewDoors[i], std::move(*listener)});
      continue;
    }
    const bool optional = std::ranges::count(config.listen_if_free, wanted->first) != 0;
    if (!optional || listener.error().code != ErrorCode::kAddressInUse) {
      return std::unexpected(std::move(listener.error()));
    }
    in_use_.insert(config.listen.extract(wanted));
  }
  return Ok();
}

void Doors::Log(runtime::World& world, const node::NodeConfig& config) const {
  const node::DoorAddresses advertised = node::AdvertisedDoors(config);
  std::string open;
  std::string closed;
  for (const door::DoorInfo& door : door::kDoors) {
    if (const auto at = config.listen.find(door.name); at != config.listen.end()) {
      open += ListenerText(door.name, at->second, advertised.at(at->first)) + ", ";
    } else if (const auto taken = in_use_.find(door.name); taken != in_use_.end()) {
      world.log().Warn("node",
                       "not listening: {}, because {} is in use; set {}_listen to another address "
                       "or to none",
                       door.name, ToText(taken->second), door.name);
    } else {
      closed += fmt::format("{}{}", closed.empty() ? "" : ", ", door.name);
    }
  }
  open += ListenerText("peers", config.peer_listen, node::AdvertisedPeer(config));
  if (config.health_listen.port != 0) open += ", health " + ToText(config.health_listen);
  world.log().Info("node", "listening: {}", open);
  if (closed.empty()) return;
  world.log().Info("node", "not listening: {}; to open one, set its <protocol>_listen", closed);
}

void Doors::Make(const door::Host& host) {
  for (const Port& port : ports_) doors_.push_back(port.make(host));
}

void Doors::Serve(security::Credentials* credentials) {
  for (std::size_t i = 0; i < doors_.size(); ++i) {
    doors_[i]->Serve(std::move(ports_[i].listener), credentials);
  }
}

runtime::Task<void> Doors::Drain(Instant deadline) {
  for (const auto& door : doors_) door->acceptor().Drain();
  for (const auto& door : doors_) co_await door->acceptor().Drained(deadline);
}

}  // namespace coterie::server

#include "door/cql/cql_door.h"

#include <atomic>
#include <utility>
#include <vector>

#include "cql/entry_repair.h"
#include "cql/topology.h"
#include "door/common/host.h"
#include "door/cql/connection.h"
#include "door/cql/messages.h"
#include "node/control/alter_keyspace.h"
#include "node/control/operator_control.h"
#include "node/kind/lanes.h"
#include "node/node.h"
#include "node/settings/live_settings.h"
#include "runtime/lane.h"

namespace coterie::door::cql {
namespace {

using ::coterie::cql::Endpoint;
using ::coterie::cql::Engine;
using runtime::Task;

constexpr Duration kWatchInterval = 250ms;

/// The front end on each active reactor. An element is used only on its own reactor.
using Siblings = std::vector<CqlDoor*>;

/// The parts of an engine's host that differ between reactors.
Engine::Host OnReactor(const Engine::Host& first, const Host& host,
                       const std::shared_ptr<Siblings>& siblings, std::size_t index) {
  const node::Reactors& reactors = host.lanes->reactors();
  const node::Reactor& own = reactors[index];
  Engine::Host made{own.lane->world(),  *own.shards,      index == 0 ? first.access : own.access,
                    first.cluster_name, first.cluster_id, first.request_timeout};
  made.alter_keyspace = [&reactors, index, alter = first.alter_keyspace](
                            const keyspace::Promise& promise, Instant deadline) {
    return runtime::Ask<void>(reactors[index].lane, reactors.front().lane, deadline,
                              [=] { return alter(promise, deadline); });
  };
  made.share_prepared = [&reactors, index, siblings](const std::string& keyspace,
                                                     const std::string& text) {
    for (std::size_t other = 0; other < siblings->size(); ++other) {
      if (other == index || reactors[other].lane->full()) continue;
      reactors[other].lane->Post([=] {
        if (CqlDoor* const door = (*siblings)[other]) door->engine().Learn(keyspace, text);
      });
    }
  };
  return made;
}

}  // namespace

CqlDoor::CqlDoor(Engine::Host host)
    : engine_(std::move(host)), acceptor_(engine_.world(), "cql", *this) {}

void CqlDoor::StartEntryRepair() { repairing_.Spawn(::coterie::cql::RepairEntries(&engine_)); }

std::unique_ptr<net::StreamServer::Connection> CqlDoor::Open(
    std::unique_ptr<runtime::Stream> stream) {
  return std::make_unique<cql::Connection>(*this, std::move(stream), std::nullopt);
}

std::unique_ptr<net::StreamServer::Connection> CqlDoor::Refuse(
    std::unique_ptr<runtime::Stream> stream, const Error& why) {
  const Code code =
      why.code == ErrorCode::kTooManyClients ? Code::kOverloaded : Code::kAuthentication;
  return std::make_unique<cql::Connection>(*this, std::move(stream),
                                           CqlError{.code = code, .message = Describe(why)});
}

Histogram& CqlDoor::DurationOf(std::string_view verb) {
  Histogram*& histogram = durations_[verb];
  if (histogram == nullptr)
    histogram = &engine_.world().metrics().histogram(Metric::kRequestDuration, {"cql", verb});
  return *histogram;
}

void CqlDoor::Broadcast(std::string_view type, const Envelope& event) {
  for (const auto& [number, connection] : registered_) connection->Notify(type, event);
}

Task<void> CqlDoor::Watch() {
  node::ShardClient& shards = engine_.tables().shards();
  std::shared_ptr<const ::coterie::cql::Catalog> known = engine_.catalog();
  std::optional<std::map<Endpoint, bool>> was_up;
  std::vector<::coterie::cql::Peer> peers;
  for (std::uint64_t version = 0; !registered_.empty();) {
    const auto catalog = engine_.catalog();
    if (catalog != known) {
      for (const auto& change : catalog->ChangesSince(*known))
        Broadcast(kSchemaEvent, EncodeEvent(change));
      known = catalog;
    }
    const placement::ClusterMapPtr map = shards.directory().map();
    if (std::exchange(version, map->version) != map->version) peers = ::coterie::cql::PeersOf(*map);
    std::map<Endpoint, bool> is_up;
    for (const auto& peer : peers) {
      if (peer.native)
        is_up[*peer.native] = peer.id == shards.directory().self() || shards.IsConnected(peer.id);
    }
    for (const auto& [node, up] : was_up.value_or(is_up)) {
      const auto now = is_up.find(node);
      if (now == is_up.end())
        Broadcast(kTopologyEvent, EncodeEvent(kTopologyEvent, "REMOVED_NODE", node));
      if (now != is_up.end() && now->second != up)
        Broadcast(kStatusEvent, EncodeEvent(kStatusEvent, up ? "DOWN" : "UP", node));
    }
    for (const auto& [node, up] : is_up) {
      if (was_up && !was_up->contains(node))
        Broadcast(kTopologyEvent, EncodeEvent(kTopologyEvent, "NEW_NODE", node));
    }
    was_up = std::move(is_up);
    co_await engine_.control().changed().WaitUntil(engine_.world().Now() + kWatchInterval);
  }
}

std::unique_ptr<Door> NewDoor(const Host& host) {
  const auto timeout = std::make_shared<std::atomic<Duration>>();
  host.settings.Follow(
      [timeout](const node::NodeConfig& now) { timeout->store(now.request_timeout); });
  const Engine::Host first{.world = host.world,
                           .shards = host.shards,
                           .access = &host.access,
                           .cluster_name = host.config.cluster,
                           .cluster_id = host.cluster_id,
                           .request_timeout = [timeout] { return timeout->load(); },
                           .alter_keyspace =
                               [&host](keyspace::Promise promise, Instant deadline) {
                                 return node::AlterKeyspace(&host.control, &host.node.operators(),
                                                            std::move(promise), deadline);
                               }};
  if (host.lanes == nullptr) {
    auto only = std::make_unique<CqlDoor>(first);
    only->StartEntryRepair();
    return only;
  }
  const auto siblings = std::make_shared<Siblings>(node::CountActive(host.lanes->reactors()));
  auto door = std::make_unique<CqlDoor>(OnReactor(first, host, siblings, 0));
  door->StartEntryRepair();
  siblings->front() = door.get();
  door->acceptor().SpreadOver(
      host.lanes->reactors(), [&host, first, siblings](const node::Reactor& at, std::size_t index) {
        const auto made = std::make_shared<CqlDoor>(OnReactor(first, host, siblings, index));
        (*siblings)[index] = made.get();
        at.lane->Keep(made);
        return &made->acceptor();
      });
  return door;
}

}  // namespace coterie::door::cql

// What the first reactor's Transport does for the node's other reactors.

#include <utility>

#include "coterie/peer.pb.h"
#include "node/host/handshake.h"
#include "node/host/reactor_transport.h"
#include "node/host/shard_locator.h"
#include "node/host/transport_connections.h"
#include "runtime/moving_stream.h"
#include "security/credentials.h"

namespace coterie::node {

namespace {
constexpr Duration kReactorConnectTimeout = 1s;

ReactorTransport& TransportOf(const Reactor& reactor) {
  return static_cast<ReactorTransport&>(*reactor.endpoint);
}
}  // namespace

void Transport::SharePeer(NodeId id) {
  if (locator() == nullptr || !started_) return;
  const std::optional<PeerStatus> peer = StatusOf(id);
  if (!peer) {
    return locator()->Broadcast([id](const Reactor& there) { TransportOf(there).RemovePeer(id); });
  }
  const ReactorTransport::PeerState state{
      .name = peer->name,
      .connected = peer->connected,
      .faulty = peer->fault.cut || peer->fault.delay != Duration::zero(),
      .sparse = sparse()};
  locator()->Broadcast(
      [id, state](const Reactor& there) { TransportOf(there).SetPeer(id, state); });
}

void Transport::FailBulkCalls(NodeId to) {
  FailCalls(to, /*only_bulk=*/true);
  if (locator() == nullptr) return;
  locator()->Broadcast(
      [to](const Reactor& there) { there.endpoint->FailCalls(to, /*only_bulk=*/true); });
}

runtime::Task<Result<std::unique_ptr<runtime::MovingStream>>> Transport::ConnectReactor(
    NodeId to, std::size_t reactor) {
  const Peer* const target = Activate(to);
  if (target == nullptr || !IsReachable(*target)) co_return Fail(ErrorCode::kConnectFailed);
  const BulkConnection::Options as_main = target->ConnectOptions(*this);
  peer::Hello hello;
  hello.ParseFromString(as_main.hello);
  hello.set_reactor(static_cast<std::uint32_t>(reactor));
  Greeting greeting{.type = FrameType::kReactorHello, .hello = hello.SerializeAsString()};
  COT_CO_ASSIGN(auto stream,
                co_await security::Connect(&world(), as_main.address, kReactorConnectTimeout,
                                           as_main.credentials));
  COT_CO_ASSIGN(const auto reply, co_await Greet(&world(), keys_, &stream, std::move(greeting)));
  if (IsRefusal(reply)) co_return Fail(ErrorCode::kConnectFailed);
  auto moving = runtime::Depart(&stream, world(), locator()->reactor(reactor).lane->world());
  if (moving == nullptr) co_return Fail(ErrorCode::kConnectionClosed);
  co_return moving;
}

}  // namespace coterie::node

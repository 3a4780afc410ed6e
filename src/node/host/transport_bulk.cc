// Requests that go to a peer on its bulk connection.

#include <utility>

#include "coterie/peer.pb.h"
#include "node/host/handshake.h"
#include "node/host/transport_connections.h"
#include "security/credentials.h"

namespace coterie::node {

bool Transport::EnqueueBulk(NodeId to, BufferChain call, std::uint32_t deadline_ms) {
  Peer* const peer = Activate(to);
  return peer != nullptr && peer->EnqueueBulk(*this, std::move(call), deadline_ms);
}

BulkConnection::Options Transport::Peer::ConnectOptions(const Transport& owner) const {
  if (stream != nullptr) return bulk_options;
  const std::vector<runtime::Address> addresses = Addresses(/*guess=*/false);
  return {.address = addresses[address_index % addresses.size()],
          .credentials = owner.CredentialsFor(*this),
          .keys = owner.keys_,
          .hello = Hello(owner)};
}

bool Transport::Peer::EnqueueBulk(Transport& owner, BufferChain call, std::uint32_t deadline_ms) {
  if (!Acquire(owner)) return false;
  if (fault.cut) return true;  // as on a real network, it looks sent
  if (fault.delay == Duration::zero()) return PushBulk(owner, call, deadline_ms);
  loop.Spawn(SendBulkLater(&owner, std::move(call), deadline_ms));
  return true;
}

runtime::Task<void> Transport::Peer::SendBulkLater(Transport* owner, BufferChain call,
                                                   std::uint32_t deadline_ms) {
  co_await runtime::Sleep(owner->world_.executor(), fault.delay);
  if (!fault.cut && Acquire(*owner)) PushBulk(*owner, call, deadline_ms);
}

bool Transport::Peer::PushBulk(Transport& owner, const BufferChain& call,
                               std::uint32_t deadline_ms) {
  const Limits& limits = owner.limits_;
  if (bulk == nullptr || bulk->closed()) {
    BulkConnection::Options options = ConnectOptions(owner);
    options.idle_timeout = limits.ping_interval * limits.silent_pings_max / 2;
    options.on_failed = [this, &owner] { owner.FailBulkCalls(member.id); };
    bulk = std::make_unique<BulkConnection>(owner.world_, std::move(options));
  }
  Traffic& counters = CountersIn(owner);
  if (bulk->queued_bytes() + call.size() > limits.queue_bytes_max) {
    ++counters.dropped;
    return false;
  }
  ++counters.sent_messages;
  counters.sent_bytes += call.size();
  BufferChain frame;
  net::EncodeFrame(
      {.type = static_cast<std::uint16_t>(FrameType::kCall), .deadline_ms = deadline_ms},
      {.chain = &call}, frame);
  bulk->Push(std::move(frame));
  return true;
}

runtime::Task<Result<std::unique_ptr<runtime::Stream>>> Transport::OpenStream(NodeId to,
                                                                              Method method) {
  constexpr Duration kTimeout = 4s;
  const Peer* const target = Activate(to);
  if (target == nullptr || !IsReachable(*target) || target->fault.cut) {
    co_return Fail(ErrorCode::kConnectFailed);
  }
  const BulkConnection::Options as_main = target->ConnectOptions(*this);
  peer::Hello hello;
  hello.ParseFromString(as_main.hello);
  hello.set_method(static_cast<std::uint32_t>(method));
  Greeting greeting{.type = FrameType::kBulkHello, .hello = hello.SerializeAsString()};
  COT_CO_ASSIGN(auto stream, co_await security::Connect(&world_, as_main.address, kTimeout,
                                                        as_main.credentials));
  const auto greeted = co_await Greet(&world_, keys_, &stream, std::move(greeting));
  if (!greeted || IsRefusal(*greeted)) co_return Fail(ErrorCode::kConnectFailed);
  if (*greeted) co_return stream;  // an earlier release, whose byte Greet has read
  // Nothing is sent before the peer's one byte, so that nothing stays behind in its frame decoder.
  // A refusal is longer.
  char reply[2];
  const auto read = co_await runtime::WithDeadline(world_.executor(), stream->Read(reply),
                                                   world_.Now() + kTimeout);
  if (!read || read->value_or(0) != 1) co_return Fail(ErrorCode::kConnectFailed);
  co_return stream;
}

runtime::Task<void> Transport::HandOver(Accepted* connection, Method method) {
  if (!on_stream_.contains(method)) co_return;
  const Status written = co_await connection->stream->Write("+");
  if (written) on_stream_.at(method)(std::move(connection->stream));
}

}  // namespace coterie::node

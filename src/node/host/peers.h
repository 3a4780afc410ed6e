#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/buffer.h"
#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "node/host/peer_types.h"
#include "runtime/task.h"

namespace coterie::node {

/// The way to the other nodes, for who need not know whose connections carry it: Transport, or a
/// lane's part of it.
class Peers {
 public:
  using MessageHandler = std::function<void(NodeId from, std::string_view body)>;
  using CallHandler = std::function<runtime::Task<Result<std::string>>(
      NodeId from, std::string body, Instant deadline)>;

  virtual ~Peers() = default;

  /// Set before anything comes.
  virtual void OnMessage(FrameType type, MessageHandler handler) = 0;
  virtual void OnCall(Method method, CallHandler handler) = 0;

  /// Queues a message, `body` and then `rest`; it goes out at the end of this turn together with
  /// others, or is dropped.
  virtual void Send(NodeId to, FrameType type, std::string_view body,
                    std::string_view rest = {}) = 0;

  /// Asks and awaits the answer. Errors: kConnectFailed, kOverloaded (not applied), kTimedOut,
  /// kConnectionClosed (unknown), and what the other side answered: kNotReplica (not applied) if
  /// the method is a shard's and the other has no replica of `shard`.
  virtual runtime::Task<Result<std::string>> Call(NodeId to, Method method, std::string body,
                                                  Instant deadline, ShardId shard = {}) = 0;
  /// As Call, and the same on the wire, but large bodies are not copied. This default copies.
  virtual runtime::Task<Result<Buffer>> CallShared(NodeId to, Method method, BufferChain body,
                                                   Instant deadline, ShardId shard) {
    std::string request = std::move(body).ToString();
    auto reply = co_await Call(to, method, std::move(request), deadline, shard);
    if (!reply) co_return std::unexpected(std::move(reply.error()));
    co_return Buffer(std::move(*reply));
  }

  virtual bool connected(NodeId peer) const = 0;
};

}  // namespace coterie::node

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "base/buffer.h"
#include "node/host/peer_types.h"
#include "runtime/memory_budget.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::security {
class Credentials;
}

namespace coterie::node {

class PeerKeys;

/// Whether Transport::Call sends requests of `method` on the bulk connection. Responses return on
/// the main connection, so the bulk data belongs in the request.
constexpr bool IsBulkMethod(Method method) {
  return method == Method::kLogEntries || method == Method::kBulkSnapshotChunk;
}

/// A second connection to a peer, so that heartbeats never wait behind large requests. It connects
/// when it is created, only writes, and closes when it is idle or fails. It never reconnects: the
/// owner replaces it.
class BulkConnection {
 public:
  struct Options {
    runtime::Address address;
    security::Credentials* credentials = nullptr;  ///< nullptr: plain text
    PeerKeys* keys = nullptr;                      ///< nullptr: no handshake
    std::string hello;                             ///< the body of the first frame
    Duration idle_timeout{};                       ///< shorter than the peer tolerates silence
    /// Called at most once, if frames may have been lost. It must not destroy the connection.
    std::function<void()> on_failed;
  };

  BulkConnection(runtime::World& world, Options options);

  /// Queues an encoded frame. Requires: not closed.
  void Push(BufferChain frame);
  std::size_t queued_bytes() const { return queued_bytes_; }
  bool closed() const { return closed_; }

 private:
  runtime::Task<void> Run();
  /// Returns true when the connection has become idle, and false when it has failed.
  runtime::Task<bool> WriteUntilIdle();
  runtime::Task<void> WatchForClose();

  runtime::World& world_;
  const Options options_;
  std::unique_ptr<runtime::Stream> stream_;
  std::deque<BufferChain> queue_;
  std::size_t queued_bytes_ = 0;
  runtime::MemoryCharge charge_;  // the queue, and the frame that is being written
  bool hung_up_ = false;
  bool closed_ = false;
  runtime::Notification wake_;
  runtime::Scope reader_;
  runtime::Scope scope_;  // last: its task uses everything above
};

}  // namespace coterie::node
